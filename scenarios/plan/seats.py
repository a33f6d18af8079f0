"""Predicts the validator sets and the changes of consensus settings of a run, before it starts.

A *seat* is a place in the validator set. Some faults add or remove validators, and so do the
*verbs* (scenario actions) ``admit``, ``expel`` and ``revoke``. A ``Register`` models who has a seat
or a licence. Entering the planned changes into it, one by one, gives each later validator set. A
*retuning* is a change of the consensus settings, by the verb ``configure`` or by a script.
"""

from collections.abc import Iterator
from operator import attrgetter
from typing import NamedTuple

from msgspec.structs import replace

from consensus.settings import Settings
from nodes.ledger.transactions import SettingsUpdate, ValidatorUpdate, decode_body
from nodes.ledger.values.codes import E_DEADLINE, OK
from scenarios.derived_facts import seats
from scenarios.plan.context import cheap_context, fault_changes
from scenarios.plan.newcomers import governance_verbs
from scenarios.schema import Scenario
from scenarios.verbs.register import PlannedChange, Register
from scenarios.verbs.spec import ANY_CODE
from scenarios.workload.base import Workload
from scenarios.workload.script import Script
from scenarios.workload.verbs import Verbs, planner_after


class PlannedCommittee(NamedTuple):
    """A validator set, and the change that creates it; None for the first set."""

    members: tuple[str, ...]
    change: PlannedChange | None = None


class PlannedRetuning(NamedTuple):
    """A change of consensus settings that a verb or a script plans."""

    at_us: int
    path: str
    """The place of the settings in the file, such as ``workload[0].steps[2].configure``."""
    sent: Settings
    """The settings in its transaction."""
    written: Settings
    """The same, but with ``leaders`` as the file has them, which may be selectors."""
    may_succeed: bool = True
    """False if the verb expects the ledger to refuse it."""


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


def planned_retunings(scenario: Scenario) -> list[PlannedRetuning]:
    """The changes of consensus settings that a valid scenario plans, in order of time."""
    retunings = []
    for index, workload in enumerate(scenario.workload):
        if not _changes_settings(workload):
            continue
        for step in workload.submissions(cheap_context(scenario, index)):
            if step.type != "SETTINGS_UPDATE":
                continue
            body, path = decode_body(step.operation), f"workload[{index}].{step.path}"
            if step.verb and (verb := step.verb.spec.configure):
                # A value out of range makes the transaction unreadable. Validation reports it.
                sent = body.settings if isinstance(body, SettingsUpdate) else verb.settings
                written = replace(sent, leaders=verb.settings.leaders)
                may_succeed = step.verb.spec.expect_code in (None, "", OK, ANY_CODE, E_DEADLINE)
                retunings.append(
                    PlannedRetuning(step.at_us, f"{path}.configure", sent, written, may_succeed)
                )
            elif isinstance(body, SettingsUpdate) and step.expect_code in ("", OK, ANY_CODE):
                sent = body.settings
                retunings.append(PlannedRetuning(step.at_us, f"{path}.body.settings", sent, sent))
    return sorted(retunings, key=attrgetter("at_us"))


def _changes_settings(workload: Workload) -> bool:
    if isinstance(workload, Script):
        return any(step.tx == "SETTINGS_UPDATE" for step in workload.steps)
    return isinstance(workload, Verbs) and any(verb.configure for verb in workload.steps)
