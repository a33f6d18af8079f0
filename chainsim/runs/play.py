"""Plays a scenario: simulates it, while checks and measurement follow its trace.

A ``Play`` joins three parts. The *world* executes nodes, network and faults, and emits trace
records. The *suite* of checks reads those records to find violations, and the *measurement* reads
them to compute figures. A play has up to three phases:

1. ``play`` simulates until the duration ends, or until the run has *settled*: no work is left.
2. If work is left, ``seal`` freezes the figures and the digest (the hash of the trace).
3. ``close`` simulates on without new load, to tell a slow network from one that is stuck.

An *external* protocol runs in a child process, which ``session`` talks to. A fault *turns* a
validator when it makes it Byzantine; the checks' *roster* lists who is honest.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.checks.context import RunEnd
from chainsim.checks.suite import CONTRACTS, SPECIFICATION, CheckSuite, default_check_names
from chainsim.results.history import final_state
from chainsim.results.measurement import Measurement, Reading
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import Ending
from chainsim.runs.assembly.byzantine_validators import find_byzantine_validators, turns_validators
from chainsim.runs.assembly.check_context import build_check_context
from chainsim.runs.assembly.dispatching import connect_dispatcher, schedule_plan
from chainsim.runs.assembly.message_cap import MessageCap
from chainsim.runs.assembly.setup import MakeWorld, Setup
from chainsim.runs.last_steps import awaited_until_us
from chainsim.runs.legacy import CURRENT, Legacy
from chainsim.runs.users_code.digest_guard import DigestGuard
from chainsim.simulation.patching import code_is_unpatched
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import OnProgress, awaits_election, holds_requests
from chainsim.simulation.world import World
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultChanged
from consensus.crypto import Ed25519Scheme
from consensus.declaring.lookup import PROTOCOLS
from consensus.support.cycles import break_cycles
from consensus.types import NodeId
from nodes.ledger.genesis import Genesis
from nodes.ledger.memo import ExecutionMemo, GuardedMemo, Memo
from scenarios.derived_facts import has_specification
from scenarios.faults import Fault
from scenarios.faults.byzantine import ALTER, ByzantineFault
from scenarios.faults.client import ClientFault
from scenarios.faults.membership import LASTING
from scenarios.loading.cross_field_rules.fault_budget import clocks_apart
from scenarios.market.genesis import has_assets
from scenarios.plan.attackers import hostile_parties
from scenarios.plan.clients import active_parties
from scenarios.schema import Scenario
from scenarios.workload.base import Submission

EXTERNAL_CHUNK: Final = 64
"""The events between two progress reports under an external protocol, which may be slow."""


class Play(Setup):
    """A single-use simulation of one scenario. Its subclass ``Simulation`` also gives a result."""

    def __init__(
        self,
        scenario: Scenario,
        recorder: Recorder,
        hostile: frozenset[str] | None = None,
        memo: ExecutionMemo | None = None,
        further: Sequence[str] = (),
        *,
        world: MakeWorld = World,
        genesis: Genesis | None = None,
        legacy: Legacy = CURRENT,
        verify_own: bool = False,
        plan: Sequence[Submission] = (),
        has_checks: bool = True,
    ) -> None:
        """Assembles the world, the checks and the measurement, without running anything.

        ``hostile`` names the Byzantine validators (None: derive them from the faults). ``memo`` is
        a cache of executed blocks that the validators share. ``further``, ``legacy`` and
        ``verify_own`` are as in ``build``; the others as in ``Setup``. Without ``has_checks``, only
        ``world`` and ``measurement`` can be used; with real processes, only ``measurement``.
        """
        super().__init__(scenario, recorder, world, genesis, legacy, plan)
        scheme, is_simulated = self.keys.scheme, self.world.KIND == "simulated"
        # A signature that this process has just made is valid, so verifying it would only cost
        # time. Signatures from other processes get no such trust.
        if isinstance(scheme, Ed25519Scheme) and is_simulated and not verify_own:
            scheme.vouch_to(self.verifier)
        self.recorder: Final = recorder
        self.memo: Final = memo
        self._has_settled_early = False
        """Whether ``run_before`` has reached the point at which ``play`` would have stopped."""
        # The fast path bypasses ``handle``. An observer of events would miss those messages, and a
        # mutant (a deliberate bug) in ``handle`` could go unnoticed.
        self.world.plain = self.nodes.observe is not None or not code_is_unpatched()
        self.world.add_faults(scenario.faults)
        # The checks hold only honest validators to the protocol. Counting one as honest until it
        # turns keeps its earlier votes under scrutiny. Real processes and external protocols can't
        # do that: they must know the Byzantine validators before they start.
        can_turn = is_simulated and self.session is None and legacy.honest_until_turned
        self._follows_turns: Final = hostile is None and can_turn
        """Whether a validator is honest until a fault turns it, or is classified in advance."""
        if self._follows_turns:
            # Validators whose clocks the faults will set too far apart count as faulty from the
            # start, because that depends on all clock faults together.
            hostile = frozenset(clocks_apart(scenario))
            # Subscribers are called in order. Subscribing first updates the roster before any
            # check reads it.
            recorder.subscribe(FaultChanged, self._on_fault)
        elif hostile is None:
            hostile = find_byzantine_validators(self.world, scenario, self._dry_run)
        if self.session is not None:
            self.session.hostile = hostile
            if any(getattr(fault, "behaviour", "") == ALTER for fault in scenario.faults):
                self.session.altering = hostile
        schedule_plan(self)
        self.context: Final = build_check_context(self, self.honest_clients())
        self.context.roster.turn(0, hostile)
        # A user's protocol class names each decided batch by its digest. If it misunderstands that
        # interface, say so plainly, instead of reporting the mistake as a safety violation.
        names_digests = self.session is None and scenario.consensus.protocol not in PROTOCOLS
        if names_digests and scenario.expect.safety != "ignore":
            DigestGuard(self.context).listen(self.world.recorder)
        # Without assets there is nothing for the money checks to audit. A deployed network brings
        # its own genesis, which may hold assets that the scenario doesn't mention.
        audited = genesis is not None or has_assets(scenario)
        usual = default_check_names(self.context.protocol, has_assets=audited) if has_checks else ()
        if has_checks and self.genesis.contracts:
            usual = (*usual, *CONTRACTS)
        wants_specification = scenario.expect.specification and has_checks and is_simulated
        if wants_specification and has_specification(scenario):
            further = (*further, SPECIFICATION)
        users_checks = scenario.expect.checks or ()
        self.suite: Final = CheckSuite(self.context, (*usual, *further, *users_checks))
        self.measurement: Final = Measurement(
            scenario,
            self.world,
            self.suite,
            self.plan if self.FOLLOWS_PLAN else None,
            self.nodes.client_of,
            scheme,
        )
        self.measurement.listen(recorder)
        # The dispatcher releases each planned transaction once those that it depends on have
        # results, so it must follow the ledger.
        connect_dispatcher(self, self.context, recorder)
        # The switch to a standby site depends on which nodes can be served. It gets its own tracker
        # for that: if it shared the measurement's, measuring a run could change the run.
        if self.world.faults.standbys.hosts:
            self.world.faults.standbys.availability = self.context.availability(
                self.world.faults.fault
            )
        self._inform_standbys()
        self._closing: Reading | None = None
        """The measurements at the scenario's end, if the run continued afterwards; else None."""
        self._message_cap: Final = MessageCap(self.world, self.suite)

    def _on_fault(self, record: FaultChanged) -> None:
        """Tells the checks that a fault has begun which makes its validators Byzantine."""
        if record.active and turns_validators(self.scenario, self.world.faults.fault(record.index)):
            were_arrivals_recorded = bool(self.recorder.arriving)
            self.context.roster.turn(record.at_us, record.nodes)
            if self.recorder.arriving and not were_arrivals_recorded:
                # A check has just begun to watch arriving messages. The senders' cached routes
                # don't report arrivals, so drop them.
                for host in self.world.network.hosts.values():
                    host.forget_latencies()

    def can_add(self, fault: Fault) -> bool:
        """Whether a future fault can be added to this run, or needs a new simulation because the
        checks or the planned transactions would have been set up differently."""
        # In a large market, an idle party has a client from the start only if a fault names it.
        clients = active_parties(replace(self.scenario, faults=(fault,)), ())
        if fault.kind in LASTING or not all(map(self.starts_with_client, clients)):
            return False
        if not (isinstance(fault, ByzantineFault) and self._follows_turns and fault.when is None):
            return not (fault.makes_hostile() or isinstance(fault, ClientFault))
        # Colluding validators refuse to sign the removal of one of their own. That changes the
        # signers of a planned VALIDATOR_UPDATE, so none may be pending.
        upcoming = (step.type for step in self.plan if step.at_us > self.world.now_us)
        return not (fault.traits.DEFENDS_MEMBERS and "VALIDATOR_UPDATE" in upcoming)

    def judge_by(self, scenario: Scenario) -> None:
        """Gives checks and results the faults and expectations of a changed ``scenario``."""
        self.scenario = replace(self.scenario, faults=scenario.faults, expect=scenario.expect)
        self.measurement.adopt(self.scenario)
        self.context.faults = scenario.faults

    def _inform_standbys(self) -> None:
        """Feeds the trace to the logic that moves failed nodes to their standby sites."""
        standbys = self.world.faults.standbys
        if standbys.hosts:
            standbys.availability.subscribe(self.world.recorder, standbys.availability.follow)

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
        """Runs the scenario without checks, to find which validators the faults hit."""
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

    def discard(self) -> None:
        """Frees the memory of a finished run; only its result stays usable."""
        self.release_child()
        self.world.discard()
        self.recorder.forget_subscribers()
        self.nodes.discard()
        suite = self.suite
        # These objects refer to each other, and would otherwise stay until a garbage collection.
        break_cycles(*suite.checks, suite.cluster, suite, self.measurement, self.world, self)

    def honest_clients(self) -> Mapping[NodeId, str]:
        """Maps each honest client node to its party."""
        attacking = hostile_parties(self.scenario)
        return {node: party for node, party in self.clients.items() if party not in attacking}

    def _memo_of(self, id_: NodeId) -> Memo | None:
        """The execution cache for a validator; read-only once it is Byzantine."""
        # Honest validators reuse the cached results, so an attacker must not be able to write them.
        honest = self.context.honest
        return None if self.memo is None else GuardedMemo(self.memo, lambda: id_ in honest)


def unchecked_play(
    scenario: Scenario, genesis: Genesis | None = None, plan: Sequence[Submission] = ()
) -> Play:
    """Builds a play that is only measured, as fast as possible. The caller advances its ``world``,
    and must ``discard`` it. ``genesis`` and ``plan`` replace the scenario's own."""
    with gc_disabled():
        return Play(
            scenario, Recorder(), memo=ExecutionMemo(), genesis=genesis, plan=plan, has_checks=False
        )
