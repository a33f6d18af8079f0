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
from collections.abc import Callable, Iterable, Mapping, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.results.history.request_log import RequestRow, Ticket
from chainsim.results.values.normal_wait import NormalWait
from chainsim.results.values.spans import NEVER_US, Spans
from nodes.ledger.values.receipts import EPOCH_CHANGES
from scenarios.verbs.spec import PlannedVerb
from scenarios.workload import Submission


class _Progress(NamedTuple):
    """A time at which a step ended, so that the next could begin."""

    at_us: int
    prompt: Spans
    """The excused intervals up to that time."""
    rank: int
    """The place of the step's verb among the verbs."""

    def promptly_until(self, at_us: int) -> _Progress:
        """Advance to ``at_us``, and excuse the time in between."""
        return _Progress(at_us, self.prompt | Spans([(self.at_us, at_us)]), self.rank)


_TIME: Final = attrgetter("at_us")
Excused = tuple[tuple[int, int], ...]
"""Intervals, as (from, until), that don't count as waiting."""


class WaitStarts:
    """Finds the excused intervals of verbs' requests, from the results so far.

    The summary feeds it verb by verb, and the dashboard in the order of time. ``has_outage`` says
    whether the service was down in an interval.
    """

    def __init__(self, normal_wait: NormalWait, has_outage: Callable[[int, int], object]) -> None:
        self._normal_wait: Final = normal_wait
        self._has_outage: Final = has_outage
        self._results: Final = defaultdict[int | None, list[_Progress]](
            lambda: [_Progress(0, Spans(), -1)]
        )
        """By workload, the ends of steps in the order of time."""
        self._verb_starts: Final[dict[PlannedVerb | None, _Progress]] = {}
        self._began: Final[dict[Ticket, tuple[_Progress, list[_Progress]]]] = {}
        """For each request under way: when it could begin, and the results of its workload."""
        self._ended: Final[dict[int | None, tuple[_Progress, list[_Progress]]]] = {}
        """The same for the end of each step, from which a change of validators may be pending."""

    def begin(self, row: RequestRow, plan: Submission, rank: int) -> Excused:
        """Notes a request of a verb, and returns its excused intervals. The ``rank`` that comes
        with a verb's first request orders that verb among the others."""
        results = self._results[plan.workload]
        if plan.verb not in self._verb_starts:
            self._verb_starts[plan.verb] = _earliest_start(results, row, plan.at_us, rank)
        verb_start = self._verb_starts[plan.verb]
        excused = verb_start.prompt if plan.verb and plan.verb.spec.at is None else Spans()
        if row.offered_us is not None:
            began = _earliest_start(results, row, plan.at_us, verb_start.rank)
            # A vote that ends an epoch waits for the new node to catch up, or for the previous
            # change. That delays no user, so it is excused unless there was an outage.
            is_vote = row.cleans_up is None and plan.type in EPOCH_CHANGES
            if is_vote and not self._has_outage(began.at_us, row.offered_us):
                began = began.promptly_until(row.offered_us)
                excused = began.prompt
            self._began[row.client, row.ticket] = began, results
        return tuple(excused.between(row.due_us, NEVER_US))

    def end(self, row: RequestRow) -> None:
        """Notes a request's result or refusal, if it has one and is part of a verb."""
        ended_us = row.final_us or row.refused_us
        if ended_us is None or (row.client, row.ticket) not in self._began:
            return
        began, results = self._began.pop((row.client, row.ticket))
        ended = began._replace(at_us=ended_us)
        if not self._normal_wait.is_exceeded(began.at_us, ended_us):
            ended = began.promptly_until(ended_us)
        insort(results, ended, key=_TIME)
        self._ended[row.step] = ended, results

    def seat(self, step: int | None, at_us: int) -> None:
        """Excuses the time from a step's end until its new validator set took effect, unless that
        time had an outage."""
        if step in self._ended:
            ended, results = self._ended.pop(step)
            if not self._has_outage(ended.at_us, at_us):
                insort(results, ended.promptly_until(at_us), key=_TIME)


def excuses_waits(verbs: Iterable[PlannedVerb]) -> bool:
    """Whether any wait of a run with these verbs is excused."""
    return any(verb.spec.at is None or verb.spec.admit for verb in verbs)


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
    verbs = dict.fromkeys(plan.verb for plan in steps.values() if plan.verb)
    if not excuses_waits(verbs):
        return
    requests_by_verb = defaultdict[PlannedVerb | None, list[tuple[RequestRow, Submission]]](list)
    # A verb also owns the requests that were replaced by a retry, or that clean up after it.
    extra = (row for row in due if row.is_superseded or row.cleans_up is not None)
    for row in sorted((*planned, *extra), key=_offered_us):
        if plan := steps.get(row.step if row.cleans_up is None else row.cleans_up):
            requests_by_verb[plan.verb].append((row, plan))
    starts = WaitStarts(normal_wait, outages.within)
    for rank, verb in enumerate(verbs):
        for row, plan in requests_by_verb[verb]:
            row.prompt = starts.begin(row, plan, rank)
            starts.end(row)
            if row.step in seated_us:
                starts.seat(row.step, seated_us[row.step])


def _earliest_start(
    results: Sequence[_Progress], row: RequestRow, planned_us: int, rank: int
) -> _Progress:
    """The point at which a request could begin: the last result before it was handed to its client,
    but not before ``planned_us``. All time before ``planned_us`` is excused."""
    index = bisect_right(results, _offered_us(row), key=_TIME) - 1
    while results[index].rank > rank:  # A verb never waits for a later one.
        index -= 1
    last = results[index]
    return _Progress(max(last.at_us, planned_us), last.prompt | Spans([(0, planned_us)]), rank)


def _offered_us(row: RequestRow) -> int:
    return NEVER_US if row.offered_us is None else row.offered_us
