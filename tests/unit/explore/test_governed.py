"""Small markets in which a contract governs series."""

from pathlib import Path

import pytest

from chainsim.api.sweep_plan import Plan, job_for
from chainsim.explore.generate.market.governed import with_governed_series
from chainsim.explore.generate.market.ledger import ledger, seeded
from chainsim.explore.generate.market.small_market import few_deals, small_market
from chainsim.explore.sweep import ledger_run
from chainsim.explore.sweep.ledger_run import run_on_ledger, run_probed
from chainsim.explore.sweep.outcome import Found
from chainsim.explore.sweep.strategies import scenario_of
from chainsim.simulation.patching import swapped
from scenarios.loader import load
from scenarios.market.genesis import cheap_genesis

pytestmark = pytest.mark.slow

BASE = load("explore-money")


def test_small_markets_govern_tokens_and_the_bonds_of_the_state_and_of_others():
    drawn = set()
    for seed in range(60):
        genesis = cheap_genesis(with_governed_series(few_deals(seeded(BASE, seed)), BASE))
        governed = (series for series in genesis.series if series.contract)
        drawn |= {(each.is_token, each.id in genesis.outside_programme) for each in governed}
    assert drawn == {(True, True), (False, True), (False, False)}


def test_governed_market_calls_its_contract_and_its_saved_script_repeats_it():
    seed = next(
        n for n in range(20) if with_governed_series(small_market(seeded(BASE, n)), BASE).contracts
    )
    first = run_probed(BASE, seed)
    assert first.found == ()
    assert {"tx:PAY_DUE", "tx:CONTRACT_CALL"} <= set(first.coverage)
    with swapped((ledger_run, "unexpected_violations", lambda *_: (Found("any", "money", ""),))):
        text = run_probed(BASE, seed).scenario
    # A sweep reads the script back without importing any code that its base doesn't name.
    job = job_for(BASE, Plan(first=0, last=1, strategy="swarm", out=Path()), fixed_size=False)
    saved = scenario_of(job, seed, text)
    assert run_on_ledger(ledger(saved, seed)).digest == first.digest
