"""Checks ``consensus.leaders``: the protocol must follow it, and each entry must name somebody."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from consensus.common.replica import Replica
from consensus.errors import ConfigurationError
from consensus.protocol import find_protocol, is_external
from scenarios.errors import ScenarioError, quoted, unknown
from scenarios.market.committee import leaders_picked
from scenarios.market.genesis_merge import merged
from scenarios.market.node_groups import ALL_VALIDATORS, group_selectors
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.schema import Scenario, declared, seats
from scenarios.syntax.conversion import whole

PATH: Final = "consensus.leaders"
SELECTORS: Final = ("role:", "city:", "owner:", ALL_VALIDATORS)


def leader_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report a list of leaders that can't be followed."""
    entries = scenario.consensus.leaders
    if entries is None or not whole((entries, scenario.validators, scenario.observers)):
        return
    if reason := _why_protocol_ignores_list(scenario):
        yield ScenarioError(PATH, f'{reason}; remove the list, or set protocol = "pbft" or "qbft"')
        return
    if not entries:
        yield ScenarioError(PATH, "expected at least one validator; without the list, all may lead")
    # Any party may be admitted later, also by a command that is typed into a running network.
    candidates = [node.id for node in all_ledger_nodes(scenario)]
    candidates += [party.id for party in merged(scenario).parties]
    for index, entry in enumerate(entries):
        path = f"{PATH}[{index}]"
        if entry.startswith(SELECTORS):
            if not leaders_picked(scenario, entry):
                yield ScenarioError(path, _picks_nobody(scenario, entry))
        elif entry == "primary" or ":" in entry:
            yield ScenarioError(
                path, f"expected an id, role:ROLE, city:CITY or owner:NAME, got {quoted(entry)}"
            )
        else:
            yield from unknown(path, "validator", entry, candidates)


def _picks_nobody(scenario: Scenario, entry: str) -> str:
    kind = entry.partition(":")[0]
    selectors = (selector for node in seats(scenario) for selector in group_selectors(node))
    valid = dict.fromkeys(selector for selector in selectors if selector.startswith(kind))
    return (
        f"{quoted(entry)} picks none of the first validators; use one of {', '.join(valid)}, "
        "or name a later validator by its id"
    )


def _why_protocol_ignores_list(scenario: Scenario) -> str:
    """The reason why the scenario's protocol would not follow the list; empty if it does."""
    name, declaration = scenario.consensus.protocol, declared(scenario)
    if name == "raft":
        return "Raft must be free to elect any validator whose log is up to date"
    if not is_external(name):
        try:
            factory = find_protocol(name)
        except ConfigurationError:
            return ""  # The check of the protocol reports this.
        is_subclass = isinstance(factory, type) and issubclass(factory, Replica)
        if is_subclass or declaration.speaks_pbft_or_qbft:
            return ""
    return "this protocol chooses its leaders in its own code"
