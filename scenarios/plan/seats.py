"""Predicts the validator sets of a run, for code that must know them before it starts.

A *seat* is a place in the validator set. Some faults add or remove validators, and so do the
*verbs* (scenario actions) ``admit``, ``expel`` and ``revoke``. A ``Register`` models who has a seat
or a licence. Entering the planned changes into it, one by one, gives each later validator set.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from nodes.ledger.transactions import ValidatorUpdate
from scenarios.derived_facts import seats
from scenarios.plan.context import cheap_context, fault_changes
from scenarios.plan.newcomers import governance_verbs
from scenarios.schema import Scenario
from scenarios.verbs.register import PlannedChange, Register
from scenarios.workload.verbs import planner_after


class PlannedCommittee(NamedTuple):
    """A validator set, and the change that creates it; None for the first set."""

    members: tuple[str, ...]
    change: PlannedChange | None = None


def has_seat_verbs(scenario: Scenario) -> bool:
    """Whether a verb may change the validators. Planning the seats then needs a valid genesis."""
    return any(verb.admit or verb.expel or verb.revoke for verb in governance_verbs(scenario))


def planned_register(scenario: Scenario) -> tuple[Register, list[PlannedChange]]:
    """The register at the start, and its planned changes of licences and seats in order of time.

    If no verb changes seats, the genesis is not consulted. That keeps older scenario files valid.
    """
    if not has_seat_verbs(scenario):
        return Register(seat.id for seat in seats(scenario)), fault_changes(scenario)
    context = cheap_context(scenario)
    planner = planner_after(context, len(context.workloads))
    return Register.of(context.genesis), planner.governance.changes


def register_for_faults(scenario: Scenario) -> tuple[Register, list[PlannedChange]]:
    """Like ``planned_register``, but for faults that build a VALIDATOR_UPDATE and need its signers.

    If no verb changes seats, this assumes that every removal succeeds, and ignores revoked
    licences. Don't refine that: the signers would change, and saved failing runs would not replay
    exactly.
    """
    updates = [
        change for change in fault_changes(scenario) if isinstance(change.body, ValidatorUpdate)
    ]
    if updates and has_seat_verbs(scenario):
        return planned_register(scenario)
    return Register((seat.id for seat in seats(scenario)), fewest=0), updates


def planned_committees(scenario: Scenario) -> Iterator[PlannedCommittee]:
    """Yield the first validator set, and each different one that follows."""
    register, changes = planned_register(scenario)
    members = tuple(register.members)
    yield PlannedCommittee(members)
    for change in changes:
        register.enter(change.body)
        if tuple(register.members) != members:
            members = tuple(register.members)
            yield PlannedCommittee(members, change)
