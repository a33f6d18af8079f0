"""The conditions under which a workload can send urgent payments."""

from __future__ import annotations

from collections.abc import Iterator

from nodes.ledger.rules import RuleSet
from scenarios.errors import ScenarioError
from scenarios.workload.base import Context


def urgency_problems(path: str, context: Context, *, has_queue: bool) -> Iterator[ScenarioError]:
    """Yield the reasons why the payments that ``path`` marks can't be urgent."""
    if not has_queue:
        yield ScenarioError(path, "only queued payments can be urgent: set queue = true")
    if not context.genesis.rules.urgent_payments:
        version = RuleSet.urgent_payments.since
        yield ScenarioError(path, f"urgent payments need genesis.rules_version = {version}")
