"""Queued payments and matched trades on a bare ledger, whose chain the money checks also judge."""

from collections.abc import Callable, Iterator
from datetime import timedelta
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from chainsim.checks.money import queues as model
from nodes.ledger.execution import Ledger
from nodes.ledger.queues import netting, queue_rules
from nodes.ledger.settlement import matching, queue, queue_cycle
from nodes.ledger.transactions import body_of
from nodes.ledger.versions import RULES_V1
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.unit.ledger.queue_market import (
    BOND,
    FIRMS,
    RESTRAINTS,
    START,
    A,
    B,
    C,
    Market,
    restraint_steps,
)
from tests.unit.ledger.support import BILL, COUPON_DAY, PIB, RECORD_DAY, money


@pytest.fixture
def desk() -> Iterator[Market]:
    market = Market()
    yield market
    assert market.violations() == {}


def test_three_payments_in_gridlock_settle_by_their_net_positions(desk: Market) -> None:
    desk.gridlock()
    assert desk.cash() == [60, 70, 50]
    net, *settled = desk.system_receipts
    assert [posting.delta for posting in net.postings] == [10, 10, -20]
    assert [(it.type, it.data[0][1], it.data[-1][1]) for it in settled] == [
        ("PAYMENT_SETTLE", f"{A}#1", "2000"),
        ("PAYMENT_SETTLE", f"{B}#1", "1000"),
        ("PAYMENT_SETTLE", f"{C}#1", "0"),
    ]


def test_funded_payment_waits_behind_an_earlier_one_until_that_is_cancelled(desk: Market) -> None:
    desk.pay(A, B, 51, id="z-first")
    desk.pay(A, C, 1, id="a-second")
    assert desk.cash() == [50, 60, 70]
    assert desk.do(B, "PAYMENT_CANCEL", id="z-first").code == "E_ROLE"
    desk.ok(A, "PAYMENT_CANCEL", id="z-first")
    assert desk.cash() == [49, 60, 71]
    for id_ in ("z-first", "a-second", "unknown"):
        assert desk.do(A, "PAYMENT_CANCEL", id=id_).code == "E_STATE"


def test_urgent_payments_go_before_ordinary_ones_and_keep_their_own_order(desk: Market) -> None:
    desk.pay(A, B, 51, id="ordinary")
    desk.pay(A, B, 10, id="funded", urgent=True)
    desk.pay(A, B, 60, id="large", urgent=True)
    desk.pay(A, B, 1, id="small", urgent=True)
    desk.mint(A, 19)  # enough for any but the large one
    assert desk.cash() == [59, 70, 70]
    desk.mint(A, 2)
    assert desk.cash() == [0, 131, 70]
    assert desk.status("ordinary") == "QUEUED"


@pytest.mark.parametrize("ending", ["CANCELLED", "EXPIRED"])
def test_unfunded_urgent_payment_holds_up_a_netting_until_it_ends(
    desk: Market, ending: str
) -> None:
    desk.pay(A, B, 80)
    desk.pay(A, C, 999, id="urgent", urgent=True, deadline_us=9_000)
    desk.pay(B, A, 90)
    assert desk.cash() == [50, 60, 70]
    if ending == "CANCELLED":
        desk.ok(A, "PAYMENT_CANCEL", id="urgent")
    else:
        desk.tick(9_000)
    assert (desk.status("urgent"), desk.cash()) == (ending, [60, 50, 70])


def test_urgent_payment_keeps_its_turn_after_a_snapshot(desk: Market) -> None:
    desk.pay(A, B, 51)
    desk.pay(A, C, 52, urgent=True)
    old, desk.ledger = desk.ledger, Ledger(START)
    desk.ledger.install(old.height, desk.time_us, *old.trees)
    desk.mint(A, 2)
    assert desk.cash() == [0, 60, 122]


# Old version: rules without queues or urgent payments must refuse them.
@pytest.mark.parametrize("urgent", [True, False])
def test_rules_version_6_refuses_the_field_urgent(urgent: bool) -> None:
    desk = Market(replace(START, rules_version=6))
    assert desk.pay(A, B, 1, urgent=urgent).code == "E_SCHEMA"
    assert desk.violations() == {}


def test_ordinary_payment_has_no_urgency_in_its_receipt_or_the_state(desk: Market) -> None:
    receipt = desk.pay(A, B, 51, id="p", urgent=False)
    assert b"urgent" not in msgspec.msgpack.encode([receipt, desk.ledger.get("payment", "p")])


def test_audit_objects_to_a_ledger_that_ignores_urgency(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(queue.Payment, "turn", property(lambda self: (True, self.arrival.number)))
    desk = Market()
    desk.pay(A, B, 51)
    desk.pay(A, C, 1, urgent=True)
    assert desk.violations()


@pytest.mark.parametrize(("deadline_us", "status"), [(2_000, "SETTLED"), (1_999, "EXPIRED")])
def test_payment_settles_up_to_its_deadline(desk: Market, deadline_us: int, status: str) -> None:
    desk.pay(A, B, 51, id="p", deadline_us=deadline_us)
    desk.mint(A, 1)
    assert desk.status("p") == status


@pytest.mark.parametrize(("policy", "status"), [("run", "EXPIRED"), ("stop", "SETTLED")])
def test_policy_decides_whether_a_pause_extends_a_payments_deadline(
    policy: Any, status: str
) -> None:
    desk = Market(replace(START, policies=replace(START.policies, deadlines_while_paused=policy)))
    desk.pay(A, B, 51, id="p", deadline_us=10_000)
    desk.ok("mof", "PAUSE", "sbp")
    desk.tick(50_000)
    desk.ok("mof", "UNPAUSE", "sbp")
    desk.mint(A, 1)
    assert (desk.status("p"), desk.violations()) == (status, {})


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({"id": "p"}, "E_DUP"),
        ({"deadline_us": 0}, "E_DEADLINE"),
        ({"amount": money(BOND, PIB.id)}, "E_FUNDS"),
        ({"source": f"{C}/main"}, "E_ROLE"),
        ({"target": f"{A}/main"}, "E_AMOUNT"),
        ({"target": "exchange-n/main"}, "E_LICENCE"),
        ({"target": "unknown"}, "E_UNVERIFIED"),
    ],
)
def test_invalid_payment_is_not_queued(desk: Market, fields: dict[str, Any], code: str) -> None:
    desk.pay(A, B, 99, id="p")
    assert desk.pay(A, B, 1, **fields).code == code


@pytest.mark.parametrize("item", ["payment", "trade"])
@pytest.mark.parametrize(("firm", "kind"), RESTRAINTS)
def test_queued_payment_funded_and_restrained_in_one_block_waits_until_the_restraint_ends(
    desk: Market, firm: str, kind: str, item: str
) -> None:
    desk.pay(B, A, 61, id="x") if item == "payment" else desk.match("x", A, B, 61)
    impose, lift = (
        (sender, body_of(name, fields), cosigners)
        for sender, name, cosigners, fields in restraint_steps(firm, kind)
    )
    funding = body_of("CASH_MINT", {"account": f"{B}/main", "amount": money(1)})
    outcome = desk.block(desk.request("sbp", funding), desk.request(*impose))
    assert [receipt.code for receipt in outcome.receipts] == ["OK", "OK"]
    assert not outcome.system_receipts
    desk.block(desk.request(*lift))
    assert (desk.status("x"), desk.cash()) == ("SETTLED", [111, 0, 70])


def test_frozen_payer_breaks_the_ring_that_needs_its_payment(desk: Market) -> None:
    desk.pay(A, B, 80)
    desk.pay(B, C, 70)
    desk.ok("pvara", "FREEZE", party=B, order="o")
    desk.pay(C, A, 90)
    assert desk.cash() == [50, 60, 70]


def test_full_payment_queue_refuses_new_entries_until_one_leaves(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    desk = Market()
    for module in (queue_rules, model):
        monkeypatch.setattr(module, "MAX_WAITING", 3)
        monkeypatch.setattr(module, "MAX_WAITING_PER_PARTY", 2)
    desk.match("t", A, B, 999)
    codes = [desk.pay(payer, A, 999).code for payer in (B, B, C, C)]
    assert codes == ["OK", "E_CAP", "OK", "E_CAP"]
    desk.ok(A, "DVP_CANCEL", id="t")
    assert desk.pay(B, A, 999).code == "OK"
    assert desk.violations() == {}


def test_rules_version_1_refuses_queued_payments_as_an_unknown_transaction_type() -> None:
    receipt = Market(replace(START, rules_version=RULES_V1)).pay(A, B, 1)
    assert (receipt.type, receipt.code) == ("?", "E_SCHEMA")


def test_ledger_that_installs_a_snapshot_continues_its_queues(desk: Market) -> None:
    desk.pay(A, B, 80)
    desk.pay(B, C, 70)
    desk.match("t", A, B, 70)
    other = Market()
    other.ledger, other.time_us = Ledger(START), desk.time_us
    other.ledger.install(desk.ledger.height, desk.time_us, *desk.ledger.trees)
    for each in (desk, other):
        each.pay(C, A, 90)
    assert other.roots() == desk.roots()
    assert other.cash() == [130, 0, 50]


def test_matched_trade_reserves_nothing_and_expires_unfunded(desk: Market) -> None:
    desk.match("t", A, B, 61, deadline_us=9_000)
    assert desk.ledger.balance(f"{A}/main", PIB.id) == BOND
    for name in ("DVP_MATCH", "DVP_ACCEPT", "DVP_SETTLE"):
        assert desk.do(B, name, id="t").code == "E_STATE"
    desk.tick(5_000)
    (expiry,) = desk.system_receipts
    assert (expiry.type, dict(expiry.data)) == ("DVP_EXPIRE", {"dvp": "t", "queued_us": "8000"})


def test_proposer_cannot_match_its_own_trade(desk: Market) -> None:
    desk.propose("t", A, B, 1)
    assert desk.do(A, "DVP_MATCH", id="t").code == "E_ROLE"


def test_earlier_matched_trade_settles_first_if_the_seller_has_only_one_bond(desk: Market) -> None:
    desk.match("z", B, C, 1)
    desk.match("a", B, "exchange-a", 1)
    bond = money(BOND, PIB.id)
    desk.ok(A, "TRANSFER", source=f"{A}/main", target=f"{B}/main", amount=bond)
    assert (desk.status("z"), desk.status("a")) == ("SETTLED", "MATCHED")


@pytest.mark.parametrize("passes", [1, 8])
def test_trades_and_payments_that_fund_each_other_settle_despite_the_limit_on_passes(
    monkeypatch: pytest.MonkeyPatch, passes: int
) -> None:
    for module in (queue_cycle, model):
        monkeypatch.setattr(module, "MAX_PASSES", passes)
    desk = Market()
    desk.pay(B, A, 70)
    desk.match("onward", B, C, 70)
    desk.match("first", A, B, 60)
    if passes == 1:
        assert desk.status("onward") == "MATCHED"
        desk.tick()
        desk.tick()
    assert (desk.cash(), desk.violations()) == ([180, 0, 0], {})


def test_matched_trade_waits_for_its_settlement_date(desk: Market) -> None:
    tomorrow = START.first_business_day + timedelta(1)
    desk.open_day()
    desk.match("t", A, B, 1, settlement_date=tomorrow)
    assert desk.status("t") == "MATCHED"
    desk.open_day(tomorrow)
    assert desk.status("t") == "SETTLED"


@pytest.mark.parametrize(("matched_on", "claim"), [(RECORD_DAY, 350_000), (COUPON_DAY, 0)])
def test_trade_that_fails_over_a_record_date_pays_the_buyer_the_coupon(
    desk: Market, matched_on: Any, claim: int
) -> None:
    desk.skip_to(matched_on)
    desk.match("t", A, B, BOND)
    if matched_on < COUPON_DAY:
        desk.open_day(COUPON_DAY)
    desk.mint(B, BOND)
    for name in ("COUPON_DECLARE", "COUPON_PAY"):
        desk.ok("sbp", name, series=PIB.id, number=2)
    assert desk.cash() == [50 + BOND + 350_000 - claim, 60 + claim, 70]


def test_redemption_cancels_a_matched_trade(desk: Market) -> None:
    bill = {"source": f"{A}/main", "target": f"{B}/main", "amount": money(BOND, BILL.id)}
    desk.match("t", A, B, 1, delivery=bill)
    desk.skip_to(BILL.maturity_date)
    desk.ok("sbp", "REDEEM", series=BILL.id)
    assert (desk.status("t"), desk.ledger.get("queue").waiting) == ("CANCELLED", 0)


def random_walk(seed: int, steps: int = 120) -> Market:
    """Random payments, trades, cancellations and restraints among firms with little cash."""
    desk, stream = Market(), Stream(seed, "queues")
    lifts = []
    for step in range(steps):
        one, other = stream.sample(FIRMS, 2)
        deadline_us = desk.time_us + stream.between(2, 25) * 1_000
        match stream.below(10):
            case 0 if not desk.ledger.get("paused") and not lifts:
                desk.match(f"t{step}", one, other, stream.between(1, 90), deadline_us=deadline_us)
            case 1:
                desk.do(one, "PAYMENT_CANCEL", id=f"{one}#{stream.between(1, 1 + step // 4)}")
            case 2 | 3:
                if not lifts:
                    lifts = restraint_steps(*stream.pick(RESTRAINTS))
                sender, name, cosigners, fields = lifts.pop(0)
                desk.do(sender, name, *cosigners, **fields)
            case _:
                desk.pay(one, other, stream.between(1, 120), deadline_us=deadline_us)
    return desk


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sized(1, 3)))
def test_money_checks_agree_with_the_ledger_on_random_queues(seed: int) -> None:
    desk = random_walk(seed)
    assert {"PAYMENT_SETTLE", "PAYMENT_EXPIRE"} <= {it.type for it in desk.system_receipts}
    assert desk.violations() == {}


def _last_only(lots: Any, free: Any, real: Callable[..., list[int]] = netting.resolve) -> list[int]:
    return [len(lots) - 1] if lots and real(lots[-1:], free) else []


@pytest.mark.parametrize(
    ("module", "name", "mutant", "check"),
    [
        (netting, "resolve", lambda lots, free: [], "no-wrongful-refusal"),
        (netting, "resolve", _last_only, "consent"),
        (queue_cycle, "_permitted", lambda block, agenda, payments: payments, "restraints"),
        (queue_cycle, "PAUSED", ("never",), "consent"),
        (queue_rules.QueueRules, "is_overdue", lambda *_: False, "consent"),
        (matching, "shortfall", lambda ctx, trade: {("never",): 0}, "no-wrongful-refusal"),
    ],
)
def test_money_checks_find_a_wrong_settlement_cycle(
    monkeypatch: pytest.MonkeyPatch, module: Any, name: str, mutant: Any, check: str
) -> None:
    monkeypatch.setattr(module, name, mutant)
    desk = Market()
    desk.match("t", A, B, 1)
    desk.pay(C, A, 999, deadline_us=5_000)
    desk.pay(C, A, 1)
    for sender, type_name, cosigners, fields in (
        restraint_steps(B, it)[0] for it in ("pause", "party")
    ):
        payment = {"source": f"{B}/main", "target": f"{A}/main", "amount": money(1)}
        first = desk.request(B, body_of("PAYMENT_QUEUE", payment))
        desk.block(first, desk.request(sender, body_of(type_name, fields), cosigners))
        desk.do("mof", "UNPAUSE", "sbp")
    assert check in desk.violations()
