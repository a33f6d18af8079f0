"""The dashboard's history panel: faults, outages, changes of leader, and the harm to money.

Each thing that happened is an ``Entry``. The entries are distributed over pages by importance, so
that the first page has those that matter most, and each page is then sorted by time. A ``Scene``
holds all that the dashboard knows at one moment; its mode is "OVER" once the run has ended.
"""

from collections import defaultdict
from collections.abc import Iterator
from enum import IntEnum, auto
from itertools import pairwise
from typing import NamedTuple

from rich.cells import cell_len

from chainsim.dashboard.model.notices import Notice
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.model.vitals import money_safety, quorum_of
from chainsim.dashboard.panels.headline import TONES
from chainsim.dashboard.panels.lanes import APART, BYZANTINE, IMPAIRED, LEADS, UNABLE
from chainsim.dashboard.panels.rows import Row, Span, row, rule, span, spread, wrap_lines
from chainsim.dashboard.panels.time_axis import NEW_SETTINGS
from chainsim.dashboard.sentences.fault_phrases import fault_phrase
from chainsim.dashboard.sentences.situation import request_name, time_words
from chainsim.dashboard.sentences.wording import short_amount
from chainsim.report.wording.network.faults import EVENTS
from chainsim.report.wording.summary.lanes import ABSENCES
from chainsim.results.figures.highlights.fault_lines import cut_at_restarts
from chainsim.results.values.money.totals import Sum
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.service.periods import Outage, Service
from chainsim.results.values.spans import NEVER_US
from chainsim.support.text.quantities import format_ppm_percent, long_duration
from chainsim.trace.records import Accused
from scenarios.values.units import CLOCK_DAY_US


class Rank(IntEnum):
    """The order in which entries get the rows of the first page."""

    FORK = auto()
    ACTIVE = auto()
    """A fault, a vault's shortfall or a trading halt that still lasts."""
    FAULT = auto()
    OUTAGE = auto()
    CHANGE = auto()
    MONEY = auto()
    RESULT = auto()
    PLANNED = auto()


class Entry(NamedTuple):
    """One thing that happened."""

    at_us: int
    """``NEVER_US`` for an entry without a time."""
    rank: Rank
    mark: Span
    """The symbol before the text, with its style."""
    text: str
    length: str = ""
    """The text at the right edge, which mostly says how long it lasted."""
    brief: str = ""
    """A shorter wording for when space is scarce: it counts nodes instead of naming them."""
    weight: int = 0
    """Within a rank, entries with more weight come first; at equal weight, the latest does."""


def history(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws a page of the history in the order of time. The first page has a fork, the faults
    that still last, the latest other faults, and then overloads and the longest outages."""
    entries = [*_fault_entries(scene), *_service(scene), *_change_entries(scene), *_money(scene)]
    entries += _result_entries(scene)
    entries.sort(key=lambda entry: (entry.rank, -entry.weight, -entry.at_us))
    pages: list[list[tuple[Entry, list[Row]]]] = [[]]
    # By page: the start of the next page's first entry, which fills the rows that are left.
    previews: dict[int, tuple[Entry, list[Row]]] = {}
    used = 0
    # Laying out text is slow, so the loop stops once the page that the user wants is full.
    for index, entry in enumerate(entries):
        # Use the brief wording if the full one would push a fault or an outage off the first page.
        important_later = sum(
            other.rank <= Rank.OUTAGE for other in entries[index + 1 : index + height]
        )
        rows = _rows(scene, entry, entry.text, width, height - 1)
        if entry.brief and not pages[1:] and used + len(rows) + important_later >= height:
            rows = min(rows, _rows(scene, entry, entry.brief, width, height - 1), key=len)
        if used + len(rows) >= height:
            if rows_left := height - 1 - used:
                start = _rows(scene, entry, entry.brief or entry.text, width, rows_left)
                previews[len(pages) - 1] = entry, start
            if len(pages) > scene.page:
                break
            pages.append([])
            used = 0
        pages[-1].append((entry, rows))
        used += len(rows)
    # Beyond the last page, the first follows again.
    number = scene.page % len(pages)
    page = pages[number]
    more = len(entries) - len(page)
    if number in previews:
        page.append(previews[number])
    hint = row(f" {more:,} more ", span("PgUp ", "key")) if more else ()
    page.sort(key=lambda item: (item[0].rank is Rank.PLANNED, item[0].at_us, item[0].rank))
    lines = [line for _, rows in page for line in rows]
    title = rule(row(span(" history ", "title")), hint, width)
    nothing = " no fault and no outage" + ("" if scene.mode == "OVER" else " so far")
    return [title, *(lines or [row(span(nothing, "dim"))])]


def _rows(scene: Scene, entry: Entry, text: str, width: int, max_lines: int) -> list[Row]:
    """Returns the entry's rows: time, mark and the wrapped ``text``, with the duration at the right
    edge. An entry that has ended is drawn dim."""
    time = "" if entry.at_us == NEVER_US else time_words(scene, entry.at_us)
    label = {Rank.MONEY: "in total", Rank.RESULT: "result"}.get(entry.rank, time)
    # After the first day a time may include its day, which needs a wider column.
    head = f" {label:>{9 if scene.now_us > CLOCK_DAY_US else 8}} "
    style = "" if entry.rank is Rank.FORK or entry.length == _lasting(scene) else "dim"
    space = width - len(head) - 3
    lines = wrap_lines(text, space, max(1, max_lines))
    if entry.length and cell_len(f"{lines[-1]} {entry.length}") > space and len(lines) < max_lines:
        lines.append("")
    rows = [row(span(head, "dim"), entry.mark, " ", span(lines[0], style))]
    rows += (row(" " * (len(head) + 2), span(line, style)) for line in lines[1:])
    length = row(span(f" {entry.length} ", "dim")) if entry.length else ()
    return [*rows[:-1], spread(rows[-1], length, width)]


def _lasting(scene: Scene) -> str:
    """Returns the text that stands in place of a duration for something that has not ended."""
    return "to end" if scene.mode == "OVER" else "to now"


def _fault_entries(scene: Scene) -> Iterator[Entry]:
    """Yields an entry for each fault of the scenario, with all its periods."""
    periods = defaultdict[int, list[FaultLine]](list)
    for line in scene.model.history.faults:
        if line.began:
            periods[line.index].extend(cut_at_restarts(line, scene.model.history))
    diverged = {node.id for node in scene.probe.nodes if node.diverged or scene.has_halted(node)}
    for index, fault in enumerate(scene.info.faults):
        fault_periods, mark = periods[index], IMPAIRED
        if fault.behaviour:
            mark = BYZANTINE
        # `ABSENCES` are the faults that stop or disconnect a node, and "full" is a full disk.
        elif fault.kind in (*ABSENCES, "full"):
            mark = APART if fault.kind in ("partition", "isolate") else UNABLE
        if not fault_periods:
            if scene.mode != "OVER":
                text = f"planned: {fault_phrase(scene, index, (), brief=False)}"
                at_us = fault.from_us or NEVER_US  # the next one matters most
                yield Entry(at_us, Rank.PLANNED, (mark[0], "dim"), text, weight=-at_us)
            continue
        # The fault "diverge" corrupts a validator's state once. It counts as lasting for as long as
        # that state stays wrong.
        is_diverged = fault.kind == "diverge" and not diverged.isdisjoint(fault_periods[-1].nodes)
        rank, length = _rank_and_length(scene, fault.kind, fault_periods, is_diverged=is_diverged)
        if (censorship := scene.censorships.get(index)) and censorship.until_us is not None:
            rank, length = Rank.FAULT, long_duration(censorship.until_us - censorship.from_us)
        text = fault_phrase(scene, index, fault_periods, brief=False)
        brief = fault_phrase(scene, index, fault_periods, brief=True)
        yield Entry(fault_periods[0].from_us, rank, mark, text, length, brief)


def _rank_and_length(
    scene: Scene, kind: str, periods: list[FaultLine], *, is_diverged: bool
) -> tuple[Rank, str]:
    """Returns the rank of a fault that has begun, and the text on how long it lasted."""
    # `EVENTS` are faults without a length, such as a proposed change of validators. Whether one
    # took effect is known only at the run's end.
    is_known = scene.mode == "OVER" or kind not in EVENTS
    if is_known and all(line.no_effect for line in periods):
        return Rank.FAULT, "no effect"
    if kind in EVENTS and not is_diverged:
        return Rank.FAULT, ""
    if is_diverged or any(line.until_us is None for line in periods):
        return Rank.ACTIVE, _lasting(scene)
    if (count := len({line.from_us for line in periods})) > 1:
        return Rank.FAULT, f"{count:,} times"
    length_us = max(line.until_us or 0 for line in periods) - periods[0].from_us
    return Rank.FAULT, long_duration(length_us) if length_us else ""


def _service(scene: Scene) -> Iterator[Entry]:
    """Yields the outages, the overloads, the shortfalls of vaults, censorship and the fork."""
    for outage in scene.outages:
        yield from _outage_entries(scene, outage)
    for from_us, until_us in scene.overloads:
        length = _lasting(scene) if until_us == NEVER_US else long_duration(until_us - from_us)
        yield Entry(from_us, Rank.OUTAGE, ("•", "warn"), "overloaded", length, weight=NEVER_US)
    for shortfall in scene.shortfalls:
        name = f"{shortfall.lowest.stock.asset} shortfall"
        rank, length = (Rank.FAULT, "") if shortfall.is_over else (Rank.ACTIVE, _lasting(scene))
        if shortfall.from_us and shortfall.until_us:
            length = long_duration(shortfall.until_us - shortfall.from_us)
        text = f"{name}, at worst {format_ppm_percent(shortfall.lowest.backed_ppm)} backed"
        yield Entry(shortfall.from_us or NEVER_US, rank, ("•", "warn"), text, length, name)
    if scene.kept_out:
        first, *others = sorted(scene.kept_out, key=lambda request: request.sent_us)
        text = (
            f"{request_name(scene, first)}{f' and {len(others):,} more' if others else ''} kept out"
        )
        yield Entry(first.sent_us, Rank.ACTIVE, BYZANTINE, text, _lasting(scene))
    if fork := scene.fork:
        yield Entry(fork.at_us, Rank.FORK, ("•", "bad"), f"ledger forked at block {fork.height:,}")


def _outage_entries(scene: Scene, outage: Outage) -> Iterator[Entry]:
    """Yields an outage. A loss of the quorum has an entry of its own if it began later, or if it
    has ended while the outage goes on."""
    mark, weight = ("•", "bad"), outage.length_us if outage.is_over else NEVER_US
    text = "service stopped"
    if outage.origin.state == "no-quorum":
        losses = Service(outage.periods).spans("no-quorum")
        from_us, until_us = next(loss for loss in losses if outage.origin.from_us < loss[1])
        # A quorum that returns in this instant is not in the service's periods yet.
        is_just_back = until_us == scene.now_us and quorum_of(scene).spare >= 0
        is_over = outage.is_over or until_us < outage.until_us or is_just_back
        if from_us == outage.from_us and is_over == outage.is_over:
            text = "stopped: quorum lost"
        else:
            length = long_duration(until_us - from_us) if is_over else _lasting(scene)
            yield Entry(from_us, Rank.OUTAGE, mark, "quorum lost", length, weight=weight)
    length = long_duration(outage.length_us) if outage.is_over else _lasting(scene)
    yield Entry(outage.from_us, Rank.OUTAGE, mark, text, length, weight=weight)


def _change_entries(scene: Scene) -> Iterator[Entry]:
    """Yields the changes of leader, members or settings, the proofs of misbehaviour, and the
    trading halts."""
    name = scene.info.name
    # Where the leader rotates with every block (``rounds``), a new leader is no news.
    if not scene.info.protocol.rounds:
        for before, lead in pairwise(scene.model.history.leads):
            if before.node and lead.node and lead.node != before.node:
                yield Entry(lead.at_us, Rank.CHANGE, LEADS, f"{name(lead.node)} took over")
    # If trading in a token is halted now, the latest notice about that token announced the halt.
    latest = {
        notice.series: notice for notice in scene.model.milestones if isinstance(notice, Notice)
    }
    halts = [latest.get(token.id) for token in money_safety(scene).halted]
    for record in scene.model.milestones:
        if isinstance(record, Accused):
            text = f"{name(record.node)} proved {name(record.culprit)} guilty"
            yield Entry(record.at_us, Rank.CHANGE, BYZANTINE, text)
        elif record in halts:
            yield Entry(record.at_us, Rank.ACTIVE, ("•", "warn"), record.text, _lasting(scene))
        elif record.is_about_settings:
            # The user has ordered it, so it ranks with the faults.
            yield Entry(record.at_us, Rank.FAULT, NEW_SETTINGS, record.text)
        else:
            yield Entry(record.at_us, Rank.CHANGE, ("•", "lead"), record.text)


def _result_entries(scene: Scene) -> Iterator[Entry]:
    """Yields the reasons why a finished run fails or warns."""
    for result in scene.verdict:
        for place, reason in enumerate(result.reasons):
            yield Entry(NEVER_US, Rank.RESULT, TONES[result.tone], reason, weight=-place)


def _money(scene: Scene) -> Iterator[Entry]:
    """Yields, for each asset, the run's value that failed, was late, delayed or blocked."""
    if not scene.info.has_assets:
        return
    market, units = scene.market, scene.model.subjects.units
    for line in market.money.totals:
        asset = line.asset
        sums = [(" failed", "", market.standing["failed"][asset])]
        if market.is_late:
            sums.append((" settled late", "", line.late))
        if market.is_delayed:
            # A *deal* (a trade or payment) may take several transactions, so this delay can exceed
            # the longest wait for a single transaction.
            delay = f"; worst deal {long_duration(line.longest_delay_us)}"
            sums.append((" delayed", delay, line.delayed))
        sums.append((" blocked", " by an authority", market.standing["blocked"].get(asset, Sum())))
        for label, detail, part in sums:
            if part:
                value = short_amount(part.value, asset, units)
                if part.unknown:
                    value = f"at least {value}"
                text = value + label + ("" if scene.mode == "OVER" else " so far")
                yield Entry(NEVER_US, Rank.MONEY, ("=", "dim"), text + detail, brief=text)
