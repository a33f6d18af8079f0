"""The history of the opening view: faults, outages and takeovers, and then the harm to money."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from enum import IntEnum, auto
from itertools import pairwise
from typing import Final, NamedTuple

from chainsim.dashboard.model.notices import Notice
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.lanes import APART, BYZANTINE, IMPAIRED, LEADS, UNABLE
from chainsim.dashboard.panels.rows import Row, Span, row, rule, span, spread, wrapped
from chainsim.dashboard.sentences.fault_phrases import fault_phrase
from chainsim.dashboard.sentences.situation import time_words
from chainsim.dashboard.sentences.wording import short_amount
from chainsim.report.wording.network.faults import EVENTS
from chainsim.report.wording.summary.lanes import ABSENCES
from chainsim.results.figures.highlights.fault_lines import until_restarts
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.spans import NEVER_US
from chainsim.support.text.quantities import long_duration
from chainsim.trace.records import Accused
from scenarios.values.units import CLOCK_DAY_US

MAX_LINES: Final = 3


class Rank(IntEnum):
    """The order in which entries get the rows of the first page."""

    ACTIVE = auto()
    FAULT = auto()
    OUTAGE = auto()
    CHANGE = auto()
    MONEY = auto()
    PLANNED = auto()


class Entry(NamedTuple):
    """One thing that happened."""

    at_us: int
    """``NEVER_US`` for an entry without a time."""
    rank: Rank
    mark: Span
    text: str
    length: str = ""


def history(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws a page of the history in the order of time. The first page has what still lasts, and
    then the latest faults."""
    entries = [*_faults(scene), *_service(scene), *_changes(scene), *_money(scene)]
    # Of the planned faults, the next matters most.
    entries.sort(
        key=lambda each: (each.rank, each.at_us * (1 if each.rank is Rank.PLANNED else -1))
    )
    pages: list[list[tuple[Entry, list[Row]]]] = [[]]
    used = 0
    # Later pages are worded only if the user turns to them.
    for place, entry in enumerate(entries):
        # An entry is cut before it would push a fault or an outage off the first page.
        later = sum(each.rank <= Rank.OUTAGE for each in entries[place + 1 : place + height])
        spare = MAX_LINES if pages[1:] else height - 1 - used - later
        rows = _rows(scene, entry, width, max(1, min(spare, MAX_LINES, height - 1)))
        if used + len(rows) >= height:
            if len(pages) > scene.history_page:
                break
            pages.append([])
            used = 0
        pages[-1].append((entry, rows))
        used += len(rows)
    # Beyond the last page, the first follows again.
    page = pages[scene.history_page % len(pages)]
    more = len(entries) - len(page)
    hint = row(f" {more:,} more ", span("PgUp ", "key")) if more else ()
    page.sort(key=lambda each: (each[0].rank is Rank.PLANNED, each[0].at_us, each[0].rank))
    lines = [line for _, rows in page for line in rows]
    title = rule(row(span(" history ", "title")), hint, width)
    return [title, *(lines or [row(span(" no fault and no outage so far", "dim"))])]


def _rows(scene: Scene, entry: Entry, width: int, max_lines: int) -> list[Row]:
    time = "" if entry.at_us == NEVER_US else time_words(scene, entry.at_us)
    # In a run of days, a time may have its day.
    head = f" {time:>{9 if scene.now_us > CLOCK_DAY_US else 8}} "
    style = "dim" if entry.rank >= Rank.MONEY else ""
    length = row(span(f" {entry.length} ", "dim")) if entry.length else ()
    space = width - len(head) - 3
    # Only the first line leaves room for the length.
    first = wrapped(entry.text, space - (len(entry.length) + 1) * bool(length), len(entry.text))
    rest = wrapped(" ".join(first[1:]), space, max_lines - 1)
    text = first[0] if max_lines > 1 else entry.text
    line = spread(row(span(head, "dim"), entry.mark, " ", span(text, style)), length, width)
    return [line, *(row(" " * (len(head) + 2), span(text, style)) for text in rest)]


def _lasting(scene: Scene) -> str:
    return "to end" if scene.mode == "OVER" else "to now"


def _faults(scene: Scene) -> Iterator[Entry]:
    """Yields an entry for each fault of the scenario, with all its periods."""
    periods = defaultdict[int, list[FaultLine]](list)
    for line in scene.model.history.faults:
        if line.began:
            periods[line.index].extend(until_restarts(line, scene.model.history))
    for index, fault in enumerate(scene.info.faults):
        own, mark = periods[index], IMPAIRED
        if fault.behaviour:
            mark = BYZANTINE
        elif fault.kind in (*ABSENCES, "full"):
            mark = APART if fault.kind in ("partition", "isolate") else UNABLE
        if not own:
            if scene.mode != "OVER":
                text = f"planned: {fault_phrase(scene, index, ())}"
                yield Entry(fault.from_us or NEVER_US, Rank.PLANNED, (mark[0], "dim"), text)
            continue
        rank, length = Rank.FAULT, ""
        # A change that is proposed takes effect later, and the trace says so only at the run's end.
        is_known = scene.mode == "OVER" or fault.kind not in EVENTS
        if is_known and all(line.no_effect for line in own):
            length = "no effect"
        elif fault.kind in EVENTS:
            pass
        elif any(line.until_us is None for line in own):
            rank, length = Rank.ACTIVE, _lasting(scene)
        elif (count := len({line.from_us for line in own})) > 1:
            length = f"{count:,} times"
        elif length_us := max(line.until_us or 0 for line in own) - own[0].from_us:
            length = long_duration(length_us)
        yield Entry(own[0].from_us, rank, mark, fault_phrase(scene, index, own), length)


def _service(scene: Scene) -> Iterator[Entry]:
    """Yields the outages, the overloads and the fork."""
    for outage in scene.outages:
        length = long_duration(outage.length_us) if outage.is_over else _lasting(scene)
        yield Entry(outage.from_us, Rank.OUTAGE, ("•", "bad"), "service stopped", length)
    for from_us, until_us in scene.service.spans("saturated"):
        is_over = until_us < scene.service.length_us
        length = long_duration(until_us - from_us) if is_over else _lasting(scene)
        yield Entry(from_us, Rank.OUTAGE, ("•", "warn"), "overloaded", length)
    if fork := scene.fork:
        yield Entry(
            fork.at_us, Rank.OUTAGE, ("•", "bad"), f"ledger forked at block {fork.height:,}"
        )


def _changes(scene: Scene) -> Iterator[Entry]:
    """Yields the takeovers, the proofs of guilt, and the changes of members and licences."""
    name = scene.info.name
    # With rounds, every block has another leader.
    if not scene.info.protocol.rounds:
        for before, lead in pairwise(scene.model.history.leads):
            if before.node and lead.node and lead.node != before.node:
                yield Entry(lead.at_us, Rank.CHANGE, LEADS, f"{name(lead.node)} took over")
    for record in scene.model.milestones:
        if isinstance(record, Accused):
            text = f"{name(record.node)} proved {name(record.culprit)} guilty"
            yield Entry(record.at_us, Rank.CHANGE, BYZANTINE, text)
        elif isinstance(record, Notice):
            yield Entry(record.at_us, Rank.CHANGE, ("•", "lead"), record.text)


def _money(scene: Scene) -> Iterator[Entry]:
    """Yields the value that has failed, or has settled late or later than planned."""
    if not scene.info.has_assets:
        return
    market, units = scene.market, scene.model.subjects.units
    for line in market.money.totals:
        sums = {"failed": market.standing["failed"][line.asset]}
        if market.is_late:
            sums["settled late"] = line.late
        if market.is_delayed:
            sums[f"delayed ≤ {long_duration(line.longest_delay_us)}"] = line.delayed
        for label, part in sums.items():
            if part:
                amount = "at least " * bool(part.unknown) + short_amount(
                    part.value, line.asset, units
                )
                yield Entry(NEVER_US, Rank.MONEY, ("$", "dim"), f"{amount} {label}")
