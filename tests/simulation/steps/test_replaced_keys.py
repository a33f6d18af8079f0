"""A sender whose key was replaced gets no answer. Its steps fail, and hold up nobody else."""

import pytest

import chainsim
from chainsim.explore.generate.faults.rare_faults import UNOWNED_KEY
from chainsim.runs.build import build
from chainsim.testing import cluster
from nodes.client import KEY_REPLACED
from scenarios.loader import load_text
from tests.simulation.steps.replaced_key import market, payment, recovery

pytestmark = pytest.mark.slow

SALE = '{ at = "2s", sell = "10 EUR", from = "ann", to = "ben", for = "11 USD", settle_at = "4s" }'
NEWCOMER = '{ at = "1s", onboard = "dee", by = "bank" }, { issue = "9 USD", to = "dee" }'
CASES = {
    "payment": market(recovery(), payment("4s")),
    "unordered payment": market(recovery(), payment("4s", more=", wait = false")),
    "sale under way": market(recovery(), SALE),
    "newcomer": market(NEWCOMER, recovery(party="dee"), payment("4s", "dee")),
    "entry node": market(recovery(), payment("4s"), more='clients.via = ["v1"]'),
    "signed while cut off": market(
        recovery(), payment("2s"), more='faults = ["partition ann at=1s for=3s"]'
    ),
    "down when the key is replaced": market(
        recovery(),
        payment("2s"),
        more='faults = ["partition ann at=1s for=2s", "crash ann at=2.5s for=20s"]',
    ),
    **{
        protocol: market(recovery(), payment("4s"), more=f'consensus.protocol = "{protocol}"')
        for protocol in ("qbft", "raft")
    },
}


@pytest.mark.parametrize("text", CASES.values(), ids=CASES)
def test_the_step_fails_with_its_cause_and_later_steps_go_on(text: str) -> None:
    result = build(load_text(text)).run()
    failed = [line.step.code for line in result.expectations if line.step and not line.ok]
    assert failed == [KEY_REPLACED]
    assert all(check.ok for check in result.checks if check.kind != "coverage")
    figures = result.measures.figures
    assert (figures["transactions_open"].value, figures["time_down"].value) == (0, 0)


def test_the_summary_says_whose_key_was_replaced() -> None:
    lines = chainsim.run(CASES["payment"]).summary.expectations
    [step] = [line.step for line in lines if line.step and not line.ok]
    assert "the key of ann had been replaced" in step.reason


def test_a_step_that_a_locked_out_party_co_signs_fails_and_holds_up_nobody() -> None:
    lockout = (
        '{ at = "2s", tx = "KEY_RECOVER", from = "reg", cosigners = ["cb"], body.party = "cb" }'
    )
    result = build(
        load_text(market(lockout, '{ at = "4s", seize = "1 USD", from = "ann", to = "cy" }'))
    ).run()
    failed = [line.step.code for line in result.expectations if line.step and not line.ok]
    assert (failed, result.exit_code) == (["E_SIG"], 1)


def test_a_scripted_transaction_under_a_replaced_key_fails_the_run() -> None:
    body = 'body = { source = "ann/cash", target = "cy/cash", amount = "1 USD" }'
    transfer = f'{{ at = "4s", tx = "TRANSFER", from = "ann", {body} }}'
    lines = chainsim.run(market(recovery(), transfer)).summary.expectations
    assert [line.got for line in lines if not line.ok] == ["no receipt (key-replaced)"]


def test_a_failed_step_does_not_execute_once_the_key_is_restored() -> None:
    theft = recovery(more=f', body.public_key = "{UNOWNED_KEY}"')
    steps = theft, payment("4s", more=', expect_code = "any"'), recovery("5s"), payment("20s")
    balance = 'expect.balance = [{ account = "ann", amount = "8 USD" }]'
    assert chainsim.run(market(*steps, more=balance)).ok


def test_recoveries_without_a_key_lock_out_and_restore_in_turn() -> None:
    recoveries = recovery("3s"), recovery("8s"), recovery("12s"), recovery("16s")
    payments = (payment(at, more=', expect_code = "any"') for at in ("10s", "14s", "18s"))
    balance = 'expect.balance = [{ account = "ann", amount = "6 USD" }]'
    assert chainsim.run(market(*recoveries, *payments, more=balance)).ok


def test_a_request_that_executed_just_before_the_replacement_gets_its_result() -> None:
    slow_replies = 'faults = ["link to=ann latency=3s at=1s for=2s"]'
    assert chainsim.run(market(recovery(), payment("2s"), more=slow_replies)).ok


def test_a_party_of_the_kit_learns_why_it_has_no_result() -> None:
    c = cluster(scenario=market(recovery()))
    c.run_for("4s")
    result = c.party("ann").pay("1 USD", to="cy")
    assert (result.ok, result.detail) == (False, KEY_REPLACED)
    c.check()
