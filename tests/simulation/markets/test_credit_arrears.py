"""Intraday credit leaves free the securities that a bank still owes from an earlier day.

Bank ``a`` has 100 EUR and bonds of 1,000 EUR; ``b`` has nothing.
"""

import pytest

from chainsim.results.history.receipts import receipts_of
from nodes.ledger import transactions as tx
from tests.simulation.markets.market_day import broken, down, leg, pay, run, script, step

pytestmark = pytest.mark.slow

CREDIT = '{ kind = "intraday-credit", haircut = 20, parties = ["a"] }'
SETTINGS = ["calendar.hours=09:00-17:00", "expect={}"]


def sale(agreement="DVP_MATCH", *, deadline="70h", more=""):
    """On Monday, ``a`` sells bonds of 400 EUR to ``b``."""
    delivery, payment = leg("a", "b", "400.00 EUR B"), leg("b", "a", "400.00 EUR")
    terms = f'delivery = {{ {delivery} }}, payment = {{ {payment} }}, deadline = "{deadline}"'
    return (
        step("10h", "a", "DVP_PROPOSE", f'id = "t", counterparty = "b", {terms}{more}'),
        step("11h", "b", agreement, 'id = "t"'),
    )


def funded(at):
    return pay(at, "c", "b", "400.00 EUR")


def played(steps, *faults):
    result = run(f"{script(*steps)}, {CREDIT}", *faults, duration="66h", settings=SETTINGS)
    assert broken(result) == []
    return result


@pytest.mark.parametrize(
    ("steps", "faults", "pledged"),
    [
        ((funded("9h"), *sale()), (), [600, 600, 600]),
        ((*sale(), funded("58h")), (), [600, 600, 600]),
        (sale(deadline="30h"), (), [600, 600, 1000]),
        ((*sale(), step("12h", "a", "DVP_CANCEL", 'id = "t"')), (), [600, 1000, 1000]),
        (sale(more=", settlement_date = 2027-03-23"), (), [1000, 600, 600]),
        ((funded("9h"), *sale("DVP_ACCEPT")), (down("b", "8h", "34h"),), [600, 600, 600]),
    ],
    ids=["settled", "unfunded", "expired", "cancelled", "due on Tuesday", "absent buyer"],
)
def test_a_draw_spares_a_trade_for_as_long_as_it_is_open(steps, faults, pledged):
    receipts = receipts_of(played(steps, *faults).chain)
    draws = [receipt for receipt in receipts if receipt.type == "CREDIT_DRAW"]
    assert [int(dict(draw.data)["drawn"]) // 80 for draw in draws] == pledged


def test_a_repayment_asks_for_the_overdue_bonds_first():
    requests = (request for block in played(sale()).chain for request in block.batch.requests)
    bodies = (tx.decode(request.operation).body for request in requests)
    firsts = [body.first for body in bodies if isinstance(body, tx.CreditRepay)]
    assert firsts == [(tx.Release("a/main", tx.Money("B", 400_00)),)] * 3


TUESDAY = ", settlement_date = 2027-03-23"
HOLIDAY = step("12h", "cb", "HOLIDAYS_ADD", "dates = [2027-03-23]")
GIFT = pay("35h", "a", "c", "100.00 EUR B")


@pytest.mark.parametrize(
    ("steps", "pledged"),
    [
        ((funded("9h"), *sale(more=TUESDAY)), [1000, 600, 600]),
        ((funded("9h"), *sale(more=TUESDAY), GIFT), [1000, 500, 500]),
        ((funded("9h"), *sale(more=TUESDAY), HOLIDAY), [1000, 600]),
        ((*sale(more=TUESDAY), step("12h", "a", "DVP_CANCEL", 'id = "t"')), [1000, 1000, 1000]),
        (sale(deadline="20h", more=TUESDAY), [1000, 1000, 1000]),
    ],
    ids=["settled", "another delivery is open", "put off by a holiday", "cancelled", "expired"],
)
def test_a_draw_keeps_nothing_for_a_trade_of_its_day_that_has_ended(steps, pledged):
    receipts = receipts_of(played(steps).chain)
    draws = [receipt for receipt in receipts if receipt.type == "CREDIT_DRAW"]
    assert [int(dict(draw.data)["drawn"]) // 80 for draw in draws] == pledged
