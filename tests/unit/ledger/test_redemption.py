"""Redemption: face value at maturity, nothing outstanding afterwards, the programme released."""

from datetime import date
from typing import Any

from msgspec.structs import replace

from nodes.ledger.genesis import OpeningBalance
from nodes.ledger.values.records import Day
from tests.unit.ledger.geneses import BILLS, RATE_E4
from tests.unit.ledger.samples import dvp_body
from tests.unit.ledger.support import BILL, GENESIS, MILLION, PIB, Desk, money


def on(desk: Desk, day: date) -> None:
    desk.ledger._state.apply({("day",): Day(day)})


def mature(amount: int = 50 * MILLION) -> Desk:
    desk = Desk(BILLS)
    if amount:
        desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(amount))
    on(desk, BILL.maturity_date)
    return desk


def cents(desk: Desk) -> int:
    return int(desk.ledger.get("programme").locked_cents)


def redeem(desk: Desk, **more: Any) -> dict[str, str]:
    return dict(desk.ok("sbp", "REDEEM", series="mtb-364", **more).data)


def test_redemption_pays_face_value_and_burns_the_whole_supply() -> None:
    desk = mature()
    before = desk.ledger.balance("exchange-a/main", "PKR")
    assert redeem(desk)["days_late"] == "0"
    assert desk.ledger.balance("exchange-a/main", "PKR") - before == 30 * MILLION
    assert desk.ledger.balance("mof/proceeds", "PKR") == 0
    supply = desk.ledger.get("supply", "mtb-364")
    assert supply.issued == supply.redeemed == 50 * MILLION
    assert desk.do("sbp", "REDEEM", series="mtb-364").code == "E_DUP"


def test_redemption_needs_maturity_funds_and_paid_coupons() -> None:
    desk = mature(0)
    assert desk.do("sbp", "REDEEM", series="nothing").code == "E_NOT_MATURE"
    assert desk.do("sbp", "REDEEM", series="pib-51-3y").code == "E_NOT_MATURE"
    assert desk.do("sbp", "REDEEM", series="mtb-364").code == "E_FUNDS"
    on(desk, PIB.maturity_date)
    assert desk.do("sbp", "REDEEM", series="pib-51-3y").code == "E_NOT_MATURE", "a Sunday"
    on(desk, date(2023, 8, 21))
    assert desk.do("sbp", "REDEEM", series="pib-51-3y").code == "E_NOT_DUE", "coupons first"


def test_bond_is_redeemed_after_its_last_coupon() -> None:
    desk = Desk()
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(500 * MILLION))
    on(desk, date(2023, 8, 22))
    for number in range(2, 7):
        desk.ok("sbp", "COUPON_DECLARE", series="pib-51-3y", number=number)
        desk.ok("sbp", "COUPON_PAY", series="pib-51-3y", number=number)
    assert desk.do("sbp", "COUPON_DECLARE", series="pib-51-3y", number=6).code == "E_DUP"
    receipt = desk.ok("sbp", "REDEEM", series="pib-51-3y")
    assert dict(receipt.data)["days_late"] == "1"
    assert dict(receipt.minted) == {"pib-51-3y": -200 * MILLION}
    assert cents(desk) == 0


def test_redemption_releases_each_holdings_share_of_the_cap() -> None:
    """exchange-a's 30 million at 160, dealer-1's 20 million at 320 and what it was sold at 160."""
    desk = mature()
    own = 30 * MILLION * 10_000 // RATE_E4
    others = 20 * MILLION * 10_000 // (2 * RATE_E4)
    before = cents(desk)
    sale = {"source": "exchange-a/main", "target": "dealer-1/main"}
    desk.ok("exchange-a", "TRANSFER", **sale, amount=money(15 * MILLION, "mtb-364"))
    assert desk.ledger.get("balance", "dealer-1/main", "mtb-364").locked_cents == others + own // 2
    assert cents(desk) == before
    results = redeem(desk, limit=1)
    assert (results["paid"], "days_late" in results) == (str(35 * MILLION), False)
    assert before - cents(desk) == others + own // 2
    redeem(desk, limit=1)
    assert before - cents(desk) == others + own


def test_transfers_conserve_programme_cents_despite_rounding() -> None:
    desk = mature()
    before = cents(desk)
    for _ in range(7):
        sale = {"source": "exchange-a/main", "target": "exchange-b/main"}
        desk.ok("exchange-a", "TRANSFER", **sale, amount=money(500_000, "mtb-364"))
    assert cents(desk) == before, "the audit adds up the holdings"
    redeem(desk)
    locked = sum(b.locked_cents for b in desk.ledger.values("balance"))
    assert cents(desk) == locked


def sale(id_: str, amount: int, price: int) -> Any:
    """A DVP_PROPOSE in which exchange-a sells bills to exchange-b."""
    ends = {"source": "exchange-a/main", "target": "exchange-b/main"}
    back = {"source": "exchange-b/main", "target": "exchange-a/main"}
    return dvp_body(
        id=id_,
        counterparty="exchange-b",
        delivery=ends | {"amount": money(amount, "mtb-364")},
        payment=back | {"amount": money(price)},
    )


def cash(desk: Desk, account: str) -> tuple[int, int]:
    held = [desk.ledger.balance(account, "PKR", part) for part in ("free", "reserved")]
    return held[0] - 20_000 * MILLION, held[1]


def test_buyer_of_a_trade_pending_at_maturity_gets_the_proceeds() -> None:
    """Exchange A holds 30 million and has sold 10 for 9, exchange B hasn't got them yet."""
    desk = mature()
    for id_ in ("proposed", "sold"):
        assert desk.send("exchange-a", sale(id_, 10 * MILLION, 9 * MILLION)).code == "OK"
    desk.ok("exchange-b", "DVP_ACCEPT", id="sold")
    notes = desk.ok("sbp", "REDEEM", series="mtb-364").data
    assert ("dvp", "proposed") in notes
    assert ("transformed", "sold") in notes
    assert cash(desk, "exchange-a/main") == (20 * MILLION, 10 * MILLION)
    assert cash(desk, "exchange-b/main") == (-9 * MILLION, 9 * MILLION)
    desk.ok("exchange-a", "DVP_SETTLE", id="sold")
    assert cash(desk, "exchange-a/main") == (29 * MILLION, 0)
    assert cash(desk, "exchange-b/main") == (1 * MILLION, 0)
    assert desk.do("exchange-a", "DVP_SETTLE", id="proposed").code == "E_STATE"


def test_a_trade_that_never_settles_leaves_the_proceeds_with_the_seller() -> None:
    desk = mature()
    desk.send("exchange-a", sale("sold", 10 * MILLION, 9 * MILLION))
    desk.ok("exchange-b", "DVP_ACCEPT", id="sold")
    desk.ok("sbp", "REDEEM", series="mtb-364")
    desk.ok("exchange-b", "DVP_CANCEL", id="sold")
    assert cash(desk, "exchange-a/main") == (30 * MILLION, 0)
    assert cash(desk, "exchange-b/main") == (0, 0)


def test_trade_settles_normally_between_redemption_pages() -> None:
    desk = mature()
    desk.send("exchange-a", sale("sold", 10 * MILLION, 9 * MILLION))
    desk.ok("exchange-b", "DVP_ACCEPT", id="sold")
    assert "transformed" not in redeem(desk, limit=1), "dealer-1 comes first"
    desk.ok("exchange-b", "DVP_SETTLE", id="sold")
    assert desk.ledger.balance("exchange-b/main", "mtb-364") == 10 * MILLION
    redeem(desk)
    assert cash(desk, "exchange-b/main") == (1 * MILLION, 0)


def test_redemption_sees_trades_and_transfers_of_its_own_block() -> None:
    desk = mature()
    delivery = {
        "source": "exchange-a/main",
        "target": "exchange-b/main",
        "amount": money(10 * MILLION, "mtb-364"),
    }
    from nodes.ledger.transactions import body_of

    sale = {"source": "dealer-1/main", "target": "dealer-2/main"}
    requests = [
        desk.request("exchange-a", dvp_body(delivery=delivery)),
        desk.request("exchange-b", body_of("DVP_ACCEPT", {"id": "d"})),
        desk.request(
            "dealer-1", body_of("TRANSFER", sale | {"amount": money(20 * MILLION, "mtb-364")})
        ),
        desk.request("sbp", body_of("REDEEM", {"series": "mtb-364"})),
    ]
    outcome = desk.block(*requests)
    assert [receipt.code for receipt in outcome.receipts] == ["OK"] * 4
    assert desk.ledger.balance("dealer-2/main", "PKR") == 20_020 * MILLION


def test_frozen_holdings_become_frozen_cash_under_their_orders() -> None:
    desk = mature()
    where = {"account": "exchange-a/main", "order": "x"}
    desk.ok("pvara", "FREEZE", **where, amount=money(10 * MILLION, "mtb-364"))
    redeem(desk)
    assert desk.ledger.balance("exchange-a/main", "PKR", "frozen") == 10 * MILLION
    assert desk.ledger.balance("exchange-a/main", "mtb-364", "frozen") == 0
    desk.ok("pvara", "UNFREEZE", **where, amount=money(10 * MILLION))


def test_cancelling_returned_securities_reduces_supply_and_cap_use() -> None:
    """10 of dealer-1's 20 million, issued at 320 rupees to the dollar: USD 31,250."""
    desk = mature(0)
    bills, before = money(10 * MILLION, "mtb-364"), cents(desk)
    desk.ok("dealer-1", "TRANSFER", source="dealer-1/main", target="mof/proceeds", amount=bills)
    assert cents(desk) == before, "the ministry holds them"
    desk.ok("mof", "SECURITIES_CANCEL", "sbp", account="mof/proceeds", amount=bills)
    assert cents(desk) == before - 3_125_000
    supply = desk.ledger.get("supply", "mtb-364")
    assert supply.issued - supply.redeemed == 40 * MILLION


def test_ministry_can_cancel_only_securities_that_it_holds() -> None:
    desk = mature(0)

    def code(amount: int, asset: str = "mtb-364", account: str = "mof/proceeds") -> str:
        fields = {"account": account, "amount": money(amount, asset)}
        return desk.do("mof", "SECURITIES_CANCEL", "sbp", **fields).code

    assert code(500_000) == "E_FREE_BAL"
    assert code(500_000, account="dealer-1/main") == "E_ROLE"
    assert code(500_000, account="nobody/main") == "E_ROLE"
    assert code(1) == "E_DENOM"
    assert code(500_000, "PKR") == "E_STATE"


def test_the_buyer_of_a_bond_gets_its_last_coupon_too() -> None:
    """10 million at 7 % are sold for 9.9 the day before they are due, and delivered afterwards."""
    due = date(2021, 3, 4)
    bond = replace(PIB, issue_date=date(2018, 3, 4), maturity_date=due)
    holding = OpeningBalance(account="exchange-a/main", asset=PIB.id, amount=10 * MILLION)
    cash_only = tuple(item for item in GENESIS.balances if item.asset == "PKR")
    desk = Desk(replace(GENESIS, series=(bond,), balances=(*cash_only, holding)))
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(11 * MILLION))
    desk.open_day()
    ends = {"source": "exchange-a/main", "target": "exchange-b/main"}
    back = {"source": "exchange-b/main", "target": "exchange-a/main"}
    delivery, payment = money(10 * MILLION, PIB.id), money(99 * MILLION // 10)
    body = dvp_body(delivery=ends | {"amount": delivery}, payment=back | {"amount": payment})
    assert desk.send("exchange-a", body).code == "OK"
    desk.ok("exchange-b", "DVP_ACCEPT", id="d")
    desk.open_day(due)
    for kind in ("COUPON_DECLARE", "COUPON_PAY"):
        desk.ok("sbp", kind, series=PIB.id, number=6)
    desk.ok("sbp", "REDEEM", series=PIB.id)
    desk.ok("exchange-b", "DVP_SETTLE", id="d")
    assert cash(desk, "exchange-a/main") == (990_000_000, 0)
    assert cash(desk, "exchange-b/main") == (1_000_000_000 + 35_000_000 - 990_000_000, 0)
