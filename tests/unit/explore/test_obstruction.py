"""Runs whose deals are obstructed: the lost guards that they find, and how a failure repeats."""

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.market.ledger import as_script, seeded
from chainsim.explore.generate.market.market_rules import without_cap
from chainsim.explore.generate.market.small_market import few_deals
from chainsim.explore.sweep.ledger_run import run_obstructed, run_on_ledger
from chainsim.simulation.patching import swapped
from nodes.ledger.issuance import offer_settlement
from nodes.ledger.settlement import dvp, queue
from scenarios.loader import load, load_text, resolved_toml
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys
from scenarios.tables.genesis_spec import GenesisSpec

pytestmark = pytest.mark.slow

BASE = load("explore-money")


@pytest.mark.parametrize(
    ("feature", "module", "guard", "known_seed"),
    [
        ("commodities", offer_settlement, "check_backing", 0),
        ("subscriptions", offer_settlement, "check_supply", 19),
        ("trades", dvp, "check_not_frozen", 0),
        ("queues", queue, "check_licensed", 0),
    ],
)
def test_guard_that_a_settlement_has_lost_is_found_and_saved_as_a_script(
    feature, module, guard, known_seed
):
    base = replace(BASE, workload=(replace(BASE.workload[0], features=(feature,)),))
    with swapped((module, guard, lambda *_: None)):
        seeds = range(known_seed, known_seed + 30)
        failure = next(it for seed in seeds if (it := run_obstructed(base, seed)).found)
        saved = load_text(failure.scenario)
        assert run_on_ledger(saved).found == failure.found
    assert failure.found[0].kind == "money"
    assert run_on_ledger(saved).found == ()


def test_market_without_a_ministry_or_a_licensor_is_obstructed_without_an_alarm():
    market = replace(BASE.workload[0], features=("queues",))
    base = replace(BASE, genesis=GenesisSpec(include="cash"), workload=(market,))
    outcome = run_obstructed(base, 1)
    assert outcome.found == ()
    assert "tx:FREEZE" in outcome.coverage


def test_small_markets_have_other_weekends_cash_accounts_and_sometimes_no_cap():
    drawn = [make_genesis(few_deals(seeded(BASE, seed)), Keys(seed, "fast")) for seed in range(30)]
    assert {it.closed.weekend for it in drawn} >= {(5, 6), (4, 5), (4,)}
    assert {it.policies.has_cap for it in drawn} == {True, False}
    assert any(account.cash_account for it in drawn for account in it.accounts)


def test_script_of_a_market_under_the_latest_schema_keeps_its_genesis():
    base = replace(BASE, workload=(replace(BASE.workload[0], features=("trades",)),))
    for seed in range(8):
        drawn, keys = without_cap(few_deals(seeded(base, seed))), Keys(seed, "fast")
        saved = load_text(resolved_toml(as_script(drawn)))
        assert make_genesis(saved, keys) == make_genesis(drawn, keys)
