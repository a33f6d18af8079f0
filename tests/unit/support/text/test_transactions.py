"""The business lines of transactions, system receipts and refusals."""

from typing import Any

import msgspec
import pytest

from chainsim.support.text.amounts import Units
from chainsim.support.text.refusals import REFUSALS
from chainsim.support.text.subjects import Subjects
from chainsim.support.text.transactions import (
    SYSTEM_LINES,
    refusal_line,
    stored_transaction,
    system_line,
    transaction_line,
)
from nodes.ledger.transactions import BODIES, Body, Transaction, body_of
from nodes.ledger.values import codes
from nodes.ledger.values.receipts import SYSTEM_TYPES
from tests.unit.ledger.samples import ALL
from tests.unit.ledger.support import GENESIS, Desk, money

SUBJECTS = Subjects(Units({"T1": "PKR"}), {"a/cash": "a", "a/own": "a", "b/cash": "b"}, "PKR")
PAYMENT = {"source": "a/cash", "target": "b/cash", "amount": money(22755)}


class LearningDesk(Desk):
    """A ledger that keeps the subjects of the transactions that prepare a sample."""

    def __init__(self) -> None:
        self.subjects = Subjects.of(GENESIS)
        super().__init__()

    def send(self, sender: str, body: Any, *cosigners: str, **more: Any) -> Any:
        self.subjects.learn(body)
        return super().send(sender, body, *cosigners, **more)


def stored(body: Body) -> str:
    return msgspec.json.encode(msgspec.msgpack.decode(Transaction(body).encode())).decode()


def test_every_type_and_code_has_its_words() -> None:
    for name, body in BODIES.items():
        assert "LINE" in vars(body), f"{name} needs LINE, the template of its line of text"
    assert set(SYSTEM_LINES) == set(SYSTEM_TYPES)
    assert set(REFUSALS) == {name for name in vars(codes) if name.startswith("E_")} | {"REPEAT"}


@pytest.mark.slow
def test_the_stored_sample_of_every_type_reads_as_business(golden: Any) -> None:
    lines = []
    for type_name, make in ALL:
        desk = LearningDesk()
        sender, body, _ = make(desk)
        assert stored_transaction(stored(body), type_name) == Transaction(body)
        lines.append(transaction_line(sender, body, desk.subjects, is_accepted=True))
    golden("transaction-lines.txt", "\n".join(lines) + "\n")


@pytest.mark.parametrize(
    ("changes", "line"),
    [
        ({}, "a pays b 227.55 PKR"),
        ({"amount": money(10**17 - 1)}, "a pays b 999,999,999,999,999.99 PKR"),
        ({"amount": money(5, "X")}, "a pays b 5 X (in minor units)"),
        ({"amount": money(500, "T1")}, "a transfers 5.00 PKR of T1 to b"),
        ({"source": "b/cash", "target": "a/own"}, "a pays a/own 227.55 PKR from b/cash"),
        ({"target": ""}, 'a pays "" 227.55 PKR'),
        ({"target": "\x1b[2J\n{amount}\u202e]"}, "a pays [2J {amount}] 227.55 PKR"),
    ],
)
def test_a_transfer_is_exact_and_its_text_harmless(changes: dict[str, Any], line: str) -> None:
    body = body_of("TRANSFER", PAYMENT | changes)
    assert transaction_line("a", body, SUBJECTS, is_accepted=True) == line


def test_a_refused_queued_or_expired_payment_does_not_read_as_paid() -> None:
    refused = transaction_line("a", body_of("TRANSFER", PAYMENT), SUBJECTS, is_accepted=False)
    assert refused == "a asks to pay b 227.55 PKR"
    queued = transaction_line("a", body_of("PAYMENT_QUEUE", PAYMENT), SUBJECTS, is_accepted=True)
    assert queued == "a queues a payment of 227.55 PKR to b"
    data = {"source": "a/cash", "target": "b/cash", "asset": "PKR", "amount": "22755"}
    expired = system_line("PAYMENT_EXPIRE", data, SUBJECTS)
    assert expired == "the queued payment of 227.55 PKR from a to b expires"


@pytest.mark.parametrize(
    "body", ['"c1ff"', "", "[" * 5000, '{"body":{"type":"NOOP"}}'], ids=lambda body: body[:8]
)
def test_an_operation_that_the_ledger_could_not_read_says_so(body: str) -> None:
    assert stored_transaction(body, "?") is None
    line = transaction_line("a\n", None, SUBJECTS, is_accepted=False)
    assert line == "a  sends an operation that the ledger cannot read"


def test_a_refusal_gives_its_reason_and_amounts_in_major_units() -> None:
    desk = LearningDesk()
    sender, body, _ = dict(reversed(ALL))["TRANSFER"](desk)
    body = body_of("TRANSFER", msgspec.to_builtins(body) | {"amount": money(10**17)})
    receipt = desk.send(sender, body)
    line = refusal_line(receipt.code, receipt.detail, body, desk.subjects)
    assert line.startswith(REFUSALS[receipt.code])
    assert "has 20,000,000,000.00 PKR free" in line
    assert refusal_line("OK", "", body, desk.subjects) == ""


def test_refusal_omits_a_detail_that_repeats_its_reason() -> None:
    desk = LearningDesk()
    details = ("the deadline has passed", "t1 expired")
    lines = [refusal_line("E_DEADLINE", detail, None, desk.subjects) for detail in details]
    assert lines == ["the deadline had passed", "the deadline had passed: t1 expired"]


BURN = body_of("CASH_BURN", {"account": "dealer/cash", "amount": money(1)})
MINT = body_of("COMMODITY_MINT", {"series": "GOLD", "account": "a/cash", "amount": 1})
REGISTER = body_of("PARTY_REGISTER", {"id": "new", "role": "sbp", "public_key": bytes(32)})


@pytest.mark.parametrize(
    ("body", "detail", "shown"),
    [
        (BURN, "dealer may not send CASH_BURN", "the role bank may not send CASH_BURN"),
        (MINT, "sbp must co-sign", "the role central-bank must co-sign"),
        (BURN, "dealer must co-sign", ": dealer must co-sign"),  # the id of the account's owner
        (REGISTER, "another of mof, sbp, pvara must co-sign", "licensor must co-sign"),
        (REGISTER, "vasp may not register a party of role sbp", "register the role central-bank"),
    ],
)
def test_a_refusal_names_a_role_as_scenarios_do(body: Body, detail: str, shown: str) -> None:
    assert refusal_line("E_ROLE", detail, body, SUBJECTS).endswith(shown)
