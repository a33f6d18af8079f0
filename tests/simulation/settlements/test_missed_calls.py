"""A call of a contract that the faults stop has the rows that it makes without them."""

import pytest

import chainsim
from chainsim.results.values.money.valuation import Valuation
from chainsim.runs.build import build
from chainsim.runs.follow_ups import baseline
from chainsim.studies.stress.search.own_starts import instructions_of
from chainsim.testing import CheckFailed, cluster
from tests.simulation.settlements.loans import called, market

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

COMPARED = {"beside": "undisturbed"}
ASH_IS_LOST = ["crash node=ash at=2s"]
SEND = called(5, "ash", "fee.send(amount='500 USD', to='elm')", expect_code="any")
TERMS = "bonds='1,000 USD BOND', loan='950 USD', repay='951 USD', term='10s'"


def rows_of(run):
    return [(row["kind"], row["outcome"], row["amount_minor"]) for row in run.settlements.rows()]


def figure(run, name):
    measured = run.summary.measured[name]
    return measured.value, measured.at_least


def refused_sends(random):
    while True:
        yield "ash", "fee.send(amount='1m USD', to='elm')"


def test_a_lost_call_is_open_although_nothing_asks_for_the_run_without_faults():
    run = chainsim.run(market(SEND, faults=ASH_IS_LOST))
    assert rows_of(run) == [("transfer", "open", 500_00), ("transfer", "open", 1_00)]
    assert figure(run, "value_unsettled") == (0, True)
    assert run.summary.beside is None
    assert "open" in run.summary.outcome.concerns


def test_a_call_that_a_delay_gets_refused_has_failed_and_names_the_order_that_stopped_it():
    freeze = {"at": "8s", "freeze": "ash", "order": "court 7", "wait": False}
    run = chainsim.run(market(SEND, freeze, faults=["crash node=ash at=2s for=10s"]))
    assert figure(run, "value_unsettled") == (501_00, False)
    [setback] = run.summary.money.setbacks
    assert (setback.code, setback.order.reference) == ("E_FROZEN", "court 7")


def test_each_of_two_equal_calls_counts_by_itself():
    large = called(5, "ash", "fee.send(amount='4,000 USD', to='elm')", expect_code="any")
    freeze = {"at": "8s", "freeze": "ash", "amount": "5,000 USD", "order": "court 7", "wait": False}
    faults = ["crash node=ash at=2s for=10s"]
    run = chainsim.run(market(large, large, freeze, faults=faults, expect=COMPARED))
    assert figure(run, "value_failed") == (4_004_00, False)


def test_the_repayment_of_a_debt_that_the_faults_kept_from_arising_has_failed():
    steps = (
        called(1, "ash", f"repo.offer(name='r', to='elm', {TERMS})"),
        called(3, "elm", "repo.lend(name='r')", expect_code="any"),
        called(9, "ash", "repo.repay(name='r')", expect_code="any", wait=False),
    )
    run = chainsim.run(market(*steps, faults=["crash node=elm at=2s"], expect=COMPARED))
    assert rows_of(run) == [("trade", "open", 950_00), ("debt", "failed", 951_00)]
    assert figure(run, "value_failed") == (951_00, True)
    assert figure(run, "value_held_up") == (950_00 + 951_00, False)


def book_with_two_sellers(*faults, **more):
    """Without faults, fir buys the cheaper offer, which is that of ash."""
    steps = (
        called(1, "elm", "book.sell(face='100 USD BOND', price=100)"),
        called(3, "ash", "book.sell(face='100 USD BOND', price=99)"),
        called(5, "fir", "book.buy(face='100 USD BOND', price=100)", wait=False),
    )
    return chainsim.run(market(*steps, faults=[*ASH_IS_LOST, *faults], expect=COMPARED, **more))


def test_a_timely_call_that_moves_other_amounts_holds_nothing_up():
    run = book_with_two_sellers()
    assert rows_of(run) == [("trade", "on-time", 100_00), ("trade", "void", 99_00)]
    assert figure(run, "value_held_up") == figure(run, "value_failed_or_late") == (0, False)


def test_a_delayed_call_that_moves_other_amounts_holds_up_its_value_until_it_executes():
    [hold_up] = book_with_two_sellers("crash node=fir at=4s for=11s").summary.money.hold_ups
    assert (hold_up.value_held_up, hold_up.never_settled) == (99_00, 0)
    assert round(hold_up.duration_us / 1e6) == 10


def test_a_late_call_that_pays_another_party_counts_as_late():
    run = book_with_two_sellers("crash node=fir at=4s for=25h", duration="26h")
    assert figure(run, "value_late") == (99_00, False)


def test_a_call_that_executes_only_after_the_end_is_open_even_without_faults():
    last = {**SEND, "at": "29.99s"}
    assert [row[1:] for row in rows_of(chainsim.run(market(last)))] == [
        ("open", 500_00),
        ("open", 1_00),
    ]


def test_the_run_without_faults_is_saved_if_no_call_fails_after_the_first_fault(monkeypatch):
    monkeypatch.setattr(baseline, "run_undisturbed", None)
    refused = called(1, "ash", "fee.send(amount='1m USD', to='elm')", expect_code="any")
    run = chainsim.run(market(refused, SEND, faults=["crash node=ash at=2s for=10s"]))
    assert figure(run, "value_unsettled") == (0, False)


def test_the_kit_fails_a_limit_on_unsettled_value_for_a_lost_call():
    c = cluster(scenario=market(SEND))
    c.crash("ash")
    with pytest.raises(CheckFailed, match="unsettled value"):
        c.check("unsettled value <= 0 USD")


def test_a_load_without_an_accepted_call_is_a_concern():
    load = {"kind": "calls", "flow": f"{__name__}:refused_sends", "rate": "1/s", "stop": "4s"}
    outcome = chainsim.run(market(workload=[load])).summary.outcome
    assert (outcome.tone, outcome.concerns) == ("warning", ("no-call-accepted",))


def test_the_search_of_a_stress_test_weighs_a_call_by_what_it_moves():
    simulation = build(chainsim.load(market(SEND)))
    table = simulation.run().measures.tables.settlements
    valuation = Valuation(simulation.scenario, simulation.genesis)
    instructions = instructions_of(simulation.plan, table, valuation)
    assert sum(each.value for each in instructions if each.party == "ash") == 501_00
