"""Banks draw before the day's business and repay after it, whoever is away.

Bank ``a`` has 100 EUR and bonds of 1,000 EUR, so a haircut of 20 % lends it 800 EUR.
"""

import pytest

from chainsim.results.history.receipts import receipts_of
from tests.simulation.markets.market_day import (
    HOUR,
    broken,
    down,
    executed,
    outage,
    pay,
    rows,
    run,
    script,
    trade,
)

pytestmark = pytest.mark.slow

MINUTE = HOUR // 60
CREDIT = '{ kind = "intraday-credit", haircut = 20 }'
SETTINGS = ["calendar.hours=09:00-17:00", "expect={}"]
BORROW_AND_COVER = script(pay("9h", "a", "b", "900.00 EUR"), pay("16h", "c", "a", "800.00 EUR"))


def with_credit(business, *faults, duration="23h"):
    result = run(f"{business}, {CREDIT}", *faults, duration=duration, settings=SETTINGS)
    assert broken(result) == []
    return result


def debts(result, bank="a"):
    """The bank's debt in euros after each of its draws and repayments."""
    receipts = (receipt for receipt in receipts_of(result.chain) if receipt.client == bank)
    return [int(dict(r.data)["debt"]) // 100 for r in receipts if r.type.startswith("CREDIT_")]


def minutes(result, type_):
    return [row.executed_us // MINUTE for row in rows(result, type_)]


@pytest.mark.parametrize(
    ("fault", "repaid_hour"),
    [
        (down("cb", "0s", "10h"), 17),
        (down("cb", "8h", "19h"), 17),
        (down("a", "0s", "10h"), 17),
        (down("a", "0s", "19h"), 19),
        (down("c", "15h", "19h"), 19),
        (down("b", "15h", "19h"), 17),
        (outage("0s", "10h"), 17),
        (outage("8h", "19h"), 19),
    ],
)
def test_credit_covers_the_days_payments_and_is_repaid_despite_an_outage(fault, repaid_hour):
    result = with_credit(BORROW_AND_COVER, fault)
    assert sorted(executed(result, "TRANSFER")) == [("a", "OK"), ("c", "OK")]
    assert (debts(result), minutes(result, "CREDIT_REPAY")) == ([800, 0], [60 * repaid_hour])


def test_central_bank_that_fails_right_after_opening_the_day_costs_no_credit():
    [opening] = rows(with_credit(BORROW_AND_COVER), "DAY_OPEN")
    result = with_credit(BORROW_AND_COVER, down("cb", f"{opening.final_us + 1}us", "10h"))
    assert executed(result, "CREDIT_DRAW", "TRANSFER") == [("a", "OK"), ("a", "OK"), ("c", "OK")]


def test_absent_banks_draw_delays_no_other_banks_payment():
    result = with_credit(script(pay("9h", "c", "b")), down("a", "0s", "12h"))
    assert rows(result, "TRANSFER")[0].executed_us < 9 * HOUR + 1_000_000


def test_draw_precedes_a_payment_of_the_same_instant_and_repayment_follows_one():
    business = script(pay("0s", "a", "b", "900.00 EUR"), pay("18h", "b", "a", "500.00 EUR"))
    assert debts(with_credit(business)) == [800, 300]


def test_repayment_waits_for_a_late_payment_without_order():
    cover = pay("16h", "c", "a", "800.00 EUR", ", wait = false")
    business = script(pay("9h", "a", "b", "900.00 EUR"), cover)
    assert debts(with_credit(business, down("c", "15h", "19h"))) == [800, 0]


@pytest.mark.parametrize(
    ("duration", "times", "owed"),
    [("20h", [20 * 60 - 1], [800, 800]), ("47h", [24 * 60 - 1, 41 * 60], [800, 800, 800, 0])],
)
def test_repayment_stops_waiting_a_minute_before_midnight_or_the_end(duration, times, owed):
    away = down("c", "15h", "30h" if duration == "47h" else None)
    result = with_credit(BORROW_AND_COVER, away, duration=duration)
    assert (minutes(result, "CREDIT_REPAY"), debts(result)) == (times, owed)


def test_sold_bonds_stay_free_and_their_buyer_pledges_them_the_next_day():
    result = with_credit(script(*trade("10h", "11h", "12h")), duration="47h")
    assert (debts(result), debts(result, "c")) == ([0, 0, 0, 0], [800, 0])


def test_full_haircut_gives_the_run_without_the_workload():
    nothing = f"{BORROW_AND_COVER}, {CREDIT.replace('20', '100')}"
    one, other = (run(business, settings=SETTINGS) for business in (nothing, BORROW_AND_COVER))
    assert one.digest == other.digest
