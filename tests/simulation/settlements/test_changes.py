"""The differences from the run without faults, with amounts that follow from the scenario."""

import pytest

from chainsim.results.values.changes import Cause
from chainsim.results.values.service.periods import Period
from chainsim.results.values.service.reasons import Reason
from tests.simulation.markets.market_day import (
    HOUR,
    down,
    leg,
    outage,
    pay,
    run,
    script,
    step,
    trade,
)

pytestmark = pytest.mark.slow

COUPONS = """{ kind = "coupons", start = "0s", \
declare_after = "9h", pay_after = "10h", redeem_after = "11h" }"""


def receipts(changes):
    return [(it.type, it.undisturbed, it.disturbed, it.cause) for it in changes.receipts]


def differences(changes):
    return {(it.party, it.asset): it.difference for it in changes.costs if it.difference}


def test_outage_only_delays_payments_that_have_no_deadline():
    result = run(script(pay("9h", "a", "b"), pay("10h", "b", "c")), outage("8h", "12h"))
    changes = result.beside.changes
    assert (changes.receipts, changes.balances) == ((), ())
    delays = {it.party: (it.delayed, it.longest_delay_us // HOUR) for it in changes.costs}
    assert delays == {"b": (10_000, 3), "c": (10_000, 2)}


def test_coupon_lost_with_an_expired_trade_is_attributed_to_the_missed_deadline():
    workloads = f"{script(*trade('9h', '11h', '12h'))}, {COUPONS}"
    changes = run(workloads, outage("10h", "13h"), duration="60h").beside.changes
    out = changes.receipts[0].cause.outage
    assert (out.state, out.from_us, out.until_us // HOUR) == ("no-quorum", 10 * HOUR, 13)
    late = Cause("deadline", "c", "DVP_MATCH", out)
    assert receipts(changes) == [
        ("DVP_MATCH", "OK", "E_DEADLINE", late),
        ("DVP_PROPOSE", "settled", "expired", late),
        ("COUPON_PAY", "OK", "OK", late),
    ]
    # The seller keeps the bond and its coupon of 40.00, and lacks the price of 1,000.00.
    assert differences(changes) == {
        ("a", "EUR"): -96_000,
        ("a", "B"): 100_000,
        ("c", "EUR"): 96_000,
        ("c", "B"): -100_000,
    }
    assert {it.causes for it in changes.balances} == {(late,)}


def test_payments_that_fail_because_a_client_was_lost_are_attributed_to_that_client():
    steps = script(pay("9h", "a", "b"), pay("10h", "b", "c"))
    changes = run(steps, down("a", "8h")).beside.changes
    absent = Cause("absent", "a", "TRANSFER")
    assert receipts(changes) == [
        ("TRANSFER", "OK", "", absent),
        ("TRANSFER", "OK", "E_FREE_BAL", absent),
    ]
    assert differences(changes) == {("a", "EUR"): 10_000, ("c", "EUR"): -10_000}


def test_payment_that_overtakes_its_funding_is_attributed_to_the_absent_funder():
    steps = script(pay("9h", "a", "b", more=", wait = false"), pay("10h", "b", "c"))
    changes = run(steps, down("a", "8h", "11h")).beside.changes
    assert receipts(changes) == [("TRANSFER", "OK", "E_FREE_BAL", Cause("absent", "a", "TRANSFER"))]
    assert differences(changes) == {("b", "EUR"): 10_000, ("c", "EUR"): -10_000}


def test_payment_blocked_by_a_permanent_outage_is_reported_as_unfinished():
    changes = run(script(pay("9h", "a", "b")), outage("8h")).beside.changes
    reason = Reason("validators-out", ("v2", "v3"), (0,), ("down", "down"))
    out = Period("no-quorum", 8 * HOUR, 23 * HOUR, reason=reason)
    assert receipts(changes) == [("TRANSFER", "OK", "", Cause("unfinished", "a", "TRANSFER", out))]
    (balance,) = (it for it in changes.balances if it.party == "a")
    assert (balance.undisturbed, balance.disturbed) == (0, 10_000)


def test_queued_payment_that_expires_unfunded_is_attributed_to_the_absent_funder():
    queued = step("10h", "b", "PAYMENT_QUEUE", leg("b", "c", "100.00 EUR") + ', deadline = "11h"')
    changes = run(script(pay("9h", "a", "b"), queued), down("a", "8h", "15h")).beside.changes
    absent = Cause("absent", "a", "TRANSFER")
    assert receipts(changes) == [("PAYMENT_QUEUE", "settled", "expired", absent)]


def test_trade_that_an_outage_lets_expire_is_listed_as_settled_in_the_fault_free_run():
    proposal, _ = trade("9h", "10h", "12h")
    steps = (step("10h", "c", "DVP_ACCEPT", 'id = "t"'), step("11h", "c", "DVP_SETTLE", 'id = "t"'))
    changes = run(script(proposal, *steps), outage("630m", "13h")).beside.changes
    assert [it[:3] for it in receipts(changes)] == [
        ("DVP_SETTLE", "OK", "E_DEADLINE"),
        ("DVP_PROPOSE", "settled", "expired"),
    ]


def test_trade_that_fails_while_the_seller_is_down_is_attributed_to_its_proposal():
    changes = run(script(*trade("9h", "10h", "12h")), down("a", "8h", "15h")).beside.changes
    assert {it.cause for it in changes.receipts} == {Cause("absent", "a", "DVP_PROPOSE")}


def test_refusal_caused_indirectly_by_an_absent_party_is_attributed_to_that_party():
    queued = step("10h", "b", "PAYMENT_QUEUE", leg("b", "c", "100.00 EUR"))
    steps = script(pay("9h", "a", "b"), queued, pay("11h", "c", "a", "20100.00 EUR"))
    changes = run(steps, down("a", "8h")).beside.changes
    assert ("TRANSFER", "OK", "E_FREE_BAL", Cause("absent", "a", "TRANSFER")) in receipts(changes)
