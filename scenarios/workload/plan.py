"""Merges the transactions of all workloads and faults into one plan, ordered by time."""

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
    """Yield all planned submissions in time order; ties follow the order of the workloads."""
    plans = [of_workload(scenario, genesis, keys, n) for n in range(len(scenario.workload))]
    plans.append(membership_changes(scenario, genesis, keys))
    plans.append(revocations(scenario, genesis))
    yield from heapq.merge(*plans, key=lambda submission: submission.at_us)


def of_workload(
    scenario: Scenario, genesis: Genesis, keys: Keys, index: int
) -> Iterator[Submission]:
    """Yield the submissions of the workload at ``index``, in time order."""
    context = Context(genesis, keys, scenario.seed, scenario.duration, scenario.calendar.day, index)
    for submission in scenario.workload[index].submissions(context):
        yield msgspec.structs.replace(submission, path=f"workload[{index}].{submission.path}")


def number(plan: Iterator[Submission]) -> Iterator[tuple[Submission, int]]:
    """Pair each submission with the request number, from 1, that its party's client will use."""
    counts: dict[str, int] = {}
    for submission in plan:
        counts[submission.party] = counts.get(submission.party, 0) + 1
        yield submission, counts[submission.party]
