"""Finds the steps of a timeline at which the run's first violation happened.

A *step* is one event that a node handled, with its effects; its ``lane`` is the node's id. A check
reports a violation at the time of the trace record that it judged. So the violating step is the one
that the node took at that time, or whose effects were traced then.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.results.values.summary import ClaimLine, FirstViolation, RunSummary
from chainsim.users_protocols.timeline.steps import Item, Timeline, TimelineStep
from consensus.claims import QUORUM_RULES
from scenarios.tables.expect_spec import Expect

_DISPUTED: Final = {"one-leader-per-term": "elected", "one-prepared-digest": "prepared"}
"""The outcome that a check compares among the nodes, unless that is a decision."""


def with_failed_invariant(summary: RunSummary, expect: Expect) -> RunSummary:
    """Return ``summary`` with the first failure that its timeline should mark. In the saved run of
    a test, that may be a predicate of ``Cluster.always``, which no check of the run evaluates."""
    at_us, first = expect.invariant_failed_at, summary.first_violation
    if at_us is None or not expect.failed_invariants or (first and first.at_us <= at_us):
        return summary
    meaning = f"the test saw its invariant fail: {expect.failed_invariants[0]}"
    failure = FirstViolation(check="always", at_us=at_us, node="", height=0, meaning=meaning)
    return replace(summary, first_violation=failure)


def honest_steps(steps: list[TimelineStep], summary: RunSummary | None) -> list[TimelineStep]:
    """The steps of the validators that are never Byzantine, and of the one that a check blames."""
    excluded = set(summary.byzantine if summary else ())
    if summary and summary.first_violation:
        excluded.discard(summary.first_violation.node)
    return [step for step in steps if step.lane and step.lane.rstrip("'") not in excluded]


def violating_steps(timeline: Timeline, summary: RunSummary | None) -> list[TimelineStep]:
    """Return the step at which the first violation happened, preceded by any step of an honest node
    that it contradicts, such as another decision for the same index.

    The result is empty if no step caused the violation, as in a stall, or if that step is not in
    the timeline. Without a ``summary`` of the run's checks, it is the run's last step.
    """
    steps = timeline.steps
    if summary is None:
        return steps[-1:]
    violation = summary.first_violation
    if violation is None or violation.stall is not None:
        return []
    if timeline.is_cut and steps[-1].at_us < violation.at_us:
        return []
    before = honest_steps(steps, summary)
    # A replayed counterexample (a "schedule") ends at its violation, so all its steps came before.
    # Their times can't be compared, because the clocks of other nodes may be ahead.
    if not summary.schedule:
        before = [step for step in before if step.at_us <= violation.at_us]
    # A protocol can make *claims* for the checks to verify, such as "I vote for X in round 3". Two
    # claims violate a rule by contradicting each other; a single one by citing a false quorum.
    is_quorum = len(violation.claims) == 1
    claimed = [step for claim in violation.claims for step in _claiming(before, claim, is_quorum)]
    return claimed or _rival_outcomes(before, violation) or _at_that_time(before, violation)


def _rival_outcomes(steps: list[TimelineStep], violation: FirstViolation) -> list[TimelineStep]:
    """The node's last outcome, such as a decision, that contradicts another; that one first."""
    what = _DISPUTED.get(violation.check, "decide")
    outcomes = [
        (step, item)
        for step in steps
        for item in step.effects
        if item.what == what and (what == "elected" or item.index == violation.height)
        if item.synced_us <= violation.at_us
    ]
    for step, item in reversed(outcomes):
        if step.lane != violation.node:
            continue
        for rival, outcome in outcomes:
            if what == "elected":
                contradicts = outcome.term == item.term and rival.lane != step.lane
            else:
                is_comparable = what == "decide" or outcome.term == item.term
                contradicts = is_comparable and _decisions_conflict(outcome, item)
            if contradicts:
                return [step] if rival is step else [rival, step]
    return []


def _at_that_time(steps: list[TimelineStep], violation: FirstViolation) -> list[TimelineStep]:
    """The node's steps that were taken or traced at the time of the violation; if that names no
    node, those of any.

    There may be several, as when one disk sync releases the effects of many steps. Then a step
    that only repeats earlier messages is left out. If some waited for this time with an effect on
    the violation's index, only those remain.
    """
    found, novel = [], []
    done: set[tuple[str, str, str, int, str]] = set()
    for step in (step for step in steps if violation.node in (step.lane, "")):
        actions = {
            (step.lane, item.what, item.kind, item.index, item.text) for item in step.actions
        }
        times_us = step.at_us, *step.traced_us, *(item.synced_us for item in step.effects)
        if violation.at_us in times_us:
            found.append(step)
            # A step without actions counts, since doing nothing can be the fault. A sync doesn't.
            if actions - done or not (actions or step.has("synced")):
                novel.append(step)
        done |= actions
    about_index = [
        step
        for step in novel
        if step.at_us < violation.at_us
        if any(item.index == violation.height > 0 for item in step.effects)
    ]
    return about_index or novel or [step for step in found if step.effects] or found[-1:]


def _claiming(steps: list[TimelineStep], claim: ClaimLine, is_quorum: bool) -> list[TimelineStep]:
    """Return the step that made ``claim`` in a list, which is empty if ``steps`` lacks it.

    A claim takes effect only once it is on disk, so the node may have made later claims under the
    same key. The latest step with the same value is therefore preferred to the latest of all.
    """
    candidates = [
        (item.text.replace(" ", "") == claim.value.replace(" ", ""), step.at_us, step)
        for step in steps
        if step.lane == claim.node and step.at_us <= claim.at_us
        for item in step.effects
        if item.what == "claim" and item.name == claim.key and item.synced_us <= claim.at_us
        if (item.kind in QUORUM_RULES) == is_quorum
    ]
    return [max(candidates, key=lambda entry: entry[:2])[2]] if candidates else []


def _decisions_conflict(one: Item, other: Item) -> bool:
    """Whether two decisions conflict: in the request decided, or in their block digests."""
    digests = {one.digest, other.digest} - {""}
    return one.tokens != other.tokens or len(digests) > 1
