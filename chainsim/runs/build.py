"""Builds a single-use simulation from a scenario: ``build(load("quick")).run()``."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from chainsim.checks.suite import CheckResult, CheckSuite, checks_of
from chainsim.results.figures.downtime.yearly import Downtime
from chainsim.results.figures.reference import Reference, reference_of
from chainsim.results.figures.run_result import RunResult
from chainsim.results.history import final_state
from chainsim.results.measurement import Measurement, Reading
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import Ending
from chainsim.runs.assembly.byzantine_validators import hostile_validators, turns_validators
from chainsim.runs.assembly.check_context import check_context
from chainsim.runs.assembly.dispatching import connect_dispatcher, schedule_plan
from chainsim.runs.assembly.message_cap import MessageCap
from chainsim.runs.assembly.setup import MakeWorld, Setup
from chainsim.runs.baseline import SHARED, BaselineUse, undisturbed
from chainsim.runs.legacy import CURRENT, Legacy
from chainsim.runs.users_code.digest_guard import DigestGuard
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import BaselineProgress, Progress, awaits_election, holds_requests
from chainsim.simulation.swaps import code_is_unpatched
from chainsim.simulation.world import World
from chainsim.support.exit_codes import ExitCode
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultChanged
from consensus.crypto import Ed25519Scheme
from consensus.declaring.lookup import PROTOCOLS
from consensus.support.cycles import break_cycles
from consensus.types import NodeId
from nodes.ledger.genesis import Genesis
from nodes.ledger.memo import ExecutionMemo, GuardedMemo, Memo
from scenarios.derived_facts import seats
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


class Simulation(Setup):
    """A single-use simulation of one scenario, created by ``build``."""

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
        baseline: BaselineUse = "own",
    ) -> None:
        """``hostile`` names the Byzantine validators (None: derive them). ``further``, ``baseline``
        and ``verify_own`` are as in ``build``. If ``world`` runs real processes, use only
        ``measurement``. Without ``has_checks``, use only that and ``world``."""
        super().__init__(scenario, recorder, world, genesis, legacy, plan)
        scheme, is_simulated = self.keys.scheme, self.world.KIND == "simulated"
        if isinstance(scheme, Ed25519Scheme) and is_simulated and not verify_own:
            scheme.vouch_to(self.verifier)
        self.recorder: Final = recorder
        self.memo: Final = memo
        self.baseline_use: Final = baseline
        self.given_baseline: Callable[[], Reference | None] | None = None
        """A function that supplies the baseline at the end. If it can't, a second run does."""
        self.checks_determinism = True
        """Whether the events of an external protocol may be repeated at the end, as a test."""
        self._has_settled_early = False
        """Whether ``run_before`` has reached the point at which ``run`` would have stopped."""
        self.world.add_faults(scenario.faults)
        can_turn = is_simulated and self.session is None and legacy.honest_until_turned
        self._follows_turns: Final = hostile is None and can_turn
        """Whether a validator is honest until a fault turns it, or is classified in advance."""
        if self._follows_turns:
            hostile = frozenset(clocks_apart(scenario))
            recorder.subscribe(FaultChanged, self._on_fault)  # before any reader of the roster
        elif hostile is None:
            hostile = hostile_validators(self.world, scenario, self._dry_run)
        if self.session is not None:
            self.session.hostile = hostile
            if any(getattr(fault, "behaviour", "") == ALTER for fault in scenario.faults):
                self.session.altering = hostile
        schedule_plan(self)
        self.context: Final = check_context(self, self.honest_clients())
        self.context.roster.turn(0, hostile)
        names_digests = self.session is None and scenario.consensus.protocol not in PROTOCOLS
        if names_digests and scenario.expect.safety != "ignore":
            DigestGuard(self.context).listen(self.world.recorder)
        audited = genesis is not None or has_assets(scenario)  # a deployment may inherit assets
        usual = checks_of(self.context.protocol, has_assets=audited) if has_checks else ()
        own = scenario.expect.checks or ()
        self.suite: Final = CheckSuite(self.context, (*usual, *further, *own))
        self.measurement: Final = Measurement(
            scenario,
            self.world,
            self.suite,
            self.plan if self.FOLLOWS_PLAN else None,
            self.nodes.client_of,
            partial(_bounded_downtime, scenario),
            scheme,
        )
        self.measurement.listen(recorder)
        connect_dispatcher(
            self, self.context, recorder, self.measurement.service.absences.users.add
        )
        if self.world.faults.standbys.hosts:
            self.world.faults.standbys.availability = self.context.availability(
                self.world.faults.fault
            )
        self._inform_standbys()
        self._progress: Callable[[Progress], None] | None = None
        self._closing: Reading | None = None
        """The measurements at the scenario's end, if the run continued afterwards; else None."""
        self._message_cap: Final = MessageCap(self.world, self.suite)

    def _on_fault(self, record: FaultChanged) -> None:
        if record.active and turns_validators(self.scenario, self.world.faults.fault(record.index)):
            were_arrivals_recorded = bool(self.recorder.arriving)
            self.context.roster.turn(record.at_us, record.nodes)
            if self.recorder.arriving and not were_arrivals_recorded:
                # A check now follows messages, which the senders' cached routes would bypass.
                for host in self.world.network.hosts.values():
                    host.forget_latencies()

    def can_add(self, fault: Fault) -> bool:
        """Whether the checks and the plan of this run stay valid with a further, future fault."""
        # In a large market, an idle party has a client from the start only if a fault names it.
        clients = active_parties(replace(self.scenario, faults=(fault,)), ())
        if fault.kind in LASTING or not all(map(self.starts_with_client, clients)):
            return False
        if not (isinstance(fault, ByzantineFault) and self._follows_turns and fault.when is None):
            return not (fault.makes_hostile() or isinstance(fault, ClientFault))
        # A coalition's refusal to sign the removal of a member is part of the plan.
        upcoming = (step.type for step in self.plan if step.at_us > self.world.now_us)
        return not (fault.traits.DEFENDS_MEMBERS and "VALIDATOR_UPDATE" in upcoming)

    def judge_by(self, scenario: Scenario) -> None:
        """Gives checks and results the faults and expectations of a changed ``scenario``."""
        self.scenario = replace(self.scenario, faults=scenario.faults, expect=scenario.expect)
        self.measurement.adopt(self.scenario)
        self.context.faults = scenario.faults

    def _inform_standbys(self) -> None:
        standbys = self.world.faults.standbys
        if standbys.hosts:
            standbys.availability.subscribe(self.world.recorder, standbys.availability.follow)

    def run_before(self, at_us: int, progress: Callable[[Progress], None] | None = None) -> None:
        """Runs the part of ``run`` that precedes ``at_us``."""

        def is_over() -> bool:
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
        if scenario.faults:  # a run waits for them
            self._has_settled_early = False

    def run(
        self, progress: Callable[[Progress], None] | None = None, *, until_failed: str = ""
    ) -> RunResult:
        """Runs until no work is left or the duration ends, then settles open requests.

        Exceptions from ``progress`` propagate; ``finish("interrupted")`` gives a partial result.
        So does the violation of the check ``until_failed``, which ends the run.
        """

        def has_failed() -> bool:
            return bool(until_failed) and self.suite.has_failed_for_good(until_failed)

        def is_over() -> bool:
            return self.may_stop() or has_failed()

        self._progress = progress
        self.enable_shortcuts()
        with gc_disabled():
            if not self._has_settled_early:
                self.world.run(self.scenario.duration, stop=is_over, progress=progress)
            result = self.finish("interrupted") if has_failed() else self.conclude()
        self.release_child()
        return result

    def enable_shortcuts(self) -> None:
        """Speeds up a run whose faults are all known, without changing its result."""
        self.world.faults.expect_no_more()
        if self.session is None:  # its instances share the child, so events must keep their order
            self.world.enable_look_ahead()
        else:
            self.world.scheduler.chunk = EXTERNAL_CHUNK

    def may_stop(self) -> bool:
        """Whether the run may end now, before its duration is over."""
        if self.scenario.stop_early is False or not self.settled():
            return False
        return not self.scenario.ends_with_load or self.measurement.load_end_us() is not None

    def settled(self) -> bool:
        """Whether all requests are final, all nodes have caught up, and neither a fault nor an
        election is pending."""
        if not self.world.settled() or self.suite.is_waiting() or self._holds_faked_request():
            return False
        connectivity = self.suite.cluster.connectivity
        return not (awaits_election(self.world, connectivity.is_cut) and connectivity.quorums())

    def _holds_faked_request(self) -> bool:
        """Whether honest validators may yet execute a request whose client no longer waits,
        because a coalition has faked its result."""
        attacks = (it.traits for it in self.scenario.faults if isinstance(it, ByzantineFault))
        if not any(it.CENSORS and it.ONLY_DECEIVES_CLIENTS for it in attacks):
            return False
        rows = self.measurement.log.rows.values()
        return holds_requests(self.world) and any(row.is_faked for row in rows)

    def conclude(self) -> RunResult:
        """Ends the measured run and returns its result. While a verdict is undecided, the run
        continues without new load, and only safety, money and liveness are checked."""
        settled = self.settled()
        self.world.close()
        if not settled or self._wants_more():
            self._closing = self._read()
            self.seal()
            self.world.run(NEVER_US, stop=self._decided, progress=self._progress)
            self.world.close()
        return self.finish("settled" if settled else "duration")

    def seal(self) -> None:
        """Freezes the run's trace digest and measurements; later events reach only the checks."""
        self.measurement.seal("settled" if self.settled() else "duration", self.world.now_us)
        self.measurement.checkpoints.seal(self.context.node_of)
        self._inform_standbys()  # nodes still move, but sealing ends all subscriptions

    def _decided(self) -> bool:
        world, cluster = self.world, self.suite.cluster
        needs_repair = self.suite.is_waiting() or not cluster.connectivity.may_decide()
        if world.faults.is_pending() or (world.faults.distant and needs_repair):
            return False
        if self._message_cap.is_exceeded():
            return True
        return not self._wants_more() if self.settled() else self.suite.is_decided(world.now_us)

    def _wants_more(self) -> bool:
        return self.suite.wants_more(self.world.now_us, final_state.standings(self.world))

    def _read(self) -> Reading:
        world = self.world
        left_out = self.measurement.choose_branch()
        end = final_state.read(world, self.context.honest, left_out)
        return Reading(world.now_us, end, world.messages())

    def _dry_run(self, recorder: Recorder, is_resolved: Callable[[], bool]) -> None:
        """Runs the scenario without checks, to find which validators the faults hit."""
        same = Simulation(self.scenario, recorder, frozenset(), legacy=self.legacy)
        if same.session is not None:  # this run doesn't know yet which nodes are honest
            same.session.on_invariant = None
        same.world.run(self.scenario.duration, stop=lambda: is_resolved() or same.may_stop())
        same.release_child()

    def verdicts(self) -> tuple[CheckResult, ...]:
        """The results of the checks now, without the figures and extra runs of ``finish``."""
        return self.suite.finish(self._read().end)

    def finish(self, ended: Ending) -> RunResult:
        """Evaluates the run in its current state, after running any baseline. Call it once."""
        if ended == "interrupted":
            self.world.emit_fault_outcomes()
        baseline = self._baseline() if ended != "interrupted" else None
        last = self._read()
        result = self.measurement.judge(ended, self._closing or last, last, baseline)
        if self.session is not None and self.checks_determinism and ended != "interrupted":
            has_failed = any(not check.ok and check.kind != "coverage" for check in result.checks)
            is_violated = result.exit_code in (ExitCode.SAFETY, ExitCode.LIVENESS)
            warning = self.session.check_determinism(has_failed=has_failed, must_return=is_violated)
            result = replace(result, nondeterminism=warning)
            if is_violated and self.session.seems_diskless:
                from chainsim.users_protocols.external.session import SEEMS_DISKLESS

                result = replace(result, warnings=(*result.warnings, SEEMS_DISKLESS))
        return result

    def _baseline(self) -> Reference | None:
        if self.scenario.expect.beside is None or self.baseline_use == "unread":
            return None
        if self.given_baseline is not None and (given := self.given_baseline()) is not None:
            return given
        progress = self._progress and partial(_report_as_baseline, self._progress)
        run = partial(run_undisturbed, progress=progress, memoise=self.memo is not None)
        if self.baseline_use == "shared":
            return reference_of(SHARED.result_of(undisturbed(self.scenario), run))
        return reference_of(run(undisturbed(self.scenario)))

    def discard(self) -> None:
        """Frees the memory of a finished run; only its result stays usable."""
        self.release_child()
        self.world.discard()
        self.recorder.forget_subscribers()
        self.nodes.discard()
        suite = self.suite
        break_cycles(*suite.checks, suite.cluster, suite, self.measurement, self.world, self)

    def honest_clients(self) -> Mapping[NodeId, str]:
        """Maps each honest client node to its party."""
        attacking = hostile_parties(self.scenario)
        return {node: party for node, party in self.clients.items() if party not in attacking}

    def _memo_of(self, id_: NodeId) -> Memo | None:
        """The execution cache for a validator; read-only once it is Byzantine."""
        honest = self.context.honest
        return None if self.memo is None else GuardedMemo(self.memo, lambda: id_ in honest)


def run_undisturbed(
    scenario: Scenario, progress: Callable[[Progress], None] | None, *, memoise: bool = True
) -> RunResult:
    """Runs a scenario that has no faults, as the baseline of other runs."""
    simulation = Simulation(scenario, Recorder(), frozenset(), ExecutionMemo() if memoise else None)
    result = simulation.run(progress)
    simulation.discard()
    return result


def _report_as_baseline(report: Callable[[Progress], None], progress: Progress) -> None:
    report(replace(progress, baseline=BaselineProgress(0, progress.now_us, "last")))


def _bounded_downtime(scenario: Scenario) -> Downtime | None:
    """The expected downtime per year of the scenario's validators, if an expectation bounds it."""
    if (
        scenario.expect.with_advisory().max_downtime_per_year is None
        or scenario.reliability is None
    ):
        return None
    from chainsim.runs.failover import yearly_downtime

    return yearly_downtime(scenario, seats(scenario), scenario.reliability)


def build(
    scenario: Scenario,
    recorder: Recorder | None = None,
    *,
    memoise: bool = False,
    plain: bool = False,
    further: Sequence[str] = (),
    legacy: Legacy = CURRENT,
    baseline: BaselineUse = "own",
    verify_own: bool = False,
    has_checks: bool = True,
) -> Simulation:
    """Builds a simulation of a loaded scenario; ``recorder`` receives its trace.

    ``memoise`` executes each block once for all validators that never rebooted, as runs and sweeps
    do; ``replay-from-genesis`` is then the second execution. ``plain`` disables the fast path for
    messages, as mutants do. ``further`` names optional checks, such as ``("specification",)``.
    ``legacy`` is for the replay of an earlier release's run. ``baseline`` matters only under
    ``expect.beside``. ``verify_own`` also verifies the Ed25519 signatures that this simulation has
    made, which are valid by construction; all others are always verified. Without
    ``has_checks``, only the simulation's ``world`` and ``measurement`` can be used.
    """
    memo = ExecutionMemo() if memoise else None
    with gc_disabled():
        simulation = Simulation(
            scenario,
            recorder or Recorder(),
            memo=memo,
            further=further,
            legacy=legacy,
            verify_own=verify_own,
            baseline=baseline,
            has_checks=has_checks,
        )
    simulation.world.plain = (
        plain or simulation.nodes.observe is not None or not code_is_unpatched()
    )
    return simulation
