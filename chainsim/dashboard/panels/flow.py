"""Time-series panels: finality and throughput sparklines, and the schedule of faults."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import msgspec

from chainsim.dashboard.drawing.rows import Row, cells, row, span
from chainsim.dashboard.model.facts import PlannedFault
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.sentences.wording import sparkline
from chainsim.report.wording.nodes import shown_deeds
from chainsim.results.figures.formulas import percentile
from chainsim.results.figures.highlights.fault_lines import until_restarts
from chainsim.results.values.summary import FaultLine
from chainsim.support.text.quantities import per_second, seconds
from scenarios.values.units import HOUR_US, SECOND_US

MANY_OPEN: Final = 50


def finality(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws sparklines of finality (p50, p99) and throughput so far, each with its peak. A pending
    request counts with the time that it has waited."""
    requests, count = scene.reading.requests, max(10, width - 28)
    step_us = (requests.end_us // (count * SECOND_US) + 1) * SECOND_US
    waits: list[list[int]] = [[] for _ in range(count)]
    finals = [0] * (requests.end_us // step_us + 1)
    for each in requests.rows:
        if (wait_us := requests.finality_us(each)) is not None:
            waits[min(each.due_us, requests.end_us) // step_us].append(wait_us)
        if each.final_us is not None:
            finals[min(each.final_us, requests.end_us) // step_us] += 1
    rows = []
    for percent in (50, 99):
        values = [percentile(sorted(own), percent) if own else None for own in waits]
        peak = seconds(max(filter(None, values), default=0))
        rows.append(_spark(f"p{percent}", values, peak))
    peak = per_second(max(finals) * HOUR_US // step_us) if any(finals) else "-"
    rows.append(_spark("final", finals, peak))
    waiting = len(requests.open)
    totals = row(
        f" {sum(finals):,} final, ",
        span(f"{waiting:,} waiting", "warn" if waiting > MANY_OPEN else "dim"),
        span(f"; {seconds(step_us)} per bar", "dim"),
    )
    return [*rows, totals][:height]


def _spark(name: str, values: Sequence[int | None], peak: str) -> Row:
    drawn = sparkline(values).rstrip()
    return row(f" {name:<5} ", span(drawn, "spark"), span(f" peak {peak}" * any(values), "dim"))


def timeline(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws past, active and planned faults over time; │ marks the current time."""
    faults = scene.info.faults
    if not faults:
        return [row(span(" none planned: inject one with c, i, b or f", "dim"))]
    label = min(34, max(16, width * 2 // 5))
    chart = max(10, width - label - len("   inactive"))
    clock, end_us = scene.info.clock, scene.axis_us
    axis = f"0 s{seconds(end_us):>{chart - 3}}"
    if clock.is_real:  # The axis grows, so its end must not read as the end of the run.
        axis = f"showing {clock.span(0, end_us)}"
    rows = [row(span(axis.rjust(label + chart + 2), "head"))]
    acted: dict[int, list[FaultLine]] = {}
    for each in scene.model.history.faults:
        acted.setdefault(each.index, []).extend(until_restarts(each, scene.model.history))
    order = sorted(range(len(faults)), key=lambda i: not _active(acted.get(i, [])))
    first = order if len(faults) > height - 1 else range(len(faults))
    for index in list(first)[: height - 1]:
        fault, periods = faults[index], acted.get(index, [])
        if periods and not (_active(periods) or fault.repeats):  # a restart can end a crash early
            fault = msgspec.structs.replace(fault, until_us=periods[-1].until_us)
        ended = [it for it in periods if it.nothing or it.touched]
        if ended and all(it.no_effect for it in ended):
            fault = msgspec.structs.replace(fault, what=f"did nothing: {fault.what}")
        rows.append(_fault(scene, fault, [it for it in periods if it.began], (label, chart)))
        times = periods[-1] if periods and not _active(periods) else fault
        if clock.is_real and times.from_us is not None and 2 * len(faults) < height:
            rows.append(row(span(f"   {clock.span(times.from_us, times.until_us)}", "dim")))
        if fault_rows(scene) < height:
            for deeds in scene.probe.deeds.get(index, ()):
                rows.append(row(span(f"   {shown_deeds(deeds, clock)}", "dim")))
    return rows


def fault_rows(scene: Scene) -> int:
    """The rows that the fault panel needs: one per fault, or two if dates are shown, and one per
    Byzantine validator."""
    deeds = sum(map(len, scene.probe.deeds.values()))
    return len(scene.info.faults) * (1 + scene.info.clock.is_real) + deeds


def _active(windows: list[FaultLine]) -> bool:
    return any(each.until_us is None for each in windows)


def _fault(scene: Scene, fault: PlannedFault, acted: list[FaultLine], form: tuple[int, int]) -> Row:
    label, chart = form
    end_us = scene.axis_us
    marks = ["·"] * chart

    def place(at_us: int) -> int:
        return min(chart - 1, at_us * chart // end_us)

    def draw(from_us: int, until_us: int, mark: str) -> None:
        for cell in range(place(from_us), place(max(from_us, until_us - 1)) + 1):
            marks[cell] = mark

    until_us = end_us if fault.until_us is None else fault.until_us
    if fault.from_us is not None and scene.now_us <= until_us:
        draw(max(fault.from_us, scene.now_us), max(until_us, fault.from_us), "░")
    for each in acted:
        draw(each.from_us, each.until_us or scene.now_us, "█")
    active = _active(acted)
    now = place(scene.now_us)
    name = cells(f"{'your ' if fault.live else ''}{fault.kind} {fault.what}", label)
    state = "inactive" if acted or scene.now_us > until_us else "planned"
    style = "live" if fault.live else "fault"
    return row(
        " ",
        span(name, style if active else "" if not acted else "dim"),
        " ",
        span("".join(marks[:now]), style),
        span("│", "strong"),
        span("".join(marks[now + 1 :]), "dim"),
        span(" active", "bad") if active else span(f" {state}", "dim"),
    )
