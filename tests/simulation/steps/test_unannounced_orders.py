"""Parties act only on what they can know: of orders, of censored steps and of bids."""

from contextlib import closing
from datetime import date

import pytest

from chainsim.studies.stress.screening.rows import Screening, screen_tasks
from tests.properties.attacks import load
from tests.properties.order_days import (
    ORDERS,
    at,
    attack,
    market,
    order,
    payment,
    run,
    settled,
)
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow

PAIR = ["v0", "v1"]
FLIGHT = payment(31, "elm", "alder", 4000)
OUTAGE = {"kind": "crash", "nodes": PAIR, "for": "30s"}


def steps_of(trial):
    return trial.result.measures.tables.requests.planned


def failed(trial):
    return {check.name for check in trial.result.checks if not check.ok}


@pytest.mark.parametrize("kind", ORDERS)
def test_a_suspect_pays_while_the_order_is_delayed(kind):
    step = order(30, kind)
    trial = run(market([step, FLIGHT], [{"kind": "pause", "node": "fsa", "for": "13s"}]))
    assert (trial.summary.figures["value_escaped"], failed(trial)) == (4000_00, set())


@pytest.mark.parametrize(
    ("later", "waits"),
    [
        (FLIGHT, False),
        (FLIGHT | {"wait": True}, True),
        (order(31) | {"from": "cb"}, True),
        ({"at": at(31), "from": "fsa", "tx": "NOOP"}, True),
        ({"at": at(31), "from": "cb", "tx": "NOOP"}, False),
        (order(31) | {"from": "cb", "tx": "UNFREEZE"}, True),
    ],
)
def test_only_steps_that_know_of_an_order_wait_for_it(later, waits):
    *_, freeze, step = steps_of(run(market([order(30), later], [OUTAGE]) | {"expect": {}}))
    assert (step.offered_us >= freeze.final_us) == waits


def test_a_payment_of_seized_money_is_sent_again_when_that_arrives():
    steps = [order(30, "seizure"), payment(31, "alder", "birch", 12_000)]
    trial = run(market(steps, [attack("censor", ["v0"], "FORCED_TRANSFER")]))
    assert (settled(trial), failed(trial)) == ({12_000_00}, set())


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_the_market_goes_on_without_a_vetoed_authority(protocol):
    steps = [order(30), order(30.5) | {"tx": "UNFREEZE", "body": {"party": "cedar", "order": "o0"}}]
    steps += [FLIGHT, payment(50, "birch", "cedar", 7)]
    trial = run(market(steps, [attack("veto", PAIR, "FREEZE")], protocol))
    assert settled(trial) == {4000_00, 7_00}
    assert trial.summary.figures["value_escaped"] == 4000_00
    assert "step-order" not in failed(trial)


def test_a_central_bank_whose_order_is_vetoed_still_opens_the_day():
    steps = [order(-30) | {"from": "cb"}, payment(-20, "birch", "cedar", 7), FLIGHT]
    veto = attack("veto", PAIR, "FREEZE") | {"at": at(-40)}
    assert 4000_00 in settled(run(market(steps, [veto])))


def test_a_false_receipt_fails_no_check_of_order():
    steps = [
        payment(30, "alder", "birch", 40),
        payment(90, "birch", "cedar", 9),
        payment(99, "alder", "cedar", 8),
    ]
    fake = attack("fake-payment", PAIR) | {"clients": ["alder"], "for": "20s"}
    assert failed(run(market(steps, [fake]))) == {"durability", "client-history"}


def test_an_auction_closes_without_a_falsely_confirmed_bid():
    day = market([], [attack("fake-payment", ["v1"], "BID") | {"clients": ["alder"]}])
    genesis = day["genesis"]
    prices = {"alder": 99.3, "birch": 99.2, "cedar": 99.0}
    next(party for party in genesis["parties"] if party["id"] == "alder")["via"] = ["v1"]
    genesis["parties"].append({"id": "mof", "role": "ministry"})
    genesis["accounts"].append({"id": "mof/cash", "owner": "mof"})
    genesis["accounts"] += [{"id": f"{bank}/bonds", "owner": bank} for bank in prices]
    genesis["series"] = [
        {
            "id": "BILL",
            "instrument": "bill",
            "issue_date": date(2027, 6, 8),
            "maturity_date": date(2027, 9, 7),
            "denomination": "1000.00 EUR",
            "issuer_account": "mof/cash",
        }
    ]
    day["duration"] = at(87_000)
    day["workload"][1] = {
        "kind": "auction",
        "id": "june",
        "series": "BILL",
        "target": "10000.00 EUR",
        "bids": [
            {"dealer": bank, "amount": "6000.00 EUR", "price": prices[bank]} for bank in prices
        ],
        "opens": at(10),
        "first_bid": at(30),
        "closes": at(60),
        "allots": at(70),
        "settles": at(86_500),
    }
    day["faults"][0]["for"] = "60s"
    result = run(day)
    text = told(result.summary)
    assert "held up" not in text
    assert "alder accepted a false confirmation of a bid that no block contains" in text
    steps = steps_of(result)
    assert [(step.plan.party, step.type) for step in steps if not step.succeeded] == [
        ("alder", "BID")
    ]


@pytest.mark.parametrize("wait", [{}, {"wait": False}])
def test_screening_says_that_it_cannot_judge_a_race(wait):
    with closing(Screening(load(market([order(30), FLIGHT | wait], [OUTAGE])))) as screening:
        assert "can't judge the race" in screening.obstacle.obstacle


def test_screening_agrees_on_the_lower_bound_of_an_order_that_all_steps_wait_for():
    trial = run(market([order(30) | {"wait": True}, FLIGHT], [OUTAGE]))
    impacts = screen_tasks({0: (trial.scenario, ())})[0].money.impacts
    assert impacts == trial.summary.money.impacts
    assert impacts[0].escaped_at_least


def test_money_that_escapes_after_the_close_is_not_said_to_settle_without_the_faults():
    outage = {"kind": "crash", "nodes": PAIR, "for": "60s"}
    absence = {"kind": "crash", "node": "fsa", "for": "150s"}
    day = market([order(30), FLIGHT], [outage, absence])
    day["calendar"]["hours"] = "09:00-09:01"
    trial = run(day)
    text = told(trial.summary, trial.scenario)
    assert "does not settle at all without the faults" in text
    assert "with or without the faults" not in text.lower()
