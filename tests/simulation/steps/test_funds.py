"""A payment overlaps recent steps only if its payer's balance on the ledger covers it."""

import pytest

from tests.simulation.markets.market_day import broken, executed, outage, pay, rows, run, script

pytestmark = pytest.mark.slow


def log(*entries):
    """Each entry is (time, payer, payee, what); ``a`` opens with 100 EUR, and ``b`` with none."""
    cells = (f'{{ time = "{at}", from = "{a}", to = "{b}", {what} }}' for at, a, b, what in entries)
    return f'{{ kind = "log", rows = [{", ".join(cells)}] }}'


CASH, BOND = 'amount = "100.00 EUR"', 'quantity = "100.00 EUR B"'
LOAN_AND_PAYMENT = log(("10:00:00", "c", "a", CASH), ("10:00:01", "a", "b", CASH))


def in_outage(*workloads):
    return run(", ".join(workloads), outage("599m", "630m"), duration="11h")


def test_covered_payment_is_sent_on_time_although_a_credit_is_under_way():
    loan, payment = rows(in_outage(LOAN_AND_PAYMENT), "TRANSFER")
    assert payment.offered_us == payment.due_us < loan.executed_us


@pytest.mark.parametrize(
    "earlier",
    [
        log(("08:00:00", "a", "c", BOND), ("09:00:00", "c", "a", f"{CASH}, {BOND}")),
        script(pay("8h", "a", "c"), pay("9h", "b", "a")),
        script(pay("9h", "a", "c", more=", wait = false")),
        script(pay("36000500ms", "a", "c")),
    ],
    ids=["a trade", "a refused credit", "a step without an order", "a payment under way"],
)
def test_payment_waits_for_a_recent_credit_if_its_payer_lacks_the_cash_because_of(earlier):
    result = in_outage(earlier, LOAN_AND_PAYMENT)
    transfers = rows(result, "TRANSFER")
    loan = next(row for row in transfers if row.plan.party == "c")
    assert transfers[-1].offered_us > loan.executed_us
    assert (executed(result, "TRANSFER")[-1], broken(result)) == (("a", "OK"), [])


def test_cash_from_a_sale_covers_a_payment():
    sale = log(("08:00:00", "a", "b", CASH), ("09:00:00", "a", "c", f"{CASH}, {BOND}"))
    payment = rows(in_outage(sale, LOAN_AND_PAYMENT), "TRANSFER")[-1]
    assert payment.offered_us == payment.due_us
