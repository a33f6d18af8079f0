"""Decides how much of its waiting counts against a verb that has no planned time.

A *verb* is a scenario's action, such as ``pay``. Verbs without ``at`` are all due at once and run
one after the other, so the tenth would seem slow even on a healthy network. The time that *prompt*
steps above a verb take is therefore no part of its wait. Any other time is a standstill, which
counts for every step behind it.

A step can begin at the last result that the steps above it get before it is sent. It is prompt if
its own result comes within a tolerance after that. So no time goes uncounted: a step that overtakes
a stuck one, or is still behind it at the end of the run, has waited as long as that one.
"""

from __future__ import annotations

from bisect import bisect_right, insort
from collections import defaultdict
from collections.abc import Mapping, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.results.history.request_log import RequestRow
from chainsim.results.values.spans import NEVER_US, Spans
from scenarios.verbs.spec import PlannedVerb


class _Progress(NamedTuple):
    """A moment at which a list of verbs could go on, and the prompt intervals before it."""

    at_us: int
    prompt: Spans

    def promptly_until(self, at_us: int) -> _Progress:
        return _Progress(at_us, self.prompt | Spans([(self.at_us, at_us)]))


_TIME: Final = attrgetter("at_us")


def set_starts(
    planned: Sequence[RequestRow],
    due: Sequence[RequestRow],
    seated_us: Mapping[int | None, int],
    outages: Spans,
    tolerance_us: int,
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
    further = (row for row in due if row.is_superseded or row.cleans_up is not None)
    for row in sorted((*planned, *further), key=_offered_us):
        if plan := steps.get(row.step if row.cleans_up is None else row.cleans_up):
            requests_by_verb[plan.verb].append((row, plan.at_us))
    progress_by_workload = defaultdict[int | None, list[_Progress]](lambda: [_Progress(0, Spans())])
    for verb, workload in verbs.items():
        results = progress_by_workload[workload]
        turn = _followed(results, *requests_by_verb[verb][0])
        for row, planned_us in requests_by_verb[verb]:
            if verb.spec.at is None:
                row.prompt = tuple(turn.prompt.between(row.due_us, NEVER_US))
            if row.offered_us is None:
                continue
            began = _followed(results, row, planned_us)
            # A vote on the validator set waits for a candidate, or for the change before it. That
            # wait delays no user, so it is prompt unless the network was out of service.
            if row.type == "VALIDATOR_UPDATE" and not outages.within(began.at_us, row.offered_us):
                began = began.promptly_until(row.offered_us)
                row.prompt = tuple(began.prompt.between(row.due_us, NEVER_US))
            if (ended_us := row.final_us or row.refused_us) is None:
                continue
            ended = _Progress(ended_us, began.prompt)
            if ended_us - began.at_us <= tolerance_us:
                ended = began.promptly_until(ended_us)
            insort(results, ended, key=_TIME)
            # No request is open while a new validator set takes effect, so an outage in that time
            # counts for the next verb.
            if row.step in seated_us and not outages.within(ended_us, seated_us[row.step]):
                insort(results, ended.promptly_until(seated_us[row.step]), key=_TIME)


def _followed(results: Sequence[_Progress], row: RequestRow, planned_us: int) -> _Progress:
    """The progress from which a request could be sent. Time before ``planned_us`` is prompt."""
    last = results[bisect_right(results, _offered_us(row), key=_TIME) - 1]
    return _Progress(max(last.at_us, planned_us), last.prompt | Spans([(0, planned_us)]))


def _offered_us(row: RequestRow) -> int:
    return NEVER_US if row.offered_us is None else row.offered_us
