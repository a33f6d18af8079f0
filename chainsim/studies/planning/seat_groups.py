"""Finds the groups of validators that are enough for a goal, such as halting the network.

``chainsim seats`` prints these groups, and ``chainsim designs`` compares them. A *seat* is a place
in the validator set.
"""

from collections.abc import Sequence

import msgspec

from chainsim.results.figures.validators.coalitions import (
    GROUPINGS,
    Coalition,
    require_correct_quorum,
    smallest,
)
from chainsim.support.exit_codes import Refused
from consensus.declaring.lookup import follows_own_leader_rule
from scenarios.derived_facts import protocol_declaration
from scenarios.plan.owners import named_owners
from scenarios.schema import Scenario, Validator


class SeatGroups(msgspec.Struct, frozen=True):
    """The fewest validators that reach a goal, and the smallest groups that have them."""

    validators: int
    by_role: tuple[Coalition, ...]
    by_city: tuple[Coalition, ...]
    by_owner: tuple[Coalition, ...]
    """Empty if no validator names an owner, since any ``validators`` of them would be a group."""


def require_known_rules(scenario: Scenario) -> None:
    """Raises ``Refused`` unless the quorum and the order of leaders are the usual ones."""
    require_correct_quorum(scenario, "seats")
    if follows_own_leader_rule(protocol_declaration(scenario)):
        raise Refused(
            f"seats assumes that leaders take turns, but {scenario.consensus.protocol} has its "
            "own order (follows_leader); use run with a crash fault, or a shipped protocol"
        )


def seat_groups(
    members: Sequence[Validator], needed: int, sufficient: Sequence[str] = ()
) -> SeatGroups:
    """The smallest groups that have ``needed`` validators, or that include all of the validators
    ``sufficient`` (such as all possible leaders)."""
    # The second way matters only if it takes fewer validators than the first.
    fewer = [member for member in members if member.id in sufficient and len(sufficient) < needed]

    def grouped_by(kind: str) -> tuple[Coalition, ...]:
        group_of = GROUPINGS[kind]
        return smallest(map(group_of, members), needed, list(map(group_of, fewer)))

    return SeatGroups(
        validators=len(fewer) or needed,
        by_role=grouped_by("role"),
        by_city=grouped_by("city"),
        by_owner=grouped_by("owner") if named_owners(members) else (),
    )
