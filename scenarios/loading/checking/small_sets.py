"""Finds the admissions to a network of one or two validators that the ledger's rules refuse.

Before version 12, every change of the validator set had to leave four members.
"""

from collections.abc import Iterator

from nodes.ledger.governance.validators import FEWEST
from nodes.ledger.rules import RuleSet
from scenarios.errors import ScenarioError
from scenarios.market.genesis import rules_version
from scenarios.plan.newcomers import governance_verbs
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario


def growth_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report the first ``admit`` of a valid scenario that is expected to succeed, but can't."""
    version, needed = rules_version(scenario), RuleSet.small_sets_grow.since
    if version >= needed or len(scenario.validators) + 1 >= FEWEST:
        return
    if not any(verb.admit for verb in governance_verbs(scenario)):
        return
    for step in plan_of(scenario):
        if step.type == "RULES_UPGRADE":
            return
        if step.verb and step.verb.spec.admit and step.verb.spec.expect_code is None:
            problem = f"one or two validators can admit another only from rules version {needed} on"
            yield ScenarioError(
                f"{step.path}.admit", f"{problem}; set genesis.rules_version = {needed}"
            )
            return
