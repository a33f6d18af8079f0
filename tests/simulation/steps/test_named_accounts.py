"""Verbs that name an account: which accounts exist, and where the cash of a deal goes."""

import pytest

import chainsim
from tests.simulation.steps.verb_market import market

OPEN = 'at = "20s", tx = "ACCOUNT_OPEN", expect_code = "OK"'


def balances(steps, accounts=()):
    """Ida's and Ann's balances in major units, after steps that must all succeed."""
    document = market(f'duration = "2m"\nsteps = [{steps}]') | {"schema": 6}
    document["genesis"]["accounts"] = [{"owner": "ida", **account} for account in accounts]
    run = chainsim.run(chainsim.load(document))
    assert run.ok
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
        ("north", None, "ida/safe", 90),
        ("north", {"custodian": "north", "balance": ["5 USD"]}, "ida/other", 95),
        ("north", {"custodian": "west", "balance": ["5 USD"]}, "ida/safe", 90),
    ],
)
def test_the_price_goes_to_the_cash_at_the_named_accounts_custodian(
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
