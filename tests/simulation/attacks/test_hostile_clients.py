"""Each client attack is harmless to the correct code, and does damage once its guard is removed."""

from contextlib import AbstractContextManager

import pytest

import consensus.limits
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.simulation.patching import swapped
from chainsim.support.exit_codes import ExitCode
from consensus.common import requests
from consensus.common.requests import Requests
from consensus.messages import Request
from nodes.hostile_clients import ATTACKS
from nodes.ledger import request_execution
from nodes.ledger.context import BlockScope, TxContext
from nodes.ledger.values.records import Party
from nodes.ledger.values.replies import ReplyScope
from nodes.mempool import Mempool
from nodes.validator import Validator
from tests.cases import sized
from tests.simulation.attacks import weakened
from tests.simulation.attacks.byzantine_cases import BRIEF
from tests.simulation.runs import MALLORY, Run
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow

FEW = ("consensus.block_max_txs=4",)
"""A network that a single client can keep busy."""


def attacked(kind: str, more: str = "", settings: tuple[str, ...] = (), seed: int = 1) -> Run:
    """Mallory attacks for a second, while four honest clients pay each other."""
    fields = f'kind = "{kind}"\nnode = "mallory"\nat = "1s"\nfor = "1s"\n'
    return Run(f"{MALLORY}\n[[faults]]\n{fields}{more}", settings=settings, seed=seed)


def assert_honest_clients_unaffected(run: Run) -> None:
    """Assert that all honest requests succeeded promptly in view 0."""
    assert run.result.exit_code == ExitCode.OK, run.why()
    assert run.result.measures.codes == {"OK": 40}
    assert run.result.metrics["transactions_submitted"] == 40
    assert run.result.metrics["view_changes"] == 0
    assert run.result.metrics["finality_max"] < 400_000
    assert run.proven() == {}


RATES = {"flood": sized("400/s", "1000/s"), "malformed": "200/s"}


@pytest.mark.parametrize("kind", ATTACKS)
def test_honest_clients_are_served_promptly_during_each_attack(kind: str) -> None:
    settings = FEW if kind == "flood" else ()
    run = attacked(kind, f'rate = "{RATES.get(kind, "50/s")}"', settings, seed=3)
    assert_honest_clients_unaffected(run)


def test_only_one_payment_of_a_double_spend_succeeds() -> None:
    run = attacked("double-spend", 'rate = "50/s"')
    codes = run.receipts("mallory")
    assert codes["OK"] == 1
    # 50 acts, each with one number for two payments and another for the third.
    assert codes == {"OK": 1, "E_FREE_BAL": 99}
    text = told(summarise(run.simulation.scenario, run.result, 0))
    assert "attack mallory: 1 original request executed and no duplicate, 99 refused |" in text


def test_a_replayed_request_executes_once() -> None:
    run = attacked("replay", 'rate = "200/s"', BRIEF)
    codes = run.receipts("mallory")
    assert codes["OK"] > 20
    assert set(codes) == {"OK"}
    numbers = [
        receipt.number
        for block in run.result.chain
        for receipt in block.receipts
        if receipt.client == "mallory"
    ]
    assert sorted(numbers) == list(range(1, len(numbers) + 1))


def test_no_forged_signature_moves_money() -> None:
    run = attacked("wrong-signature", 'rate = "200/s"')
    codes = run.receipts("mallory")
    assert codes["E_SIG"] > 20
    assert set(codes) == {"E_SIG"}
    accounts = run.simulation.genesis.balances
    held = {b.account: b.amount for b in accounts}
    ledger = next(iter(run.result.end.ledgers.values()))
    assert ledger.balances["mallory/cash", "PKR", "free"] == held["mallory/cash"]


def test_ordered_malformed_requests_fail_with_e_schema() -> None:
    codes = attacked("malformed", 'rate = "200/s"', BRIEF).receipts("mallory")
    assert codes["E_SCHEMA"] > 20
    assert set(codes) == {"E_SCHEMA"}


@pytest.mark.parametrize("to", ['receivers = ["v3"]', *sized([], ["", 'receivers = ["v1", "v2"]'])])
def test_a_request_sent_to_only_some_validators_is_executed(to: str) -> None:
    run = attacked("partial-send", f'rate = "50/s"\n{to}')
    assert run.receipts("mallory") == {"OK": 50}
    assert_honest_clients_unaffected(run)


# Without the guard


def first_come_first_served() -> AbstractContextManager[None]:
    """The mempool always serves the client with the most waiting requests."""

    def select(self: Mempool, limit: int) -> tuple[Request, ...]:
        chosen: list[Request] = []
        while self._ready and len(chosen) < limit:
            client = max(self._ready, key=lambda name: len(self._queues[name].fresh))
            queue = self._queues[client]
            number = queue.fresh[0]
            self._make_unselectable(client, queue, number)
            chosen.append(queue.waiting[number])
        return tuple(chosen)

    return swapped((Mempool, "select", select))


def everything_is_authentic() -> AbstractContextManager[None]:
    """Request keys are verified neither before ordering nor at execution."""

    def open_envelope(
        block: BlockScope, _replies: ReplyScope, _window: str, request: Request, _body: object
    ) -> TxContext:
        sender = block.get(("party", request.sender))
        assert isinstance(sender, Party)
        return TxContext(block, sender)

    return swapped(
        (Requests, "flaw_of", lambda self, request: None),
        (Validator, "_acceptable", lambda self, request: True),
        (request_execution, "open_envelope", open_envelope),
    )


def size_does_not_matter() -> AbstractContextManager[None]:
    """Signatures are verified however many there are."""
    return swapped(
        (requests, "request_is_bounded", lambda request: True),
        (consensus.limits, "request_is_bounded", lambda request: True),
    )


def nothing_is_passed_on() -> AbstractContextManager[None]:
    return swapped((Requests, "forward", lambda self, request: None))


def test_without_request_numbers_the_same_number_is_paid_twice() -> None:
    with weakened.no_filter_of_repeats():
        assert "exactly-once" in attacked("double-spend", 'rate = "50/s"', BRIEF).broken()
        assert "exactly-once" in attacked("replay", 'rate = "50/s"', BRIEF).broken()


@pytest.mark.acceptance
def test_without_fair_selection_a_flood_delays_honest_clients() -> None:
    with first_come_first_served():
        run = attacked("flood", 'rate = "1000/s"', FEW, seed=3)
    assert run.result.metrics["finality_max"] > 800_000


def test_without_limits_one_request_keeps_validators_busy() -> None:
    with size_does_not_matter():
        run = attacked("malformed", 'rate = "200/s"', seed=3)
    assert run.result.metrics["finality_max"] > 800_000


def test_without_forwarding_requests_sent_to_one_backup_are_not_executed() -> None:
    with nothing_is_passed_on():
        run = attacked("partial-send", 'rate = "50/s"\nreceivers = ["v3"]')
    assert run.receipts("mallory")["OK"] < 50


def test_without_key_checks_forged_requests_violate_validity_and_authority() -> None:
    with everything_is_authentic():
        run = attacked("wrong-signature", 'rate = "50/s"', BRIEF)
    assert {"validity", "authority"} <= set(run.broken())
