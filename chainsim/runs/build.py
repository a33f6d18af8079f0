"""Builds a single-use simulation from a scenario: ``build(load("quick")).run()``."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.checks import CheckContext, CheckResult, CheckSuite, checks_of
from chainsim.checks.context import RunEnd
from chainsim.checks.epochs import Epochs
from chainsim.results import final_state
from chainsim.results.agreed_chain import AgreedChain
from chainsim.results.baseline import pace, ratios, undisturbed
from chainsim.results.demand import Demand
from chainsim.results.equivocation import Equivocations
from chainsim.results.expectations import Facts, evaluate, exit_code
from chainsim.results.log_table import LogLine, log_delays, log_lines
from chainsim.results.market import market
from chainsim.results.measures import Measures
from chainsim.results.obligations import totals
from chainsim.results.obligations.clock import planned_openings
from chainsim.results.obligations.register import Register
from chainsim.results.obligations.value_date import payments, value_date
from chainsim.results.obligations.values import BREACHES, Batch, ValueDate
from chainsim.results.observers import Watchers
from chainsim.results.run_result import Receipts, RunResult, metrics_of
from chainsim.results.service.periods import Service
from chainsim.results.service.tracker import ServiceTracker
from chainsim.results.summary import Baseline, Ending, Pace
from chainsim.runs.hostility import hostile_validators
from chainsim.runs.setup import MakeWorld, Setup
from chainsim.simulation.followers import Ticket
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import MessageCounts, Progress
from chainsim.simulation.swaps import code_is_unpatched
from chainsim.simulation.world import World
from chainsim.text.moments import Clock, clock_of
from chainsim.trace import records
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed
from consensus.cycles import break_cycles
from consensus.evidence import Rules, public_rules
from consensus.messages import CoSignature, Request
from consensus.protocol import declaration_of
from consensus.types import NodeId
from nodes.block import Block
from nodes.chain_spec import padding
from nodes.client import max_retry_us
from nodes.ledger.genesis import Genesis
from nodes.ledger.memo import ExecutionMemo, Memo
from nodes.ledger.succession import first_state, opening_balances
from nodes.mempool import block_room
from scenarios.plan.attackers import hostile_parties
from scenarios.schema import Scenario, ledger_nodes, light_observers
from scenarios.timetable import CLOCK_DAY_US
from scenarios.validation.fault_budget import total_clock_error_us
from scenarios.workload import Submission

LAST_US: Final = 1 << 62
"""A virtual time later than the end of any run."""
SETTLING_MESSAGES: Final = 500_000
SETTLING_ROUNDS: Final = 200
"""Settling is abandoned, with the run not judged, once it has sent ``SETTLING_MESSAGES`` and this
many all-to-all rounds without a request becoming final."""
REAL_FSYNC_US: Final = 100_000
"""The fsync time that checks assume for real processes on a busy machine."""


class Reading(NamedTuple):
    """A snapshot of node states and message counts."""

    at_us: int
    end: RunEnd
    messages: MessageCounts


class Simulation(Setup):
    """A single-use simulation of one scenario, created by ``build``."""

    FOLLOWS_PLAN = True
    """Whether business days begin when the scenario plans them."""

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
    ) -> None:
        """``hostile`` names the Byzantine validators (None: derive them); ``further`` adds checks
        from ``ON_REQUEST``. With a ``world`` that isn't simulated, use only ``judge``."""
        super().__init__(scenario, recorder, world, genesis)
        self.recorder: Final = recorder
        self.memo: Final = memo
        self.world.add_faults(scenario.faults)
        if hostile is None:
            hostile = hostile_validators(self.world, scenario, self._dry_run)
        if self.session is not None:
            self.session.hostile = hostile
        self._schedule_plan()
        for submission, order in self.plan:
            if submission.path.startswith("faults["):
                index = int(submission.path[len("faults[") : -1])
                self.world.faults.order(index, submission.party, order)
        self.context: Final = _check_context(self, hostile)
        self.suite: Final = CheckSuite(self.context, (*checks_of(self.context.protocol), *further))
        self.epochs: Final = Epochs(self.genesis.committee)
        demand = Demand(self.genesis.policies.request_window)
        self.measures: Final = Measures(
            self.context.honest, self.epochs, demand, self.context.protocol
        )
        self.service: Final = ServiceTracker(self.suite.cluster, demand, self.world.faults.fault)
        self._service: Service | None = None
        """The timeline of the measured run; None unless the run continued."""
        audit = self.suite.audit
        assert audit is not None, "a run has a genesis and the money checks"
        days = planned_openings(item for item, _ in self.plan) if self.FOLLOWS_PLAN else None
        self.obligations: Final = Register(audit.books, scenario.calendar.day, days)
        audit.followers.append(self.obligations.on_block)
        self._owed: list[Batch] | None = None
        """The obligations at the end of the measured run; None unless the run continued."""
        self.watchers: Final = Watchers(self.context.watchers)
        self._chain: Final = AgreedChain()
        self._progress: Callable[[Progress], None] | None = None
        self._closing: Reading | None = None
        """The snapshot at the end of the measured run; None unless the run continued."""
        self._finals, self._give_up_at = -1, 0
        """While settling: the requests final so far, and the message count that ends the run."""
        self.suite.listen(recorder)
        self.measures.listen(recorder)
        self.service.listen(recorder)
        Equivocations(self.measures.evidence, self._rules_of).listen(recorder)
        self.watchers.listen(recorder)
        recorder.subscribe(Executed, self._keep_block)

    def _schedule_plan(self) -> None:
        """Submit the plan to the world. Real processes send everything at its planned time."""
        is_simulated = self.world.KIND == "simulated"
        followed = {item.path for item, _ in self.plan if item.follows and is_simulated}
        leaders: dict[str, Ticket] = {}
        for item, ticket in self.plan:
            node = self.nodes.client_of(item.party)
            self.world.submit(
                item.at_us,
                node,
                item.operation,
                item.cosigners,
                waits=item.waits and is_simulated,
                ticket=ticket,
                leader=leaders.get(item.path) if item.follows else None,
            )
            if item.path in followed:
                leaders[item.path] = (node, ticket)

    def issued(self) -> Iterator[tuple[Submission, Ticket]]:
        """Each planned submission with its client and the ticket that it got there."""
        for submission, ticket in self.plan:
            client = self.nodes.client_of(submission.party)
            yield submission, (client, self.world.followers.ticket(client, ticket))

    def log_lines(self, result: RunResult) -> Iterator[LogLine]:
        """The outcome of each row of the scenario's ``log`` workloads."""
        return self._log_lines(result.chain, result.owed)

    def _log_lines(self, chain: Sequence[Block], owed: Sequence[Batch]) -> Iterator[LogLine]:
        orders = self.measures.demand.orders
        sent = ((submission, orders.get(ticket)) for submission, ticket in self.issued())
        return log_lines(self.scenario, sent, chain, owed)

    def run(self, progress: Callable[[Progress], None] | None = None) -> RunResult:
        """Runs until no work is left or the duration ends, then settles open requests.

        Exceptions from ``progress`` propagate; ``finish("interrupted")`` gives a partial result.
        """
        self._progress = progress
        if self.session is None:  # its instances share the child, so events must keep their order
            self.world.enable_look_ahead()
        with gc_disabled():
            self.world.run(self.scenario.duration, stop=self.settled, progress=progress)
            result = self.conclude()
        self.release_child()
        return result

    def settled(self) -> bool:
        """Whether all requests are final, all nodes have caught up and no fault is pending."""
        return self.world.settled() and not self.suite.is_waiting()

    def conclude(self) -> RunResult:
        """Ends the measured run and returns its result. While a verdict is undecided, the run
        continues without new load, and only safety, money and liveness are checked."""
        settled = self.settled()
        self.world.close()
        if not settled or self._wants_more():
            self._closing = self._read()
            self.seal(self.world.now_us)
            self.world.run(LAST_US, stop=self._decided, progress=self._progress)
            self.world.close()
        return self.finish("settled" if settled else "duration")

    def seal(self, at_us: int) -> None:
        """Freezes the run's trace digest and measurements; later events reach only the checks."""
        self._service = self._read_service("duration", at_us)
        ended: Ending = "settled" if self.settled() else "duration"
        self._owed = self._read_obligations(ended, at_us)
        self.recorder.seal()
        self.suite.listen(self.recorder)
        self.recorder.subscribe(records.Final, self._note_resumption)

    def _note_resumption(self, record: records.Final) -> None:
        service = self._service
        if service and service.resumed_us is None and record.at_us > service.length_us:
            self._service = replace(service, resumed_us=record.at_us)

    def _read_service(self, ended: Ending, at_us: int) -> Service:
        """The service timeline. A simulation that ends early has no fault left to change it, so it
        covers the workloads' whole period, and a lost quorum stays lost."""
        if ended == "interrupted" or self.world.KIND != "simulated":
            return self.service.read(at_us)
        stops = (getattr(workload, "stop", None) or 0 for workload in self.scenario.workload)
        return self.service.read(at_us, self.scenario.duration, max(stops, default=0))

    def _read_obligations(self, ended: Ending, at_us: int) -> list[Batch]:
        is_idle = ended == "settled" and self.FOLLOWS_PLAN
        return self.obligations.read(at_us, self.scenario.duration if is_idle else None)

    def _value_date(self, owed: Sequence[Batch], ended: Ending, at_us: int) -> ValueDate:
        types = {ticket: item.type for item, ticket in self.issued()}
        orders, clock = self.measures.demand.orders, self.obligations.clock()
        # A deployed client may have exited before its result, or have lost the record of it.
        executed_us = {} if self.FOLLOWS_PLAN else self.measures.executions_us()
        queued = self.obligations.queued
        paid = list(payments(orders, types, self._chain, queued, at_us, executed_us))
        is_idle = ended == "settled" and self.FOLLOWS_PLAN  # what waits now will wait all day
        return value_date(paid, owed, clock, clock.end_of_day_at(at_us) if is_idle else at_us)

    def _decided(self) -> bool:
        world, cluster = self.world, self.suite.cluster
        needs_repair = self.suite.is_waiting() or not cluster.connectivity.may_have_quorum()
        if world.faults.ahead or (world.faults.distant and needs_repair):
            return False
        sent = world.traffic()[0]
        if self._finals != cluster.requests.finals:
            rounds = SETTLING_ROUNDS * len(world.validators) ** 2
            self._finals = cluster.requests.finals
            self._give_up_at = sent + max(SETTLING_MESSAGES, rounds)
        if sent > self._give_up_at:
            return True
        return not self._wants_more() if self.settled() else self.suite.is_decided(world.now_us)

    def _wants_more(self) -> bool:
        return self.suite.wants_more(self.world.now_us, final_state.standings(self.world))

    def _read(self) -> Reading:
        world = self.world
        return Reading(world.now_us, final_state.read(world, self.context.honest), world.messages())

    def _dry_run(self, recorder: Recorder) -> None:
        """A dry run that finds which validators the faults hit."""
        same = Simulation(self.scenario, recorder, frozenset())
        same.world.run(self.scenario.duration, stop=same.settled)
        same.release_child()

    def finish(self, ended: Ending) -> RunResult:
        """Evaluates the run in its current state, after running any baseline. Call it once."""
        if ended == "interrupted":
            self.world.emit_fault_outcomes()
        baseline = self._baseline() if ended != "interrupted" else None
        last = self._read()
        result = self.judge(ended, self._closing or last, last, baseline)
        if self.session is not None and ended != "interrupted":
            has_failed = any(not check.ok and check.kind != "coverage" for check in result.checks)
            self.session.check_determinism(has_failed=has_failed)
        return result

    def judge(
        self,
        ended: Ending,
        closing: Reading,
        last: Reading,
        baseline: Baseline | None = None,
        instead: Sequence[CheckResult] = (),
    ) -> RunResult:
        """Builds the result from the snapshots before (``closing``) and after (``last``) settling.
        ``instead`` overrides the verdicts of the checks that it names."""
        at_us, end, messages = closing
        given = {check.name: check for check in instead}
        concluded = self.world.closed and ended != "interrupted"
        verdicts = self.suite.finish(replace(last.end, concluded=concluded))
        checks = tuple(given.get(check.name, check) for check in verdicts)
        for violation in self.suite.violations():
            if violation.check not in given:
                self.recorder.note(violation)
        chain = self._chain
        self.measures.demand.now_us = at_us
        service = self._service or self._read_service(ended, at_us)
        owed = self._read_obligations(ended, at_us) if self._owed is None else self._owed
        obligations = totals.summarise(owed, self.scenario.calendar.day)
        timely = self._value_date(owed, ended, at_us)
        measured = market(self.measures.spans, checks, owed, timely, service)
        watchers = self.watchers.lines()
        metrics = metrics_of(
            chain=chain,
            end=end,
            messages=messages,
            measures=self.measures,
            watchers=watchers,
            market=measured,
            virtual_time_us=at_us,
        )
        metrics["throughput"] = self.pace().throughput_per_hour
        metrics |= {f"obligations_{outcome}": obligations.count(outcome) for outcome in BREACHES}
        if baseline is not None:
            metrics |= ratios(baseline)
        facts = Facts(
            checks=checks,
            measures=self.measures,
            metrics=metrics,
            receipts=Receipts(chain),
            submissions=self._numbered(),
            committees=self.epochs.all(),
            balance=final_state.balance_of(end),
            obligations=obligations,
        )
        rows = evaluate(self.scenario, facts)
        return RunResult(
            ended=ended,
            digest=self.recorder.digest(),
            virtual_time_us=at_us,
            height=len(chain),
            end=end,
            state_root=chain[-1].header.state_root if chain else b"",
            messages=messages,
            measures=self.measures,
            watchers=watchers,
            metrics=metrics,
            market=measured,
            chain=chain,
            checks=checks,
            expectations=rows,
            log_delays=log_delays(self._log_lines(chain, owed), self.scenario.calendar.day),
            epochs=self.epochs.begun(),
            exit_code=exit_code(self.scenario, facts, rows, interrupted=ended == "interrupted"),
            beside=baseline,
            settling_us=last.at_us - at_us,
            world=self.world.KIND,
            service=service,
            owed=owed,
            obligations=obligations,
            value_date=timely,
            resources=self.world.resources() if self.world.KIND == "simulated" else (),
        )

    def _numbered(self) -> list[tuple[Submission, int]]:
        """Pairs each planned transaction with its client's request number; negative if unsent."""
        orders = self.measures.demand.orders
        numbered = []
        for submission, (client, ticket) in self.issued():
            order = orders.get((client, ticket))
            numbered.append((submission, (order and order.number) or -ticket))
        return numbered

    def pace(self) -> Pace:
        """The workload's throughput and latency so far, excluding requests that faults send."""
        requests = (ticket for it, ticket in self.issued() if not it.path.startswith("faults["))
        return pace(self.measures, requests)

    def _baseline(self) -> Baseline | None:
        if self.scenario.expect.beside is None:
            return None
        memo = None if self.memo is None else ExecutionMemo()
        other = Simulation(undisturbed(self.scenario), Recorder(), frozenset(), memo)
        result = other.run(self._progress)
        return Baseline(disturbed=self.pace(), undisturbed=other.pace(), digest=result.digest)

    def discard(self) -> None:
        """Frees the memory of a finished run; only its result stays usable."""
        self.release_child()
        self.world.discard()
        self.recorder.forget_subscribers()
        self.nodes.discard()
        break_cycles(*self.suite.checks, self.suite.cluster, self.world, self)

    def honest_clients(self) -> Mapping[NodeId, str]:
        """Maps each honest client node to its party."""
        attacking = hostile_parties(self.scenario)
        return {node: party for node, party in self.clients.items() if party not in attacking}

    def _memo_of(self, id_: NodeId) -> Memo | None:
        """The execution cache for a validator; read-only for a Byzantine one."""
        memo = self.memo
        return memo if memo is None or id_ in self.context.honest else memo.reader()

    def _rules_of(self, epoch: int) -> Rules | None:
        """The rules for verifying an epoch's signed messages; None for an unknown epoch."""
        committees = {committee.epoch: committee for committee in self.epochs.all()}
        if epoch not in committees:
            return None
        window, verifier = self.parameters.window, self.verifier
        before = committees.get(epoch - 1)
        kinds = self.context.protocol.evidence
        return public_rules(self.genesis.hash, committees[epoch], before, window, verifier, kinds)

    def _keep_block(self, record: Executed) -> None:
        """Stores the first block that an honest validator executes at each height."""
        block = record.block
        if block is None or record.node not in self.context.honest:
            return
        if self._chain.add(record.sequence, block):
            self.epochs.learn(block)


def build(
    scenario: Scenario,
    recorder: Recorder | None = None,
    *,
    memoise: bool = False,
    plain: bool = False,
    further: Sequence[str] = (),
) -> Simulation:
    """Builds a simulation of a loaded scenario; ``recorder`` receives its trace.

    ``memoise`` executes each block once for all honest validators, which is faster but can hide
    execution bugs. ``plain`` disables the fast path for messages, as mutants do. ``further`` names
    optional checks, such as ``("specification",)``.
    """
    memo = ExecutionMemo() if memoise else None
    with gc_disabled():
        simulation = Simulation(scenario, recorder or Recorder(), memo=memo, further=further)
    simulation.world.plain = plain or not code_is_unpatched()
    return simulation


def _largest_request(simulation: Simulation) -> Request:
    """A request that is at least as large as any of the plan."""
    planned = [submission for submission, _ in simulation.plan]
    name = max(simulation.clients.values(), key=len, default="")
    key, signature = bytes(32), bytes(64)
    cosigners = max((it.cosigners for it in planned), key=len, default=())
    return Request(
        chain=simulation.genesis.hash,
        epoch=0,
        sender=name,
        number=LAST_US,
        operation=max((it.operation for it in planned), key=len, default=b""),
        public_key=key,
        signature=signature,
        cosignatures=tuple(CoSignature(party, key, signature) for party in cosigners),
        padding=padding(simulation.spec.clients.payload_bytes),
    )


def _check_context(simulation: Simulation, hostile: frozenset[str]) -> CheckContext:
    scenario = simulation.scenario
    committee = simulation.genesis.committee
    is_simulated = simulation.world.KIND == "simulated"
    has_clock_times = simulation.FOLLOWS_PLAN and scenario.calendar.day == CLOCK_DAY_US
    machines = [host.machine for host in simulation.world.validators]
    return CheckContext(
        committee=committee,
        chain=simulation.genesis.hash,
        honest=frozenset(node.id for node in ledger_nodes(scenario)) - hostile,
        verifier=simulation.verifier,
        parameters=simulation.parameters,
        protocol=declaration_of(scenario.consensus.protocol),
        clients=simulation.honest_clients(),
        opening=opening_balances(simulation.genesis),
        inherited=first_state(simulation.genesis).values if simulation.genesis.predecessor else {},
        client_retry_us=max_retry_us(simulation.parameters),
        within_us=scenario.expect.within,
        lossless=is_simulated,
        delay_us=simulation.world.network.longest_us(),
        loss_ppm=0
        if is_simulated and not simulation.spec.declared.opaque
        else scenario.network.loss,
        link_recovery_us=simulation.world.network.recovery_us(),
        fsync_us=max(it.disk.longest_us for it in machines) if is_simulated else REAL_FSYNC_US,
        cpu_us=max(
            it.cpu.sign_us + committee.n * it.cpu.verify_us + it.cpu.execute_us for it in machines
        ),
        client_settings=simulation.spec.clients,
        block_room=block_room(simulation.parameters, _largest_request(simulation)),
        clock_error_us=total_clock_error_us(scenario),
        sometimes=scenario.expect.sometimes,
        genesis=simulation.genesis,
        watchers=frozenset(observer.id for observer in light_observers(scenario)),
        clock=clock_of(scenario) if has_clock_times else Clock(),
    )
