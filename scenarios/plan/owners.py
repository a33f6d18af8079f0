"""The owners of validators, for expectations, ``seats`` and the selector ``owner:NAME``."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from scenarios.faults.membership import AddValidator
from scenarios.schema import Scenario, Validator, followers, seats
from scenarios.syntax.conversion import entries

OWNER: Final = "owner:"
ALL_VALIDATORS: Final = "all:validators"


def owner_of(validator: Validator) -> str:
    """A validator without an ``owner`` is its own, and so also owns those that name its id."""
    return validator.owner or validator.id


def named_owners(validators: Iterable[Validator]) -> set[str]:
    """The owners that some validator names, as opposed to validators that only own themselves."""
    return {validator.owner for validator in validators if validator.owner}


def owners(scenario: Scenario) -> dict[str, list[str]]:
    """Map each owner to its validators, including the observers that a fault makes validators."""
    added = {fault.node for _, fault in entries("faults", scenario.faults, AddValidator)}
    joining = (observer for observer in followers(scenario) if observer.id in added)
    ids_of: dict[str, list[str]] = {}
    for validator in (*seats(scenario), *joining):
        ids_of.setdefault(owner_of(validator), []).append(validator.id)
    return ids_of
