"""The opening says who was absent, what was delayed, and who lacked what for a settlement."""

import pytest

import chainsim
from chainsim.report.wording.settlements.money import delays_by_faults
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.judging.outcome import time_lost_alone_us
from chainsim.results.values.money.setbacks import Lack, Parties
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

SECOND = 1_000_000
MARKET = """
schema = 6
name = "market"
duration = "2m"
validators = 4
calendar.start = 2027-03-01
consensus.signatures = "fast"
steps = [{steps}]
faults = {faults}
{settings}

[genesis]
include = "none"
currencies = ["USD", "EUR"]
parties = [
  {{ id = "cb", role = "central-bank" }},
  {{ id = "east", role = "bank", balance = ["100 USD"] }},
  {{ id = "west", role = "bank", balance = ["100 EUR"] }},
  {{ id = "north", role = "bank", balance = ["100 USD"] }},
]
"""
PAYMENTS = [
    f'at = "{at}s", pay = "1 USD", from = "{payer}", to = "west", wait = false'
    for at, payer in ((5, "east"), (15, "east"), (25, "east"), (30, "north"))
]


def run(steps, *faults, settings=""):
    steps = ", ".join(f"{{ {step} }}" for step in steps)
    text = MARKET.format(steps=steps, faults=list(faults), settings=settings)
    result = chainsim.run(load_text(text, "market"))
    return result.summary, overview_of(result.summary, result.scenario).opening


@pytest.mark.parametrize("settings", ["", 'expect.beside = "undisturbed"'])
def test_the_opening_names_an_absent_party_and_counts_the_delayed_settlements(settings):
    summary, opening = run(PAYMENTS, "crash node=east at=10s for=45s", settings=settings)
    delays = delays_by_faults(summary.money)
    assert time_lost_alone_us(summary) == {"east": 45 * SECOND}
    assert (delays.settlements, delays.longest_us // SECOND) == (2, 40)
    assert opening == (
        "The network kept serving. For 45 s, east had no service; 2 of 4 settlements were "
        f"{delays.predicate} without missing a deadline."
    )


def test_an_absence_that_delayed_nothing_is_named_too():
    _, opening = run(PAYMENTS, "crash node=west at=10s for=45s")
    assert opening.endswith("west had no service; all settlements were on time.")


def test_an_outage_of_the_network_delays_settlements_without_an_absent_party():
    summary, opening = run(PAYMENTS, "crash nodes=v2,v3 at=10s for=10s")
    assert time_lost_alone_us(summary) == {}
    assert f"1 of 4 settlements was {delays_by_faults(summary.money).predicate}" in opening


def test_a_failure_that_happens_anyway_leaves_room_for_the_delays():
    unfunded = 'at = "2s", pay = "500 USD", from = "north", to = "west", wait = false'
    compared = 'expect.beside = "undisturbed"'
    _, opening = run([unfunded, *PAYMENTS], "crash node=east at=10s for=45s", settings=compared)
    assert "kept serving, but for 45 s, east had no service; 2 of 5 settlements" in opening
    assert "without missing a deadline" not in opening


@pytest.mark.parametrize(
    ("step", "party", "asset", "needed", "free", "words"),
    [
        ('pay = "130 USD"', "east", "USD", 13_000, 10_000, "east lacked 30.00 USD."),
        ('sell = "10 USD", for = "120 EUR"', "west", "EUR", 12_000, 10_000, "lacked 20.00 EUR."),
        # The buyer gets this refusal, and may not read the seller's balance.
        ('sell = "130 USD", for = "9 EUR"', "east", "USD", 13_000, None, "than 130.00 USD free."),
    ],
)
def test_a_refusal_names_the_side_that_was_short(step, party, asset, needed, free, words):
    summary, opening = run([f'{step}, from = "east", to = "west"'])
    [setback] = summary.money.setbacks
    assert setback.lack == Lack(Parties((party,), 1), asset, needed=needed, free=free)
    assert [name for name in ("east", "west") if name in opening] == [party]
    assert words in opening


def test_several_refusals_name_all_who_were_short_but_no_amount():
    steps = (f'pay = "130 USD", from = "{payer}", to = "west"' for payer in ("east", "north"))
    summary, opening = run(steps)
    [setback] = summary.money.setbacks
    assert setback.lack == Lack(Parties(("east", "north"), 2), "USD")
    assert "east and north had too little USD." in opening
