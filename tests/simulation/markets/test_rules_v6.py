"""Equal coupons, a simple yield in the last period and a first coupon date, in scenarios and whole
runs. Amounts are worked out by hand, for 1,000,000,000,000.00 CAD of a 5 % bond."""

import re
from contextlib import nullcontext

import pytest

from chainsim.runs.build import build
from nodes.ledger.instruments.bonds import coupon_dates
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.market.genesis import cheap_keys, make_genesis
from scenarios.schema import Scenario

FACE = "1000000000000.00 CAD"
BOND = """instrument="bond", denomination="100.00 CAD", issuer_account="mof/cash", coupon=5, \
issue_date=2024-09-01, maturity_date=2031-09-01, terms.day_count="ACT/365" """
AUCTION = f"""{{kind="auction", id="tap", series="B", target="{FACE}", opens="9h", \
first_bid="10h", closes="11h", allots="12h", settles="34h", \
bids=[{{dealer="south", amount="{FACE}", rate=9}}]}}"""
EQUAL, SIMPLE = "terms.equal_coupons=true", "terms.last_period_yield=simple"
UNEQUAL = "terms.equal_coupons=false"
FIRST = "first_coupon_date=2027-09-01"


def market(*fields: str, load: str = "", more: str = "", duration="48h", report=None) -> Scenario:
    """Two real days, of which the second is a coupon date. ``fields`` change the bond."""
    text = f"""
        schema = 6
        name = "v6"
        duration = "{duration}"
        validators = 4
        calendar = {{ start = 2027-08-31, day = "24h" }}
        consensus.signatures = "fast"
        workload = [{{kind="days"}}, {load}]
        genesis.include = "none"
        genesis.currencies = ["CAD"]
        genesis.parties = [
          {{id="mof", role="mof"}}, {{id="cb", role="sbp"}},
          {{id="north", role="dealer"}}, {{id="south", role="dealer"}},
        ]
        genesis.accounts = [
          {{id="mof/cash", owner="mof", balance=["{FACE}"]}},
          {{id="north/cash", owner="north"}}, {{id="south/bonds", owner="south"}},
          {{id="north/bonds", owner="north", balance=["{FACE} B"]}},
          {{id="south/cash", owner="south", balance=["{FACE}"]}},
        ]
        genesis.series = [{{id="B", {BOND}}}]
        {more}
    """
    return load_text(text, overrides=[f"genesis.series[0].{it}" for it in fields], report=report)


def balance(account: str, amount: str) -> str:
    return f'expect.balance = [{{account="{account}", amount="{amount} CAD"}}]\n'


def definition(term: str) -> str:
    body = f'{{id="NEW", {BOND}, terms.{term}}}'
    step = f'{{at="9h", from="mof", cosigners=["cb"], tx="SERIES_DEFINE", body={body}}}'
    return f'{{kind="script", steps=[{step}]}}'


def assert_passes(scenario: Scenario) -> None:
    assert load_text(resolved_toml(scenario)) == scenario
    result = build(scenario).run()
    assert result.exit_code == 0, [it for it in (*result.checks, *result.expectations) if not it.ok]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "coupon"),
    [
        ([UNEQUAL], "25205479452.05"),
        ([EQUAL], "25000000000.00"),
        ([UNEQUAL, FIRST, "issue_date=2027-06-20", "maturity_date=2031-06-20"], "10000000000.00"),
        ([EQUAL, f"terms.{FIRST}", "issue_date=2026-12-18"], "35000000000.00"),
    ],
    ids=["184 days", "half a year", "73 days", "half a year and 73 days"],
)
def test_coupon_follows_the_terms_after_an_outage_on_its_day(fields, coupon) -> None:
    outage = 'faults = [{kind="crash", nodes=["v0", "v1"], at="23h", until="38h"}]'
    scenario = market(*fields, load='{kind="coupons"}', more=balance("north/cash", coupon) + outage)
    assert_passes(scenario)


@pytest.mark.slow
def test_yield_bid_in_the_last_period_pays_the_price_of_simple_interest() -> None:
    """146 days remain, and 38 have accrued: 102.5 / 1.036 - 0.52054795 is 98.417676 clean."""
    fields = (EQUAL, SIMPLE, "terms.bids=yield", "maturity_date=2028-01-25")
    assert_passes(market(*fields, load=AUCTION, more=balance("south/cash", "10617760547.95")))


def test_programme_moves_the_first_coupon_date_with_the_maturity() -> None:
    dates = ("issue_date=2027-09-01", "first_coupon_date=2028-03-25", "maturity_date=2028-09-25")
    weekly = AUCTION.replace("kind=", "repeat={count=2, every_weeks=1}, kind=")
    scenario = market(*dates, UNEQUAL, "terms.bids=yield", load=weekly, duration="240h")
    _, second = make_genesis(scenario, cheap_keys(scenario)).series
    assert list(map(str, coupon_dates(second))) == ["2028-04-02", "2028-10-02"]


@pytest.mark.parametrize(
    ("fields", "load", "start"),
    [
        ([], "", "genesis.series[0].terms.day_count: under ACT/365, each coupon of B "),
        (["terms.day_count=ACT/360"], "", "genesis.series[0].terms.day_count: under ACT/360"),
        ([EQUAL], definition("frequency=4"), "workload[1].steps[0].body.terms.day_count: under"),
        ([EQUAL], definition("equal_coupons=false"), ""),
        ([UNEQUAL], "", ""),
        (["terms.coupon_type=floating"], "", ""),
        (["terms.frequency=1", "maturity_date=2027-09-01"], "", ""),
    ],
)
def test_only_unconfirmed_unequal_coupons_are_refused(fields, load, start) -> None:
    warnings: list = []
    refusal = pytest.raises(ScenarioErrors, match=f"^{re.escape(start)}")
    with refusal if start else nullcontext():
        market(*fields, load=load, report=warnings.append)
    assert warnings == []


def test_earlier_rules_warn_of_a_defined_series_with_equal_coupons_and_refuse_one_in_the_genesis():
    # Old version: equal coupons came with rules version 6.
    rules, warnings = "genesis.rules_version=5", []
    load = definition("equal_coupons=true")
    market("terms.day_count=30/360", load=load, more=rules, report=warnings.append)
    assert [text.partition(": ")[0] for text in warnings] == ["workload[1].steps[0]"]
    with pytest.raises(ScenarioErrors, match="equal_coupons: this needs rules version 6"):
        market(EQUAL, more=rules)


@pytest.mark.parametrize(
    ("fields", "options", "error"),
    [
        ([FIRST, f"terms.{FIRST}"], {}, "terms also has it"),
        ([FIRST, "terms=3"], {}, "expected a table"),
        (["first_coupon_date=2024-09-01"], {}, "must be after issue_date"),
        (["terms.frequency=182d"], {}, "Periods of a number of days"),
        (["terms.frequency=91"], {}, "Periods of a number of days"),
        ([], {"load": definition('frequency="28d"')}, "Periods of a number of days"),
    ],
)
def test_unsupported_terms_are_refused_with_the_reason(fields, options, error) -> None:
    with pytest.raises(ScenarioErrors, match=error):
        market(*fields, **options)
