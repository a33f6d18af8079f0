"""The cap, the policies and the cash accounts of schema 3, and those of older schemas."""

from collections import Counter

import pytest

import chainsim
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from tests.unit.scenarios.own_market import MARKET, genesis_of, reported

RATE = "workload[0].per_usd={ EGP = 50 }"
BOND = "genesis.series[0].instrument=bond", "genesis.series[0].coupon=10"


def cap(dollars):
    return f'genesis.policies.programme_cap="{dollars}.00 USD"'


def script(*steps):
    """The market with further steps, each given as (time, sender, type, body)."""
    tables = (
        f'{{ at = "{a}", from = "{b}", tx = "{c}", body = {{ {d} }} }}' for a, b, c, d in steps
    )
    return f'{MARKET}[[workload]]\nkind = "script"\nsteps = [{", ".join(tables)}]'


def run(*settings, text=MARKET):
    result = chainsim.run(load_text(text, overrides=settings))
    assert [it for it in result.summary.checks if not it.ok] == []
    return result


def rows(table, *columns):
    return zip(*(table[it] for it in columns), strict=True)


def held(result, asset="EGP"):
    found = Counter()
    for account, name, amount in rows(result.balances, "account", "asset", "amount_major"):
        if name == asset and account != "treasury/cash":
            found[account] += amount
    return +found


@pytest.mark.slow
def test_a_maturing_bill_funds_the_next_after_tax_and_needs_no_rate():
    result = run()
    assert held(result) == {"east/cash": 30_000, "west/cash": 500_000, "treasury/tax": 20_000}
    assert held(result, "NEW") == {"east/bonds": 1_000_000}
    paid = set(rows(result.settlements, "delivery_from", "cash_to"))
    assert {("east/bonds", "east/cash"), ("west/bonds", "west/cash")} < paid
    assert [it.judged for it in result.summary.checks if it.name == "programme-cap"] == [False]
    assert {"east/cash", "west/cash"} < set(result.obligations["creditor"])
    assert reported() == ""


# Old version: schema 2 and rules 4 must keep their defaults.
@pytest.mark.slow
def test_schema_2_pays_into_the_securities_account_and_says_so():
    with pytest.warns(UserWarning, match="go to east/bonds, but its owner pays from east/cash"):
        assert held(run("schema=2", RATE))["east/bonds"] == 980_000
    assert reported("schema=2", RATE, "workload[2].cash=bonds") == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("amount", "kept"), [(', amount = "100000.00 EGP OLD"', 100_000), ("", 500_000)]
)
def test_income_does_not_escape_a_freeze(amount, kept):
    order = f'account = "west/bonds", order = "court"{amount}'
    cash = held(run(text=script(("1h", "central", "FREEZE", order))))
    assert (cash["west/bonds"], cash["west/cash"]) == (kept, 500_000 - kept)


@pytest.mark.slow
def test_two_holdings_can_share_a_cash_account_across_the_pages_of_a_coupon():
    second = 'genesis.accounts[3].balance=["200000.00 EGP OLD"]'
    pages = "workload[1].page=1", "genesis.series[0].terms={ frequency = 1 }"
    assert held(run(*BOND, second, *pages)) == {"east/cash": 150_000, "west/cash": 770_000}


@pytest.mark.parametrize(
    ("setting", "expected"),
    [
        ("workload[2].cash=other", "east/other"),
        ("workload[2].cash=bonds", None),
        ("genesis.accounts[0].cash_account=east/other", "east/other"),
        ("genesis.accounts[0].cash_account=east/bonds", None),
        ("genesis.rules_version=4", None),
    ],
)
def test_the_cash_account_is_the_stated_one_or_the_one_that_pays(setting, expected):
    assert (genesis_of(setting).accounts[0].cash_account or None) == expected
    scenario = load_text(MARKET, overrides=[setting, RATE, cap(90_000)])
    assert load_text(resolved_toml(scenario)) == scenario


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (["genesis.accounts[0].cash_account=west/cash"], "same owner"),
        (["genesis.accounts[0].cash_account=east/none"], "unknown account"),
        (["genesis.accounts[0].cash_account=east/cash", "genesis.rules_version=4"], "version 5"),
        (["genesis.accounts=5"], "genesis.accounts"),
        ([cap(90_000)], "no rate of EGP"),
        ([cap(29_999), RATE], "exceed its cap"),
    ],
)
def test_an_impossible_cash_account_or_cap_is_refused(settings, message):
    with pytest.raises(ScenarioErrors, match=message):
        genesis_of(*settings)


@pytest.mark.slow
def test_opening_holdings_use_a_stated_cap_until_they_are_redeemed():
    funded = 'genesis.accounts[2].balance=["950000.00 EGP"]', RATE
    late = "workload[1].redeem_after=14h"
    assert held(run(*funded, cap(30_000)), "NEW")
    assert not held(run(*funded, late, cap(49_999)), "NEW")


def test_opening_holdings_of_schema_2_do_not_use_the_cap():
    genesis = genesis_of("schema=2", RATE, cap(1))
    assert {balance.fx_rate_e4 for balance in genesis.balances} == {0}


@pytest.mark.parametrize(
    ("currency", "setting", "rate_e4"),
    [
        ("USD", "seed=1", 10_000),
        ("USD", "genesis.series[0].per_usd=0", 0),
        ("EGP", "genesis.fx=[{ date = 2026-01-05, per_usd.EGP = 30 }]", 300_000),
    ],
)
def test_opening_holdings_count_at_a_known_rate(currency, setting, rate_e4):
    genesis = genesis_of(setting, cap(9_000_000), text=MARKET.replace("EGP", currency))
    assert genesis.balances[0].fx_rate_e4 == rate_e4


def test_an_empty_genesis_has_no_pakistani_policy_or_country_even_in_rupees():
    genesis = genesis_of(text=MARKET.replace("EGP", "PKR"))
    policies = genesis.policies
    assert (policies.has_cap, policies.pro_rata_step, policies.ncb_share_e4) == (False, 1, 10**6)
    assert {it.country for it in genesis.parties} == {"ZZ"}


@pytest.mark.parametrize("rules", [4, 9])
def test_an_empty_genesis_of_schema_2_has_pakistans_policies_and_country(rules):
    genesis = genesis_of("schema=2", f"genesis.rules_version={rules}")
    assert genesis.policies.programme_cap_cents == 2_000_000_000_00
    assert genesis.policies.ncb_share_e4 == 5_000
    assert {party.country for party in genesis.parties} == {"PK"}
