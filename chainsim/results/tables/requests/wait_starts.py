"""Decides which part of a request's wait is left out of its measured latency.

A *verb* is a scenario's action, such as ``pay``; it sends one or more requests (*steps*). Verbs
without a planned time (``at``) are all due at the start, but run one after the other. If latency
were measured from the due time, the tenth verb would seem slow even on a healthy network.

So the time that earlier steps normally take is excused. A step is *prompt* if its result comes
within a tolerance after it could begin, and its duration is then excused for all later steps. A
slow step excuses nothing. For example, if three steps take 1 s, 60 s and 1 s, the third one has
waited 61 s: only the first step's second is left out.
"""

from bisect import bisect_right, insort
from collections import defaultdict
from collections.abc import Mapping, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.results.history.request_log import RequestRow
from chainsim.results.values.normal_wait import NormalWait
from chainsim.results.values.spans import NEVER_US, Spans
from nodes.ledger.values.receipts import EPOCH_CHANGES
from scenarios.verbs.spec import PlannedVerb


class _Progress(NamedTuple):
    """A time at which a step ended, so that the next could begin."""

    at_us: int
    prompt: Spans
    """The excused intervals up to that time."""

    def promptly_until(self, at_us: int) -> _Progress:
        """Advance to ``at_us``, and excuse the time in between."""
        return _Progress(at_us, self.prompt | Spans([(self.at_us, at_us)]))


_TIME: Final = attrgetter("at_us")


def set_starts(
    planned: Sequence[RequestRow],
    due: Sequence[RequestRow],
    seated_us: Mapping[int | None, int],
    outages: Spans,
    normal_wait: NormalWait,
) -> None:
    """Set ``prompt``, the intervals that don't count as waiting, in the requests of verbs.

    ``seated_us`` has the time at which each change of the validator set took effect, keyed by the
    position of its last step in the plan.
    """
    steps = {row.step: row.plan for row in planned if row.plan and row.plan.verb}
    verbs = {plan.verb: plan.workload for plan in steps.values() if plan.verb}
    if all(verb.spec.at is not None and not verb.spec.admit for verb in verbs):
        return
    requests_by_verb = defaultdict[PlannedVerb | None, list[tuple[RequestRow, int]]](list)
    # A verb also owns the requests that were replaced by a retry, or that clean up after it.
    extra = (row for row in due if row.is_superseded or row.cleans_up is not None)
    for row in sorted((*planned, *extra), key=_offered_us):
        if plan := steps.get(row.step if row.cleans_up is None else row.cleans_up):
            requests_by_verb[plan.verb].append((row, plan.at_us))
    progress_by_workload = defaultdict[int | None, list[_Progress]](lambda: [_Progress(0, Spans())])
    for verb, workload in verbs.items():
        results = progress_by_workload[workload]
        verb_start = _earliest_start(results, *requests_by_verb[verb][0])
        for row, planned_us in requests_by_verb[verb]:
            if verb.spec.at is None:
                row.prompt = tuple(verb_start.prompt.between(row.due_us, NEVER_US))
            if row.offered_us is None:
                continue
            began = _earliest_start(results, row, planned_us)
            # A vote that ends an epoch waits for the new node to catch up, or for the previous
            # change. That delays no user, so it is excused unless there was an outage.
            if row.type in EPOCH_CHANGES and not outages.within(began.at_us, row.offered_us):
                began = began.promptly_until(row.offered_us)
                row.prompt = tuple(began.prompt.between(row.due_us, NEVER_US))
            if (ended_us := row.final_us or row.refused_us) is None:
                continue
            ended = _Progress(ended_us, began.prompt)
            if not normal_wait.is_exceeded(began.at_us, ended_us):
                ended = began.promptly_until(ended_us)
            insort(results, ended, key=_TIME)
            # Also excuse the time until a new validator set takes effect, unless it had an outage.
            if row.step in seated_us and not outages.within(ended_us, seated_us[row.step]):
                insort(results, ended.promptly_until(seated_us[row.step]), key=_TIME)


def _earliest_start(results: Sequence[_Progress], row: RequestRow, planned_us: int) -> _Progress:
    """The point at which a request could begin: the last result before it was handed to its client,
    but not before ``planned_us``. All time before ``planned_us`` is excused."""
    last = results[bisect_right(results, _offered_us(row), key=_TIME) - 1]
    return _Progress(max(last.at_us, planned_us), last.prompt | Spans([(0, planned_us)]))


def _offered_us(row: RequestRow) -> int:
    return NEVER_US if row.offered_us is None else row.offered_us
