"""All workloads of a scenario as one plan: who submits what, in order of time."""

from __future__ import annotations

import heapq
from collections.abc import Iterator

import msgspec

from nodes.ledger.genesis import Genesis
from scenarios.keys import Keys
from scenarios.licences import revocations
from scenarios.membership import membership_changes
from scenarios.schema import Scenario
from scenarios.workload import Submission
from scenarios.workload.context import Context


def submissions(scenario: Scenario, genesis: Genesis, keys: Keys) -> Iterator[Submission]:
    """What all workloads submit, in order of time; at one moment in the order of the file."""
    plans = [of_workload(scenario, genesis, keys, n) for n in range(len(scenario.workload))]
    plans.append(membership_changes(scenario, genesis, keys))
    plans.append(revocations(scenario, genesis))
    yield from heapq.merge(*plans, key=lambda submission: submission.at_us)


def of_workload(
    scenario: Scenario, genesis: Genesis, keys: Keys, index: int
) -> Iterator[Submission]:
    """What the workload at ``index`` submits, in order of time."""
    context = Context(genesis, keys, scenario.seed, scenario.duration, scenario.calendar.day, index)
    for submission in scenario.workload[index].submissions(context):
        yield msgspec.structs.replace(submission, path=f"workload[{index}].{submission.path}")


def number(plan: Iterator[Submission]) -> Iterator[tuple[Submission, int]]:
    """Each submission with its user's ticket, from 1: clients number their requests alike."""
    counts: dict[str, int] = {}
    for submission in plan:
        counts[submission.party] = counts.get(submission.party, 0) + 1
        yield submission, counts[submission.party]
