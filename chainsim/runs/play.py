"""Plays a scenario: simulates it, while checks and measurement follow its trace.

A ``Play`` runs the world that ``CheckedSetup`` has assembled, in up to three phases:

1. ``play`` simulates until the duration ends, or until the run has *settled*: no work is left.
2. If work is left, ``seal`` freezes the figures and the digest (the hash of the trace).
3. ``close`` simulates on without new load, to tell a slow network from one that is stuck.
"""

from collections.abc import Callable, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.checks.context import RunEnd
from chainsim.results.history import final_state
from chainsim.results.measurement import Reading
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import Ending
from chainsim.runs.assembly.checked_setup import CheckedSetup
from chainsim.runs.last_steps import awaited_until_us
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import OnProgress, awaits_election, holds_requests
from chainsim.trace.recorder import Recorder
from nodes.ledger.genesis import Genesis
from nodes.ledger.memo import ExecutionMemo
from scenarios.faults.byzantine import ByzantineFault
from scenarios.schema import Scenario
from scenarios.workload.base import Submission

EXTERNAL_CHUNK: Final = 64
"""The events between two progress reports under an external protocol, which may be slow."""


class Play(CheckedSetup):
    """A single-use simulation of one scenario. Its subclass ``Simulation`` also gives a result."""

    _has_settled_early = False
    """Whether ``run_before`` has reached the point at which ``play`` would have stopped."""
    _closing: Reading | None = None
    """The measurements at the scenario's end, if the run continued afterwards; else None."""

    def run_before(self, at_us: int, progress: OnProgress = None) -> None:
        """Runs the part of ``play`` that precedes ``at_us``."""

        def is_over() -> bool:
            # Remember an early end. Otherwise ``play`` would go on from here, further than an
            # uninterrupted run does.
            self._has_settled_early = self.may_stop()
            return self._has_settled_early

        if at_us > 0 and not self._has_settled_early:
            self.world.run(at_us - 1, stop=is_over, progress=progress)

    def withdraw_faults(self) -> None:
        """Takes the faults out of a run that has not started, until ``adopt`` adds them again."""
        self.enable_shortcuts()  # they depend on the faults, and can't be enabled later
        self.world.faults.withdraw()

    def adopt(self, scenario: Scenario) -> None:
        """Turns a run that has no faults into that of ``scenario``, whose faults must not have
        begun yet."""
        self.scenario = scenario
        self.judge_by(scenario)
        self.world.add_faults(scenario.faults)
        if scenario.faults:  # A run never settles while a fault is still to come.
            self._has_settled_early = False

    def play(self, progress: OnProgress = None, *, until_failed: str = "") -> Ending:
        """Simulates all phases, and returns why the measured run ended. A violation of the check
        ``until_failed`` interrupts it. Exceptions from ``progress`` propagate."""

        def has_failed() -> bool:
            return bool(until_failed) and self.suite.has_failed_for_good(until_failed)

        def is_over() -> bool:
            return self.may_stop() or has_failed()

        self.enable_shortcuts()
        if not self._has_settled_early:
            self.world.run(self.scenario.duration, stop=is_over, progress=progress)
        return "interrupted" if has_failed() else self.close(progress)

    def enable_shortcuts(self) -> None:
        """Speeds up a run whose faults are all known, without changing its result."""
        self.world.faults.expect_no_more()
        # Look-ahead lets a node process its queue before other nodes' earlier events. The nodes of
        # an external protocol share one child process, so their events must keep their order.
        if self.session is None:
            self.world.enable_look_ahead()
        else:
            self.world.scheduler.chunk = EXTERNAL_CHUNK

    def may_stop(self) -> bool:
        """Whether the run may end now, before its duration is over."""
        if self.scenario.stop_early is False or not self.settled():
            return False
        # A pause in the load also looks settled, so wait until the load is known to have ended.
        return not self.scenario.ends_with_load or self.measurement.load_end_us() is not None

    def settled(self) -> bool:
        """Whether all requests are final, all nodes have caught up, and neither a fault nor an
        election is pending."""
        if not self.world.settled() or self.suite.is_waiting() or self._holds_faked_request():
            return False
        # An idle network without a leader hasn't recovered yet. But wait for the election only if
        # some quorum is connected, since it could never end otherwise.
        connectivity = self.suite.cluster.connectivity
        return not (awaits_election(self.world, connectivity.is_cut) and connectivity.quorums())

    def _holds_faked_request(self) -> bool:
        """Whether a request is still pending at honest validators although its client has stopped
        waiting, because colluding validators sent it a forged result."""
        attacks = (
            fault.traits for fault in self.scenario.faults if isinstance(fault, ByzantineFault)
        )
        if not any(attack.CENSORS and attack.ONLY_DECEIVES_CLIENTS for attack in attacks):
            return False
        rows = self.measurement.log.rows.values()
        return holds_requests(self.world) and any(row.is_faked for row in rows)

    def awaits_steps_until_us(self) -> int:
        """Until when a run whose file states no duration goes on for its open steps; else 0."""
        if not self.scenario.awaits_steps or not self.suite.cluster.connectivity.reach.possible:
            return 0
        return awaited_until_us(self.scenario, self.measurement, self.world.now_us)

    def await_steps(self, progress: OnProgress = None) -> None:
        """Runs on while ``awaits_steps_until_us`` says so, and moves the scenario's end there."""
        world, start_us = self.world, self.world.now_us
        while not self.may_stop() and (until_us := self.awaits_steps_until_us()) > world.now_us:
            world.run(until_us, stop=self.may_stop, progress=progress)
        if world.now_us > start_us:
            planned_us = self.scenario.plan_until or self.scenario.duration
            self.scenario = replace(self.scenario, duration=world.now_us, plan_until=planned_us)
            self.measurement.adopt(self.scenario)

    def close(self, progress: OnProgress = None) -> Ending:
        """Ends the measured run, and returns why it ended. While a verdict is undecided, the run
        continues without new load, and only safety, money and liveness are checked."""
        self.await_steps(progress)
        settled = self.settled()
        self.world.close()
        if not settled or self._checks_need_time():
            # A request that is open now may be merely slow, and only more time can show that. Take
            # the figures first, so that they describe the scenario's own duration.
            self._closing = self._read()
            self.seal()
            self.world.run(NEVER_US, stop=self._has_verdicts, progress=progress)
            self.world.close()
        return "settled" if settled else "duration"

    def seal(self) -> None:
        """Freezes the run's trace digest and measurements; later events reach only the checks."""
        self.measurement.seal("settled" if self.settled() else "duration", self.world.now_us)
        self.measurement.checkpoints.seal(self.context.node_of)
        self._inform_standbys()  # Sealing ends all subscriptions, but nodes must still move.

    def _has_verdicts(self) -> bool:
        """Whether the extra time after the scenario's end has given the checks their verdicts."""
        world, cluster = self.world, self.suite.cluster
        needs_repair = self.suite.is_waiting() or not cluster.connectivity.reach.possible
        # Don't blame the protocol for a stall that a fault's end will cure. Faults that end very
        # late (``distant``) are awaited only if the service can't recover without that.
        if world.faults.is_pending() or (world.faults.distant and needs_repair):
            return False
        # With time-outs that are far too short, nodes could exchange messages almost without end.
        if self._message_cap.is_exceeded():
            return True
        return (
            not self._checks_need_time() if self.settled() else self.suite.is_decided(world.now_us)
        )

    def _checks_need_time(self) -> bool:
        """Whether any check needs more simulated time to reach a verdict."""
        return self.suite.wants_more(self.world.now_us, final_state.node_statuses(self.world))

    def _read(self) -> Reading:
        """Takes a snapshot of the nodes' states, the message counts and the use of resources."""
        world = self.world
        # After a fork, the result describes one chain, so leave out the nodes on other branches.
        left_out = self.measurement.choose_branch()
        end = final_state.read(world, self.context.honest, left_out)
        resources = world.resources() if world.KIND == "simulated" else ()
        return Reading(world.now_us, end, world.messages(), resources)

    def _dry_run(self, recorder: Recorder, is_resolved: Callable[[], bool]) -> None:
        trial = Play(self.scenario, recorder, frozenset(), legacy=self.legacy)
        if trial.session is not None:  # Invariants bind only honest nodes, which aren't known yet.
            trial.session.on_invariant = None
        trial.world.run(self.scenario.duration, stop=lambda: is_resolved() or trial.may_stop())
        trial.release_child()

    def read_end(self) -> RunEnd:
        """The state of the nodes now, as the checks would see it if the run ended here."""
        return self._read().end

    def verdicts(self) -> tuple[CheckResult, ...]:
        """The results of the checks now, without figures and follow-ups."""
        return self.suite.finish(self.read_end())

    def readings(self, *, is_concluded: bool = False) -> tuple[Reading, Reading]:
        """The snapshots at the end of the measured run and now, for ``Measurement.judge``."""
        last = self._read()
        last = last._replace(end=replace(last.end, concluded=is_concluded))
        return self._closing or last, last


def unchecked_play(
    scenario: Scenario, genesis: Genesis | None = None, plan: Sequence[Submission] = ()
) -> Play:
    """Builds a play that is only measured, as fast as possible. The caller advances its ``world``,
    and must ``discard`` it. ``genesis`` and ``plan`` replace the scenario's own."""
    with gc_disabled():
        return Play(
            scenario, Recorder(), memo=ExecutionMemo(), genesis=genesis, plan=plan, has_checks=False
        )
