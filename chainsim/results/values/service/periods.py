"""The service periods of a run as plain values, and the figures that follow from them.

A run's time is divided into *periods*, in each of which the network has one state, such as serving
or without a quorum. An *outage* is an unbroken series of periods without service. An *absence* is a
time in which only one client had no service, for example because its *entry nodes*, through which
it sends, had failed. Uptime and the summary's sentences on outages come from these values.

Most outages show only while a request waits. So a simulated run with faults is followed by a
*probe*: the same network and faults, with a request always waiting. ``Service.measured`` has the
outages of both, each stop once, and is the source of every figure and sentence about them.

Validators double their time-out after each failed leader change. So an outage can outlast its fault
while they wait for a *doubled time-out*; such a period has ``reason.timeout_us``.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from functools import cached_property
from itertools import groupby, pairwise
from typing import Final, Literal

import msgspec
from msgspec.structs import force_setattr, replace

from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.service.reasons import NO_REASON, Reason, recorded_reason
from chainsim.results.values.service.triggers import Trigger
from chainsim.results.values.service.voters import Voters
from chainsim.results.values.spans import Spans
from chainsim.support.text.names import node_display_name
from chainsim.support.text.quantities import long_duration, seconds
from chainsim.trace.entry_access import ObstacleKind, Troubles
from scenarios.calendar.opening_hours import OpeningHours
from scenarios.support.rng import PPM

State = Literal[
    "serving", "unknown", "saturated", "stalled", "changing-leader", "no-leader", "no-quorum"
]
"""The state of the service in a period.

- ``no-quorum``: Down. Too few validators can exchange votes, whether or not any client is sending.
- ``no-leader``: Down. A quorum could vote, but no validator that may lead is able to. If they can
  send but not receive, this shows only while requests wait.
- ``changing-leader``: Down. Requests wait because the leader has failed or is being replaced.
  Raft's first election counts only if it takes 10 s, or if an attempt fails after a fault has
  begun.
- ``stalled``: Down. A quorum exists but serves no one, for example because all parties are cut off
  or the business day is not opened.
- ``saturated``: Slow. Results arrive, but requests keep waiting for at least a block interval plus
  a time-out. The cause names the limit, or all machines that are too slow.
- ``serving``: Up. The network works normally.
- ``unknown``: The traces of a deployment are missing, so all figures that follow from the periods
  are unknown.
"""
LABELS: Final[dict[State, str]] = {
    "serving": "serving",
    "unknown": "unknown",
    "saturated": "saturated",
    "stalled": "stalled",
    "changing-leader": "changing leader",
    "no-leader": "no leader",
    "no-quorum": "no quorum",
}
"""Display names of the states, from best to worst."""
HALTED_STATES: Final[tuple[State, ...]] = ("no-leader", "no-quorum")
"""The states in which the validators can decide no block, however long they try."""
OUTAGE_STATES: Final[tuple[State, ...]] = ("stalled", "changing-leader", *HALTED_STATES)
DECISIVE: Final = ("clients-cut-off", "messages-lost", "day-not-opened")
"""The reasons for a stall that alone rule out service, like the loss of the quorum."""
UP_STATES: Final[tuple[State, ...]] = ("serving", "saturated")
LONG_OUTAGE_US: Final = 10_000_000
"""The summary warns of downtime that reaches this length, in one outage or in several."""
MAX_CAUSES: Final = 3
"""The number of causes that the explanation of an outage names."""
BRIEF_US: Final = 1_000_000
"""A cause that lasts less than this is named only if it takes up a tenth of the time."""


class Period(msgspec.Struct, frozen=True):
    """An interval with one service state, such as serving or no quorum, and its cause."""

    state: State
    from_us: int
    until_us: int
    cause: str = ""
    """The wording of ``reason``, as outputs show and store it."""
    reason: Reason = NO_REASON

    def __post_init__(self) -> None:
        if self.reason.kind != "none":
            force_setattr(self, "cause", self.cause or str(self.reason))
        elif self.cause:
            force_setattr(self, "reason", recorded_reason(self.cause))

    @property
    def length_us(self) -> int:
        return self.until_us - self.from_us

    @property
    def clause(self) -> str:
        """The cause without semicolons, which would seem to separate the items of a list."""
        return self.reason.worded(" and ") if self.reason.states else self.cause

    @property
    def rules_out_service(self) -> bool:
        """Whether faults leave no quorum, leader, needed type of message, or party with access."""
        is_halted = self.state in HALTED_STATES
        return is_halted or self.reason.kind in ("clients-cut-off", "messages-lost")

    def __str__(self) -> str:
        return LABELS[self.state] + (f": {self.cause}" if self.cause else "")


class Outage(msgspec.Struct, frozen=True):
    """Consecutive periods in which nothing was served."""

    periods: tuple[Period, ...]
    until_us: int
    """The outage's end; after the last period only with a recorded ``Service.resumed_us``."""
    is_over: bool = True
    """False if the outage never ended; its length is then a lower bound."""

    @property
    def from_us(self) -> int:
        return self.periods[0].from_us

    @property
    def length_us(self) -> int:
        return self.until_us - self.from_us

    @property
    def origin(self) -> Period:
        """The period that best explains the outage: the longest one of the worst state.

        A stall with a ``DECISIVE`` reason ranks like a loss of the quorum. A wait for a doubled
        time-out ranks last, because it is only a consequence.
        """

        def rank(period: Period) -> tuple[bool, int, int]:
            state = "no-quorum" if period.reason.kind in DECISIVE else period.state
            return not period.reason.timeout_us, OUTAGE_STATES.index(state), period.length_us

        return max(self.periods, key=rank)

    @property
    def doubled(self) -> Period | None:
        """The longest period in which validators only waited for a doubled time-out."""
        waits = (period for period in self.periods if period.reason.timeout_us)
        return max(waits, key=lambda period: period.length_us, default=None)

    @property
    def is_due_to_faults(self) -> bool:
        """Whether a fault ruled out service, or was active on the nodes that the reasons name."""
        return any(
            period.reason.faults or period.rules_out_service or period.reason.kind == "leader-out"
            for period in self.periods
        )

    def is_start_up(self, faults: Iterable[FaultLine]) -> bool:
        """Whether this outage is just the normal election of the first leader. That is not so if it
        was long, or if it ran into trouble after a fault had begun."""
        reasons = [period.reason for period in self.periods]
        is_troubled = any(reason.elections or reason.outlasted_us for reason in reasons)
        effective = (fault.as_carried_out() for fault in faults if not fault.no_effect)
        is_disturbed = any(fault.began and fault.from_us < self.until_us for fault in effective)
        return (
            self.length_us < LONG_OUTAGE_US
            and all(reason.kind == "first-election" for reason in reasons)
            and not (is_troubled and is_disturbed)
        )

    def cause_between(self, from_us: int, until_us: int) -> Period:
        """The whole outage as one period, with the cause that held up a request which waited from
        ``from_us`` to ``until_us``: the outage's origin, a doubled time-out, or both."""
        period, doubled = self.origin, self.doubled
        if doubled and doubled.from_us <= from_us < doubled.until_us:
            period = doubled
        elif doubled and from_us < doubled.from_us < until_us:
            period = replace(period, cause=f"{period.clause}, then {doubled.cause}")
        return replace(period, from_us=self.from_us, until_us=self.until_us)

    @property
    def restored_by(self) -> Trigger | None:
        """The event, such as a restart, that ended the last obstacle to service, if known."""
        for period in reversed(self.periods):
            reason = period.reason
            # A fault that kept the business day from opening, such as a censor, counts too.
            is_unopened = reason.kind == "day-not-opened" and reason.faults
            if reason.ended_by or period.rules_out_service or is_unopened:
                return reason.ended_by
        return None

    @property
    def explanation(self) -> str:
        """Describe the outage's worst state and its causes in order. If that state lasted at most
        90 % of the outage, begin with its duration, as in "5 min of it no quorum: …"."""
        state = self.origin.state
        times_us = Counter[str]()
        causal = [period for period in self.periods if not period.reason.timeout_us] or self.periods
        for period in causal:
            times_us[period.cause] += period.length_us if period.state == state else 0
        length_us = times_us.total()
        main = {cause for cause, us in times_us.items() if us >= BRIEF_US or 10 * us >= length_us}
        periods = (
            period for period in self.periods if period.state == state and period.cause in main
        )
        same_causes = groupby(periods, lambda period: period.cause)
        phases = [next(same) for _, same in same_causes] or [self.origin]
        if len(phases) > MAX_CAUSES:
            first, *later = phases
            longest = max(later, key=lambda phase: times_us[phase.cause])
            causes = f"{first.clause}, then {len(later):,} more phases, above all {longest.clause}"
        else:
            causes = ", then ".join(phase.clause for phase in phases)
        words = LABELS[state] + (f": {causes}" if causes else "")
        if 10 * length_us > 9 * (self.periods[-1].until_us - self.from_us):
            return words
        if doubled := self.doubled:
            words += f"; {long_duration(doubled.length_us)} waiting for a doubled time-out"
        return f"{long_duration(length_us)} of it {words}"

    @property
    def length(self) -> str:
        return ("" if self.is_over else "at least ") + long_duration(self.length_us)


class Recurring(msgspec.Struct, frozen=True):
    """Outages that keep recurring for a time. They are estimated from a sample, and not listed."""

    period: Period
    """That time, with the state and the cause of the outages."""
    outage_us: int
    """The mean length of an outage."""
    every_us: int
    """The mean time from one outage to the next."""

    @property
    def count(self) -> int:
        return (self.period.length_us + self.every_us // 2) // self.every_us

    def down_us(self, time_us: int) -> int:
        """The downtime in a part of the period that has this length."""
        return time_us * self.outage_us // self.every_us

    def __str__(self) -> str:
        return f"for {seconds(self.outage_us)} in every {seconds(self.every_us)}, {self.period}"


class Absence(msgspec.Struct, frozen=True, omit_defaults=True):
    """A period in which one client was without service for a reason of its own."""

    from_us: int
    """When the absence began."""
    until_us: int
    """When it ended."""
    kind: ObstacleKind
    """``down`` or ``paused`` if the client did not run, ``cut-off`` if faults on its own links
    prevented it from getting results, or ``entry`` if all its entry nodes failed."""
    entry_nodes: Troubles = ()
    """The state of each of those entry nodes."""
    began_by: Trigger | None = None
    """The event that began it. Its ``kind`` is a ``fault``, its ``repair``, a ``restart`` or a site
    switch (``move``)."""
    ended_by: Trigger | None = None
    """The event that ended it, in the form of ``began_by``."""
    is_over: bool = True
    """False in a summary if the absence lasted to the end of the last period."""


def absence_spans(absences: Iterable[Absence], *kinds: ObstacleKind) -> Spans:
    """The times of the absences of these kinds, or else of all."""
    return Spans.merged(
        (absence.from_us, absence.until_us)
        for absence in absences
        if absence.kind in kinds or not kinds
    )


class ClientDowntime(msgspec.Struct, frozen=True):
    """The time for which a client could not use the network for reasons of its own."""

    id: str
    down_us: int
    """The time for which the client was crashed or paused."""
    cut_off_us: int
    """The time of its other absences, except while faults ruled out service for all."""
    entry_us: int | msgspec.UnsetType = msgspec.UNSET
    """The part of ``cut_off_us`` outside all outages in which entry nodes failed the client."""
    entry_nodes: dict[str, str] | msgspec.UnsetType = msgspec.UNSET
    """Those entry nodes, each with the state in which it did most harm, such as ``down``."""
    absences: tuple[Absence, ...] | None = None
    """The client's absences, without those in which it was only degraded. None if unrecorded."""

    @property
    def entry_share(self) -> str:
        """Words such as ``5 min of it `` if entry nodes explain only a part of ``cut_off_us``."""
        entry_us = self.entry_us or 0
        is_nearly_all = 100 * entry_us >= 99 * self.cut_off_us
        return "" if is_nearly_all else f"{long_duration(entry_us)} of it "

    def __str__(self) -> str:
        times = {"down": self.down_us, "cut off": self.cut_off_us}
        text = ", ".join(f"{what} {seconds(us)}" for what, us in times.items() if us)
        if self.entry_nodes:
            states = ", ".join(f"{node} {state}" for node, state in self.entry_nodes.items())
            text += f" ({self.entry_share}entry: {states})"
        return f"{node_display_name(self.id)} {text}"


class Service(msgspec.Struct, frozen=True, dict=True):
    """A run's availability: consecutive periods of service or outage, from time 0."""

    periods: tuple[Period, ...] = ()
    """The periods that the run's own requests met; to count outages, read ``combined`` if it is
    set. ``reason`` has the ``cause`` as data: ``kind``, ``nodes``, the indexes
    of ``faults`` and ``ended_by``. If a doubled time-out prolonged an outage, it also has
    ``timeout_us``, and in ``cap`` any setting that would have helped. ``handed_by`` is
    ``validators`` or ``settings`` if their change gave the lead to a validator that was out."""
    clients: tuple[ClientDowntime, ...] = ()
    """The ten clients with the most downtime: ``id``, ``down_us``, ``cut_off_us``, its part
    ``entry_us`` that ``entry_nodes`` caused, ``absences``."""
    resumed_us: int | None = None
    """When service resumed, if the last period is an outage that is known to be over. Up to release
    0.12.0, it is sometimes a time after the end of the last period."""
    hours: OpeningHours | msgspec.UnsetType = msgspec.UNSET
    """The opening hours: ``text``, ``day_us`` and ``day_starts_us``. If set, totals and shares
    count only these hours. Periods and outages keep their lengths."""
    down_and_cut_off: dict[str, list[tuple[int, int]]] | msgspec.UnsetType = msgspec.UNSET
    """By client, the intervals in which it was down, and could not have got a result anyway."""
    voters: Voters | msgspec.UnsetType = msgspec.UNSET
    """Who could vote, and when: the validator ``sets`` (``from_us``, ``members``, ``quorum``,
    ``tolerated``), and the ``exclusions`` in which a ``node`` could not vote, and ``why``. At the
    end, some may wait ``alone`` for a view change, or be ``muted`` after a miscalculation.
    ``lone_waits`` has all periods of waiting alone, in the form of ``exclusions``. Up to release
    0.10.0, it is unset."""
    lengthened_from_us: int | msgspec.UnsetType = msgspec.UNSET
    """The scenario's own duration, if the periods go beyond it because of ``--fault``."""
    recurring: tuple[Recurring, ...] | msgspec.UnsetType = msgspec.UNSET
    """Only in ``probe`` and ``combined``: the times in which outages kept recurring, and which
    ``periods`` lists as serving. Each has its ``period`` with the outages' state and cause,
    their mean length ``outage_us``, and their mean interval ``every_us``. Totals and shares include
    them."""
    probe: Service | msgspec.UnsetType = msgspec.UNSET
    """The service under the same faults with a request always waiting, in the same form. Unset
    without faults, for real nodes and for interrupted runs. Up to release 0.19.0, it is unset."""
    combined: Service | msgspec.UnsetType = msgspec.UNSET
    """The run's one list of outages, in the same form: those of ``periods`` and of ``probe``, each
    stop once. The figures of service come from it. Unset without ``probe``. Up to release 0.20.0,
    it is unset."""

    @cached_property
    def measured(self) -> Service:
        """The service with the run's one list of outages."""
        if self.combined or not self.probe:
            return self.combined or self
        # A summary of release 0.20.0 has the figures of the simulation with more downtime.
        return max(self, self.probe, key=lambda each: (each.time_us(*OUTAGE_STATES), each.down_us))

    @cached_property
    def of_longest_outage(self) -> Service:
        """``measured``, except in a summary of release 0.20.0. That took its longest outage, and
        so its verdict, from the run or from the probe, whichever had the longer one."""
        if self.combined or not self.probe:
            return self.measured

        def longest_us(service: Service) -> int:
            return max((outage.length_us for outage in service.outages()), default=0)

        return max(self, self.probe, key=longest_us)

    @property
    def down_us(self) -> int:
        """The total length of the outages, whether or not the market was open."""
        return self.spans(*OUTAGE_STATES).within(0, self.length_us) + self.recurring_us

    @property
    def recurring_us(self) -> int:
        """The part of ``down_us`` that is estimated from samples."""
        return sum(each.down_us(each.period.length_us) for each in self.recurring or ())

    @property
    def outage_count(self) -> int:
        return len(self.outages()) + sum(each.count for each in self.recurring or ())

    @property
    def has_missed_outages(self) -> bool:
        """Whether the run's own requests met clearly less downtime than was measured."""
        return is_clearly_longer(self.measured.down_us, self.down_us)

    @property
    def length_us(self) -> int:
        return self.periods[-1].until_us if self.periods else 0

    @property
    def unknown_us(self) -> int:
        """The time for which traces are missing. If there is any, availability is unknown."""
        return self.time_us("unknown")

    @property
    def availability_ppm(self) -> int:
        """The share of the time in the state ``serving``, rounded down."""
        return self.share_ppm("serving")

    @property
    def of_network(self) -> Service:
        """The service without the outages in which the business day wasn't opened, since one party
        is to blame for those and not the network."""
        periods = (
            Period("serving", period.from_us, period.until_us)
            if period.reason.kind == "day-not-opened"
            else period
            for period in self.periods
        )
        return replace(self, periods=tuple(periods))

    def counted_us(self, from_us: int, until_us: int) -> int:
        """The length of an interval, counting only opening hours if the run has them."""
        return self.hours.within(from_us, until_us) if self.hours else until_us - from_us

    def time_us(self, *states: State) -> int:
        """The total time in the given service states; with opening hours, only those count."""
        return self.time_between_us(0, self.length_us, *states)

    def time_between_us(self, from_us: int, until_us: int, *states: State) -> int:
        """Like ``time_us``, for a part of the run."""
        spans = self.spans(*states)
        time_us = sum(self.counted_us(*span) for span in spans.between(from_us, until_us))
        for each in self.recurring or ():
            start_us, end_us = (
                max(from_us, each.period.from_us),
                min(until_us, each.period.until_us),
            )
            parts = self.spans("serving").between(start_us, end_us) if start_us < end_us else ()
            down_us = each.down_us(sum(self.counted_us(*part) for part in parts))
            if each.period.state in states:
                time_us += down_us
            if "serving" in states:
                time_us -= down_us
        return time_us

    def window_us(self, *states: State) -> int:
        """The total time against which the share of ``states`` is computed."""
        return self.counted_us(0, self._window_end_us(*states))

    def share_ppm(self, *states: State) -> int:
        end_us = self._window_end_us(*states)
        return PPM * self.time_between_us(0, end_us, *states) // max(1, self.counted_us(0, end_us))

    def _window_end_us(self, *states: State) -> int:
        """The end of the period from 0 that the share of ``states`` covers.

        If ``--fault`` has lengthened the run, that is the end with the lowest share, from the
        scenario's own end on. Otherwise a late fault could raise the uptime.
        """
        stated_us = self.lengthened_from_us
        if not stated_us:
            return self.length_us
        # The share falls only in other states, so it is lowest where one of them ends.
        lost = (*self.periods, *(each.period for each in self.recurring or ()))
        later_us = (period.until_us for period in lost if period.state not in states)
        ends_us = sorted({stated_us, *(end_us for end_us in later_us if end_us > stated_us)})
        shares, time_us = {}, 0
        for from_us, end_us in pairwise((0, *ends_us)):
            time_us += self.time_between_us(from_us, end_us, *states)
            if window_us := self.counted_us(0, end_us):
                shares[end_us] = Fraction(time_us, window_us)
        return min(shares, key=shares.__getitem__, default=stated_us)

    def totals_us(self) -> dict[State, int]:
        """The time in each service state that occurred, within opening hours; best state first."""
        return {state: us for state in LABELS if (us := self.time_us(state))}

    def spans(self, *states: State) -> Spans:
        """The intervals in which the service was in any of these states."""
        if states not in self._spans:
            periods = (period for period in self.periods if period.state in states)
            self._spans[states] = Spans((period.from_us, period.until_us) for period in periods)
        return self._spans[states]

    @cached_property
    def _spans(self) -> dict[tuple[State, ...], Spans]:
        """The results of ``spans``, which the totals of each day or window would compute again."""
        return {}

    def lost_alone(self, absences: Iterable[Absence]) -> Spans:
        """The times of a party's ``absences`` in which the network served the others."""
        return absence_spans(absences) & ~self.spans(*OUTAGE_STATES)

    def outages(self) -> list[Outage]:
        runs = groupby(self.periods, key=lambda period: period.state in OUTAGE_STATES)
        parts = (tuple(periods) for is_outage, periods in runs if is_outage)
        outages = [Outage(periods, periods[-1].until_us) for periods in parts]
        if outages and outages[-1].until_us == self.length_us:
            until_us = self.resumed_us or self.length_us
            outages[-1] = Outage(outages[-1].periods, until_us, self.resumed_us is not None)
        return outages

    def longest_outage(self) -> Outage | None:
        return max(self.outages(), key=lambda outage: outage.length_us, default=None)

    def worst_outage(self, at_least_us: int) -> Outage | None:
        """The outage that took most of the opening hours, among those of at least this length."""
        return max(
            (outage for outage in self.outages() if outage.length_us >= at_least_us),
            key=lambda outage: (self.counted_us(outage.from_us, outage.until_us), outage.length_us),
            default=None,
        )

    def rank_of(self, worst: Outage) -> str:
        """A clause such as ``, the longest of 3 outages``; empty if there is only one outage."""
        count = self.outage_count
        if count == 1:
            return ""
        measure = "" if worst == self.longest_outage() else " in opening hours"
        return f", the longest{measure} of {count:,} outages"

    def longest_impaired(self, count: int) -> tuple[list[Period], int]:
        """The ``count`` longest impaired periods in time order, and the number of the others."""
        impaired = [period for period in self.periods if period.state != "serving"]
        longest = sorted(impaired, key=lambda period: -period.length_us)[:count]
        return sorted(longest, key=lambda period: period.from_us), len(impaired) - len(longest)

    def worst_states(self, cells: int, length_us: int) -> list[State | None]:
        """The worst state in each of ``cells`` equal parts of ``length_us``; None past the end."""
        ranks: dict[State | None, int] = {None: -1} | {state: k for k, state in enumerate(LABELS)}
        worst: list[State | None] = [None] * cells
        for period in (*self.periods, *(each.period for each in self.recurring or ())):
            last = min(cells - 1, (period.until_us - 1) * cells // length_us)
            for cell in range(period.from_us * cells // length_us, last + 1):
                worst[cell] = max(worst[cell], period.state, key=ranks.__getitem__)
        return worst

    def strip(self, cells: int) -> Iterator[str]:
        """Yield the worst state of each cell of a timeline, or "closed" outside opening hours."""
        for cell, state in enumerate(self.worst_states(cells, self.length_us)):
            from_us, until_us = (self.length_us * edge // cells for edge in (cell, cell + 1))
            is_closed = from_us < until_us and not self.counted_us(from_us, until_us)
            if state:
                yield "closed" if is_closed and state == "serving" else state


def is_clearly_longer(down_us: int, other_us: int) -> bool:
    """Whether one time without service exceeds another by more than the timing of requests
    explains."""
    excess_us = down_us - other_us
    return excess_us > 0 and (not other_us or excess_us >= max(BRIEF_US, other_us // 10))


def overlay(below: Iterable[Period], above: Sequence[Period]) -> list[Period]:
    """Merge two sorted lists of disjoint periods; ``above`` wins where they overlap."""
    return sorted([*uncovered(below, above), *above], key=lambda period: period.from_us)


def uncovered(periods: Iterable[Period], cover: Sequence[Period]) -> Iterator[Period]:
    """The parts of ``periods`` outside ``cover``. Both are sorted and disjoint."""
    first = 0
    for period in periods:
        while first < len(cover) and cover[first].until_us <= period.from_us:
            first += 1
        from_us, index = period.from_us, first
        while index < len(cover) and cover[index].from_us < period.until_us:
            if from_us < cover[index].from_us:
                yield replace(period, from_us=from_us, until_us=cover[index].from_us)
            from_us = cover[index].until_us
            index += 1
        if from_us < period.until_us:
            yield replace(period, from_us=from_us)


def append_uncovered(periods: list[Period], later: Iterable[Period]) -> list[Period]:
    """Append the part of each later period that follows the last of ``periods``, merging equal
    neighbours. Returns ``periods``."""
    for period in later:
        last = periods[-1] if periods else Period("serving", -1, -1)
        from_us = max(period.from_us, last.until_us)
        if from_us >= period.until_us:
            continue
        if (last.state, last.reason, last.until_us) == (period.state, period.reason, from_us):
            periods[-1] = replace(last, until_us=period.until_us)
        else:
            periods.append(replace(period, from_us=from_us))
    return periods
