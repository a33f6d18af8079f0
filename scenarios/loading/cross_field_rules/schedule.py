"""Validates a scenario's ``[schedule]``, which runs a user's protocol without ledger and clients.

Its *steps* list each event of the run, such as a delivery, a time-out or a restart. A Byzantine
validator has a *twin*, a second copy with which it can equivocate, whose name ends in ``TWIN``. It
can also forge a message (``Lie``), or restart without its disk (``amnesia``).
"""

from collections.abc import Iterator

from msgspec.structs import replace

from consensus.declaring.lookup import is_external
from consensus.types import TWIN, max_byzantine
from scenarios.derived_facts import protocol_declaration, seats
from scenarios.errors import ScenarioError, unknown
from scenarios.schema import Scenario
from scenarios.syntax.conversion import is_fully_converted
from scenarios.tables.expect_spec import Expect
from scenarios.tables.schedule_spec import Deliver, Lie, Reboot, Reset, Step


def schedule_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report settings that can't be combined with a schedule, and steps with invalid nodes."""
    schedule = scenario.schedule
    # Values that failed to parse are reported elsewhere.
    if schedule is None or not is_fully_converted(
        (schedule, scenario.consensus.protocol, scenario.expect)
    ):
        return
    if not is_external(scenario.consensus.protocol):
        yield ScenarioError(
            "schedule", "needs a chainsim.Node or an external protocol as consensus.protocol"
        )
        return
    for field in ("workload", "faults"):
        if getattr(scenario, field):
            yield ScenarioError(field, "a run with [schedule] has only its steps; remove this")
    if scenario.expect.checks:
        problem = "a run with [schedule] has no ledger, so it can't apply your checks"
        yield ScenarioError("expect.checks", f"{problem}; remove them")
    # Such a run has no transaction to refuse, but its saved file states ``refusals``.
    rest = replace(scenario.expect, safety="holds", checks=None)
    if rest != Expect(refusals=rest.refusals):
        yield ScenarioError("expect", "a run with [schedule] judges only safety; remove the rest")

    ids = [validator.id for validator in seats(scenario)]
    for id_ in schedule.byzantine:
        yield from unknown("schedule.byzantine", "validator", id_, ids)
    tolerated = max_byzantine(max(1, len(ids)), protocol_declaration(scenario).fault_bound)
    if len(set(schedule.byzantine)) > tolerated:
        limit = f"with {len(ids)} validators, the protocol tolerates {tolerated} Byzantine"
        yield ScenarioError("schedule.byzantine", f"{limit}; remove the others")

    names = [*ids, *(id_ + TWIN for id_ in schedule.byzantine)]
    for number, step in enumerate(schedule.steps):
        path = f"schedule.steps[{number}]"
        for name in nodes_in(step):
            yield from unknown(path, "node", name, names)
        if needs_byzantine(step) and step.node.removesuffix(TWIN) not in schedule.byzantine:
            yield ScenarioError(path, f'needs a Byzantine node; list "{step.node}" in byzantine')


def needs_byzantine(step: Step) -> bool:
    """Whether only a Byzantine node can take the step."""
    return isinstance(step, Lie) or (isinstance(step, Reboot) and step.amnesia)


def nodes_in(step: Step) -> list[str]:
    """The names of all nodes that a step mentions."""
    names = [step.node]
    if isinstance(step, Reset):
        names.append(step.peer)
    if isinstance(step, Deliver | Lie):
        names.append(step.message.from_)
    if isinstance(step, Lie):
        names += [change.like.from_ for change in step.changes if change.like]
    return names
