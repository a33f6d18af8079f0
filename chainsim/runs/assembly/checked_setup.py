"""Joins a simulated world with the checks and the measurement that follow its trace.

The *world* executes nodes, network and faults, and emits trace records. The *suite* of checks reads
those records to find violations, and the *measurement* reads them to compute figures.

An *external* protocol runs in a child process, which ``session`` talks to. A fault *turns* a
validator when it makes it Byzantine; the checks' *roster* lists who is honest.
"""

from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.checks.suite import CONTRACTS, SPECIFICATION, CheckSuite, default_check_names
from chainsim.results.measurement import Measurement
from chainsim.runs.assembly.byzantine_validators import find_byzantine_validators, turns_validators
from chainsim.runs.assembly.check_context import build_check_context
from chainsim.runs.assembly.dispatching import connect_dispatcher, schedule_plan
from chainsim.runs.assembly.message_cap import MessageCap
from chainsim.runs.assembly.setup import MakeWorld, Setup
from chainsim.runs.legacy import CURRENT, Legacy
from chainsim.runs.users_code.digest_guard import DigestGuard
from chainsim.simulation.patching import code_is_unpatched
from chainsim.simulation.world import World
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, FaultChanged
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
from scenarios.faults.send_message import SendMessage
from scenarios.loading.cross_field_rules.fault_budget import clocks_apart
from scenarios.market.genesis import has_assets
from scenarios.plan.attackers import hostile_parties
from scenarios.plan.clients import active_parties
from scenarios.schema import Scenario
from scenarios.workload.base import Submission


class CheckedSetup(Setup):
    """A populated world with its checks and measurement. Its subclass ``Play`` runs it."""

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
        self.world.faults.twins.recorder.subscribe(Executed, self.suite.on_twin_executed)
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
        self._message_cap: Final = MessageCap(self.world, self.suite)

    @abstractmethod
    def _dry_run(self, recorder: Recorder, is_resolved: Callable[[], bool]) -> None:
        """Runs the scenario without checks, to find which validators the faults hit."""
        raise NotImplementedError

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
        if isinstance(fault, SendMessage):  # it may refer to any earlier message
            return self._follows_turns and self.world.emitter.kept_messages is not None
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
