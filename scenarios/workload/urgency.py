"""Validates urgent payments, for the workloads ``transfers`` and ``log``.

An urgent payment goes ahead of its payer's ordinary ones in the ledger's queue. It needs that
queue, and a version of the ledger's rules that knows urgency.
"""

from collections.abc import Iterator

from nodes.ledger.rules import RuleSet
from scenarios.errors import ScenarioError
from scenarios.workload.base import Context


def urgency_problems(path: str, context: Context, *, has_queue: bool) -> Iterator[ScenarioError]:
    """Yield the reasons why payments can't be urgent, as errors at the scenario field ``path``."""
    if not has_queue:
        yield ScenarioError(path, "only queued payments can be urgent: set queue = true")
    if not context.genesis.rules.urgent_payments:
        version = RuleSet.urgent_payments.since
        yield ScenarioError(path, f"urgent payments need genesis.rules_version = {version}")
