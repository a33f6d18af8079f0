"""A small market for tests of obligations, and a payment that overdraws its account."""

from chainsim.results.figures.run_result import RunResult
from scenarios.loader import load_text
from scenarios.schema import Scenario

MARKET = """
schema = 6
name = "market"
duration = "30s"
validators = 4
calendar = { start = 2021-03-03, day = "5s" }
consensus.signatures = "fast"
genesis.include = "market"

[[workload]]
kind = "days"
start = "200ms"
count = 5
"""
OVERDRAWN = """
[[workload]]
kind = "script"

[[workload.steps]]
at = "1s"
from = "bank-a"
tx = "TRANSFER"
body = { source = "bank-a/cash", target = "bank-b/cash", amount = "900000000000.00 PKR" }
"""


def scenario(*settings: str, more: str = "") -> Scenario:
    return load_text(MARKET + more, "market", settings)


def totals(result: RunResult) -> list[tuple[str, str, int, int | None]]:
    return [(it.kind, it.outcome, it.count, it.amount) for it in result.obligations.totals]
