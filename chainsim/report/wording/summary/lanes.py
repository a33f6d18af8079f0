"""Builds the timeline of a run's short summary, which the terminal and the HTML report draw.

A *lane* is one row of the timeline: a name, a strip of cells along the time axis, and a remark such
as "validator (leader) down, 5 s to 8 s". The first lane shows when the network was in service. Then
each fault has a lane; a fault that repeats still has only one, and similar faults with the same
start and end share one.

Changes of the consensus settings are marked in lanes of their own, at the time they took effect.
The HTML report also has a lane for each series whose trading was halted (``halt_lanes``).

A last lane lists the *site switches*, in which a node restarts at its standby site. They aren't
shown in a fault's lane, because a run doesn't record which fault caused a switch.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from chainsim.report.wording.network.faults import EVENTS, by_deed, drawn_span
from chainsim.report.wording.network.settings_changes import setting_clauses, setting_name
from chainsim.report.wording.network.targets import Targets
from chainsim.report.wording.outcome.recovery import Recovery, interruptions
from chainsim.report.wording.story.opening import downtime_text
from chainsim.results.judging.tolerance import voters_of
from chainsim.results.values.highlights import Move
from chainsim.results.values.service.periods import (
    BRIEF_US,
    LONG_OUTAGE_US,
    UP_STATES,
)
from chainsim.results.values.service.voters import Exclusion
from chainsim.results.values.summary import FaultLine, RunSummary
from chainsim.support.text.names import fit_names
from chainsim.support.text.prose import collapse_spaces, first_few, format_times, join_with_and
from chainsim.support.text.quantities import long_duration, plural
from chainsim.trace.inability import Inability
from scenarios.schema import Scenario
from scenarios.values.client_ids import party_of

NAME_CELLS: Final = 18
"""The maximum width of a list of names, in terminal columns."""
MAX_LISTED_SETTINGS: Final = 3
"""Several changes of settings get a lane each, unless together they state more than this many
settings. They then share one, which leaves room for the faults and the rows on their effect."""
ABSENCES: Final = ("crash", "pause", "isolate", "partition", "late-start", "power-loss")
"""The kinds of fault that take a node away for their whole period."""


class Lane(NamedTuple):
    """One row of the timeline. ``what`` and ``when`` are the two halves of its remark. ``periods``
    are the times at which its fault was active, and are empty in the other lanes."""

    name: str
    what: str
    when: str
    periods: Sequence[FaultLine] = ()
    changes_us: Sequence[int] = ()
    """The times of the changes of settings that the lane marks."""
    halts_us: Sequence[tuple[int, int]] = ()
    """The start and the end of each halt of trading that the lane marks."""

    @property
    def remark(self) -> str:
        return f"{self.what}, {self.when}" if self.when else self.what


class Timeline(NamedTuple):
    """The lanes of a run, on an axis from ``start`` to ``end``."""

    start: str
    end: str
    service: Lane
    faults: list[Lane]
    """The lanes of the faults, the worst first."""
    settings: list[Lane]
    standbys: list[Lane]
    short_ends: tuple[str, str]
    """Shorter axis labels for a narrow screen: only the dates, if the run spans several days."""
    halts: Sequence[Lane] = ()

    def lanes(self, count: int, room: int) -> list[Lane]:
        """Returns the lanes from top to bottom. The ``count`` worst faults get a lane each,
        earliest first. The rest share one lane, which names as many as fit in ``room`` columns."""
        shown = sorted(self.faults[:count], key=lambda lane: lane.periods[0].from_us)
        if rest := self.faults[count:]:
            periods = [period for lane in rest for period in lane.periods]
            what = f"{plural(len(rest), 'more fault')}: "
            faults = [f"{lane.periods[0].kind} {lane.name}" for lane in rest]
            shown.append(Lane("others", what + fit_names(faults, room - len(what)), "", periods))
        return [self.service, *shown, *self.halts, *self.settings, *self.standbys]

    def fault_texts(self, count: int) -> list[str]:
        """Returns the lanes of faults and site switches as text, for outputs without a drawing."""
        lanes = self.lanes(count, NAME_CELLS)[1:]
        return [f"{lane.name}: {lane.remark}" for lane in lanes if not lane.changes_us]

    def states(self, summary: RunSummary, lane: Lane, cells: int) -> list[str]:
        """Returns the state of each cell in a lane's strip. It is a state of the service, such as
        "serving", or else "closed", "absent", "impaired", "changed", "halted" or "blank"."""
        if lane is self.service:
            return list(summary.service.measured.strip(cells)) or ["unknown"] * cells
        states = _lane_cell_states(summary, lane.periods, cells)
        for at_us in lane.changes_us:
            states[min(at_us * cells // axis_end_us(summary), cells - 1)] = "changed"
        for from_us, until_us in lane.halts_us:
            for cell in _cells_of(summary, from_us, until_us, cells):
                states[cell] = "halted"
        return states


def timeline_of(
    summary: RunSummary, recovery: Recovery, scenario: Scenario | None, halts: Sequence[Lane] = ()
) -> Timeline | None:
    """Returns a run's timeline; None if no fault had an effect, no setting changed, there are no
    lanes of ``halts``, and the network always served."""
    faults, settings = fault_lanes(summary, scenario), _settings_lanes(summary)
    has_served = all(period.state == "serving" for period in summary.service.measured.periods)
    if has_served and not (faults or settings or halts):
        return None
    start, end = clock_time(summary, 0), clock_time(summary, axis_end_us(summary))
    service = _service_lane(summary, recovery)
    short_ends = _date_label(summary, 0) or start, _date_label(summary, axis_end_us(summary)) or end
    standbys = list(_standby_lane(summary))
    return Timeline(start, end, service, faults, settings, standbys, short_ends, halts)


def fault_lanes(summary: RunSummary, scenario: Scenario | None) -> list[Lane]:
    """A lane for each fault that had an effect, the worst first."""
    targets, outages = Targets(summary, scenario), summary.service.measured.outages()
    lanes = []
    for (nodes, phrase), periods in by_deed(summary, targets, scenario, targets.shown).items():
        what = collapse_spaces(phrase)  # ``Targets`` omits "was", which leaves a double space.
        when = _when(summary, periods)
        if any(_has_site_switch(summary, period) for period in periods):
            when += " or until a site switch"
        if effects := _non_voting_periods(summary, periods):
            when += f"; then {_non_voting_text(summary, effects, _nodes_of(periods))}"
        lanes.append(Lane(fit_names(nodes, NAME_CELLS), what, when, periods))

    def severity(lane: Lane) -> tuple[bool, bool, int, bool, int]:
        """Ranks Byzantine faults highest, and then the faults that overlap outages the most."""
        first, spans = lane.periods[0], [_span(summary, period) for period in lane.periods]
        stopped_us = sum(
            max(0, min(until_us, outage.until_us) - max(from_us, outage.from_us))
            for from_us, until_us in spans
            for outage in outages
        )
        length_us = sum(until_us - from_us for from_us, until_us in spans)
        is_absence = first.kind in ABSENCES  # it explains an outage better than a slow link does
        return first.hostile, is_absence and stopped_us > 0, stopped_us, is_absence, length_us

    return sorted(lanes, key=severity, reverse=True)


def axis_end_us(summary: RunSummary) -> int:
    """The end of the axis. Releases up to 0.2.0 recorded no periods of service."""
    return summary.service.length_us or summary.virtual_time_us


def _moves(summary: RunSummary) -> Sequence[Move]:
    return (summary.highlights and summary.highlights.moves) or ()


def _has_site_switch(summary: RunSummary, fault: FaultLine) -> bool:
    """Whether a node escaped the fault by switching to a site that the fault didn't hit."""
    from_us, until_us = _span(summary, fault)
    nodes = set(fault.nodes).difference(fault.standbys or ())
    return any(move.node in nodes and from_us < move.at_us < until_us for move in _moves(summary))


def _non_voting_periods(summary: RunSummary, periods: Sequence[FaultLine]) -> list[Exclusion]:
    """Returns the periods after a fault in which its validators were up again, but did not vote."""
    voters, effects = voters_of(summary), []
    for period in periods:
        for effect in voters.after_effects(period.nodes, period.from_us):
            # A validator needs a moment to return after any fault, so brief periods don't count.
            since_us = max(effect.from_us, _span(summary, period)[1])
            if (effect.until_us or axis_end_us(summary)) - since_us >= BRIEF_US:
                effects.append(effect)
    return effects


def _non_voting_text(summary: RunSummary, effects: Sequence[Exclusion], nodes: set[str]) -> str:
    """Says which of a lane's ``nodes`` did not vote after their fault. If some never voted again,
    it speaks only of those."""
    if lasting := [effect for effect in effects if effect.until_us is None]:
        effects, state = lasting, f"stopped voting for the rest of the run, {_votes_left(summary)}"
    elif all(effect.why is Inability.ALONE for effect in effects):
        state = "waited alone for a new leader"
    else:
        state = "stopped voting"
    affected = list(dict.fromkeys(effect.node for effect in effects))
    return f"{fit_names(affected, NAME_CELLS)} {state}" if nodes.difference(affected) else state


def _votes_left(summary: RunSummary) -> str:
    """Says how many votes beyond a quorum the network had at the end of the run."""
    voters, end_us = voters_of(summary), axis_end_us(summary)
    spare = voters.spare_at(end_us)
    if spare < 0:
        return "leaving no quorum"
    # ``spare`` includes the validators that wait alone, because a new leader brings them back.
    waiting = len(voters.absent_at(end_us)) - len(voters.out_at(end_us))
    votes = plural(spare - waiting, "spare vote") if spare > waiting else "no spare vote"
    return f"leaving {votes}" + (" until a change of leader" if waiting else "")


def _nodes_of(periods: Sequence[FaultLine]) -> set[str]:
    return {node for period in periods for node in period.nodes}


def _service_lane(summary: RunSummary, recovery: Recovery) -> Lane:
    """Builds the service lane, whose remark gives the uptime and the length of the outages."""
    service, outages = summary.service.measured, interruptions(summary)
    down = _downtime(summary, recovery) if outages else ""
    uptime = summary.measured.get("uptime_ppm")
    share = f"uptime {uptime or 'unknown'}"
    # The uptime may be a share of less than the whole axis: it ignores the hours in which the
    # market is closed, and service after the scenario's own end, if ``--fault`` made the run
    # longer. In those cases, say how much time the percentage refers to.
    if (service.hours and outages) or (uptime and service.lengthened_from_us):
        share += f" of {long_duration(service.window_us(*UP_STATES))}"
        share += " open" if service.hours else ""
    return Lane("service", share + summary.service_note("uptime_ppm"), down)


def _downtime(summary: RunSummary, recovery: Recovery) -> str:
    """Describes the outages: their total length, the part in opening hours, and the longest one."""
    outages = interruptions(summary, summary.service.of_longest_outage)
    words = f"down for {downtime_text(summary, recovery)}"
    longest = max(outages, key=lambda outage: outage.length_us)
    if recovery.outages > 1 and longest.length_us >= LONG_OUTAGE_US:
        length = long_duration(longest.length_us)
        if not longest.is_over:
            length = f"at least {length}"
        words += f"; longest stop {length}, from {clock_time(summary, longest.from_us)}"
    return words


def _settings_lanes(summary: RunSummary) -> list[Lane]:
    """The lanes that say when changes of settings took effect, and what they changed."""
    changes = {each.at_us: each for each in summary.settings_changes if each.at_us is not None}
    named = [setting_name(each) for change in changes.values() for each in change.settings]
    if len(changes) > 1 and len(named) > MAX_LISTED_SETTINGS:
        what = f"{len(changes)} changes of {join_with_and(first_few(named))}"
        first, last = (clock_time(summary, at_us) for at_us in (min(changes), max(changes)))
        return [Lane("settings", what, f"first at {first}, last at {last}", (), list(changes))]
    lanes = []
    for at_us, change in changes.items():
        what = "; ".join(first_few(setting_clauses(change)))
        when = f"at {clock_time(summary, at_us)}"
        if at_us - change.accepted_us >= LONG_OUTAGE_US:
            when = f"accepted at {clock_time(summary, change.accepted_us)}, in force {when}"
        lanes.append(Lane("settings", what, when, (), [at_us]))
    return lanes


def _standby_lane(summary: RunSummary) -> Iterator[Lane]:
    """Yield a lane that says when nodes resumed at their other sites, if any did."""
    together: dict[str, list[str]] = {}
    for move in _moves(summary):
        node = f"client {party_of(move.node)}" if move.is_client else move.node
        together.setdefault(clock_time(summary, move.at_us), []).append(node)
    moves = (f"{fit_names(nodes, NAME_CELLS)} at {when}" for when, nodes in together.items())
    if together:
        yield Lane("standby", f"switches: {'; '.join(first_few(moves))}", "")


def _span(summary: RunSummary, fault: FaultLine) -> tuple[int, int]:
    return drawn_span(fault, axis_end_us(summary))


def clock_time(summary: RunSummary, at_us: int, since_us: int | None = None) -> str:
    """Formats a time. In a run of several calendar days, the date is added, unless the time ends a
    range that began on the same day, at ``since_us``."""
    clock = summary.clock
    if since_us is not None and clock.date(since_us) == clock.date(at_us):
        return clock.time(at_us)
    return f"{_date_label(summary, at_us)} {clock.time(at_us)}".lstrip()


def _date_label(summary: RunSummary, at_us: int) -> str:
    """Returns a time's date, such as "5 Jan", if the run spans several calendar days; else ""."""
    clock = summary.clock
    local = clock.moment(at_us)
    is_one_day = clock.date(0) == clock.date(max(at_us, axis_end_us(summary)))
    return "" if local is None or is_one_day else f"{local.day} {local:%b}"


def _when(summary: RunSummary, periods: Sequence[FaultLine]) -> str:
    """Says when a fault was active, such as "5 s to 8 s". Three or more periods are summarised, as
    in "3 times within 5 s to 20 s"."""
    if len(periods) == 2:  # one may lie inside the other
        return " and ".join(dict.fromkeys(_when(summary, [period]) for period in periods))
    from_us = periods[0].from_us
    until_us = max(_span(summary, period)[1] for period in periods)
    start = clock_time(summary, from_us)
    if any(period.until_us is None and period.kind not in EVENTS for period in periods):
        words = f"{start} to the end"
    elif summary.clock.rounded(from_us) == summary.clock.rounded(until_us):
        words = f"at {start}"
    elif not periods[1:] and any(acts.last_us == until_us for acts in periods[0].deeds or ()):
        # These are the times of a Byzantine validator's acts; its fault may have begun earlier.
        words = f"first at {start}, last at {clock_time(summary, until_us, from_us)}"
    else:
        words = f"{start} to {clock_time(summary, until_us, from_us)}"
    return f"{format_times(len(periods))} within {words}" if len(periods) > 1 else words


def _lane_cell_states(summary: RunSummary, periods: Sequence[FaultLine], cells: int) -> list[str]:
    """Returns the state of each cell of a fault's lane. Every period takes at least one cell, and
    "absent" overwrites "impaired"."""
    length_us = max(axis_end_us(summary), 1)
    states = ["serving" if periods else "blank"] * cells
    spans = [(*_span(summary, period), period.kind in ABSENCES) for period in periods]
    effects = _non_voting_periods(summary, periods)
    for effect in effects:
        # A lane stands for all its nodes, so it shows only the time in which none of them voted.
        current = [other for other in effects if other.covers(effect.from_us)]
        if {other.node for other in current} == _nodes_of(periods):
            back_us = min(other.until_us or length_us for other in current)
            spans.append((effect.from_us, back_us, True))
    for from_us, until_us, is_absent in sorted(spans, key=lambda span: span[2]):
        for cell in _cells_of(summary, from_us, until_us, cells):
            states[cell] = "absent" if is_absent else "impaired"
    return states


def _cells_of(summary: RunSummary, from_us: int, until_us: int, cells: int) -> range:
    """The positions that a period covers in a strip of ``cells`` cells."""
    length_us = max(axis_end_us(summary), 1)
    last_us = min(max(from_us, until_us - 1), length_us - 1)
    return range(from_us * cells // length_us, last_us * cells // length_us + 1)
