"""Merges the transactions of all workloads and faults into one plan, ordered by time.

A *submission* (or *step*) is a planned transaction with its time and sender. A run hands each to
its sender's client when it is due. Its ``ordering`` says which earlier steps it must wait for.
"""

import datetime
import heapq
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from operator import attrgetter
from sys import intern
from typing import Final

import msgspec

from nodes.ledger.genesis import Genesis
from nodes.ledger.transactions import DvpPropose, LicenceSet
from nodes.ledger.values.records import EXCHANGE, LICENSOR
from scenarios.errors import ScenarioError, did_you_mean
from scenarios.faults.membership import RevokeLicence
from scenarios.market.genesis import cheap_keys, make_genesis
from scenarios.plan.context import context_of as context_of  # noqa: PLC0414
from scenarios.plan.context import fault_changes
from scenarios.plan.easing import with_easings_announced
from scenarios.plan.fallback import paid_by_fallback
from scenarios.plan.membership import membership_changes
from scenarios.plan.newcomers import newcomers
from scenarios.plan.opposition import as_signed
from scenarios.plan.order import body_of, phase_of
from scenarios.plan.unordered import earlier_ordering
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.tables.genesis_spec import plain_role
from scenarios.workload.auction import Auction
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.script import Script
from scenarios.workload.verbs import Verbs

_AT: Final = attrgetter("at_us")


def submissions(scenario: Scenario, genesis: Genesis, keys: Keys) -> Iterator[Submission]:
    """Yield all planned submissions in time order. Those of the same time are sorted by
    ``phase_of``, which puts a day's opening first, and then by workload."""
    plans = workload_plans(scenario, genesis, keys)
    validators = genesis.committee.ids
    for index, workload in enumerate(scenario.workload):
        if isinstance(workload, Script | Verbs):
            # Members of a Byzantine coalition won't sign the removal of one of their own.
            plans[index] = (as_signed(scenario, step, validators) for step in plans[index])
    plans += membership_changes(scenario, keys), licence_revocations(scenario, genesis)
    # Later steps must wait for one that relaxes a limit on holders, since they may rely on it.
    merged = with_easings_announced(heapq.merge(*plans, key=_AT), genesis)
    for _, instant in groupby(merged, _AT):
        yield from sorted(instant, key=phase_of)


def plan_of(scenario: Scenario) -> list[Submission]:
    """A scenario's planned submissions, for inspection only: it uses cheap stand-in keys."""
    keys = cheap_keys(scenario)
    return list(submissions(scenario, make_genesis(scenario, keys), keys))


def price_days(steps: Iterable[Submission]) -> dict[DvpPropose, datetime.date]:
    """Map each trade's proposal to the business day for which it was priced, if that is known."""
    days = {}
    for step in steps:
        if step.priced_on and isinstance(proposal := body_of(step), DvpPropose):
            days[proposal] = step.priced_on
            # If the buyer pays from its second account, the proposal differs; cover that one too.
            if step.fallback and isinstance(other := paid_by_fallback(step).body, DvpPropose):
                days[other] = step.priced_on
    return days


def workload_plans(scenario: Scenario, genesis: Genesis, keys: Keys) -> list[Iterator[Submission]]:
    """The submissions of each workload. A workload is planned only when they are read."""
    shared = context_of(scenario, genesis, keys)
    return [
        workload_submissions(scenario, genesis, keys, index, shared)
        for index in range(len(scenario.workload))
    ]


def workload_submissions(
    scenario: Scenario,
    genesis: Genesis,
    keys: Keys,
    index: int,
    shared: Context | None = None,
) -> Iterator[Submission]:
    """Yield the submissions of the workload at ``index``, in time order. The workloads of one plan
    have the markets and the fixings of the context ``shared`` in common."""
    context = context_of(scenario, genesis, keys, index)
    if shared is not None:
        context = msgspec.structs.replace(
            context,
            markets=shared.markets,
            generated_fixings=shared.generated_fixings,
            fixing_plans=shared.fixing_plans,
        )
    workload = scenario.workload[index]
    usual, name = workload.ordering(context), workload_name(scenario.workload, index)
    is_scripted = isinstance(workload, Script)
    for submission in workload.submissions(context):
        path = intern(f"{name}.{submission.path}")
        if scenario.ordered is False:  # most steps then don't wait, as in early releases
            usual = earlier_ordering(workload, submission, genesis.rules_version)
        ordering = usual if submission.ordering == "usual" else submission.ordering
        yield msgspec.structs.replace(
            submission, path=path, ordering=ordering, workload=index, is_scripted=is_scripted
        )


def workload_name(workloads: Sequence[Workload], index: int) -> str:
    """The name of a workload in messages. A repetition of an auction is named by the entry that the
    user wrote and by its own id: ``workload[1] (weekly-03)``."""
    workload = workloads[index]
    if isinstance(workload, Auction) and workload.copy_of:
        for position, first in enumerate(workloads):
            if isinstance(first, Auction) and first.id == workload.copy_of:
                return f"workload[{position}] ({workload.id})"
    return f"workload[{index}]"


def licence_revocations(scenario: Scenario, genesis: Genesis) -> Iterator[Submission]:
    """Yield the LICENCE_SET transactions of all ``revoke-licence`` faults, in time order."""
    for change in fault_changes(scenario):
        if isinstance(change.body, LicenceSet) and change.fault is not None:
            sender = change.sender or _licensors(genesis)[0]
            yield Submission.of(change.at_us, sender, change.body).for_fault(change.fault)


def revocation_problems(scenario: Scenario, genesis: Genesis) -> Iterator[ScenarioError]:
    """Report revocations whose target isn't an exchange or whose sender isn't a licensor."""
    firms = [party.id for party in genesis.parties if party.role == EXCHANGE]
    firms += (id_ for id_, party in newcomers(scenario).parties.items() if party.role == "exchange")
    licensors = _licensors(genesis)
    for path, fault in entries("faults", scenario.faults, RevokeLicence):
        if isinstance(fault.node, str) and fault.about not in firms:
            message = f'"{fault.node}" is not an exchange in genesis'
            yield ScenarioError(f"{path}.node", f"{message}{did_you_mean(fault.about, firms)}")
        if fault.by is None:
            if not licensors:
                role = plain_role(LICENSOR)
                yield ScenarioError(path, f"genesis has no party with the role {role}")
        elif is_fully_converted(fault.by) and fault.by not in licensors:
            message = f'"{fault.by}" is not allowed to set licences'
            yield ScenarioError(f"{path}.by", f"{message}{did_you_mean(fault.by, licensors)}")


def _licensors(genesis: Genesis) -> list[str]:
    return [party.id for party in genesis.parties if party.role == LICENSOR]
