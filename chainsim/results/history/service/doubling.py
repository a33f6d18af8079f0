"""Finds the parts of outages in which validators only wait for time-outs that have doubled.

A time-out doubles with each view that fails. After a long fault, validators may therefore sit out
a long timer although the fault is over. The summary reports that time separately, and suggests a
cap on the time-out. The trace doesn't record a timer's length, so it is inferred from the
protocol's rules and from the times at which timers expired.

A *blockage* is a period in which faults rule out any service, such as one without a quorum.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import groupby
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.results.history.run_history import History
from chainsim.results.values.service.periods import OUTAGE_STATES, Period
from chainsim.results.values.service.reasons import Reason
from chainsim.results.values.spans import NEVER_US, Spans
from chainsim.trace.records import Reached
from chainsim.trace.voting import Voting
from consensus.causes import parse_cause
from consensus.types import NodeId

DEGRADING: Final = ("mangle", "link", "slow", "slow-fsync", "byzantine")
"""The kinds of fault that can make views fail although a quorum is up and connected."""


class _Wait(NamedTuple):
    """The time for which one validator's timer ran."""

    from_us: int
    until_us: int
    timeout_us: int
    has_expired: bool = False


class Doubling:
    """Follows the timers of the honest validators from one view to the next."""

    def __init__(self, cluster: ClusterState, history: History, voting: Voting) -> None:
        self._cluster: Final = cluster
        self._context: Final = cluster.context
        self._history: Final = history
        self._voting: Final = voting
        self._running: Final[dict[NodeId, _Wait]] = {}
        self._ended: Final[list[_Wait]] = []
        """The finished waits of voting validators whose time-outs had doubled."""

    def _timeout_us(self, at_us: int) -> int:
        """The longer of the two time-outs that are configured at a time."""
        parameters = self._history.settings.at(at_us)
        return max(parameters.request_timeout_us, parameters.view_change_timeout_us)

    def _ordinary_us(self, at_us: int) -> int:
        """The time that a change of leader may take without any doubling: one time-out to give up
        on the leader, and one for its successor."""
        return 2 * self._timeout_us(at_us)

    def _has_doubled(self, wait: _Wait) -> bool:
        return wait.timeout_us > self._ordinary_us(wait.from_us)

    def on_view(self, record: Reached) -> None:
        """Record that a validator leaves or enters a view: one wait ends, and the next begins."""
        node, at_us, protocol = record.node, record.at_us, self._context.protocol
        if protocol.opaque or node not in self._context.honest:
            return
        allowed = self._cluster.validators[node].timeouts
        last = self._running.get(node, _Wait(0, 0, self._timeout_us(0)))
        if self._timeout_us(last.from_us) != self._timeout_us(at_us):
            last = _Wait(last.from_us, last.from_us, self._timeout_us(at_us))
        cause = parse_cause(record.cause)
        if cause and cause.is_timeout:
            length_us = min(allowed.longest_at(at_us - 1), at_us - last.from_us)
            last = _Wait(at_us - length_us, at_us, length_us, has_expired=True)
        if self._has_doubled(last) and node in self._voting.working:
            self._ended.append(last._replace(until_us=min(last.until_us, at_us)))
        next_us = allowed.longest_at(at_us)
        if not protocol.rounds:
            # With rounds, the round's number determines the time-out. PBFT's rules give only an
            # upper bound, so also use the last time-out, doubled if it expired.
            next_us = min(next_us, 2 * last.timeout_us if last.has_expired else last.timeout_us)
        self._running[node] = _Wait(at_us, at_us + next_us, next_us)

    def parts(self, periods: Sequence[Period]) -> Iterator[Period]:
        """Yields the parts of ``periods`` that doubled time-outs explain, with that reason set."""
        blocked_until = {period.until_us for period in periods if period.rules_out_service}
        served_from = {period.from_us for period in periods if period.state not in OUTAGE_STATES}
        for could_serve, group in groupby(periods, _is_unblocked_outage):
            stall = list(group)
            from_us, until_us = stall[0].from_us, stall[-1].until_us
            if could_serve and until_us - from_us > self._ordinary_us(from_us):
                yield from self._doubled_timeout_periods(stall, blocked_until, served_from)

    def _doubled_timeout_periods(
        self, stall: list[Period], blocked_until: Collection[int], served_from: Collection[int]
    ) -> Iterator[Period]:
        """Yields the parts of ``stall`` that doubled time-outs explain.

        ``stall`` is a part of an outage throughout which a quorum could vote. ``blocked_until`` has
        the end times of blockages, and ``served_from`` the times at which service resumed.
        """
        from_us, until_us = stall[0].from_us, stall[-1].until_us
        waits, ordinary_us = self._waits(from_us, until_us), self._ordinary_us(from_us)
        expiries_us = [
            wait.until_us for wait in waits if wait.has_expired and wait.until_us <= until_us
        ]
        faults = [fault for fault in self._history.faults if fault.from_us < until_us]
        ends_us = [
            fault.until_us
            for fault in faults
            if fault.until_us and from_us < fault.until_us < until_us
        ]
        # Find ``back_us``, the time from which the faults no longer explain the outage. At first,
        # that is the end of the preceding blockage, or else the first end of a fault.
        back_us = from_us if from_us in blocked_until else min(ends_us, default=NEVER_US)
        # If a long timer began at the very start, an earlier outage doubled it. All that exceeds an
        # ordinary change of leader is then due to the doubling.
        ordinary_end_us = from_us + ordinary_us
        if any(wait.has_expired and wait.from_us <= ordinary_end_us for wait in waits):
            back_us = min(back_us, ordinary_end_us)
        for fault in faults:
            # If views failed during a degrading fault, blame the fault until it ends. The exception
            # is a fault that was still active when service resumed: it didn't prevent service.
            end_us = fault.until_us or NEVER_US
            is_suspect = end_us < until_us or until_us not in served_from
            has_failures = any(max(back_us, fault.from_us) < us < end_us for us in expiries_us)
            if fault.kind in DEGRADING and is_suspect and has_failures:
                back_us = end_us
        # If service resumed long after the last expiry or end of a fault, validators were
        # reconnecting or catching up in the meantime. Don't blame the timers for that time.
        last_us = max((*expiries_us, *ends_us), default=from_us)
        if until_us in served_from and until_us - last_us > ordinary_us:
            until_us = last_us
        waits = self._waits(back_us, until_us)
        if not waits or until_us - back_us <= ordinary_us:
            return
        timed = Spans.merged((wait.from_us, wait.until_us) for wait in waits)
        # Blame the long timers only if they ran for at least half of the time that is left.
        if 2 * timed.within(back_us, until_us) < until_us - back_us:
            return
        # Report the time-out that covered most of that time. If service resumed, prefer timers that
        # expired, since nobody had to wait for the others.
        if until_us in served_from:
            waits = [wait for wait in waits if wait.has_expired] or waits
        longest = max(
            waits, key=lambda wait: min(wait.until_us, until_us) - max(wait.from_us, back_us)
        )
        for period in stall:
            span = max(period.from_us, back_us), min(period.until_us, until_us)
            if span[0] < span[1]:
                yield Period(period.state, *span, reason=self._reason(period, longest.timeout_us))

    def _waits(self, from_us: int, until_us: int) -> list[_Wait]:
        """The waits with a doubled time-out that overlap the given time."""
        return [
            wait
            for wait in (*self._ended, *self._running.values())
            if self._has_doubled(wait) and max(from_us, wait.from_us) < min(until_us, wait.until_us)
        ]

    def _reason(self, period: Period, timeout_us: int) -> Reason:
        conduct, reason = self._context.conduct, period.reason
        # These two reasons already say what the validators wait for, so they are kept.
        if reason.kind not in ("rounds-apart", "next-round"):
            reason = Reason("doubled-timeout")
        cap = ""
        # Suggest the setting that caps the time-out, unless validators don't follow f+1 peers into
        # a later round. Such validators need growing time-outs to ever meet in one round.
        if conduct.joins_early and conduct.max_timeout_us is None:
            has_rounds = self._context.protocol.rounds
            cap = "consensus.qbft.max_round_timeout" if has_rounds else "consensus.max_view_timeout"
        return replace(reason, timeout_us=timeout_us, cap=cap)


def _is_unblocked_outage(period: Period) -> bool:
    """Whether a period is an outage although nothing ruled out service."""
    is_blocked = period.rules_out_service or period.reason.kind == "day-not-opened"
    return period.state in OUTAGE_STATES and not is_blocked
