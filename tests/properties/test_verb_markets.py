"""Short faults only delay verbs, and a failed verb leaves nothing that its outcome doesn't name."""

import warnings
from collections import Counter

import pytest

from chainsim import vary
from tests.cases import sized
from tests.properties.verb_markets import breaches, draw_market, observe

pytestmark = pytest.mark.slow


def test_generated_markets_end_alike_with_and_without_short_faults():
    codes, problems = Counter(), {}
    for seed in sized(range(1, 5), range(1, 201)):  # Four have each style and each protocol.
        outcomes, problems[seed] = breaches(draw_market(seed))
        codes.update(outcomes)
    assert {seed: found for seed, found in problems.items() if found} == {}
    assert {"OK", "E_PAUSED", "E_FUNDS", "E_CAP", "E_FREE_BAL"} <= codes.keys()


def harms(money):
    failed = {impact.asset: impact.value_failed_or_late for impact in money.impacts}
    return failed, {hold_up.asset: hold_up.value_held_up for hold_up in money.hold_ups}


def test_screened_and_full_stress_tests_agree_unless_verbs_race():
    outage = {"kind": "isolate", "node": "north", "at": "9s", "for": "2h"}
    targets, held_up = {"faults[0].node": ["every:party"]}, 0
    for seed in sized([1], range(1, 21)):
        market = draw_market(seed)
        if market.style == "racing":
            continue
        scenario = market.scenario | {"faults": [outage]}
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # such as that a verb waits for an offer's settlement
            screened = vary(scenario, targets, screen=True).rows
            full = vary(scenario, targets, screen=False, rank="value_held_up").rows
        estimates = {row.point: harms(row.estimate or row.money) for row in screened}
        assert (seed, estimates) == (seed, {row.point: harms(row.money) for row in full})
        held_up += sum(sum(values.values()) for _, values in estimates.values())
    assert held_up


@pytest.mark.acceptance
def test_the_oracle_notices_a_verb_that_does_not_clean_up(monkeypatch):
    from chainsim.simulation.dispatch.verb_run import VerbRun

    monkeypatch.setattr(VerbRun, "fail", lambda run, code: setattr(run, "failure", code))
    monkeypatch.setattr("chainsim.results.judging.expectations.verbs.verb_remarks", lambda *_: ())
    assert any(observe(draw_market(seed).scenario).problems for seed in range(1, 13))
