"""Pairs each planned transaction of a run with its counterpart in the same run without faults, so
that a report can say what the faults changed.

The run with faults is called *disturbed*, and the other *undisturbed*. A *step* is a planned
transaction, and a *deal* a trade or queued payment that a step opens. A deal gets a pair of its own
if the ledger ends it without any step, as when it expires. A step's ``StepPlace`` says which deal
and accounts it concerns.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from chainsim.results.comparison.outcomes import NEVER, Outcomes, StepOutcome
from chainsim.results.history.request_log import RequestRow
from chainsim.results.values.normal_wait import NormalWait
from scenarios.plan.order import StepPlace, body_of, subjects_of
from scenarios.plan.refusal_causes import Key
from scenarios.workload import Submission


class Pair(NamedTuple):
    """One planned step, or the deal that it opened, with its outcomes with and without faults."""

    step: Submission
    place: StepPlace | None
    row: RequestRow | None
    """The step's request in the run with faults; None if a fault kept it from being planned."""
    undisturbed: StepOutcome
    disturbed: StepOutcome
    is_late: bool
    """Whether the faults delayed the outcome noticeably, or prevented any outcome."""
    is_deal: bool = False

    @property
    def key(self) -> tuple[int | None, bool]:
        return self.row.step if self.row else None, self.is_deal

    @property
    def differs(self) -> bool:
        before, after = self.undisturbed, self.disturbed
        if before.code != after.code:
            return True
        postings = before.postings
        return postings != after.postings and Counter(postings) != Counter(after.postings)

    @property
    def deal(self) -> Key:
        """A key that is shared by all steps of one trade, payment, sealed bid or verb. Any other
        step has a key of its own."""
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


def pair_steps(
    baseline: Outcomes, faulty: Outcomes, places: Sequence[StepPlace | None], normal: NormalWait
) -> list[Pair]:
    """Pair the planned steps of the run ``baseline`` with those of the run ``faulty``.

    The pairs are in the plan's order, and a deal's pair follows its last step. Steps that only the
    baseline has come first. ``places`` describes the steps of ``faulty``, and a delay of more than
    ``normal`` counts as late."""
    unmatched: dict[tuple[int, str, bytes], list[RequestRow]] = defaultdict(list)
    for row in reversed(baseline.requests.planned):
        if step := row.plan:
            unmatched[step.at_us, step.party, step.operation].append(row)
    places = [
        place or _unordered(row) for row, place in zip(faulty.requests.planned, places, strict=True)
    ]
    indexed_pairs: list[tuple[int, Pair]] = []
    last_steps = {
        place.subjects.deal: index for index, place in enumerate(places) if place and place.subjects
    }
    for index, (row, place) in enumerate(zip(faulty.requests.planned, places, strict=True)):
        if (step := row.plan) is None or step.fault is not None:
            continue
        # If Byzantine parties refuse to sign the step, match it as it was meant to be signed.
        intended = step.opposition.intended if step.opposition else step
        counterparts = unmatched[intended.at_us, intended.party, intended.operation]
        counterpart = counterparts.pop() if counterparts else None
        results = baseline.of_step(counterpart), faulty.of_step(row)
        indexed_pairs.append((index, Pair(step, place, row, *results, _is_late(*results, normal))))
        fates = baseline.of_deal(counterpart), faulty.of_deal(row)
        if fates[0].by_ledger or fates[1].by_ledger:  # else the steps show any difference
            deal = place and place.subjects and place.subjects.deal
            last = last_steps[deal] if deal else index
            indexed_pairs.append(
                (last, Pair(step, place, row, *fates, _is_late(*fates, normal), True))
            )
    indexed_pairs.sort(key=lambda item: (item[0], item[1].is_deal))
    missing = ((row.plan, row) for rows in unmatched.values() for row in rows if row.plan)
    only_undisturbed = [
        Pair(step, None, None, baseline.of_step(row), StepOutcome(), True) for step, row in missing
    ]
    return [*only_undisturbed, *(pair for _, pair in indexed_pairs)]


def _is_late(baseline: StepOutcome, faulty: StepOutcome, normal: NormalWait) -> bool:
    if not baseline.code or not faulty.code:
        return bool(baseline.code)
    # A deal expires at its deadline, whichever block records that.
    return baseline.code != "expired" and normal.is_exceeded(baseline.at_us, faulty.at_us)


def _unordered(row: RequestRow) -> StepPlace | None:
    """Makes a ``StepPlace`` for a step that the planner gave none, so that it is still grouped with
    its deal. Returns None if the step belongs to no deal."""
    if row.plan is None or not row.plan.type.startswith(("DVP_", "PAYMENT_", "BID_")):
        return None
    return StepPlace(0, subjects_of(row.plan.party, body_of(row.plan)))
