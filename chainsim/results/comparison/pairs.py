"""Matches the steps and deals of a run with those of the same run without faults.

A *step* is a planned transaction, and a *deal* a trade or queued payment that a step opens. The run
without faults is called *undisturbed*. A step's ``Place`` says which deal and accounts it concerns.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from chainsim.results.comparison.outcomes import NEVER, Outcome, Outcomes
from chainsim.results.history.request_log import RequestRow
from scenarios.plan.order import Place, body_of, subjects_of
from scenarios.plan.refusal_causes import Key
from scenarios.workload import Submission


class Pair(NamedTuple):
    """One planned step, or the deal that it opened, with its outcomes with and without faults."""

    step: Submission
    place: Place | None
    row: RequestRow | None
    """The step's request in the run with faults; None if a fault kept it from being planned."""
    undisturbed: Outcome
    disturbed: Outcome
    is_late: bool
    """Whether an outcome of the run without faults came noticeably later, or never."""
    is_deal: bool = False

    @property
    def key(self) -> tuple[int | None, bool]:
        return self.row.step if self.row else None, self.is_deal

    @property
    def differs(self) -> bool:
        one, other = self.undisturbed, self.disturbed
        if one.code != other.code:
            return True
        return one.postings != other.postings and Counter(one.postings) != Counter(other.postings)

    @property
    def deal(self) -> Key:
        """The key of the step's trade, payment, sealed bid or verb, or else one of its own."""
        name = self.place and self.place.subjects and self.place.subjects.deal
        if not name and self.step.verb:
            name = f"verb {self.step.verb.id}"
        return ("deal", name) if name else ("step", str(self.row and self.row.step))

    @property
    def deadline_us(self) -> int:
        """The deadline of the trade or queued payment that the step opens, or else ``NEVER``."""
        return getattr(body_of(self.step), "deadline_us", None) or NEVER

    def accounts(self) -> list[Key]:
        """The keys of the accounts that the step changed in either run."""
        postings = (*self.undisturbed.postings, *self.disturbed.postings)
        return [("account", posting.account) for posting in postings]


def pairs(
    one: Outcomes, other: Outcomes, places: Sequence[Place | None], late_us: int
) -> list[Pair]:
    """Match the planned steps of run ``one`` (no faults) with those of ``other``, in plan order.
    Each deal follows its last step. ``places`` describe the steps of ``other``."""
    unmatched: dict[tuple[int, str, bytes], list[RequestRow]] = defaultdict(list)
    for row in reversed(one.requests.planned):
        if step := row.plan:
            unmatched[step.at_us, step.party, step.operation].append(row)
    places = [
        place or _unordered(row) for row, place in zip(other.requests.planned, places, strict=True)
    ]
    indexed_pairs: list[tuple[int, Pair]] = []
    last_steps = {
        place.subjects.deal: index for index, place in enumerate(places) if place and place.subjects
    }
    for index, (row, place) in enumerate(zip(other.requests.planned, places, strict=True)):
        if (step := row.plan) is None or step.fault is not None:
            continue
        intended = step.opposition.intended if step.opposition else step
        twins = unmatched[intended.at_us, intended.party, intended.operation]
        twin = twins.pop() if twins else None
        results = one.of_step(twin), other.of_step(row)
        indexed_pairs.append((index, Pair(step, place, row, *results, _is_late(*results, late_us))))
        fates = one.of_deal(twin), other.of_deal(row)
        if fates[0].by_ledger or fates[1].by_ledger:  # else the steps show any difference
            deal = place and place.subjects and place.subjects.deal
            last = last_steps[deal] if deal else index
            indexed_pairs.append(
                (last, Pair(step, place, row, *fates, _is_late(*fates, late_us), True))
            )
    indexed_pairs.sort(key=lambda item: (item[0], item[1].is_deal))
    missing = ((row.plan, row) for rows in unmatched.values() for row in rows if row.plan)
    only_undisturbed = [
        Pair(step, None, None, one.of_step(row), Outcome(), True) for step, row in missing
    ]
    return [*only_undisturbed, *(pair for _, pair in indexed_pairs)]


def _is_late(one: Outcome, other: Outcome, late_us: int) -> bool:
    if not one.code or not other.code:
        return bool(one.code)
    # A deal expires at its deadline, whichever block records that.
    return one.code != "expired" and other.at_us - one.at_us > late_us


def _unordered(row: RequestRow) -> Place | None:
    """Makes a ``Place`` that names the deal of a step which has no place in the plan's order; None
    for steps outside deals."""
    if row.plan is None or not row.plan.type.startswith(("DVP_", "PAYMENT_", "BID_")):
        return None
    return Place(0, subjects_of(row.plan.party, body_of(row.plan)))
