"""Renders the expected downtime per year of a validator set, for ``chainsim seats``.

The downtime is computed elsewhere, from each part's mean time between failures (MTBF) and mean time
to repair (MTTR). It consists mainly of the time without a quorum, and of *failover*: the gap until
a failed leader is replaced. Each row is (label, time per year, explanation).
"""

from collections.abc import Iterable, Iterator, Sequence
from math import floor, log10
from typing import Final

from rich.console import RenderableType
from rich.padding import Padding
from rich.text import Text

from chainsim.report.terminal.layout import borderless_table, section
from chainsim.results.figures.downtime.model import YEAR_HOURS
from chainsim.results.figures.downtime.yearly import Downtime, EntryDowntime, NoQuorum
from chainsim.results.wording.downtime import cause, length, number
from chainsim.support.text.names import names
from chainsim.support.text.quantities import seconds
from scenarios.support.short_lists import capped, join_capped
from scenarios.values.units import HOUR_US

MIN_SHARE: Final = 0.005
"""Causes with a smaller share of the time without a quorum are not listed."""
MIN_LISTED: Final = 3
"""This many of the largest causes are listed even if they are below ``MIN_SHARE``, unless all the
time that is still unexplained is below it too."""
MAX_RATES: Final = 6
"""The maximum number of lines in the list of MTBF and MTTR values, and in that of entry nodes."""


def downtime_view(downtime: Downtime, leader_count: int) -> RenderableType:
    """Renders the expected downtime per year, split into lost quorum and leader failover.
    ``leader_count`` is the number of validators that may lead."""
    table = borderless_table("what", ">time", "detail", header=False)
    table.columns[0].no_wrap = table.columns[1].no_wrap = True
    table.add_row(*_total_row(downtime))
    for row in _quorum_rows(downtime.no_quorum):
        table.add_row(*row)
    if hours := downtime.no_leader_hours_per_year:
        table.add_row("  no leader", length(hours), "a quorum is up, but none of it may lead")
    if hours := downtime.recovery_hours_per_year:
        table.add_row("  recovery", length(hours), "estimate; until round timers meet again")
    for row in _failover_rows(downtime, leader_count):
        table.add_row(*row)
    for row in _entry_rows(downtime.entry_nodes or ()):
        table.add_row(*row)
    return Padding(table, (0, 0, 0, 2))


def assumptions_view(reports: Iterable[Downtime]) -> RenderableType:
    """Renders the failure and repair times and other assumptions behind downtime estimates."""
    reports = list(reports)
    by_rates: dict[tuple[str, int, int], list[str]] = {}
    for unit in reports[-1].units:
        by_rates.setdefault((unit.kind, unit.mtbf_us, unit.mttr_us), []).append(unit.name)
    lines = []
    for (kind, mtbf_us, mttr_us), ids in by_rates.items():
        which = f"{kind} {join_capped(ids, 1)}"
        lines.append(f"{which}: MTBF {length(mtbf_us / HOUR_US)}, MTTR {length(mttr_us / HOUR_US)}")
    lines = capped(lines, MAX_RATES, "and {:,} more pairs of times; --json lists them")
    lines += dict.fromkeys(line for report in reports for line in report.assumptions)
    return section("assumptions", Text("\n".join(lines)))


def _total_row(downtime: Downtime) -> tuple[str, str, str]:
    """The row of the total. It is a range if the service stops at each turn of a failed leader."""
    hours, counted = downtime.hours_per_year, downtime.counted_hours_per_year
    total, share = length(hours), _availability(hours / (counted or 1))
    if downtime.recurring_hours_per_year:
        upper_hours = min(counted, hours + downtime.recurring_hours_per_year)
        total = f"{total} to {length(upper_hours)}"
        share = f"{_availability(upper_hours / counted)} to {share}"
    if downtime.failover_problem:
        total, share = f"over {total}", f"at most {share}"
    when = " in opening hours" if counted < YEAR_HOURS else ""
    return "downtime per year", total, f"{share} available{when}"


def _quorum_rows(quorum: NoQuorum) -> Iterator[tuple[str, str, str]]:
    """Yields a row for the time without a quorum, and one for each of its main causes."""
    hours, detail = quorum.hours_per_year, "exact"
    if quorum.method == "estimate":
        detail = (
            f"estimate, ± {number(100 * quorum.error_hours / (hours or 1))} % (95 % confidence)"
        )
    if quorum.outages_per_year:
        mean = length(hours / quorum.outages_per_year)
        detail += f"; {number(quorum.outages_per_year)} outages a year, of {mean} on average"
    yield "  no quorum", length(hours), detail
    unlisted = hours
    for rank, source in enumerate(quorum.contributors):
        source_hours = source.hours_per_year
        if (unlisted if rank < MIN_LISTED else source_hours) >= MIN_SHARE * hours > 0:
            unlisted -= source_hours
            yield _share(source_hours, hours), length(source_hours), cause(source)
    if unlisted >= MIN_SHARE * hours > 0:
        yield _share(unlisted, hours), length(unlisted), "other combinations"


def _share(part: float, whole: float) -> str:
    """Formats ``part`` as an indented percentage of ``whole``, for the label of a row."""
    percent = "<1" if part < MIN_SHARE * whole else f"{min(100, 100 * part / whole):.0f}"
    return f"    {percent:>3} %"


def _failover_rows(downtime: Downtime, leader_count: int) -> Iterator[tuple[str, str, str]]:
    """Yields a row for the total failover time, and one for each number of leaders that fail in a
    row. If the leader rotates, a last row has the time in which a dead validator's turns slow the
    network."""
    hours, problem = downtime.failover_hours_per_year, downtime.failover_problem
    if hours is None:
        yield "  failover", "unknown", problem
        return
    if not downtime.failovers:
        yield "  failover", length(0), "no failure is expected after which another could lead"
        return
    yield "  failover", ("over " if problem else "") + length(hours), problem or "simulated"
    for failover in downtime.failovers:
        over, gap_us = "over " if failover.lower_bound else "", failover.gap_us or 0
        leaders = f"{failover.leaders_in_a_row} leaders in a row"
        yield (
            "",
            over + length(failover.per_year * gap_us / HOUR_US),
            (
                f"{'the leader' if failover.leaders_in_a_row == 1 else leaders}: "
                f"{number(failover.per_year)} times a year, {over}{seconds(gap_us)} each"
            ),
        )
    if downtime.rotating_leader:
        detail = (
            "in the upper total: a validator that may lead is down, and the gap recurs at each of "
            f"its turns, which is 1 turn in {leader_count}"
        )
        yield "degraded per year", length(downtime.degraded_hours_per_year), detail


def _entry_rows(entries: Sequence[EntryDowntime]) -> Iterator[tuple[str, str, str]]:
    """Yields a row for each set of entry nodes (the nodes through which a party sends its
    transactions), with the time per year in which all nodes of the set are down."""
    label = "entry nodes down"
    for entry in entries[:MAX_RATES]:
        who = names(entry.parties) or "parties with clients.via"
        detail = f"not in the total: {who}, via {names(entry.nodes) or 'no remaining node'}"
        yield label, length(entry.hours_per_year), detail
        label = ""
    if len(entries) > MAX_RATES:
        yield "", "", f"and {len(entries) - MAX_RATES} more sets of nodes; --json lists them"
    if entries:
        yield "", "", "a party's own outages come on top of these"


def _availability(down: float) -> str:
    """Formats the availability for the share of time ``down``, with two significant digits of that
    share: 0.00012 gives "99.988 %"."""
    if down < 1e-10:
        return "over 99.99999999 %" if down else "100 %"
    return f"{100 * (1 - down):.{max(1, -1 - floor(log10(down)))}f} %"
