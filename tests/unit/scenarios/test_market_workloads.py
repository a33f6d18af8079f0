"""The dvp, commodity and onboarding workloads, and genesis crowds."""

from typing import Any

import pytest

from chainsim.runs.build import build
from nodes.ledger.genesis import Genesis
from nodes.ledger.transactions import DvpPropose, decode
from scenarios.loader import ScenarioErrors, load_text
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import submissions
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.workload import Submission

BASE = """
name = "m"
duration = "80s"
validators = 4
[consensus]
signatures = "fast"
[calendar]
start = 2021-03-03
day = "20s"
[genesis]
include = "market"
"""
DAYS = """
[[workload]]
kind = "days"
pkr_per_usd = 157.1
"""
TRADES = """
[[workload]]
kind = "dvp"
rate = "2/s"
stop = "11s"
series = "PIB-5Y-05MAR2024"
between = ["exchange-a", "exchange-b", "bank-a"]
cancel_one_in = 4
"""
GOLD = """
[[genesis.series]]
id = "GOLD"
instrument = "commodity"
metal = "gold"
issue_date = 2021-03-03
denomination = "0.001 GOLD"
issuer_account = "mof/cash"
[[workload]]
kind = "commodity"
series = "GOLD"
account = "exchange-a/cash"
price = 272000
mint = "0.500 GOLD"
redeem = "0.100 GOLD"
"""
ONBOARDING = """
[[genesis.parties]]
id = "exchange-c"
role = "exchange"
licence = "NONE"
[[workload]]
kind = "onboarding"
clients = 2
"""


def plan(scenario: Scenario) -> list[Submission]:
    keys = Keys(scenario.seed, "fast")
    return list(submissions(scenario, make_genesis(scenario, keys), keys))


def codes(text: str) -> dict[str, dict[str, int]]:
    """Run a scenario, assert that it passes, and count receipts by type and code."""
    result = build(load_text(text)).run()
    assert result.ok, [check for check in result.checks if not check.ok]
    found: dict[str, dict[str, int]] = {}
    for block in result.chain:
        for receipt in block.receipts:
            by_code = found.setdefault(receipt.type, {})
            by_code[receipt.code] = by_code.get(receipt.code, 0) + 1
    return found


class TestDvp:
    @pytest.mark.slow
    def test_dvp_workload_cancels_every_nth_trade_and_settles_the_rest(self) -> None:
        found = codes(BASE + TRADES)
        assert found == {
            "DVP_PROPOSE": {"OK": 20},
            "DVP_ACCEPT": {"OK": 20},
            "DVP_SETTLE": {"OK": 15},
            "DVP_CANCEL": {"OK": 5},
        }

    @pytest.mark.slow
    @pytest.mark.parametrize(
        ("field", "last"),
        [("", "DVP_SETTLE"), ('step = "10ms"', "DVP_SETTLE"), ("queue = true", "DVP_MATCH")],
    )
    def test_dvp_without_stop_starts_only_trades_that_finish(self, field: str, last: str) -> None:
        load = TRADES.replace('stop = "11s"', field).replace("cancel_one_in = 4", "units = 1")
        found = codes(BASE.replace('"80s"', '"8s"') + load.replace("2/s", "10/s"))
        assert found["DVP_PROPOSE"] == found[last]

    def test_dvp_is_refused_if_no_trade_can_finish(self) -> None:
        with pytest.raises(ScenarioErrors, match="step: no trade can finish"):
            load_text(BASE + TRADES.replace('stop = "11s"', 'step = "40s"'))

    def test_dvp_plan_is_determined_by_the_seed(self) -> None:
        first, again = (load_text(BASE + TRADES, seed=seed) for seed in (7, 7))
        assert plan(first) == plan(again) != plan(load_text(BASE + TRADES, seed=8))

    def test_trade_sizes_and_prices_stay_within_their_bounds(self) -> None:
        unit = 10_000_000
        for submission in plan(load_text(BASE + TRADES + "lowest = 94\nhighest = 98")):
            transaction = decode(submission.operation)
            assert transaction is not None
            body = transaction.body
            if isinstance(body, DvpPropose):
                face, paid = body.delivery.amount.amount, body.payment.amount.amount
                assert unit <= face <= 10 * unit
                assert face % unit == 0
                assert 94 * face <= 100 * paid <= 98 * face
                assert submission.party != body.counterparty


@pytest.mark.slow
def test_commodity_workload_attests_mints_and_redeems_daily() -> None:
    found = codes(BASE + GOLD + DAYS)
    assert found["VAULT_ATTEST"] == found["COMMODITY_MINT"] == {"OK": 4}
    assert found["COMMODITY_REDEEM"] == {"OK": 4}


@pytest.mark.slow
def test_onboarding_licenses_a_new_exchange_and_registers_its_clients() -> None:
    found = codes(BASE + ONBOARDING)
    assert found["LICENCE_SET"] == {"OK": 3}
    assert found["PARTY_REGISTER"] == found["ACCOUNT_OPEN"] == {"OK": 2}
    assert "REGULATIONS_COMMENCE" not in found, "they are in force in this genesis"


CROWD = """
[[genesis.crowds]]
id = "crowd"
owner = "client-3"
custodian = "bank-a"
count = 12
balance = ["100000.00 PKR PIB-5Y-05MAR2024", "5.00 PKR"]
"""


def genesis(text: str) -> Genesis:
    scenario = load_text(BASE + text)
    return make_genesis(scenario, Keys(1, "fast"))


def test_crowd_expands_to_numbered_funded_accounts() -> None:
    made = genesis(CROWD)
    crowd = [account for account in made.accounts if account.id.startswith("crowd/")]
    assert [account.id for account in crowd[::11]] == ["crowd/00001", "crowd/00012"]
    assert {(a.owner, a.custodian) for a in crowd} == {("client-3", "bank-a")}
    held = [b.amount for b in made.balances if b.account == "crowd/00007"]
    assert held == [10_000_000, 500]
    assert made.problems() == []


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (CROWD.replace("client-3", "nobody"), 'genesis.crowds[0].owner: unknown party "nobody"'),
        (CROWD.replace("100000.00", "0.01"), "genesis.crowds[0].balance: not a multiple of the"),
        (CROWD.replace("count = 12\n", ""), "genesis.crowds[0].count: missing for the new crowd"),
        (TRADES.replace("bank-a", "bank-c"), 'workload[0].between[2]: "bank-c" has no account'),
        (TRADES.replace("PIB-5Y", "PIB-6Y"), 'workload[0].series: unknown series "PIB-6Y'),
        (TRADES + "lowest = 99\nhighest = 98", "workload[0].highest: `lowest` must be above zero"),
        (GOLD.replace('"gold"', '"GOLD"').replace('"0.500 GOLD"', "0"), "workload[0].mint"),
        (GOLD.replace('series = "GOLD"', 'series = "GOLD-B"'), "workload[0].series: unknown comm"),
        (
            ONBOARDING.replace("clients", 'exchanges = ["bank-a"]\nclients'),
            "workload[0].exchanges[0]",
        ),
        (ONBOARDING.replace("clients = 2", 'step = "20s"'), "workload[0].step: the last step"),
    ],
)
def test_invalid_crowd_or_market_workload_is_reported_with_its_path(text: str, error: str) -> None:
    with pytest.raises(ScenarioErrors) as caught:
        load_text(BASE + text)
    errors: list[Any] = [str(found) for found in caught.value.errors]
    assert any(found.startswith(error) for found in errors), errors
