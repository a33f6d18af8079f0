"""The holders' gains and losses, and the causes of a value above the cap, worked out by hand."""

import datetime
from decimal import Decimal
from pathlib import Path
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.chain.browse.gain_screen import TITLE, gains_section
from chainsim.chain.browse.gains import GainCounter
from chainsim.chain.browse.token_values import dollars
from chainsim.report.wording.outcome.above_cap import above_cap_clause
from nodes.ledger import transactions as tx
from tests.unit.chain.browse.priced_market import market

pytestmark = pytest.mark.slow

ISSUE = market()["steps"][0]
STORED = Path(__file__).parents[3] / "stored/3b53c6d/price-shock-1-83376a96"


def steps_on_tuesday(*steps: dict) -> list[dict]:
    """The issue of 2 oz of gold to the bank in AE, and then the ``steps``, an hour apart."""
    times = (datetime.datetime.fromisoformat(f"2027-03-02T{hour}:00") for hour in range(10, 17))
    return [ISSUE, *(step | {"at": at} for step, at in zip(steps, times, strict=False))]


def table(chain) -> dict[tuple, tuple]:
    return {
        (row.series, row.country): (row.opening.major, row.flows.major, row.gain.major)
        for row in chain.programme().gains
    }


def test_a_move_is_borne_by_the_holders_of_its_moment(tmp_path):
    steps = steps_on_tuesday(
        {"fix": "GOLD", "price": "1200 EUR"},
        {"pay": "1 oz GOLD", "from": "away", "to": "home"},
        {"fix": "GOLD", "price": "800 EUR"},
    )
    chain = chainsim.run(market(steps=steps), out=tmp_path).chain
    assert table(chain) == {("GOLD", "AE"): (0, 1000, 0), ("GOLD", "DE"): (0, 1500, -500)}
    assert table(chain.at("2027-03-02T10:30")) == {("GOLD", "AE"): (0, 2500, 500)}


def test_trades_without_a_move_give_no_table(tmp_path):
    steps = steps_on_tuesday({"pay": "100 EUR BOND", "from": "away", "to": "home"})
    programme = chainsim.run(market(steps=steps), out=tmp_path).chain.programme()
    assert programme.gains == ()
    assert TITLE not in repr(programme)


def test_a_first_exchange_rate_is_no_gain_but_the_next_is():
    rates = ({"fix": "EUR", "per_usd": per_usd} for per_usd in (0.5, 1))
    scenario = market(steps=steps_on_tuesday(*rates)[1:], workload=[{"kind": "days"}])
    del scenario["genesis"]["policies"]
    expected = {("BOND", country): (2000, 0, -1000) for country in ("AE", "DE")}
    assert table(chainsim.run(scenario).chain) == expected


def test_fixings_and_trades_within_a_country_cost_no_valuation():
    prices = Mock(values_cents=Mock(return_value=[100]))
    counter = GainCounter(prices, {"GOLD": {"DE": 1}})
    for _ in range(50):
        counter.note(tx.DayOpen(date=datetime.date(2027, 3, 1)), {})
        counter.post("GOLD", "DE", -1)
        counter.post("GOLD", "DE", 1)
    counter.gains()
    assert prices.values_cents.call_count == 2


def test_a_table_that_is_too_long_sums_up_the_smallest_countries():
    programme = chainsim.open_run(STORED).chain.programme()
    gold = programme.gains[-1]
    gains = tuple(replace(gold, country=f"C{size}", gain=dollars(size)) for size in range(1, 10))
    programme = replace(programme, gains=gains)
    assert len(gains_section(programme, None).rows) == 10
    assert gains_section(programme, 6).rows[-2:] == [
        ("", "C7", "+0.07 USD"),
        ("", "6 others", "+0.21 USD"),
    ]


def test_causes_are_those_of_the_peak_and_add_up_with_a_token_that_fell():
    steps = steps_on_tuesday(
        {"fix": "BOND", "price": 110},
        {"fix": "BOND", "price": 90},
        {"fix": "GOLD", "price": "1400 EUR"},
    )
    summary = chainsim.run(market(steps=steps)).summary
    above = summary.highlights.above_cap
    assert list(above.causes.items()) == [("GOLD", 1000_00), ("BOND", -250_00)]
    assert (above.peak_cents, above.currencies) == (5750_00, {})

    many = replace(above, causes={"A": 900, "B": 30, "C": 20, "D": -100, "E": -200})
    summary = replace(summary, highlights=replace(summary.highlights, above_cap=many))
    assert above_cap_clause(summary).endswith(
        "the peak was 6.50 USD above the ledger's count: "
        "A +9.00 USD, D -1.00 USD, E -2.00 USD and 2 other tokens +0.50 USD"
    )


def test_a_currency_is_named_only_where_its_rate_is_most_of_a_rise():
    steps = steps_on_tuesday({"fix": "GOLD", "price": "2000 EUR"}, {"fix": "EUR", "per_usd": 0.64})
    summary = chainsim.run(market(steps=steps)).summary
    above = summary.highlights.above_cap
    assert (above.causes, above.currencies) == ({"GOLD": 3750_00, "BOND": 625_00}, {"BOND": "EUR"})
    assert above_cap_clause(summary).endswith("BOND +625.00 USD (mostly because EUR rose)")


def test_an_issue_that_crosses_the_cap_blames_the_token_that_had_risen():
    steps = steps_on_tuesday({"fix": "BOND", "price": 110}, ISSUE)[1:]
    assert chainsim.run(market(steps=steps)).summary.highlights.above_cap.causes == {"BOND": 250_00}


def test_a_run_of_an_earlier_release_has_gains_but_names_no_cause():
    run = chainsim.open_run(STORED)
    assert table(run.chain) == {
        ("BOND", "PK"): (780_000_000, 0, Decimal("-108872679.79")),
        ("GOLD", "AE"): (0, 1_200_000_000, 600_000_000),
    }
    assert above_cap_clause(run.summary).endswith("at issue prices")
