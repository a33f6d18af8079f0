"""Steps that take a test ledger through a coupon's record date and payment."""

from datetime import date
from typing import Any

from msgspec.structs import replace

from nodes.ledger.values.records import Day
from nodes.ledger.versions import LATEST_RULES
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.support import GENESIS, MILLION, PIB, RECORD_DAY, Desk, money

QUORUM = ("node-2", "node-3", "node-4")
LOT = 100 * MILLION
COUPON = LOT * 35 // 1000
HOLDERS = ("dealer-1", "dealer-2", "exchange-a", "exchange-b", "sbp", "ali")


def on(desk: Desk, day: date) -> None:
    """Set the ledger's business date directly."""
    desk.ledger._state.apply({("day",): Day(day)})


def funded(genesis: Any = GENESIS) -> Desk:
    desk = Desk(genesis)
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(1_000 * MILLION))
    on(desk, RECORD_DAY)
    return desk


def declare(desk: Desk, number: int = 2) -> dict[str, str]:
    return dict(desk.ok("sbp", "COUPON_DECLARE", series="pib-51-3y", number=number).data)


def on_record_day(version: int = LATEST_RULES) -> TracedDesk:
    desk = TracedDesk(replace(GENESIS, rules_version=version, first_business_day=RECORD_DAY))
    desk.open_day(RECORD_DAY)
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(LOT))
    return desk


def propose(desk: Desk, seller: str, buyer: str, amount: int = LOT, due: date = RECORD_DAY) -> None:
    sells, buys = f"{seller}/main", f"{buyer}/main"
    desk.ok(
        seller,
        "DVP_PROPOSE",
        id=seller,
        counterparty=buyer,
        delivery={"source": sells, "target": buys, "amount": money(amount, PIB.id)},
        payment={"source": buys, "target": sells, "amount": money(1)},
        deadline_us=10**12,
        settlement_date=due,
    )


def pay_coupon(desk: Desk) -> None:
    desk.ok("sbp", "COUPON_DECLARE", series=PIB.id, number=2)
    desk.ok("sbp", "COUPON_PAY", series=PIB.id, number=2)


def income(desk: Desk) -> dict[str, int]:
    """The cash that each holder gained, apart from the prices of one paisa."""
    gains = dict.fromkeys(HOLDERS, 0)
    for receipt in desk.receipts:
        for posting in receipt.postings:
            owner = posting.account.partition("/")[0]
            if posting.asset == "PKR" and abs(posting.delta) > 1 and owner in gains:
                gains[owner] += posting.delta
    return {owner: gain for owner, gain in gains.items() if gain}
