"""Merges the transactions of all workloads and faults into one plan, ordered by time."""

from __future__ import annotations

import heapq
from collections.abc import Iterator, Sequence
from decimal import Decimal
from itertools import groupby
from operator import attrgetter
from sys import intern
from typing import Final

import msgspec

from nodes.ledger.genesis import Genesis
from nodes.ledger.transactions import LicenceSet
from scenarios.errors import ScenarioError, did_you_mean
from scenarios.faults.client import ClientFault
from scenarios.faults.membership import RevokeLicence
from scenarios.keys import Keys
from scenarios.market.genesis import make_genesis, registration_country
from scenarios.market.genesis_spec import SeriesSpec, plain_role
from scenarios.plan.membership import membership_changes
from scenarios.plan.openings import hours_of, planned_timetable, real_weeks_of
from scenarios.plan.opposition import as_signed
from scenarios.plan.order import phase_of
from scenarios.plan.unordered import earlier_ordering
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries, whole
from scenarios.workload.auction import Auction
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.script import Script

_AT: Final = attrgetter("at_us")


def submissions(scenario: Scenario, genesis: Genesis, keys: Keys) -> Iterator[Submission]:
    """Yield all planned submissions in time order. Those of one instant follow their phases, and
    then the order of the workloads."""
    plans = [of_workload(scenario, genesis, keys, n) for n in range(len(scenario.workload))]
    validators = genesis.committee.ids
    for index, workload in enumerate(scenario.workload):
        if isinstance(workload, Script):
            plans[index] = (as_signed(scenario, step, validators) for step in plans[index])
    plans += membership_changes(scenario, genesis, keys), revocations(scenario, genesis)
    for _, instant in groupby(heapq.merge(*plans, key=_AT), _AT):
        yield from sorted(instant, key=phase_of)


def plan_of(scenario: Scenario) -> list[Submission]:
    """A scenario's planned submissions, for a caller that reads them and runs nothing."""
    keys = Keys(scenario.seed, "fast")
    return list(submissions(scenario, make_genesis(scenario, keys), keys))


def of_workload(
    scenario: Scenario, genesis: Genesis, keys: Keys, index: int
) -> Iterator[Submission]:
    """Yield the submissions of the workload at ``index``, in time order."""
    context = context_of(scenario, genesis, keys, index)
    workload = scenario.workload[index]
    usual, name = workload.ordering(context), workload_name(scenario.workload, index)
    for submission in workload.submissions(context):
        path = intern(f"{name}.{submission.path}")
        if scenario.ordered is False:
            usual = earlier_ordering(workload, submission, genesis.rules_version)
        ordering = usual if submission.ordering == "usual" else submission.ordering
        yield msgspec.structs.replace(submission, path=path, ordering=ordering, workload=index)


def workload_name(workloads: Sequence[Workload], index: int) -> str:
    """The name of a workload in messages. A repetition of an auction is named by the entry that the
    user wrote and by its own id: ``workload[1] (weekly-03)``."""
    workload = workloads[index]
    if isinstance(workload, Auction) and workload.copy_of:
        for position, first in enumerate(workloads):
            if isinstance(first, Auction) and first.id == workload.copy_of:
                return f"workload[{position}] ({workload.id})"
    return f"workload[{index}]"


def context_of(scenario: Scenario, genesis: Genesis, keys: Keys, index: int = 0) -> Context:
    """The context in which the workload at ``index`` is planned or validated."""
    attacks = entries("faults", scenario.faults, ClientFault)
    nodes = (name for _, fault in attacks if whole(fault) for name in fault.selectors())
    workloads = tuple(each for _, each in entries("workload", scenario.workload, Workload))
    valid = msgspec.structs.replace(scenario, workload=workloads)
    return Context(
        genesis,
        keys,
        scenario.seed,
        scenario.plan_until if isinstance(scenario.plan_until, int) else scenario.duration,
        scenario.calendar.day,
        index,
        workloads=workloads,
        attackers=frozenset(name.removesuffix(".desk") for name in nodes),
        hours=hours_of(valid),
        real_weeks=real_weeks_of(valid),
        meanings=scenario.meanings,
        run_us=scenario.duration,
        stated_parties=scenario.genesis.parties,
        planned_days=planned_timetable(valid),
        prices=_prices(scenario),
        country=registration_country(scenario),
    )


def _prices(scenario: Scenario) -> dict[str, Decimal]:
    listed = entries("genesis.series", scenario.genesis.series, SeriesSpec)
    return {it.id: Decimal(it.price) for _, it in listed if isinstance(it.price, int | Decimal)}


LICENSOR = "pvara"
"""The ledger role that sets licences (roles.csv)."""


def revocations(scenario: Scenario, genesis: Genesis) -> Iterator[Submission]:
    """Yield the LICENCE_SET transactions of all ``revoke-licence`` faults, in time order."""
    found: list[Submission] = []
    for index, fault in enumerate(scenario.faults):
        if isinstance(fault, RevokeLicence) and fault.node is not None:  # else reported already
            at_us = fault.at or 0
            sender = fault.by or _licensors(genesis)[0]
            if fault.notice:
                suspension = LicenceSet(party=fault.about, state="SUSPENDED")
                found.append(
                    Submission.of(at_us - fault.notice, sender, suspension).for_fault(index)
                )
            revocation = LicenceSet(party=fault.about, state="REVOKED")
            found.append(Submission.of(at_us, sender, revocation).for_fault(index))
    yield from sorted(found, key=lambda submission: submission.at_us)


def revocation_problems(scenario: Scenario, genesis: Genesis) -> Iterator[ScenarioError]:
    """Report revocations whose target isn't an exchange or whose sender isn't a licensor."""
    firms = [party.id for party in genesis.parties if party.role == "vasp"]
    licensors = _licensors(genesis)
    for path, fault in entries("faults", scenario.faults, RevokeLicence):
        if isinstance(fault.node, str) and fault.about not in firms:
            message = f'"{fault.node}" is not an exchange in genesis'
            yield ScenarioError(f"{path}.node", f"{message}{did_you_mean(fault.about, firms)}")
        if fault.by is None:
            if not licensors:
                role = plain_role(LICENSOR)
                yield ScenarioError(path, f"genesis has no party with the role {role}")
        elif whole(fault.by) and fault.by not in licensors:
            message = f'"{fault.by}" is not allowed to set licences'
            yield ScenarioError(f"{path}.by", f"{message}{did_you_mean(fault.by, licensors)}")


def _licensors(genesis: Genesis) -> list[str]:
    return [party.id for party in genesis.parties if party.role == LICENSOR]
