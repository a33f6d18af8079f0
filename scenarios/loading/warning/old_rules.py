"""Warns of scripted transactions that need a later version of the ledger's rules than is in force.

A chain starts under one version, and the transaction RULES_UPGRADE raises it.
"""

from collections.abc import Iterator

from nodes.ledger.outcomes.later_rules import refusals
from nodes.ledger.transactions import RulesUpgrade, decode
from nodes.ledger.values.codes import OK
from nodes.ledger.versions import LATEST_RULES
from scenarios.market.genesis import cheap_keys, make_genesis, rules_version
from scenarios.plan.submissions import context_of
from scenarios.schema import Scenario
from scenarios.workload.market import Market
from scenarios.workload.script import Script


def upgrade_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield a warning for the first step that needs each version which is not in force by then."""
    version, keys = rules_version(scenario), cheap_keys(scenario)
    if version == LATEST_RULES or any(isinstance(load, Market) for load in scenario.workload):
        return  # a `market` workload generates its own upgrades
    if not any(isinstance(load, Script) for load in scenario.workload):
        return
    genesis = make_genesis(scenario, keys)
    steps = (
        (step, index)
        for index, script in enumerate(scenario.workload)
        if isinstance(script, Script)
        for step in script.submissions(context_of(scenario, genesis, keys, index))
    )
    for step, index in sorted(steps, key=lambda pair: pair[0].at_us):
        if step.expect_code not in ("", OK) or not (sent := decode(step.operation)):
            continue
        needed = max((since for since, _ in refusals(genesis, step.party, sent)), default=0)
        if needed > version:
            yield (
                f"workload[{index}].{step.path}: this {step.type} of {step.party} needs rules "
                f"version {needed}; set genesis.rules_version = {needed}, or send RULES_UPGRADE "
                f"with version = {needed} before it"
            )
        # Raising the version to `needed` keeps later steps from repeating the warning.
        version = max(version, sent.body.version if isinstance(sent.body, RulesUpgrade) else needed)
