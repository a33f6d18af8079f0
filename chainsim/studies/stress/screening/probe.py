"""Measures how faults affect the network, in a short simulation whose clients send a few NOOPs.

A stress test compares many outages, and simulating a whole market day with consensus for each would
be slow. So it makes this short run (the *probe*), and estimates the cost from the resulting
``OutageSchedule``: when each client gets no service, and how fast the network is (its ``Pace``).

For example, the leader is down from 10:00 to 11:00. The starts and ends of faults divide time into
*phases*, here the hour of the fault and the time after it. The probe works in three steps:

1. It shortens the hour to the time in which a healthy network would answer 40 requests in a row.
2. It simulates the shortened fault. Each client sends a request just after the fault starts, and
   counts as unserved until that request is executed. In the middle of each phase, a steady stream
   of further requests measures the speed.
3. It converts the times back. If the first requests waited 2 s for a new leader, the schedule says
   that the clients are unserved from 10:00:00 to 10:00:02.

A *halt* is a period in which the network serves no client at all. Some faults can't be shortened,
such as those that cause a lasting halt; ``FaultProbe.schedule`` explains these cases.
"""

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
from chainsim.simulation.dispatch.driver import conditions_event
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
from scenarios.faults.windows import active_windows
from scenarios.plan.newcomers import without_business
from scenarios.workload.base import Submission

PHASE_ANSWERS: Final = 40
"""The length of a shortened phase, as a multiple of the time in which a healthy network answers."""
STREAM_LENGTH: Final = 48
"""The number of requests that measure the speed in one phase, and the most clients that send."""
REQUESTS_PER_BLOCK: Final = 4
MIN_SPACING_US: Final = 5_000
BURST_SIZE: Final = 400
"""The number of simultaneous requests that measure the throughput."""


class Health(NamedTuple):
    """The speed of the network without faults."""

    pace: Pace
    request_us: int
    """The time that the network needs per request when it is busy: 1 / throughput."""


class CompleteWorld(World):
    """A simulated world in which all parties have their nodes from the start, even parties that
    join later in the day. A probe needs them all, since it stands for an outage at any time of day.

    The class needs no code: ``Setup`` starts all nodes at once for any class other than ``World``.
    """


class FaultProbe:
    """Measures the effect of faults on the network of one scenario.

    Runs are cached. The same outage at 10:00 and at 14:00 is simulated only once.
    """

    def __init__(self, market: Simulation) -> None:
        """``market`` is the scenario's simulation without faults. It is never run; it only supplies
        settings, clients and planned transactions."""
        self._market: Final = market
        # A healthy network answers a request within ``late_us``.
        self._phase_us: Final = PHASE_ANSWERS * market.measurement.service.late_us
        registered = {party.id for party in market.genesis.parties}
        senders = [id_ for id_ in market.clients.values() if id_ in registered]
        self._senders: Final = senders[:STREAM_LENGTH]
        self._measured: Final[dict[tuple[tuple[Fault, ...], int], OutageSchedule]] = {}
        """(Shortened faults, time for recovery) -> the schedule, in the short run's times."""
        self._dead_leader_waits_us: Final[dict[Fault, int]] = {}

    def health(self) -> Health | None:
        """Measure the speed without faults; None if the network doesn't answer in time."""
        burst_us = self._phase_us
        times_us = (*self._stream_us(0), *[burst_us] * BURST_SIZE)
        requests, _ = self._run((), times_us, 2 * burst_us)
        pace = self._pace(0, requests.rows)
        ends_us = [row.final_us for row in requests.rows[STREAM_LENGTH:] if row.final_us]
        return Health(pace, (max(ends_us) - burst_us) // len(ends_us)) if pace and ends_us else None

    def schedule(self, faults: Sequence[Fault]) -> OutageSchedule:
        """Probe the faults, which must all be outages with fixed times, and return their effect.

        Usually one run with shortened phases is enough. Three situations need the full length:

        - A node moves to its standby site after a set time, which a shortened fault may not reach.
        - The service stays halted until a fault ends. Recovery may take longer after a longer halt.
        - QBFT doubles its time-out in each failed round. Say that two of four validators are down,
          and one returns after ten minutes. The quorum is back, but the other absent validator may
          lead the current round. Everyone must then wait out that round's long time-out. The wait
          depends on whose turn it was to lead, so each turn is tried and the longest halt is kept.
        """
        # Expand a repeating fault into one fault per repetition, each with a fixed start and end.
        outages = [
            replace(fault, at=window.from_us, until=window.until_us, for_=None, every=None)
            for fault in faults
            for window in active_windows(fault, self._market.scenario.duration)
        ]
        if not outages:
            return OutageSchedule()
        longest_us = NEVER_US if self._switch_times_us(outages) else self._phase_us
        edges_us, probed = _starts_and_ends_us(outages), self._probe(outages, longest_us)
        # Did the service stay halted for the rest of a phase? If so, every client is unserved one
        # microsecond before some fault starts or ends.
        stays_halted = any(
            all(edge_us - 1 in spans for spans in probed.unserved.values()) for edge_us in edges_us
        )
        duration_us = self._market.scenario.duration
        # A quorum may return while some validators are still down. That takes several faults, or a
        # move to a standby site.
        may_return_in_part = longest_us == NEVER_US or len(outages) > 1
        is_halted = stays_halted or probed.longest_halt_us(duration_us) > self._phase_us // 2
        # The QBFT case: ``rounds`` says that the protocol's leaders take turns.
        if is_halted and may_return_in_part and self._market.context.protocol.rounds:
            turns = range(len(self._market.context.committee.leaders))
            schedules = (self._probe(outages, NEVER_US, turn) for turn in turns)
            worst = max(schedules, key=lambda schedule: schedule.longest_halt_us(NEVER_US))
            if worst.doubled:
                return self._delay_recovery(worst, worst.doubled, edges_us)
        if stays_halted:
            return self._probe(outages, NEVER_US)
        # One fault caused a brief halt, so it may have taken down the leader.
        if probed.halts and len(outages) == 1:
            return replace(probed, dead_leader=self._measure_dead_leader(outages[0]))
        return probed

    def timer_starts_us(self, schedule: OutageSchedule) -> list[int]:
        """Return the sorted times of the planned transactions that could start the validators'
        timers during a halt. ``schedule`` must have a wait for a doubled time-out.

        A validator starts its timer when a request reaches it. So the transactions of a client that
        is down or cut off just before that wait are left out.
        """
        assert schedule.doubled is not None
        market, at_us = self._market, schedule.doubled.from_us - 1
        absent = {market.clients.get(node) for node, away in schedule.away.items() if at_us in away}
        return sorted(step.at_us for step in market.plan if step.party not in absent)

    def _delay_recovery(
        self, schedule: OutageSchedule, doubled: Doubled, edges_us: Sequence[int]
    ) -> OutageSchedule:
        """Return the schedule with a later end of the halt, to allow for an idle market.

        Validators start their timers only when a request waits. The probe sends a request as soon
        as the fault starts, but the market's next transaction may come 5 s later. All rounds then
        begin 5 s later, and the wait for the doubled time-out (``doubled``) ends 5 s later too.
        """
        halted_us = max(from_us for from_us, _ in schedule.halts if from_us <= doubled.from_us)
        first_us = next((us for us in self.timer_starts_us(schedule) if us >= halted_us), halted_us)
        delay_us = min(first_us - halted_us, doubled.slack_us)
        # Only the times after the middle of the wait move, so the wait keeps its start.
        middle_us = (doubled.from_us + doubled.until_us) // 2
        # Nothing moves past the next start or end of a fault. The end of a fault brings the missing
        # leader back, and so ends the wait whatever the timers say.
        limit_us = next((us for us in edges_us if us > middle_us), NEVER_US)

        def delayed(at_us: int) -> int:
            return min(at_us + delay_us, limit_us) if middle_us < at_us < limit_us else at_us

        return schedule.moved(delayed)

    def _doubled_timeout_wait(self, outage: Outage | None) -> Doubled | None:
        """Return the part of the outage in which a quorum was back, but waited for a doubled
        time-out. Returns None if the outage had no such part.

        The result includes how long the current round had run when the quorum returned. Say that
        the rounds last 1, 2, 4 and 8 s, and the quorum returns after 10 s. The first three rounds
        took 7 s, so the fourth has run for 3 s. The timers could have started up to 3 s later, and
        the quorum would still return in that round. These 3 s are ``Doubled.slack_us``.
        """
        if outage is None or (wait := outage.doubled) is None:
            return None
        rules, first_us = self._market.context.conduct, self._market.parameters.request_timeout_us
        age_us, rounds = wait.from_us - outage.from_us, 0
        while age_us >= (length_us := rules.timeout_us(first_us, rounds)):
            age_us -= length_us
            rounds += 1
        # If the protocol makes empty blocks, the timers start at the latest when the next is due.
        if rules.empty_block_us is not None:
            age_us = min(age_us, rules.empty_block_us)
        return Doubled(wait.from_us, wait.until_us, age_us)

    def _switch_times_us(self, faults: Sequence[Fault]) -> list[int]:
        """Return the sorted times at which the faults may make a node move to its standby site.

        A node that fails at 10:00 and has ``standby.after`` = 5 min moves at 10:05. That time is
        left out if all faults have ended by then.
        """
        if all(fault.hits_both_sites for fault in faults):
            return []
        world, times_us = self._market.world, set()
        for fault in faults:
            hosts = world.faults.standbys.hosts
            if not isinstance(fault, Partition):  # a partition may cut off nodes it doesn't name
                hosts = list(Selection(world, "", fault).hosts(fault.selectors()))
            times_us |= {(fault.at or 0) + host.standby.after for host in hosts if host.standby}
        # Overlapping faults may keep a node down for longer than each fault alone. So compare with
        # the end of the last fault.
        end_us = max(fault.until or NEVER_US for fault in faults)
        return sorted(at_us for at_us in times_us if at_us < end_us)

    def _measure_dead_leader(self, fault: Fault) -> DeadLeader | None:
        """Measure how long it takes to replace a leader that died while the network was idle.

        Under PBFT, nobody notices a dead leader until a request waits. If the leader dies at 10:00
        and the next request comes at 10:20, that request still waits for a whole view change.

        Returns None if such a request is answered in the normal time. That is so under Raft, whose
        heartbeats reveal a dead leader at once.
        """
        phase_us = self._phase_us
        endless = replace(fault, at=phase_us // 2, until=None)
        if endless not in self._dead_leader_waits_us:
            requests, _ = self._run((endless,), [phase_us] * len(self._senders), 2 * phase_us)
            waits_us = [row.executed_us - phase_us for row in requests.rows if row.executed_us]
            self._dead_leader_waits_us[endless] = min(waits_us, default=0)
        wait_us = self._dead_leader_waits_us[endless]
        if wait_us <= self._market.measurement.service.late_us:
            return None
        # The leader is back when the fault ends, or when it moves to its standby site.
        until_us = min((fault.until or NEVER_US, *self._switch_times_us([fault])))
        return DeadLeader(fault.at or 0, until_us, wait_us)

    def _probe(self, faults: Sequence[Fault], longest_us: int, turn: int = 0) -> OutageSchedule:
        """Simulate the faults with each phase cut to ``longest_us``, and return their effect in
        the scenario's own times.

        For example, with ``longest_us`` = 40 s, a fault from 10:00 to 11:00 may run from second 20
        to second 60. A recovery at second 62 is then reported as 11:00:02.

        ``turn`` is the number of blocks to make before the first fault. If the leaders take turns,
        each further block makes the faults meet the next leader.
        """
        market = self._market
        empty_us = market.context.conduct.empty_block_us
        # If the protocol makes empty blocks often enough, just wait for those first blocks.
        if empty_us is not None and empty_us < self._phase_us:
            block_us, request_count = max(empty_us, market.parameters.block_interval_us), 0
        else:
            block_us, request_count = market.measurement.service.late_us, turn
        # Move the starts and ends of the faults to the start of the run, and shorten the gaps.
        scenario_us = _starts_and_ends_us(faults)
        lengths_us = (min(later - earlier, longest_us) for earlier, later in pairwise(scenario_us))
        probed_us = list(accumulate(lengths_us, initial=self._phase_us // 2 + turn * block_us))
        to_probed = dict[int | None, int](zip(scenario_us, probed_us, strict=True))
        moved = tuple(
            replace(fault, at=to_probed[fault.at], until=to_probed.get(fault.until))
            for fault in faults
        )
        recovery_us = min(longest_us, self._market.scenario.duration)
        if (key := (moved, recovery_us)) not in self._measured:
            warm_up_us = [(number + 1) * block_us for number in range(request_count)]
            self._measured[key] = self._measure(moved, probed_us[-1] + recovery_us, warm_up_us)

        def to_scenario_time(at_us: int) -> int:
            phase = max(0, bisect_right(probed_us, at_us) - 1)
            return min(NEVER_US, at_us - probed_us[phase] + scenario_us[phase])

        return self._measured[key].moved(to_scenario_time)

    def _measure(
        self, faults: tuple[Fault, ...], duration_us: int, warm_up_us: list[int]
    ) -> OutageSchedule:
        """Simulate the faults at their given times, and build a schedule from how the requests
        fared. The requests at ``warm_up_us`` make blocks before the first fault."""
        # A possible move to a standby site begins a phase too. A phase that is too short for a
        # stream of requests gets no speed measurement.
        edges_us = sorted({*_starts_and_ends_us(faults), *self._switch_times_us(faults)})
        starts_us = {(fault.at or 0) + 1 for fault in faults}
        phases = pairwise((*edges_us, NEVER_US))
        long_phases_us = [start for start, end in phases if end - start >= self._phase_us]
        times_us = [at_us for at_us in starts_us for _ in self._senders]
        times_us += (at_us for from_us in long_phases_us for at_us in self._stream_us(from_us))
        requests, conditions = self._run(faults, sorted(warm_up_us + times_us), duration_us)
        conditions = [change for change in conditions if change.at_us >= edges_us[0]]
        paces = filter(None, (self._pace(edge_us, requests.rows) for edge_us in long_phases_us))
        # ``of_network`` has the outages of the whole service, as opposed to those of one client.
        halts = Spans(
            (outage.from_us, outage.until_us if outage.is_over else NEVER_US)
            for outage in requests.service.of_network.outages()
        )
        return OutageSchedule(
            halts=halts.between(edges_us[0], NEVER_US),
            doubled=self._doubled_timeout_wait(requests.service.of_network.longest_outage()),
            changes=[*conditions, *paces],
            unserved=self._unserved_periods(requests, conditions, starts_us),
            away={
                node: spans.between(edges_us[0], NEVER_US) for node, spans in requests.away.items()
            },
        )

    def _unserved_periods(
        self, requests: Requests, conditions: Iterable[Conditions], starts_us: Collection[int]
    ) -> dict[NodeId, Spans]:
        """Return the periods in which each client could get no request executed.

        A client is unserved while it is offline, and while the request waits that it sent at the
        start of a fault. ``starts_us`` are the times of those requests. A client that sent no
        request is taken to wait during every outage of the service.
        """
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
        """The times of the stream of requests in the phase that begins at ``edge_us``. The stream
        starts half a shortened phase later, so that the network has time to settle."""
        interval_us = self._market.parameters.block_interval_us
        step_us = max(MIN_SPACING_US, interval_us // REQUESTS_PER_BLOCK)
        return range(edge_us + self._phase_us // 2, NEVER_US, step_us)[:STREAM_LENGTH]

    def _pace(self, edge_us: int, rows: Iterable[RequestRow]) -> Pace | None:
        """Compute the network's speed from the stream of the phase that begins at ``edge_us``.

        Returns None if no request of the stream got its result within a shortened phase.
        """
        stream_us, end_us = self._stream_us(edge_us), edge_us + self._phase_us
        # ``agreements_us``: a block's execution time -> how long after its proposal that was.
        # ``replies_us``: a client -> how long after the execution it had its result.
        agreements_us, replies_us = {}, {}
        for row in rows:
            # ``batch`` is the request's block, and ``final_us`` is when the client had its result.
            if row.due_us in stream_us and row.batch and row.final_us and row.final_us < end_us:
                executed_us = row.batch.executed_us or row.final_us
                agreements_us[executed_us] = executed_us - (row.batch.proposed_us or executed_us)
                replies_us[row.client] = row.final_us - executed_us
        if not replies_us:
            return None
        # The time from the first block to the last gives the block interval. If there is only one
        # block, use the time from the first request to that block.
        span_us = max(agreements_us) - min(agreements_us) or max(agreements_us) - stream_us[0]
        median_replies_us = dict.fromkeys(self._market.clients, median_low(replies_us.values()))
        return Pace(
            at_us=edge_us,
            interval_us=span_us // max(1, len(agreements_us) - 1),
            agreement_us=median_low(agreements_us.values()),
            links_us=median_replies_us | replies_us,
        )

    def _run(
        self, faults: tuple[Fault, ...], times_us: Iterable[int], duration_us: int
    ) -> tuple[Requests, list[Conditions]]:
        """Simulate the network while the clients take turns to send a NOOP at each of the times.

        Returns the table of these requests, and the changes in the network's state, such as whether
        a quorum works and which clients are offline.
        """
        market, recorder, conditions = self._market, Recorder(), []
        # Drop the scenario's payments and trades. Its registrations of later parties stay, because
        # a fault may name such a party. They are never sent, since ``plan`` replaces them.
        scenario = replace(without_business(market.scenario), faults=faults, duration=duration_us)
        sent = list(zip(times_us, cycle(self._senders), strict=False))
        # The simulation creates a client only for a party with a planned request. So give every
        # party a request after the end of the run, which is never sent.
        never = [(duration_us + 1, party) for party in market.clients.values()]
        # Each step is (time, party). With ``ordering="none"``, no request waits for an earlier one.
        plan = [replace(Submission.of(*step, Noop()), ordering="none") for step in sent + never]
        run = Simulation(
            scenario,
            recorder,
            frozenset(),  # no validator is Byzantine
            ExecutionMemo(),  # a cache of executed blocks, shared by the validators
            world=CompleteWorld,
            genesis=market.genesis,
            plan=plan,
            has_checks=False,  # a probe gives no verdict
        )
        world, availability = run.world, run.context.availability(run.world.faults.fault)

        def note_change(record: Record) -> None:
            if availability.follow(record):
                conditions.append(conditions_event(record.at_us, availability))

        availability.subscribe(recorder, note_change)
        # The next two calls only make the simulation faster.
        world.faults.expect_no_more()
        world.enable_look_ahead()
        requests = run.suite.cluster.requests
        # Stop as soon as every request has its result. ``checkpoint`` lets the caller cancel.
        world.run(duration_us, stop=lambda: requests.finals == len(sent), progress=checkpoint)
        table = run.measurement.requests(world.now_us)
        run.discard()
        return table, conditions


def _starts_and_ends_us(faults: Iterable[Fault]) -> list[int]:
    return sorted({us for fault in faults for us in (fault.at, fault.until) if us is not None})
