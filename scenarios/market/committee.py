"""The initial validator set (committee) of a scenario, and which of its members may lead.

It serves code that needs only quorums and leaders, and so avoids building keys and the genesis.
"""

from collections.abc import Iterable

from consensus.types import Committee, Member, NodeId
from scenarios.derived_facts import configured_fault_bound, seats
from scenarios.market.node_groups import ALL_VALIDATORS, group_selectors
from scenarios.schema import Scenario, Validator
from scenarios.syntax.conversion import entries


def keyless_committee(scenario: Scenario) -> Committee:
    """The committee of the scenario's genesis, with empty public keys."""
    members = (Member(validator.id, b"") for validator in seats(scenario))
    return Committee(0, members, configured_fault_bound(scenario), listed_leaders(scenario))


def listed_leaders(scenario: Scenario) -> tuple[NodeId, ...]:
    """The ids that ``consensus.leaders`` stands for, in the order of their turns; empty if the
    scenario has no such list. A validator that is listed twice keeps its first place.

    Selectors pick among the first validators, because the list is part of the genesis, which must
    not change when a user adds a validator to a running network."""
    listed: list[NodeId] = []
    for _, entry in entries("leaders", scenario.consensus.leaders or (), str):
        listed += leaders_picked(seats(scenario), entry)
    return tuple(dict.fromkeys(listed))


def leaders_picked(validators: Iterable[Validator], entry: str) -> list[NodeId]:
    """The ids that one entry of a list of leaders stands for. A selector, such as ``role:bank``,
    picks among ``validators``."""
    if ":" not in entry:
        return [entry]
    return [
        validator.id
        for validator in validators
        if entry in (ALL_VALIDATORS, *group_selectors(validator))
    ]
