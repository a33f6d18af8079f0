"""Participants wait for the steps that they depend on, and go on without an absent party."""

import pytest

from chainsim.results.judging.outcome import outcome_of
from chainsim.results.measurement import Measurement
from chainsim.runs.build import build
from chainsim.simulation.dispatch.steps import Queue
from tests.cases import sized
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
    scenario,
    script,
    step,
    trade,
)

pytestmark = pytest.mark.slow

CHAIN = script(pay("9h", "a", "b"), pay("10h", "b", "c"))
GOLD_SALE = """
{ kind = "commodity", start = "0s", series = "GOLD", price = 4389.32 },
{ kind = "offer", series = "GOLD", amount = "9.000 GOLD", price = 4400, accounts = ["c/main"], \
min_order = "2.500 GOLD", start = "1h", close = "64h", settle_after = "9h" }"""


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_steps_delayed_by_an_outage_execute_in_their_planned_order(protocol):
    steps = script(
        step("9h", "cb", "MINTER_AUTHORISE", 'party = "a", limit = "50000.00 EUR"'),
        step("10h", "a", "CASH_MINT", 'account = "b/main", amount = "100.00 EUR"'),
        pay("11h", "b", "a"),
    )
    result = run(steps, outage("8h", "12h"), settings=[f"consensus.protocol={protocol}"])
    found = executed(result, "MINTER_AUTHORISE", "CASH_MINT", "TRANSFER")
    assert found == [("cb", "OK"), ("a", "OK"), ("b", "OK")]
    assert not broken(result)


def test_wait_of_a_delayed_step_is_measured_from_its_planned_time():
    result = run(CHAIN, outage("8h", "12h"))
    requests, held = result.measures.tables.requests, rows(result, "TRANSFER")[1]
    assert (held.due_us, held.offered_us // HOUR) == (10 * HOUR, 12)
    assert requests.wait_us(held) // HOUR == 2
    ((_, parts),) = requests.parts([held])
    assert (parts.held_us // HOUR, sum(parts)) == (2, requests.wait_us(held))


def test_step_with_wait_false_is_sent_at_its_planned_time():
    steps = script(pay("9h", "a", "b"), pay("10h", "b", "c", more=", wait = false"))
    assert rows(run(steps, outage("8h", "12h")), "TRANSFER")[1].offered_us == 10 * HOUR


def test_check_reports_a_step_that_overtakes_its_prerequisite(monkeypatch):
    monkeypatch.setattr(Queue, "wait", lambda *_: None)
    result = run(CHAIN, down("a", "8h", "11h"), settings=["clients.patience=5h"])
    (check,) = (it for it in result.checks if not it.ok)
    assert check.name == "step-order"
    assert "TRANSFER of b (workload[1].steps[1]) was executed, but not after TRANSFER of a" in (
        check.detail
    )


@pytest.mark.parametrize(("patience", "hour"), [("6s", 10), ("2h", 11)])
def test_later_steps_stop_waiting_for_a_crashed_client_after_the_configured_patience(
    patience, hour
):
    steps = script(pay("9h", "a", "c"), pay("10h", "c", "b"))
    result = run(steps, down("a", "8h", "15h"), settings=[f"clients.patience={patience}"])
    assert executed(result, "TRANSFER") == [("c", "OK"), ("a", "OK")]
    assert rows(result, "TRANSFER")[1].offered_us == hour * HOUR
    assert not broken(result)


def test_client_that_is_down_only_during_a_network_outage_keeps_its_place_in_the_order():
    result = run(CHAIN, outage("8h", "12h"), down("a", "8h", "11h"))
    assert not result.measures.tables.requests.deferred
    assert executed(result, "TRANSFER") == [("a", "OK"), ("b", "OK")]


def test_client_on_a_very_slow_link_does_not_hold_up_the_market():
    slow = '{ kind = "link", from = "a", latency = "10m", at = "539m", until = "550m" }'
    result = run(script(pay("9h", "a", "c"), pay("541m", "c", "b")), slow)
    assert executed(result, "TRANSFER") == [("c", "OK"), ("a", "OK")]


@pytest.mark.parametrize("effect", ["loss = 0.8", *sized([], ['latency = "10m"'])])
def test_city_selector_gives_the_same_run_as_its_nodes(effect):
    steps = script(pay("9h", "a", "c"), pay("541m", "c", "b"))
    cities = [
        'cities=["karachi", "karachi", "karachi", "london"]',
        *(f"genesis.parties[{index}].city=karachi" for index in (1, 5)),
        "genesis.parties[3].city=london",
    ]
    fault = '{{ kind = "link", from = {}, {}, at = "539m", until = "550m" }}'
    by_city, by_name = (
        run(steps, fault.format(nodes, effect), settings=cities)
        for nodes in (["city:london"], ["v3", "a"])
    )
    assert (by_city.digest, by_city.metrics) == (by_name.digest, by_name.metrics)


def test_fault_that_slows_a_quorum_along_with_the_clients_makes_nobody_absent():
    nodes = ["v0", "v1", "v2", "a", "b"]
    slow = f'{{ kind = "link", from = {nodes}, latency = "2m", at = "539m", until = "545m" }}'
    result = run(script(pay("9h", "a", "b"), pay("541m", "b", "c")), slow)
    assert not result.measures.tables.requests.absent
    assert executed(result, "TRANSFER") == [("a", "OK"), ("b", "OK")]


def test_absence_is_recorded_even_if_no_step_waited_for_the_client():
    result = run(script(pay("9h", "a", "c")), down("a", "8h", "15h"))
    requests = result.measures.tables.requests
    assert (list(requests.absent.values()), requests.deferred) == (["a"], {})


def test_payment_refused_while_its_funder_was_down_is_sent_again():
    result = run(CHAIN, down("a", "8h", "15h"))
    assert executed(result, "TRANSFER") == [("b", "E_FREE_BAL"), ("a", "OK"), ("b", "OK")]
    assert [row.due_us for row in rows(result, "TRANSFER")] == [9 * HOUR, 10 * HOUR, 10 * HOUR]
    assert (result.value_date.on_time, result.value_date.refused) == (2, 0)


@pytest.mark.parametrize(
    ("other", "fault"),
    [
        (pay("570m", "a", "b", "500.00 EUR"), down("vault", "8h", "9h")),
        (pay("570m", "c", "b", "1.00 EUR"), down("c", "8h")),
        (pay("570m", "c", "b", "1.00 EUR"), down("a", "54000020ms")),
    ],
    ids=["a later funder is refused", "a later funder never returns", "the funder gets no reply"],
)
def test_refused_payment_is_sent_again_once_any_funder_succeeds(other, fault):
    steps = script(pay("9h", "a", "b"), other, pay("10h", "b", "c"))
    found = executed(run(steps, down("a", "8h", "15h"), fault), "TRANSFER")
    assert [code for party, code in found if party == "b"] == ["E_FREE_BAL", "OK"]


def test_refused_payment_is_not_sent_again_for_money_that_it_had_already():
    steps = script(pay("9h", "a", "b"), pay("10h", "b", "c", "150.00 EUR"), pay("11h", "c", "b"))
    result = run(steps, down("a", "32400020ms", "15h"))
    assert executed(result, "TRANSFER") == [("a", "OK"), ("b", "E_FREE_BAL"), ("c", "OK")]


@pytest.mark.parametrize("payee", ["a", "c"])
def test_refused_payment_is_not_sent_again_if_it_did_not_depend_on_the_absent_party(payee):
    steps = script(pay("9h", "a", payee), pay("10h", "b", "c"))
    assert [it for it, _ in executed(run(steps, down("a", "8h", "15h")), "TRANSFER")] == ["b", "a"]


def test_settlement_is_sent_again_when_the_vault_is_back():
    result = run(GOLD_SALE, down("vault", "23h", "85h"), duration="95h")
    assert executed(result, "OFFER_SETTLE") == [("cb", "E_STALE_ATTEST"), ("cb", "OK")]
    assert not result.beside.changes.balances
    assert not broken(result)


@pytest.mark.parametrize(("absent", "sold"), [("a", {"c": 30_000}), ("a c", {})])
def test_auction_is_allotted_without_the_bids_of_absent_dealers(absent, sold):
    auction = """{ kind = "auction", id = "x", series = "B", target = "300.00 EUR", cash = "main", \
securities = "main", opens = "9h", first_bid = "10h", closes = "11h", allots = "12h", \
settles = "34h", bids = [{ dealer = "a", price = 90, amount = "100.00 EUR" }, \
{ dealer = "c", price = 89, amount = "300.00 EUR" }] }"""
    result = run(auction, down(absent, "8h", "15h"), duration="40h")
    assert executed(result, "AUCTION_CLOSE", "AUCTION_ALLOT") == [("cb", "OK")] * 2
    allotted = {
        it.debtor[0]: sum(it.goods.quantities.values()) for it in result.owed if it.is_binding
    }
    assert allotted == sold
    assert set(result.beside.changes.by_cause) == {"absent"}


def test_trade_match_waits_for_an_absent_seller_while_other_payments_proceed():
    steps = script(*trade("9h", "10h", "20h"), pay("11h", "c", "b"))
    result = run(steps, down("a", "8h", "15h"))
    found = executed(result, "DVP_PROPOSE", "DVP_MATCH", "TRANSFER")
    assert found == [("c", "OK"), ("a", "OK"), ("c", "OK")]
    assert rows(result, "TRANSFER")[0].offered_us == 11 * HOUR


def test_no_business_is_done_before_an_absent_central_bank_opens_the_day():
    result = run(script(pay("25h", "a", "b")), down("cb", "23h", "30h"), duration="40h")
    assert executed(result, "DAY_OPEN", "TRANSFER") == [("cb", "OK"), ("cb", "OK"), ("a", "OK")]
    requests, waiting = result.measures.tables.requests, rows(result, "TRANSFER")[0]
    while waiting.waited_for is not None:
        waiting = requests.planned[waiting.waited_for]
    assert (waiting.type, requests.absent[waiting.step]) == ("DAY_OPEN", "cb")
    assert waiting.step not in requests.deferred


def test_digest_is_the_same_if_nothing_measures_the_run(monkeypatch):
    def digest():
        simulation = build(scenario(CHAIN, outage("8h", "12h"), down("a", "8h", "15h")))
        simulation.world.run(16 * HOUR)
        return simulation.recorder.digest()

    measured = digest()
    monkeypatch.setattr(Measurement, "listen", lambda *_: None)
    assert digest() == measured


def test_steps_delayed_by_an_outage_do_not_overflow_the_client_queue_afterwards():
    queued = (step("9h", "c", "PAYMENT_QUEUE", leg("c", "b", "1.00 EUR")) for _ in range(90))
    settings = ["consensus.limits.client_queue=5", "genesis.policies.request_window=4"]
    result = run(script(pay("8h", "c", "a"), *queued), outage("7h", "10h"), settings=settings)
    assert executed(result, "PAYMENT_QUEUE") == [("c", "OK")] * 90


def test_dropped_transaction_turns_the_outcome_into_a_warning():
    load = (
        '{ kind = "transfers", arrivals = "even", rate = "2000/s", start = "1s", stop = "1050ms" }'
    )
    settings = ["consensus.limits.client_queue=5", "genesis.policies.request_window=4"]
    settings.append("workload[1].ordered=false")
    outcome = outcome_of(run(load, duration="1m", settings=settings))
    assert (outcome.tone, outcome.concerns) == ("warning", ("failed", "dropped", "behind"))


def test_step_still_waiting_to_be_sent_when_the_run_ends_counts_as_unsettled():
    result = run(CHAIN, outage("8h"), duration="25h")
    assert "held" in outcome_of(result).concerns
    assert result.value_date.unsettled == 2
