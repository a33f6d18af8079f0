"""Warns of values in a scenario that lose their effect because something else overrides them.

For example, a file that ``extends`` another may replace the validators that the other's faults
name, and ``genesis.balances`` overrides the balance that an account states.
"""

from collections.abc import Iterator
from typing import Any

from scenarios.loading.stage1_read.sources import Source
from scenarios.plan.clients import fault_selectors
from scenarios.schema import Scenario
from scenarios.syntax.overrides import Setting
from scenarios.syntax.raw import tables


def override_warnings(scenario: Scenario, source: Source) -> Iterator[str]:
    """Describe the faults that lost their node, and the opening balances without effect."""
    nodes = {node.id for node in (*scenario.validators, *scenario.observers)}
    for path, name in fault_selectors(scenario):
        if name not in nodes and name in source.defining(path).node_ids:
            yield (
                f'{path}: "{name}" was a node where this fault was written, but the nodes were '
                "replaced, so the fault hits only that party's client; write the faults again"
            )
    listed = {row.account for row in scenario.genesis.balances}
    for index, account in enumerate(scenario.genesis.accounts):
        path = f"genesis.accounts[{index}].balance"
        if account.balance is None or account.id not in listed:
            continue
        # A file may override its bases on purpose; a greater depth means a more distant base.
        if source.defining(path).depth <= source.defining("genesis.balances").depth:
            yield (
                f'{path} has no effect, because genesis.balances also lists "{account.id}"; '
                "change the amount there, or leave that row out"
            )


def lost_city_warnings(document: dict[str, Any], setting: Setting) -> Iterator[str]:
    """Warn if an override is about to replace validators that have cities with a number."""
    is_placed = any("city" in node for node in tables(document, "validators"))
    if setting.field == "validators" and setting.value.isdecimal() and is_placed:
        yield "validators=N discards names, roles and cities; run --validators N keeps them"
