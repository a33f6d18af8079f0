"""The groups that a node belongs to: its role, its city and its owner.

A scenario names a group by a *selector*, such as ``city:dubai``, to aim a fault at all its nodes.
"""

from typing import Final

from scenarios.schema import Validator

OWNER: Final = "owner:"
ALL_VALIDATORS: Final = "all:validators"


def owner_of(validator: Validator) -> str:
    """A validator's ``owner``, or else its own id, which other validators may name as their
    owner."""
    return validator.owner or validator.id


def group_selectors(node: Validator) -> tuple[str, str, str]:
    """The selectors of a node's role, city and owner."""
    return f"role:{node.role}", f"city:{node.city}", f"{OWNER}{owner_of(node)}"
