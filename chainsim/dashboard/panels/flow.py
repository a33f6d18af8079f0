"""Time-series panels: finality and throughput sparklines, and the fault timeline."""

from __future__ import annotations

import msgspec

from chainsim.dashboard.facts import PlannedFault
from chainsim.dashboard.rows import Row, cells, row, span
from chainsim.dashboard.scene import Scene
from chainsim.dashboard.wording import clock, sparkline
from chainsim.dashboard.wording import span as shown
from chainsim.results.summary import FaultLine


def finality(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws sparklines of p50 and p99 finality and of throughput, a column per virtual second."""
    pulse, now_us = scene.model.pulse, scene.now_us
    p50, p99, rate = pulse.recent(now_us)
    count = max(10, width - 30)
    wanted = sum(it.refused_us is None for it in scene.model.requests.rows.values())
    waiting = wanted - pulse.finals
    lines = [
        ("finality p50", shown(p50), sparkline(pulse.percentiles(now_us, count, 50))),
        ("finality p99", shown(p99), sparkline(pulse.percentiles(now_us, count, 99))),
        ("transactions", f"{rate / 1000:.1f}/s", sparkline(pulse.throughput(now_us, count))),
    ]
    rows = [row(f" {name} {value:>8} ", span(drawn, "spark")) for name, value, drawn in lines]
    rows.append(
        row(
            f" {pulse.finals:,} of {wanted:,} final, ",
            span(f"{waiting} pending", "warn" if waiting > 50 else "dim"),
            span("; 1 s/column", "dim"),
        )
    )
    return rows[:height]


def timeline(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws past, active and planned faults over the run's duration; │ marks the current time."""
    faults = scene.info.faults
    if not faults:
        return [row(span(" none planned: inject one with c, i, b or f", "dim"))]
    label = min(34, max(16, width * 2 // 5))
    chart = max(10, width - label - 3)
    ends = f"{clock(scene.info.duration_us, 0)} s"
    rows = [row(span(f" {'':<{label}} 0 s{ends:>{chart - 3}}", "head"))]
    acted: dict[int, list[FaultLine]] = {}
    for each in scene.model.history.faults:
        acted.setdefault(each.index, []).append(each)
    order = sorted(range(len(faults)), key=lambda i: not _active(acted.get(i, [])))
    first = order if len(faults) > height - 1 else range(len(faults))
    for index in list(first)[: height - 1]:
        fault, periods = faults[index], acted.get(index, [])
        if any(it.nothing for it in periods) and not any(it.touched for it in periods):
            fault = msgspec.structs.replace(fault, what=f"did nothing: {fault.what}")
        rows.append(_fault(scene, fault, [it for it in periods if it.began], (label, chart)))
    return rows


def _active(windows: list[FaultLine]) -> bool:
    return any(each.until_us is None for each in windows)


def _fault(scene: Scene, fault: PlannedFault, acted: list[FaultLine], form: tuple[int, int]) -> Row:
    label, chart = form
    duration_us = scene.info.duration_us
    marks = ["·"] * chart

    def place(at_us: int) -> int:
        return min(chart - 1, at_us * chart // duration_us)

    def draw(from_us: int, until_us: int, mark: str) -> None:
        for cell in range(place(from_us), place(max(from_us, until_us - 1)) + 1):
            marks[cell] = mark

    until_us = duration_us if fault.until_us is None else fault.until_us
    if fault.from_us is not None and scene.now_us <= until_us:
        draw(max(fault.from_us, scene.now_us), max(until_us, fault.from_us), "░")
    for each in acted:
        draw(each.from_us, each.until_us or scene.now_us, "█")
    active = _active(acted)
    now = place(scene.now_us)
    name = cells(f"{'*' if fault.live else ''}{fault.kind} {fault.what}", label)
    style = "live" if fault.live else "fault"
    return row(
        span("!" if active else " ", "bad"),
        span(name, style if active else "" if not acted else "dim"),
        " ",
        span("".join(marks[:now]), style),
        span("│", "strong"),
        span("".join(marks[now + 1 :]), "dim"),
    )
