"""Runs a scenario's transactions straight on a ledger, under the checks of money and execution.

``chainsim explore`` adds such runs to its seeds. They have no network and no consensus, so they
test the ledger much faster. There are three kinds: a plain run of the planned transactions; a
*probed* run, which inserts random transactions among those of a ``market`` workload; and an
*obstructed* run, which changes the conditions of a deal, say by a freeze, between its transactions.

The run plays every client and a Byzantine leader, so it also orders *irregular* requests, which no
honest client sends. In some seeds, one validator also signs conflicting messages. Random choices
are seeded by their block's time, so they stay the same when a failure is shrunk by removing blocks.
"""

from collections.abc import Callable, Iterable, Iterator
from enum import StrEnum
from itertools import groupby
from operator import attrgetter
from typing import Final

from msgspec import msgpack
from msgspec.structs import replace

from chainsim.checks.context import CheckContext, LedgerStatus, RunEnd
from chainsim.checks.money.stored import state_differences
from chainsim.checks.safety.exactly_once import ExactlyOnce
from chainsim.checks.safety.replayed import Replayed
from chainsim.checks.suite import CONTRACTS, RANKS, CheckSuite
from chainsim.checks.users import UsersCheck
from chainsim.explore.generate.market.accusations import byzantine_validator
from chainsim.explore.generate.market.disorder import drawn_out
from chainsim.explore.generate.market.governed import with_governed_series
from chainsim.explore.generate.market.ledger import as_script, planned_submissions, seeded
from chainsim.explore.generate.market.obstruction import Blocks, Obstructor
from chainsim.explore.generate.market.probing import Prober
from chainsim.explore.generate.market.small_market import few_deals, small_market
from chainsim.explore.sweep.coverage import Transactions, own_verdicts
from chainsim.explore.sweep.outcome import DETAIL, Found, Outcome, broken, unexpected_violations
from chainsim.explore.sweep.watchdog import watchdog
from chainsim.results.history.final_state import balances_of
from chainsim.results.tables.settlements.rows.register import Register
from chainsim.runs.bare_chain import BareChain
from consensus.encoding import encode
from consensus.messages import Batch, CoSignature, Request
from consensus.protocol import Parameters
from nodes.ledger.execution import Ledger
from nodes.ledger.genesis import Genesis
from nodes.ledger.succession import opening_balances
from nodes.ledger.transactions import decode
from nodes.ledger.values.replies import MAX_NUMBER
from scenarios.derived_facts import protocol_declaration
from scenarios.loader import resolved_toml
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import context_of
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.support.rng import PPM, Stream
from scenarios.workload.base import Context, Submission
from scenarios.workload.market import Market

STATE: Final = "ledger-state"
"""The check name reported when the ledger's entries, indexes or snapshot are inconsistent."""
CHECKS: Final = (ExactlyOnce.name, *(check.name for check in RANKS if check.kind == "money"))
MAX_SKIP: Final = 3
"""The largest gap that a client leaves in its request numbers, in request windows."""
COMPARE_EVERY: Final = 4
"""A probed or obstructed run compares the ledger's entries with the checks' own bookkeeping at
intervals of this many blocks."""


class Disturbance(StrEnum):
    """A kind of random event in a run that its list of transactions doesn't show."""

    SNAPSHOTS = "the installation of a snapshot between two blocks"
    IRREGULAR = "a request that no honest client sends"


DISTURBANCES: Final = tuple(Disturbance)


def run_probed(base: Scenario, seed: int) -> Outcome:
    """Run a reduced version of the market in ``base``, with random transactions inserted.

    A failing outcome includes a scenario whose script repeats every transaction sent.
    """
    scenario = with_governed_series(small_market(seeded(base, seed)), base)
    return _run_and_record(scenario, _Run.probed)


def run_obstructed(base: Scenario, seed: int) -> Outcome:
    """Run a few deals of the market in ``base``, whose conditions change between their steps.

    A failing outcome includes a scenario whose script repeats every transaction sent.
    """
    scenario = with_governed_series(few_deals(seeded(base, seed)), base)
    return _run_and_record(scenario, _Run.obstructed)


MARKET_RUNS: Final = (run_probed, run_obstructed)
"""The runs that a seed adds for a scenario with a ``market`` workload."""


def _run_and_record(scenario: Scenario, blocks: Callable[[_Run], Blocks]) -> Outcome:
    """Run the blocks; if they fail, attach a scenario that lists every transaction sent."""
    sent: list[Submission] = []
    outcome = _run_with_checks(scenario, "", lambda run: run.recorded(blocks(run), sent))
    toml = resolved_toml(as_script(scenario, sent)) if outcome.found else ""
    return replace(outcome, scenario=toml)


def run_on_ledger(scenario: Scenario, *, without: str = "") -> Outcome:
    """Execute a scenario's blocks on a ledger, without a network. ``without`` names one of
    ``DISTURBANCES`` to switch off. An exception becomes the first violation."""
    return _run_with_checks(scenario, without, _Run.planned)


def _run_with_checks(scenario: Scenario, without: str, blocks: Callable[[_Run], Blocks]) -> Outcome:
    """Execute the blocks under the checks, with the disturbance ``without`` switched off."""
    outcome = Outcome(
        seed=scenario.seed, found=(), unjudged=("liveness",), ledger_runs=1, ledger_only=True
    )
    run: _Run | None = None
    try:
        with watchdog(lambda: run and run.ledger.height):
            run = _Run(scenario, without)
            violations = run.execute(blocks(run))
    except Exception as error:
        before = () if run is None else unexpected_violations(scenario, run.suite.so_far())
        return replace(outcome, found=(broken(error, scenario), *before))
    judged = (
        check
        for check in run.suite.checks
        if isinstance(check, UsersCheck) and not check.unjudged()
    )
    return replace(
        outcome,
        digest=run.chain.tip.hex(),
        found=violations,
        height=run.ledger.height,
        transactions=run.transactions,
        events=run.transactions,
        coverage=(*sorted(run.coverage.seen), *own_verdicts(scenario, judged)),
    )


def needed_disturbances(failure: Found, scenario: Scenario) -> list[str]:
    """Return the ``DISTURBANCES`` without which the scenario no longer shows ``failure``."""
    return [
        disturbance
        for disturbance in DISTURBANCES
        if not run_on_ledger(scenario, without=disturbance).fails_like(failure)
    ]


class _Run:
    """A run on one ledger with its checks, plus a spare ledger for testing snapshots."""

    def __init__(self, scenario: Scenario, without: str) -> None:
        keys = Keys(scenario.seed, "fast")
        genesis = make_genesis(scenario, keys)
        verifier, protocol = keys.scheme.verifier(), protocol_declaration(scenario)
        stream = Stream(scenario.seed, "explore/ledger")
        self._scenario: Final = scenario
        self._keys: Final = keys
        # Draw this run's chances, in parts per million, of a snapshot after each block and of an
        # irregular request. Both are drawn even if one is switched off, so that the other keeps its
        # value.
        snapshot_ppm = stream.pick((0, 0, 0, PPM // 20, PPM // 4))
        irregular_ppm = stream.pick((0, PPM // 20, PPM // 5))
        if without == Disturbance.IRREGULAR:
            irregular_ppm = 0
        self._snapshot_ppm: Final = 0 if without == Disturbance.SNAPSHOTS else snapshot_ppm
        self._clients: Final = _Clients(genesis, keys, irregular_ppm)
        self.chain: Final = BareChain(Ledger(genesis, None, verifier, protocol), keys)
        self._spare = Ledger(genesis, None, verifier, protocol)
        self.transactions = 0
        byzantine = byzantine_validator(scenario.seed, genesis.committee)
        context = CheckContext(
            committee=genesis.committee,
            chain=genesis.hash,
            honest={id_ for id_ in genesis.committee.ids if id_ != byzantine},
            verifier=verifier,
            parameters=Parameters(),
            protocol=protocol,
            opening=opening_balances(genesis),
            genesis=genesis,
        )
        names = (*CHECKS, Replayed.name) if self._snapshot_ppm else CHECKS
        if genesis.contracts:
            names = (*names, Replayed.name, *CONTRACTS)
        self.suite: Final = CheckSuite(context, (*names, *(scenario.expect.checks or ())))
        Register(self.suite)  # feeds the check ``obligations``
        self.coverage: Final = Transactions()

    @property
    def ledger(self) -> Ledger:
        return self.chain.ledger

    def planned(self) -> Blocks:
        """The blocks of the scenario's workloads."""
        plan = planned_submissions(self._scenario, self.ledger.genesis, self._keys)
        return (list(block) for _, block in groupby(plan, attrgetter("at_us")))

    def probed(self) -> Blocks:
        """The market's blocks, with random transactions inserted."""
        market, context = self._market()
        return Prober(list(drawn_out(market, context)), context).blocks(lambda: self.ledger)

    def obstructed(self) -> Blocks:
        """The market's blocks, with transactions that change the conditions of its open deals."""
        market, context = self._market()
        return Obstructor(market.plan(context), lambda: self.ledger).blocks()

    def _market(self) -> tuple[Market, Context]:
        [market] = (
            workload for workload in self._scenario.workload if isinstance(workload, Market)
        )
        return market, context_of(self._scenario, self.ledger.genesis, self._keys)

    def recorded(self, blocks: Blocks, sent: list[Submission]) -> Blocks:
        """Yield ``blocks``, and append their transactions to ``sent``.

        Stops early if a ledger entry is wrong, because a later block could overwrite it before the
        checks compare entries at the end of the run.
        """
        assert self.suite.audit is not None
        books = self.suite.audit.books
        for block in blocks:
            sent += block
            yield block
            is_due = self.ledger.height % COMPARE_EVERY == 0
            if is_due and any(state_differences(books, self.ledger.entries())):
                return

    def execute(self, blocks: Blocks) -> tuple[Found, ...]:
        """Execute all blocks, and return the violations."""
        problems: list[str] = []
        for submissions in blocks:
            at_us = submissions[0].at_us
            stream = Stream(self._scenario.seed, f"explore/block/{at_us}")
            requests = tuple(self._clients.requests(submissions, self.chain, stream))
            self._execute(Batch(at_us, requests))
            if stream.chance(self._snapshot_ppm):
                problems += self._restore()
        ledger, node = self.ledger, self.chain.node
        status = LedgerStatus(height=ledger.height, balances=balances_of(ledger))
        end = RunEnd(
            at_us=self.chain.time_us,
            nodes={},
            ledgers={node: status},
            entries={node: ledger.entries()},
        )
        problems += ledger.audit()
        wrong = (Found(STATE, "money", problem[:DETAIL]) for problem in problems[:1])
        return (*unexpected_violations(self._scenario, self.suite.finish(end)), *wrong)

    def _execute(self, batch: Batch) -> None:
        record, _ = self.chain.execute(batch, batch.time_us)
        self.transactions += len(batch.requests)
        self.suite.chain.on_executed(record)
        self.coverage.on_executed(record)

    def _restore(self) -> Iterator[str]:
        """Switch to the spare ledger by installing a snapshot; describe any entry that changed."""
        old, new = self.ledger, self._spare
        new.install(old.height, self.chain.time_us, *old.trees)
        self.chain.ledger, self._spare = new, old
        before, after = old.entries(), new.entries()
        if before != after:
            key = min(entry for entry in before | after if before.get(entry) != after.get(entry))
            change = f"{' '.join(key)} from {before.get(key)} to {after.get(key)}"
            yield f"a snapshot of height {old.height} changes {change}"


class _Clients:
    """Numbers the requests of all parties, and adds some that the ledger must not execute."""

    def __init__(self, genesis: Genesis, keys: Keys, irregular_ppm: int) -> None:
        """``irregular_ppm`` is the probability that an irregular request accompanies a regular
        one."""
        self._window: Final = genesis.policies.request_window
        self._keys: Final = keys
        self._irregular_ppm: Final = irregular_ppm
        self._numbers: Final[dict[str, int]] = {}
        self._sent: Final[list[Request]] = []

    def requests(
        self, submissions: Iterable[Submission], chain: BareChain, stream: Stream
    ) -> Iterator[Request]:
        """Build one block's requests with the parties' current keys, adding some invalid ones."""
        for submission in submissions:
            party, is_irregular = submission.party, stream.chance(self._irregular_ppm)
            gap = stream.below(MAX_SKIP * self._window) if is_irregular else 0
            number = self._numbers[party] = self._numbers.get(party, 0) + 1 + gap
            request = chain.request(party, number, submission.operation, submission.cosigners)
            self._sent.append(request)
            both = [request, self._irregular(request, stream)] if is_irregular else [request]
            stream.shuffle(both)
            yield from both

    def _irregular(self, request: Request, stream: Stream) -> Request:
        """Return a replay of an earlier request, or ``request`` with one part made invalid."""
        # ``age`` is just inside, at or just outside the window of accepted request numbers.
        other, age = stream.pick(self._sent), self._window + stream.between(-1, 1)
        match stream.below(8):
            case 0 | 1:  # a replay
                return other
            case 2 | 3:  # a request number that is used, too old or out of range
                numbers = (request.number - 1, request.number - age, 0, MAX_NUMBER + 1)
                return replace(request, number=stream.pick(numbers))
            case 4:  # another party's key, or the sender's first key
                genesis_key = self._keys.party(request.sender).public_key
                return replace(request, public_key=stream.pick((other.public_key, genesis_key)))
            case 5:  # a forged or duplicate co-signature
                forged = CoSignature(other.sender, request.public_key, b"")
                extra = stream.pick((forged, *request.cosignatures))
                return replace(request, cosignatures=(*request.cosignatures, extra))
            case 6:  # meant for another chain
                return replace(request, chain=other.digest)
        return replace(request, operation=_corrupt_operation(request.operation, other, stream))


def _corrupt_operation(operation: bytes, other: Request, stream: Stream) -> bytes:
    """Corrupt one approval of an encoded transaction; if it has none, its fields or its length."""
    transaction = decode(operation)
    if transaction is None:
        return operation[:-1]
    if not transaction.approvals or not transaction.approvers:
        names = transaction.body.__struct_fields__
        return _misnamed(operation, names, stream) if names and stream.below(4) else operation[:-1]
    first, *rest = transaction.approvals.signatures
    field, value = stream.pick(
        (("signature", other.digest), ("public_key", other.public_key), ("party", "unknown"))
    )
    signatures = (replace(first, **{field: value}), *rest)
    approvals = replace(transaction.approvals, signatures=signatures)
    return replace(transaction, approvals=approvals).encode()


def _misnamed(operation: bytes, names: tuple[str, ...], stream: Stream) -> bytes:
    """Move the value of one field of an encoded body to another of its ``names``, or drop it. This
    gives combinations of fields that the body's class refuses to build."""
    fields = msgpack.decode(operation)
    body, source, target = fields["body"], stream.pick(names), stream.pick(names)
    value = body.pop(source, None)
    if source != target and value is not None:
        body[target] = value
    return encode(fields)
