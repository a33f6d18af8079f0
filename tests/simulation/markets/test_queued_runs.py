"""Whole runs with queued payments and matched trades: their obligations, summary and export."""

from collections import Counter
from pathlib import Path

import pytest

from chainsim.chain.entries import read_chain
from chainsim.results.storage import run_folder
from chainsim.results.values.money.market import Liquidity
from chainsim.results.values.summary import from_json, to_json
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import run_recorded
from scenarios.loader import load
from tests.simulation.settlements.obligations_market import OVERDRAWN, scenario, totals

pytestmark = pytest.mark.slow

QUEUED = OVERDRAWN.replace("TRANSFER", "PAYMENT_QUEUE")


def test_gridlock_scenario_reports_liquidity_and_obligations_and_exports_entries_in_order(
    tmp_path: Path,
) -> None:
    summary = from_json(to_json(run_recorded(load("gridlock"), tmp_path, "off")).encode())
    queues, owed = summary.settlement.queues, summary.settlement.obligations
    assert queues
    assert queues.liquidity == {"PKR": Liquidity(settled=24_000, used=2_000, offsets=1)}
    assert [(it.kind, it.outcome, it.count) for it in owed.totals] == [
        ("payment", "failed", 1),
        ("payment", "on-time", 3),
        ("trade", "on-time", 1),
        ("payment", "void", 1),
    ]
    types = [it.type for it in read_chain(Path(summary.run_dir) / run_folder.CHAIN).entries]
    assert types[2:4] == ["PAYMENT_QUEUE", "NETTING"]
    assert types.index("CASH_MINT") < types.index("DVP_SETTLE")
    assert Counter(types)["PAYMENT_SETTLE"] == 3


def test_payment_that_stays_queued_is_unpaid_and_not_final_by_its_value_date() -> None:
    result = build(scenario("workload[0].count=2", more=QUEUED)).run()
    assert totals(result) == [("payment", "unpaid", 1, 90_000_000_000_000)]
    assert (result.value_date.total, result.value_date.unsettled) == (1, 1)


def test_payment_that_the_queue_refuses_counts_as_refused() -> None:
    refused = QUEUED.replace('from = "bank-a"', 'from = "bank-b"')
    result = build(scenario("workload[0].count=2", more=refused)).run()
    assert (totals(result), result.value_date.total, result.value_date.refused) == ([], 1, 1)
