"""``verbs``: business in one line each, which ``verb_planner`` expands into transactions."""

from __future__ import annotations

from collections.abc import Iterator
from heapq import heapify, heappop, heappush

from msgspec.structs import replace

from scenarios.errors import ScenarioError
from scenarios.syntax.conversion import whole
from scenarios.verbs.spec import ANY_CODE, Verb, VerbError
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.verb_planner import Planner


class Verbs(Workload, frozen=True, kw_only=True, tag="verbs"):
    """Issues, payments, sales, redemptions and freezes; the long form of a top-level ``steps``."""

    steps: tuple[Verb, ...]
    """The verbs. Those with the same time begin in this order."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        planner = planner_after(context, context.index)
        for later in context.workloads[context.index + 1 :]:
            if isinstance(later, Verbs) and whole(later):
                planner.foresee(later.steps)
        planned, _ = self.expand(planner)
        return iter(sorted(planned, key=lambda step: step.at_us))

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        planned, errors = self.expand(Planner(context))
        yield from errors
        for last in {step.path: step for step in planned}.values():
            # A saved session may end in the middle of a verb.
            must_end = last.verb is not None and last.verb.spec.expect_code != ANY_CODE
            if must_end and last.at_us > context.end_us:
                problem = f"its {last.type} is due at {context.show_time(last.at_us)}"
                yield ScenarioError(
                    last.path, f"{problem}, after the end of the run; raise duration"
                )

    def expand(self, planner: Planner) -> tuple[list[Submission], list[ScenarioError]]:
        """Plan the verbs in order of time. Return their transactions, and the errors."""
        verbs = {index: verb for index, verb in enumerate(self.steps) if whole(verb)}
        due = [(verb.at, index) for index, verb in verbs.items() if verb.at is not None]
        if 0 in verbs and verbs[0].at is None:
            due.append((planner.ready_us(0), 0))
        heapify(due)
        planned: list[Submission] = []
        errors = []
        while due:
            at_us, index = heappop(due)
            path = f"steps[{index}]"
            try:
                planned += (replace(step, path=path) for step in planner.plan(verbs[index], at_us))
                at_us = planned[-1].at_us
            except VerbError as error:
                errors.append(ScenarioError(f"{path}.{error.field}".rstrip("."), str(error)))
            if index + 1 in verbs and verbs[index + 1].at is None:
                heappush(due, (at_us, index + 1))
        return planned, errors


def planner_after(context: Context, count: int) -> Planner:
    """A planner that has planned the verbs of a scenario's first ``count`` workloads."""
    planner = Planner(context)
    for workload in context.workloads[:count]:
        if isinstance(workload, Verbs):
            workload.expand(planner)
    return planner
