"""Loading warns of limits that no run can meet, and of rules that are broken from the start."""

import pytest

from scenarios.loader import ScenarioErrors
from scenarios.loading.reading.applied_changes import Note
from tests.options import load_text

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "unmeetable"
validators = 4
duration = "60s"
calendar.start = 2027-03-01
expect.beside = "undisturbed"
steps = [
  { pay = "1 USD", from = "elm", to = "oak" },
  { at = "2s", from = "elm", tx = "CLAIM_ADD", body = { subject = "oak", topic = "accredited" } },
]
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "ministry", role = "ministry", balance = ["1 USD"] },
  { id = "elm", role = "bank", country = "SG", balance = ["1 USD", "2000 USD BOND"] },
  { id = "oak", role = "bank", country = "AE", balance = ["1 USD", "3000 USD BOND"] },
]
accounts = [{ id = "elm/more", owner = "elm", balance = ["2000 USD BOND"] }]
[[genesis.series]]
id = "BOND"
instrument = "bond"
coupon = "6%"
issue_date = 2025-09-15
maturity_date = 2030-09-15
"""


def assert_warns(override, ending, *options):
    """An empty ``ending`` stands for no warning."""
    said = []
    load_text(MARKET, overrides=[override, *options], report=said.append)
    warnings = [text for text in said if not isinstance(text, Note)]
    assert len(warnings) == bool(ending), warnings
    assert "".join(warnings).endswith(ending)


@pytest.mark.parametrize(
    ("rule", "ending"),
    [
        ("max_balance=3000 USD", "more than 3,000.00 USD is held by elm"),
        ("max_balance=4000 USD", ""),
        ("supply_limit=6000 USD", "they add up to more than 6,000.00 USD"),
        ("supply_limit=7000 USD", ""),
        ('countries=["SG"]', "the country of oak"),
        ('countries=["SG", "AE"]', ""),
        ('topics=["accredited"]', 'the claim "accredited" to elm'),
        ("approval=true", ""),
    ],
)
def test_opening_balances_that_break_a_rule_get_a_warning(rule, ending):
    assert_warns(f"genesis.series[0].rules.{rule}", ending)


@pytest.mark.parametrize(
    ("limits", "ending"),
    [
        (["uptime >= 150%"], "between 0% and 100%"),
        (["final by value date > 100%"], "between 0% and 100%"),
        (["uptime >= 100%", "uptime <= 150%", "finality p99 ratio >= 150%"], ""),
        (["view changes < 0"], "never negative"),
        (["unsettled value < 0 USD"], "never negative"),
        (["unsettled value <= 0 USD", "time down >= 60s"], ""),
        (["time down > 60s"], "the duration, 60s"),
        (["height > 3", "height < 4"], "they contradict each other"),
        (["height >= 3", "height <= 4", "height != 3"], ""),
    ],
)
def test_limits_that_no_run_can_meet_get_a_warning(limits, ending):
    assert_warns(f"expect.metric={limits}", ending)
    assert_warns(f"expect.metric={limits}", ending, "--validators=5")


def test_receipts_with_an_empty_range_get_a_warning():
    assert_warns('expect.receipts=[{tx="TRANSFER", min=2, max=1}]', "above its max")


def test_invalid_limits_are_refused_beside_an_option_too():
    limits = '[{name="nonsense", value=1}, "unsettled value < much", "uptime > much"]'
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(MARKET, overrides=[f"expect.metric={limits}", "--validators=5"])
    assert len(refusal.value.errors) == 3
