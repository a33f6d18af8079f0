"""Tokens and private bonds in a run: their rows and values, and their place outside the cap."""

from decimal import Decimal

import pytest

import chainsim
from chainsim.contracts import Contract, Money, call
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text


class Mint(Contract):
    @call
    def issue(self, amounts: list[Money]) -> None:
        for amount in amounts:
            self.mint(amount, to="ann")

    @call
    def retire(self, amount: Money) -> None:
        self.burn(self.reserve(amount))


MARKET = f"""
schema = 6
name = "tokens"
duration = "9s"
validators = 4
consensus.signatures = "fast"
calendar = {{ start = 2027-03-01, day = "10s" }}
contracts.mint.code = "{__name__}:Mint"
STEPS
[genesis]
include = "none"
currencies = ["USD"]
policies.programme_cap = "10000 USD"
parties = [
  {{ id = "ministry", role = "ministry" }},
  {{ id = "central-bank", role = "central-bank" }},
  {{ id = "vault", role = "vault" }},
  {{ id = "dealer", role = "bank" }},
  {{ id = "ann", role = "bank", balance = ["2.000 GOLD-FUND", "50000 USD NOTE"] }},
]

[[genesis.series]]
id = "GOLD-FUND"
instrument = "token"
contract = "mint"
issuer_account = "dealer/cash"

[[genesis.series]]
id = "NOTE"
instrument = "bond"
contract = "mint"
issuer_account = "dealer/cash"
maturity_date = 2030-03-01

[[genesis.series]]
id = "STATE"
instrument = "bond"
contract = "mint"
maturity_date = 2030-03-01
"""
STEPS = """
[[steps]]
at = "2s"
call = "mint.issue(amounts=['100.000 GOLD-FUND', '7000 USD STATE'])"
by = "ministry"
cosigner = "central-bank"

[[steps]]
at = "3s"
call = "mint.retire(amount='0.5 GOLD-FUND')"
by = "ann"

[[steps]]
at = "4s"
fix = "GOLD-FUND"
price = 150
"""


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tokens")
    (folder / "tokens.toml").write_text(MARKET.replace("STEPS", STEPS))
    return chainsim.run(folder / "tokens.toml", out=folder)


def test_each_mint_and_burn_is_a_row_of_the_settlements(run):
    assert run.ok
    rows = [(row["kind"], row["series"], row["quantity_major"]) for row in run.settlements.rows()]
    assert sorted(rows) == [
        ("burn", "GOLD-FUND", Decimal("0.5")),
        ("mint", "GOLD-FUND", 100),
        ("mint", "STATE", 7000),
    ]


def test_token_has_a_value_that_is_not_compared_with_the_cap(run):
    programme = run.chain.programme()
    fund = programme.tokens[0]
    assert (fund.unit, fund.outstanding.major, fund.holders) == ("units", Decimal("101.5"), 1)
    assert fund.value.market_value.major == 15_225
    assert programme.outside == ("GOLD-FUND", "NOTE")
    totals = programme.cap_used, programme.market_value, programme.value_peak.value
    assert [total.major for total in totals] == [7000] * 3


@pytest.mark.parametrize(
    ("verb", "step"),
    [
        ("issue", 'issue = "1.000 GOLD-FUND", to = "ann"'),
        ("issue", 'issue = "1000 USD NOTE", to = "ann", price = 100'),
        ("redeem", 'redeem = "1.000 GOLD-FUND", from = "ann"'),
        ("attest", 'attest = "1.000 GOLD-FUND", by = "vault"'),
    ],
)
def test_verbs_of_the_state_refuse_a_token_or_private_bond(verb, step):
    with pytest.raises(ScenarioErrors) as raised:
        load_text(MARKET.replace("STEPS", f'steps = [{{ at = "2s", {step} }}]'), "tokens")
    assert [error.path for error in raised.value.errors] == [f"steps[0].{verb}"]
