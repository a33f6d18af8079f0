"""Verbs that name an account: which accounts exist, and where the cash of a deal goes."""

import pytest

import chainsim
from tests.simulation.steps.second_accounts import as_stored
from tests.simulation.steps.verb_market import market

pytestmark = pytest.mark.slow

OPEN = 'at = "20s", tx = "ACCOUNT_OPEN", expect_code = "OK"'


def balances(steps, accounts=(), **settings):
    """Ida's and Ann's balances in major units, after steps that must all succeed.

    The scenario is that of a stored run. `test_deal_cash.py` tests which guesses are refused."""
    document = market(f'duration = "2m"\nsteps = [{steps}]') | {"schema": 6} | settings
    document["genesis"]["accounts"] = [{"owner": "ida", **account} for account in accounts]
    run = chainsim.run(as_stored(document))
    run.check()
    rows = zip(*(run.balances[key] for key in ("account", "asset", "amount_minor")), strict=True)
    return {
        (account, asset): minor // 100
        for account, asset, minor in rows
        if minor and account.startswith(("ida/", "ann/"))
    }


def test_a_new_account_at_another_custodian_pays_and_is_paid_after_a_revocation():
    steps = f"""
      {{ at = "5s", revoke = "bourse" }},
      {{ {OPEN}, from = "north", cosigners = ["ida"], body = {{ id = "ida/new", owner = "ida" }} }},
      {{ at = "30s", pay = "1000 USD", from = "ida", to = "ida/new" }},
      {{ issue = "300 USD BOND", to = "ida/new" }},
      {{ sell = "200 USD BOND", from = "ida/new", to = "south", for = "210 USD" }},
      {{ sell = "100 USD BOND", from = "south", to = "ida/new", for = "90 USD" }},
    """
    assert balances(steps) == {("ida/new", "USD"): 820, ("ida/new", "BOND"): 200}


@pytest.mark.parametrize(
    ("custodian", "further", "paid", "total"),
    [
        ("bourse", None, "ida/cash", 1090),
        ("", None, "ida/cash", 1090),
        ("north", None, "ida/cash", 1090),
        ("north", {"custodian": "north", "balance": ["5 USD"]}, "ida/other", 95),
        ("north", {"custodian": "west", "balance": ["5 USD"]}, "ida/cash", 1090),
    ],
)
def test_the_price_goes_to_the_named_accounts_custodian_only_if_the_owner_has_cash_there(
    custodian, further, paid, total
):
    accounts = [{"id": "ida/safe", "balance": ["100 USD BOND"]}]
    if custodian:
        accounts[0]["custodian"] = custodian
    if further:
        accounts.append({"id": "ida/other", **further})
    sale = '{ sell = "100 USD BOND", from = "ida/safe", to = "south", for = "90 USD" }'
    assert balances(sale, accounts)[paid, "USD"] == total


def test_a_verb_names_a_further_account_of_an_onboarded_party_whose_name_keeps_its_meaning():
    steps = f"""
      {{ at = "1s", onboard = "ann", by = "bourse" }},
      {{ pay = "500 USD", from = "north", to = "ann" }},
      {{ {OPEN}, from = "west", cosigners = ["ann"], body = {{ id = "ann/new", owner = "ann" }} }},
      {{ at = "30s", pay = "200 USD", from = "ann", to = "ann/new" }},
    """
    expected = {("ida/cash", "USD"): 1000, ("ann/cash", "USD"): 300, ("ann/new", "USD"): 200}
    assert balances(steps) == expected


SAFE = [{"id": "ida/safe", "custodian": "north", "balance": ["100 USD BOND"]}]
STEPS = {
    "sell": 'sell = "100 USD BOND", from = "ida/safe", to = "south", for = "90 USD"',
    "buy": 'issue = "100 USD BOND", to = "ida/safe"',
    "deposit": 'pay = "20 USD", from = "south", to = "ida/safe"',
    "mint": 'issue = "150 USD", to = "ida/safe"',
    "spend": 'pay = "30 USD", from = "ida/safe", to = "south"',
    "typed-spend": 'pay = "30 USD", from = "ida/safe", to = "south", typed = true, wait = false, '
    'expect_code = "any"',
    "raw-mint": 'from = "cb", tx = "CASH_MINT", body = {account = "ida/safe", amount = "150 USD"}',
    "suspend": 'suspend = "bourse"',
    # Only a new account releases an investor from a custodian that has no licence.
    "rehouse": 'from = "north", tx = "ACCOUNT_OPEN", cosigners = ["ida"], '
    'body = { id = "ida/new", owner = "ida" }',
    "license": 'license = "bourse"',
    "freeze": 'freeze = "ida/cash"',
    "unfreeze": 'unfreeze = "ida/cash"',
}


def cash_after(script, **settings):
    """The cash in Ida's usual account and in her securities account."""
    steps = (f'{{ at = "{5 * n}s", {STEPS[word]} }}' for n, word in enumerate(script.split(), 1))
    held = balances(", ".join(steps), SAFE, **settings)
    return held["ida/cash", "USD"], held.get(("ida/safe", "USD"), 0)


@pytest.mark.parametrize(
    ("script", "usual", "named"),
    [
        ("buy", 900, 0),
        ("sell buy", 990, 0),
        ("mint buy", 1000, 50),
        ("raw-mint buy", 1000, 50),
        ("buy raw-mint spend", 900, 120),
        ("sell deposit", 1090, 20),
        ("sell spend", 1000, 60),
        ("sell typed-spend", 1090, 0),
        ("sell deposit buy", 1000, 10),
        ("suspend rehouse sell", 1000, 90),
        ("suspend license sell", 1090, 0),
        ("sell suspend", 1090, 0),
        ("freeze sell", 1000, 90),
        ("freeze unfreeze sell", 1090, 0),
    ],
)
def test_a_deal_uses_a_securities_account_for_cash_only_if_the_plan_needs_it(script, usual, named):
    assert cash_after(script) == (usual, named)
