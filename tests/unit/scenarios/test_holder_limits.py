"""A series' limits on holders in a scenario: rules version, notation, errors and warnings."""

import pytest

from chainsim.processes.deployed.orders import operation_of
from nodes.ledger.transactions import SeriesRestrict, decode_body
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text
from scenarios.market.genesis import rules_version
from scenarios.support.keys import Keys
from scenarios.workload.bodies import read_body, write_body

MARKET = """
schema = 6
name = "limited"
validators = 4
duration = "1m"
{top}

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  {{ id = "ministry", role = "ministry"{home} }},
  {{ id = "cb", role = "central-bank" }},
  {{ id = "north", role = "bank", country = "PK", balance = ["1m USD", "6m USD BOND"] }},
  {{ id = "ann", role = "investor", custodian = "north", balance = ["4m USD BOND"]{ann} }},
]
series = [{{ id = "BOND", instrument = "bond", maturity_date = 2040-03-05, coupon = 7{rules} }}]
"""


def loaded(rules="", *settings, top="", home="PK", ann="AE"):
    """The scenario, in which Ann holds 40 % of the bond, and its warnings."""
    home, ann = (f', country = "{country}"' if country else "" for country in (home, ann))
    text = MARKET.format(top=top, home=home, ann=ann, rules=rules and f", rules = {{ {rules} }}")
    warnings = []
    return load_text(text, overrides=settings, report=warnings.append), list(map(str, warnings))


# Old version: schema 5 chooses its rules by the limits, and rules 9 refuse them.
def test_schema_5_gets_rules_version_10_only_with_a_limit_even_one_of_zero():
    rules = ("", "approval = true", "max_investors = 0", "max_abroad = 0", "hold_days = 1")
    assert [rules_version(loaded(text, "schema=5")[0]) for text in rules] == [8, 8, 10, 10, 10]


@pytest.mark.parametrize(
    ("arguments", "home", "error"),
    [
        (['max_abroad = "101%"'], "PK", r"rules\.max_abroad: expected a percentage from 0 to 100"),
        (["max_share = -1"], "PK", r"rules\.max_share: expected a percentage from 0 to 100"),
        (['max_share = "1.00001%"'], "PK", r"rules\.max_share: expected at most four decimals"),
        (["hold_days = 0"], "PK", r"rules\.hold_days: expected"),
        (['max_abroad = "30%"'], "", r'country is unknown; give the party "ministry" a country'),
        (
            ["max_investors = 0", "genesis.rules_version=9"],
            "PK",
            r"rules\.max_investors: this needs rules version 10; set genesis\.rules_version = 10",
        ),
    ],
)
def test_an_invalid_limit_is_an_error_that_names_its_field(arguments, home, error):
    with pytest.raises(ScenarioErrors, match=error):
        loaded(*arguments, home=home)


@pytest.mark.parametrize(
    ("kept", "broken", "breach"),
    [
        ("max_abroad = 40", "max_abroad = 39", "more than 3,900,000.00 USD is held abroad"),
        ("max_share = 40", "max_share = 39", "more than 3,900,000.00 USD is held by ann"),
        ("max_investors = 1", "max_investors = 0", "the number of investors is 1"),
    ],
)
def test_opening_balances_above_a_limit_get_a_warning(kept, broken, breach):
    assert loaded(kept)[1] == []
    field = broken.split()[0]
    assert loaded(broken)[1] == [f"the opening balances of BOND break its rules.{field}: {breach}"]


def test_a_holder_without_a_country_gets_a_warning_only_under_max_abroad():
    warning = (
        "max_abroad of BOND counts holders without a country as abroad; state the country of ann"
    )
    step = 'steps = [{ restrict = "BOND", max_abroad = "50%" }]'
    assert loaded('max_abroad = "50%"', ann="")[1] == loaded(top=step, ann="")[1] == [warning]
    assert loaded('max_share = "50%"', ann="")[1] == []


def test_a_share_that_looks_like_a_fraction_is_refused():
    with pytest.raises(ScenarioErrors, match='"50%"'):
        loaded("max_share = 0.5")


@pytest.mark.parametrize(
    ("rules", "step", "needs_days"),
    [
        ("hold_days = 7", 'pay = "1m USD BOND", from = "north", to = "ann"', True),
        ("max_investors = 7", 'pay = "1m USD BOND", from = "north", to = "ann"', False),
        ("", 'restrict = "BOND", hold_days = 7', True),
        ("", 'restrict = "BOND", hold_days = "none"', False),
    ],
)
def test_a_holding_period_adds_the_business_days_that_end_it(rules, step, needs_days):
    scenario, _ = loaded(rules, top=f"steps = [{{ {step} }}]")
    assert ("Days" in [type(load).__name__ for load in scenario.workload]) == needs_days


@pytest.mark.parametrize(
    "body",
    [
        'series = "B", max_abroad = "12.5%", max_share = "none", max_investors = 0',
        '{"series": "B", "max_abroad_e4": 125000, "max_share_e4": null, "max_investors": 0}',
    ],
)
def test_a_submitted_body_sets_lifts_and_keeps_limits(body):
    expected = SeriesRestrict(series="B", max_abroad_e4=125_000, max_share_e4=None, max_investors=0)
    assert decode_body(operation_of("SERIES_RESTRICT", body)) == expected
    assert read_body("SERIES_RESTRICT", write_body(expected), Keys(1, "fast"), print) == expected
