"""Measures how faults affect the network, in a short simulation whose clients send a few NOOPs.

A stress test compares many outages, and simulating a whole market day with consensus for each would
be slow. So it makes this short run (the *probe*), and estimates the cost from the resulting
``OutageSchedule``: when each client gets no service, and how fast the network is (its *pace*).

The starts and ends of the faults (*edges*) divide time into *phases*. When a fault starts, each
client sends one request, and counts as unserved until that is executed. In the middle of each
phase, a steady *stream* of requests measures the pace.

Long phases are shortened to save time, with two exceptions. If the whole service stops (a *halt*),
recovery may take longer after a longer stop. And a node switches to its standby site only after a
set time; each time at which it may do so begins another phase.

Protocols that rotate the leader, like QBFT, double their time-out in each failed round. A quorum
may return in a round whose leader is still down, and must then wait out that *doubled* time-out.
This depends on whose turn it was, so each leader is tried, and the longest halt is taken.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from itertools import accumulate, cycle, pairwise
from statistics import median_low
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.service.periods import OUTAGE_STATES, Outage
from chainsim.results.values.spans import NEVER_US, Membership, Spans
from chainsim.runs.build import Simulation
from chainsim.simulation.dispatch.driver import conditions_of
from chainsim.simulation.dispatch.interface import Conditions
from chainsim.simulation.faults.selectors import Selection
from chainsim.simulation.world import World
from chainsim.studies.stress.screening.schedule import DeadLeader, Doubled, OutageSchedule, Pace
from chainsim.support.stopping import checkpoint
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Record
from consensus.types import NodeId
from nodes.ledger.memo import ExecutionMemo
from nodes.ledger.transactions import Noop
from scenarios.faults import Fault
from scenarios.faults.network import Partition
from scenarios.faults.windows import windows
from scenarios.plan.newcomers import without_business
from scenarios.workload.base import Submission

PHASE_ANSWERS: Final = 40
"""The length of a shortened phase, as a multiple of the time in which a healthy network answers."""
STREAM: Final = 48
"""The number of requests that measure a pace, and the maximum number of clients that send."""
REQUESTS_PER_BLOCK: Final = 4
"""The number of a stream's requests that are sent in one block interval."""
MIN_SPACING_US: Final = 5_000
"""The shortest time between two requests of a stream."""
BURST: Final = 400
"""The number of simultaneous requests that measure the throughput."""


class Health(NamedTuple):
    """The speed of the network without faults."""

    pace: Pace
    request_us: int
    """The time that each request of a burst adds to the wait of the last one."""


class CompleteWorld(World):
    """A simulated world in which all parties exist from the start, even those that would join
    later. One probe must be valid for an outage at any time of day."""


class Probe:
    """Measures the network of one scenario; faults that differ only in their start share a run."""

    def __init__(self, market: Simulation) -> None:
        """``market`` is the scenario's simulation without faults, which is never run."""
        self._market: Final = market
        self._phase_us: Final = PHASE_ANSWERS * market.measurement.service.late_us
        registered = {party.id for party in market.genesis.parties}
        senders = [id_ for id_ in market.clients.values() if id_ in registered]
        self._senders: Final = senders[:STREAM]
        self._measured: Final[dict[tuple[tuple[Fault, ...], int], OutageSchedule]] = {}
        """The results of earlier runs, by their faults and the time allowed for recovery."""
        self._first_waits_us: Final[dict[Fault, int]] = {}
        """A cache for ``_dead_leader``: fault -> how long the first request after it waited."""

    def health(self) -> Health | None:
        """The speed without faults; None if the network leaves requests unanswered."""
        burst_us = self._phase_us
        times_us = (*self._stream_us(0), *[burst_us] * BURST)
        requests, _ = self._run((), times_us, 2 * burst_us)
        pace = self._pace(0, requests.rows)
        ends_us = [row.final_us for row in requests.rows[STREAM:] if row.final_us]
        return Health(pace, (max(ends_us) - burst_us) // len(ends_us)) if pace and ends_us else None

    def schedule(self, faults: Sequence[Fault]) -> OutageSchedule:
        """Probe the faults, which must all be outages with fixed times, and return their effect."""
        # Spell out each repetition of a fault as a fault with a fixed start and end.
        single = [
            replace(fault, at=window.from_us, until=window.until_us, for_=None, every=None)
            for fault in faults
            for window in windows(fault, self._market.scenario.duration)
        ]
        if not single:
            return OutageSchedule()
        # Probe with shortened phases first, unless a node may move to its standby site.
        longest_us = NEVER_US if self._switch_times_us(single) else self._phase_us
        edges_us, probed = _edges_us(single), self._probe(single, longest_us)
        # Whether no client at all is served just before some fault starts or ends.
        is_stopped = any(
            all(edge_us - 1 in spans for spans in probed.unserved.values()) for edge_us in edges_us
        )
        duration_us = self._market.scenario.duration
        # With a site switch or several faults, a quorum may be back while others are still down.
        may_return_in_part = longest_us == NEVER_US or len(single) > 1
        is_halted = is_stopped or probed.longest_halt_us(duration_us) > self._phase_us // 2
        # With a leader for each round, try every leader's turn, and look for a doubled time-out.
        if is_halted and may_return_in_part and self._market.context.protocol.rounds:
            turns = range(len(self._market.context.committee.leaders))
            schedules = (self._probe(single, NEVER_US, turn) for turn in turns)
            worst = max(schedules, key=lambda schedule: schedule.longest_halt_us(NEVER_US))
            if worst.doubled:
                return self._delay_recovery(worst, worst.doubled, edges_us)
        # The recovery from a stop depends on its length, so probe again at full length.
        if is_stopped:
            return self._probe(single, NEVER_US)
        if probed.halts and len(single) == 1:
            return replace(probed, dead_leader=self._dead_leader(single[0]))
        return probed

    def steps_us(self, schedule: OutageSchedule) -> list[int]:
        """Return the sorted times of the market's planned transactions that could start the
        validators' timers during a halt. A sender that is itself down or cut off can't do so."""
        assert schedule.doubled is not None
        market, at_us = self._market, schedule.doubled.from_us - 1
        absent = {market.clients.get(node) for node, away in schedule.away.items() if at_us in away}
        return sorted(step.at_us for step in market.plan if step.party not in absent)

    def _delay_recovery(
        self, schedule: OutageSchedule, doubled: Doubled, edges_us: Sequence[int]
    ) -> OutageSchedule:
        """Delay the end of a halt to allow for the wait until the market's first transaction.

        Validators start their timers only when a request waits. The probe sends one as soon as the
        fault starts, but the market's next transaction may come later.
        """
        halted_us = max(from_us for from_us, _ in schedule.halts if from_us <= doubled.from_us)
        first_us = next((us for us in self.steps_us(schedule) if us >= halted_us), halted_us)
        delay_us = min(first_us - halted_us, doubled.slack_us)
        middle_us = (doubled.from_us + doubled.until_us) // 2
        # The end of a fault brings the missing leader back, whatever its timer says.
        limit_us = next((us for us in edges_us if us > middle_us), NEVER_US)

        def delayed(at_us: int) -> int:
            return min(at_us + delay_us, limit_us) if middle_us < at_us < limit_us else at_us

        return schedule.moved(delayed)

    def _doubled(self, outage: Outage | None) -> Doubled | None:
        """Describe the outage's wait for a doubled time-out; None if it had no such wait."""
        if outage is None or (wait := outage.doubled) is None:
            return None
        conduct, first_us = self._market.context.conduct, self._market.parameters.request_timeout_us
        # ``Doubled.slack_us`` is how long the round had been running when the quorum returned.
        # Subtract the time-outs of all earlier rounds from the time since the outage began.
        age_us, rounds = wait.from_us - outage.from_us, 0
        while age_us >= (length_us := conduct.timeout_us(first_us, rounds)):
            age_us -= length_us
            rounds += 1
        if conduct.empty_block_us is not None:  # an empty block starts the timers too
            age_us = min(age_us, conduct.empty_block_us)
        return Doubled(wait.from_us, wait.until_us, age_us)

    def _switch_times_us(self, faults: Sequence[Fault]) -> list[int]:
        """The sorted times at which the faults may make a node move to its standby site."""
        if all(fault.hits_both_sites for fault in faults):
            return []
        world, times_us = self._market.world, set()
        for fault in faults:
            hosts = world.faults.standbys.hosts
            if not isinstance(fault, Partition):  # a partition may cut off nodes it doesn't name
                hosts = list(Selection(world, "", fault).hosts(fault.selectors()))
            times_us |= {(fault.at or 0) + host.standby.after for host in hosts if host.standby}
        # Faults that overlap add up to one outage of a node, so only the last end is a limit.
        end_us = max(fault.until or NEVER_US for fault in faults)
        return sorted(at_us for at_us in times_us if at_us < end_us)

    def _dead_leader(self, fault: Fault) -> DeadLeader | None:
        """Measure the failover if the fault takes down the leader, and nobody notices until a
        request waits.

        That happens under PBFT. Raft's heartbeats reveal a dead leader at once, which gives None.
        """
        phase_us = self._phase_us
        # Start the fault well before any request, and measure how long the first one waits.
        lasting = replace(fault, at=phase_us // 2, until=None)
        if lasting not in self._first_waits_us:
            requests, _ = self._run((lasting,), [phase_us] * len(self._senders), 2 * phase_us)
            waits_us = [row.executed_us - phase_us for row in requests.rows if row.executed_us]
            self._first_waits_us[lasting] = min(waits_us, default=0)
        wait_us = self._first_waits_us[lasting]
        if wait_us <= self._market.measurement.service.late_us:
            return None
        until_us = min((fault.until or NEVER_US, *self._switch_times_us([fault])))
        return DeadLeader(fault.at or 0, until_us, wait_us)

    def _probe(self, faults: Sequence[Fault], longest_us: int, turn: int = 0) -> OutageSchedule:
        """Run the faults with each phase cut to ``longest_us``, and return the schedule in the
        scenario's time. ``turn`` blocks are made first, so that the faults meet another leader."""
        market = self._market
        empty_us = market.context.conduct.empty_block_us
        # Those blocks are empty ones if the protocol makes them often enough. Otherwise, each needs
        # a request.
        if empty_us is not None and empty_us < self._phase_us:
            block_us, requests = max(empty_us, market.parameters.block_interval_us), 0
        else:
            block_us, requests = market.measurement.service.late_us, turn
        # Map the real edges of the faults to those of the short run.
        real_us = _edges_us(faults)
        lengths_us = (min(later - earlier, longest_us) for earlier, later in pairwise(real_us))
        probed_us = list(accumulate(lengths_us, initial=self._phase_us // 2 + turn * block_us))
        to_probed = dict[int | None, int](zip(real_us, probed_us, strict=True))
        moved = tuple(
            replace(fault, at=to_probed[fault.at], until=to_probed.get(fault.until))
            for fault in faults
        )
        recovery_us = min(longest_us, self._market.scenario.duration)
        if (key := (moved, recovery_us)) not in self._measured:
            before_us = [(number + 1) * block_us for number in range(requests)]
            self._measured[key] = self._measure(moved, probed_us[-1] + recovery_us, before_us)

        def real(at_us: int) -> int:
            """Map a time of the short run back to the scenario's time."""
            phase = max(0, bisect_right(probed_us, at_us) - 1)
            return min(NEVER_US, at_us - probed_us[phase] + real_us[phase])

        return self._measured[key].moved(real)

    def _measure(
        self, faults: tuple[Fault, ...], duration_us: int, before_us: list[int]
    ) -> OutageSchedule:
        """Run the faults, and read the schedule from the results of the probing requests.

        ``before_us`` are the times of the requests that make blocks before the faults.
        """
        edges_us = sorted({*_edges_us(faults), *self._switch_times_us(faults)})
        starts_us = {(fault.at or 0) + 1 for fault in faults}
        phases = pairwise((*edges_us, NEVER_US))
        paced_us = [from_us for from_us, until_us in phases if until_us - from_us >= self._phase_us]
        # Every client sends just after each fault starts, and each long phase gets a stream.
        times_us = [at_us for at_us in starts_us for _ in self._senders]
        times_us += (at_us for edge_us in paced_us for at_us in self._stream_us(edge_us))
        requests, conditions = self._run(faults, sorted(before_us + times_us), duration_us)
        conditions = [change for change in conditions if change.at_us >= edges_us[0]]
        paces = filter(None, (self._pace(edge_us, requests.rows) for edge_us in paced_us))
        halts = Spans(
            (outage.from_us, outage.until_us if outage.is_over else NEVER_US)
            for outage in requests.service.of_network.outages()
        )
        return OutageSchedule(
            halts=halts.between(edges_us[0], NEVER_US),
            doubled=self._doubled(requests.service.of_network.longest_outage()),
            changes=[*conditions, *paces],
            unserved=self._unserved(requests, conditions, starts_us),
            away={
                node: spans.between(edges_us[0], NEVER_US) for node, spans in requests.away.items()
            },
        )

    def _unserved(
        self, requests: Requests, conditions: Iterable[Conditions], starts_us: Collection[int]
    ) -> dict[NodeId, Spans]:
        """Return the periods in which each client was offline or its request waited. For a client
        that sent no request, the outages of the whole service are used."""
        offline, waits = Membership(), defaultdict(list)
        for change in conditions:
            offline.update(change.at_us, change.offline)
        for row in requests.rows:
            if row.due_us in starts_us:
                waits[row.client].append((row.due_us, row.executed_us or NEVER_US))
        outages = requests.service.spans(*OUTAGE_STATES).between(min(starts_us), NEVER_US)
        return {
            client: Spans.merged((*offline.spans(client), *waits.get(client, outages)))
            for client in self._market.clients
        }

    def _stream_us(self, edge_us: int) -> range:
        """The times of the requests that measure the pace of the phase from ``edge_us``."""
        interval_us = self._market.parameters.block_interval_us
        step_us = max(MIN_SPACING_US, interval_us // REQUESTS_PER_BLOCK)
        return range(edge_us + self._phase_us // 2, NEVER_US, step_us)[:STREAM]

    def _pace(self, edge_us: int, rows: Iterable[RequestRow]) -> Pace | None:
        """The pace of the phase from ``edge_us``; None if its stream was not served."""
        stream_us, end_us = self._stream_us(edge_us), edge_us + self._phase_us
        # By block: the time from proposal to execution. By client: from execution to the reply.
        agreements_us, replies_us = {}, {}
        for row in rows:
            if row.due_us in stream_us and row.batch and row.final_us and row.final_us < end_us:
                executed_us = row.batch.executed_us or row.final_us
                agreements_us[executed_us] = executed_us - (row.batch.proposed_us or executed_us)
                replies_us[row.client] = row.final_us - executed_us
        if not replies_us:
            return None
        # The time from the first block to the last; with one block, from the first request to it.
        span_us = max(agreements_us) - min(agreements_us) or max(agreements_us) - stream_us[0]
        # A client that got no reply in the stream is given the median delay.
        usual_us = dict.fromkeys(self._market.clients, median_low(replies_us.values()))
        return Pace(
            at_us=edge_us,
            interval_us=span_us // max(1, len(agreements_us) - 1),
            agreement_us=median_low(agreements_us.values()),
            links_us=usual_us | replies_us,
        )

    def _run(
        self, faults: tuple[Fault, ...], times_us: Iterable[int], duration_us: int
    ) -> tuple[Requests, list[Conditions]]:
        """Run the network while the clients take turns to send a request at each of the times."""
        market, recorder, conditions = self._market, Recorder(), []
        # ``without_business`` keeps the scripted registrations of parties that join later. They are
        # not sent, because the plan below replaces the scenario's own.
        scenario = replace(without_business(market.scenario), faults=faults, duration=duration_us)
        sent = list(zip(times_us, cycle(self._senders), strict=False))
        # A request after the end is never sent, but makes the simulation create its client.
        never = [(duration_us + 1, party) for party in market.clients.values()]
        plan = [replace(Submission.of(*step, Noop()), ordering="none") for step in sent + never]
        run = Simulation(
            scenario,
            recorder,
            frozenset(),
            ExecutionMemo(),
            world=CompleteWorld,
            genesis=market.genesis,
            plan=plan,
            has_checks=False,  # a probe gives no verdict
        )
        world, availability = run.world, run.context.availability(run.world.faults.fault)

        def follow(record: Record) -> None:
            if availability.follow(record):
                conditions.append(conditions_of(record.at_us, availability))

        availability.subscribe(recorder, follow)
        world.faults.expect_no_more()
        world.enable_look_ahead()
        requests = run.suite.cluster.requests
        world.run(duration_us, stop=lambda: requests.finals == len(sent), progress=checkpoint)
        table = run.measurement.requests(world.now_us)
        run.discard()
        return table, conditions


def _edges_us(faults: Iterable[Fault]) -> list[int]:
    """The sorted starts and ends of faults that have ``at``, and perhaps ``until``."""
    return sorted({us for fault in faults for us in (fault.at, fault.until) if us is not None})
