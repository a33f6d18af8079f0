"""The groups that a node belongs to: its role, its city and its owner."""

from __future__ import annotations

from typing import Final

from scenarios.schema import Validator

OWNER: Final = "owner:"
ALL_VALIDATORS: Final = "all:validators"


def owner_of(validator: Validator) -> str:
    """A validator without an ``owner`` is its own, and so also owns those that name its id."""
    return validator.owner or validator.id


def group_selectors(node: Validator) -> tuple[str, str, str]:
    """The selectors of a node's role, city and owner."""
    return f"role:{node.role}", f"city:{node.city}", f"{OWNER}{owner_of(node)}"
