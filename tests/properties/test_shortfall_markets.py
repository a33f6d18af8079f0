"""Generated shortfalls and halts raise no alarm, and the ledger never overstates a vault's stock.

The vaults crash and a validator censors them. The true stock comes from the plan's last count and
the redemptions on the chain, without the audit.
"""

from collections import Counter

import pytest

from chainsim.runs.build import build
from nodes.ledger import transactions as tx
from nodes.ledger.execution import Ledger
from nodes.ledger.store.kinds import ATTESTATION
from scenarios.loader import load
from scenarios.market.genesis import make_genesis
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.unit.scenarios.bare_market import plan

pytestmark = pytest.mark.slow

VAULTS = ["vault-a", "vault-b"]


def troubled_market(seed: int) -> Scenario:
    stream = Stream(seed, "troubled-market")
    faults = [
        f'{{kind="crash", node="{vault}", at="{stream.between(200, 4000)}ms", '
        f'for="{stream.between(100, 3000)}ms"}}'
        for vault in VAULTS
    ]
    faults.append(
        f'{{kind="byzantine", node="v0", behaviour="censor", clients={VAULTS}, '
        f'at="{stream.between(200, 4000)}ms"}}'
    )
    features = 'workload[0].features=["shortfalls", "halts"]'
    settings = [f"seed={seed}", features, "workload[0].cycles=4", f"faults=[{', '.join(faults)}]"]
    return load("explore-money", settings)


def last_counts(scenario: Scenario) -> dict[str, int]:
    """The sum of each series' stock and redemptions, by the last count that the plan has."""
    counts = []
    for submission in plan(scenario):
        sent = tx.decode(submission.operation)
        if sent and isinstance(sent.body, tx.VaultReport) and sent.body.amount is not None:
            counts.append(sent.body)
    counts.sort(key=lambda count: count.counted_us)
    return {count.series: count.amount + count.redeemed for count in counts}


def judged(seed: int) -> Counter[tuple[str, str]]:
    """Run and judge a seed's market, and count its receipts by type and code."""
    scenario = troubled_market(seed)
    result = build(scenario, memoise=True).run()
    assert result.exit_code == 0, f"seed {seed}"
    keys = Keys(scenario.seed, "fast")
    ledger = Ledger(make_genesis(scenario, keys), None, keys.scheme.verifier())
    seen, delivered = Counter(), Counter()
    previous_us = 0
    for block in result.chain:
        ledger.execute_block(block.header.height, previous_us, block.batch)
        previous_us = block.header.time_us
        for receipt in block.receipts:
            seen[receipt.type, receipt.code] += 1
            if receipt.type == "COMMODITY_REDEEM":
                for series, change in receipt.minted:
                    delivered[series] -= change
    for series, total in last_counts(scenario).items():
        stock = ledger.get(ATTESTATION, series)
        in_vault = max(0, total - delivered[series])
        assert stock is None or stock.fine_units <= in_vault, f"seed {seed}: {series}"
        seen["stock", "exact"] += stock is not None and stock.fine_units == in_vault
    return seen


@pytest.mark.parametrize("seeds", sized([range(4)], [range(n, n + 50) for n in (0, 50)]))
def test_ledger_never_overstates_the_stock_of_a_vault_that_crashes_or_is_censored(seeds):
    seen = sum(map(judged, seeds), Counter())
    assert seen["stock", "exact"]
    assert seen["COMMODITY_REDEEM", "E_BACKING"]
    assert any(code == "E_HALTED" for _, code in seen)
