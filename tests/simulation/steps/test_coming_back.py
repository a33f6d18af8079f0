"""Parties that come back keep the order of the plan, and get time to send their steps again."""

import pytest

from tests.cases import sized
from tests.properties import deadlines
from tests.properties.sales import auction
from tests.simulation.markets.market_day import (
    HOUR,
    broken,
    down,
    executed,
    leg,
    outage,
    pay,
    rows,
    run,
    script,
    step,
)

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

LOAN_AND_PAYMENT = script(pay("9h", "a", "b"), pay("10h", "b", "c"))
IN_ORDER = [("a", "OK"), ("b", "OK")]


def cut_off(nodes, at, until):
    return down(nodes, at, until).replace("crash", "isolate")


def at_noon(seconds):
    return f"{12 * 3_600 + seconds}s"


@pytest.mark.parametrize(
    "faults",
    [
        [cut_off("a b", "8h", "12h")],
        [cut_off("a", "8h", "12h"), down("b", "8h", "12h")],
        [cut_off("a", "8h", at_noon(2)), down("b", "8h", "12h")],
        [cut_off("a", "8h", "11h"), outage("570m", "12h")],
        [down("a", "8h", at_noon(5)), outage("570m", "12h")],
    ],
    ids=["cut off", "crashed payee", "seconds apart", "during an outage", "after an outage"],
)
def test_parties_that_come_back_together_act_in_the_planned_order(faults):
    result = run(LOAN_AND_PAYMENT, *faults)
    assert (executed(result, "TRANSFER"), broken(result)) == (IN_ORDER, [])


def test_party_that_is_back_a_moment_before_a_later_step_is_waited_for():
    result = run(LOAN_AND_PAYMENT, cut_off("a", "8h", "35999900ms"), duration="11h")
    assert executed(result, "TRANSFER") == IN_ORDER


@pytest.mark.parametrize(("payee", "wait_us"), [("a", 5_100_000), ("b", 0)])
def test_party_that_comes_back_waits_once_and_only_for_absent_steps_on_its_accounts(payee, wait_us):
    tax = pay("9h", "a", "b").replace("b/main", "treasury/cash")
    steps = script(tax, pay("12h", "c", payee))
    result = run(steps, down("a", "8h"), down("c", "11h", at_noon(-1)), duration="13h")
    assert rows(result, "TRANSFER")[1].offered_us == 12 * HOUR + wait_us


def test_client_that_keeps_coming_and_going_does_not_hold_up_the_market():
    blinks = [cut_off("a", f"{n * 1_000 + 5}ms", f"{n * 1_000 + 1_000}ms") for n in range(9, 50)]
    steps = script(pay("10500ms", "a", "c"), pay("15s", "c", "b"))
    result = run(steps, *blinks, duration="2m")
    assert executed(result, "TRANSFER") == [("c", "OK"), ("a", "OK")]


@pytest.mark.parametrize("second", sized([1, 3], range(6)))
def test_auction_keeps_its_bids_when_all_clients_were_cut_off(second):
    everyone = cut_off("a b c cb treasury vault", "530m", f"{13 * 3_600 + second}s")
    result = run(auction(("c", 89, 400), ("a", 90, 300)), everyone, duration="40h")
    assert sorted(executed(result, "BID")) == [("a", "OK"), ("c", "OK")]
    assert not result.measures.tables.requests.absent


@pytest.mark.diagonal
@pytest.mark.parametrize("fault", [down("a", "7h", "15h"), outage("7h", "15h")], ids=["a", "all"])
@pytest.mark.parametrize("queued_at", ["8h", "10h"])
def test_payment_gets_money_that_comes_late_through_a_queue(queued_at, fault):
    queued = step(queued_at, "b", "PAYMENT_QUEUE", leg("b", "c", "100.00 EUR"))
    result = run(script(pay("9h", "a", "b"), queued, pay("11h", "c", "a", "20100.00 EUR")), fault)
    assert executed(result, "TRANSFER")[-1] == ("c", "OK")
    assert (list(result.beside.changes.balances), broken(result)) == ([], [])


@pytest.mark.parametrize("is_queued", [False, True])
def test_payment_that_fails_without_faults_gets_no_second_attempt_with_later_money(is_queued):
    steps = [pay("9h", "a", "b"), pay("12h", "c", "b", "50.00 EUR")]
    if is_queued:
        steps += [step("10h", "b", "PAYMENT_QUEUE", leg("b", "c", "150.00 EUR"))]
        steps += [pay("11h", "c", "a", "20100.00 EUR")]
    else:
        steps += [pay("11h", "b", "c", "150.00 EUR")]
    result = run(script(*steps), down("a", "8h", "15h"))
    assert [code for _, code in executed(result, "TRANSFER")] == ["E_FREE_BAL", "OK", "OK"]
    assert not result.beside.changes.balances


def test_later_money_replaces_funds_that_an_overtaking_payment_has_spent():
    queued = step("11h", "b", "PAYMENT_QUEUE", leg("b", "c", "1.00 EUR"))
    steps = [pay("9h", "a", "b"), pay("10h", "b", "c"), queued, pay("16h", "c", "b", "1.00 EUR")]
    result = run(script(*steps), down("a", "8h", "15h"))
    assert executed(result, "TRANSFER")[-1] == ("b", "OK")
    assert not result.beside.changes.balances


@pytest.mark.parametrize("seed", sized(range(5), range(300)))
def test_money_fails_only_if_a_party_that_it_needs_was_away_at_a_deadline(seed):
    assert not list(deadlines.problems(*deadlines.play(seed)))
