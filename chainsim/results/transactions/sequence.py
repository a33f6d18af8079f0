"""Finds when the turn of each verb without ``at`` came.

Such verbs are all due at once, and the time that the verbs above take is no wait for the network.
A verb's turn comes with the last result that an earlier verb of its list gets before the verb is
sent. So a delay counts for the verb that it hits, and no time goes uncounted: a verb that overtakes
a stuck one, or is still behind it at the end of the run, has waited as long as that one.
"""

from __future__ import annotations

from bisect import bisect_right, insort
from collections import defaultdict
from collections.abc import Mapping, Sequence

from chainsim.results.measuring.spans import NEVER_US, Spans
from chainsim.results.transactions.request_log import RequestRow
from scenarios.verbs.spec import PlannedVerb


def set_turns(
    planned: Sequence[RequestRow],
    due: Sequence[RequestRow],
    seated_us: Mapping[int | None, int],
    outages: Spans,
) -> None:
    """Set ``turn_us`` in the ``due`` requests. ``seated_us`` has the time at which each change of
    seats took effect, by the position of its last step."""
    steps = {row.step: row.plan for row in planned if row.plan and row.plan.verb}
    verbs = {plan.verb: plan.workload for plan in steps.values() if plan.verb}
    if all(verb.spec.at is not None and not verb.spec.admit for verb in verbs):
        return
    requests = defaultdict[PlannedVerb | None, list[RequestRow]](list)
    for row in due:
        if plan := steps.get(row.step if row.cleans_up is None else row.cleans_up):
            requests[plan.verb].append(row)
    results_us = defaultdict[int | None, list[int]](list)
    for verb, workload in verbs.items():
        earlier_us, rows = results_us[workload], requests[verb]
        if verb.spec.at is None:
            sent_us = (row.offered_us for row in rows if row.offered_us is not None)
            count = bisect_right(earlier_us, min(sent_us, default=NEVER_US))
            for row in rows:
                row.turn_us = earlier_us[count - 1] if count else 0
        for row in rows:
            # A vote on a seat waits for a candidate, or for the change before it. No user does.
            is_vote = row.plan and row.plan.type == "VALIDATOR_UPDATE"
            if is_vote and row.offered_us and not outages.within(row.due_us, row.offered_us):
                row.turn_us = row.offered_us
            if (ended_us := row.final_us or row.refused_us) is None:
                continue
            insort(earlier_us, ended_us)
            # No request is open while a seat takes effect, so an outage then hits the next verb.
            if row.step in seated_us and not outages.within(ended_us, seated_us[row.step]):
                insort(earlier_us, seated_us[row.step])


def delay_starts(rows: Sequence[RequestRow], tolerance_us: int) -> dict[int | None, int]:
    """The time from which the delay of a settlement counts, by the position of each step with a
    turn. Only prompt steps move it: if one above took longer than ``tolerance_us``, the money below
    it was held up as well."""
    slow = defaultdict[int | None, list[tuple[int, int]]](list)
    for row in rows:
        if row.plan is None or row.plan.verb is None:
            continue
        began_us = max(row.due_us, row.turn_us)
        ended_us = row.final_us or row.refused_us or began_us
        if ended_us - began_us > tolerance_us:
            slow[row.plan.workload].append((began_us, ended_us))
    standstills = defaultdict(Spans, {key: Spans.merged(spans) for key, spans in slow.items()})
    return {
        row.step: row.turn_us - standstills[row.plan.workload].within(row.due_us, row.turn_us)
        for row in rows
        if row.plan and row.turn_us > row.due_us
    }
