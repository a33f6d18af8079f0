"""What generated markets say about parties and outages agrees with their traces."""

import pytest
from msgspec.structs import replace

from chainsim.dashboard.model.market import reader
from chainsim.dashboard.model.market.standing import value_by_state
from tests.cases import sized
from tests.properties.site_relations import (
    Trial,
    dashboard_agrees,
    done_verbs_explain_the_holdings,
    survey,
    surveyed_market,
)
from tests.properties.sites import site_market

pytestmark = pytest.mark.slow

SEEDS = (20_200, 3017, 2, 35, 19, 90, 166, 235)
"""Together these markets meet every relation. The first four are cheap to run again, for report,
dashboard, row and stress test. Seed 20,200 once had an unknown cause, and in the last market a
party must move."""


@pytest.mark.usefixtures("shared_runs")
def test_every_relation_applies_to_some_market_and_holds_in_all():
    seeds = sized(SEEDS, sorted({*SEEDS, *range(60)}))
    applied, breaches = survey(seeds, all_reruns=sized(False, True))
    assert breaches == []
    assert [name for name, count in applied.items() if not count] == []


@pytest.fixture(scope="module")
def short_of_cash():
    """A market in which some payments wait because of the faults, and one for lack of cash."""
    return Trial(surveyed_market(7041))


def test_the_dashboard_may_show_more_waiting_than_the_faults_hold_up(short_of_cash):
    assert set(dashboard_agrees(short_of_cash)) == {""}


@pytest.mark.parametrize("error", [1, -1])
def test_a_waiting_amount_that_is_wrong_by_a_cent_breaks_the_relation(
    short_of_cash, monkeypatch, error
):
    def falsified(*arguments, **options):
        standing = value_by_state(*arguments, **options)
        waiting = standing["held"]["EUR"]
        return standing | {"held": {"EUR": replace(waiting, value=waiting.value + error)}}

    monkeypatch.setattr(reader, "value_by_state", falsified)
    assert any(dashboard_agrees(short_of_cash))


@pytest.mark.usefixtures("without_summary_runs")
def test_an_absent_banks_order_and_payment_are_held_up_although_an_operator_waits_its_turn():
    # Birch is down when it is to buy bills for 7,802.76 EUR, and to pay 4,923.38 EUR.
    trial = Trial(surveyed_market(24), probes=False)
    assert trial.summary.measured["value_held_up"].value == 7802_76 + 4923_38
    assert set(dashboard_agrees(trial)) == {""}


def test_generated_verbs_that_are_reported_as_done_explain_the_holdings():
    market = site_market(4, has_verbs=True)
    del market["expect"]["beside"]  # this relation doesn't read the run without faults
    trial = Trial(market, probes=False)
    assert list(done_verbs_explain_the_holdings(trial)) == [""] * 6
