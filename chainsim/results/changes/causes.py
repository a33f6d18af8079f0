"""Finds the steps whose outcomes differ between two runs of one plan, and the cause of each.

A difference either begins at its own step, which is unfinished, deferred or too late, or follows
from an earlier difference in something that the step depends on (``scenarios.plan.remedies``). If
it does neither, but the steps around it were executed in another order, it comes from a race.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from chainsim.results.changes.outcomes import NEVER, Outcome, Outcomes
from chainsim.results.changes.values import Cause, Kind
from chainsim.results.request_log import RequestRow
from nodes.ledger.codes import OK
from scenarios.plan import remedies
from scenarios.plan.order import Place, body_of, subjects_of
from scenarios.plan.remedies import Key
from scenarios.workload import Submission


class Pair(NamedTuple):
    """One step, or the deal that it opened, in both runs."""

    step: Submission
    place: Place | None
    row: RequestRow | None
    """Its request in the run with faults; None if a fault kept the workload from planning it."""
    undisturbed: Outcome
    disturbed: Outcome
    is_deal: bool = False

    @property
    def differs(self) -> bool:
        one, other = self.undisturbed, self.disturbed
        if one.code != other.code:
            return True
        return one.postings != other.postings and Counter(one.postings) != Counter(other.postings)

    def accounts(self) -> list[Key]:
        """The keys of the accounts that it moved in either run."""
        postings = (*self.undisturbed.postings, *self.disturbed.postings)
        return [("account", posting.account) for posting in postings]


def pairs(one: Outcomes, other: Outcomes, places: Sequence[Place | None]) -> list[Pair]:
    """The workloads' steps in the order of the plan, each deal after its last step. ``one`` is the
    run without faults, and ``places`` belong to the plan of the ``other``."""
    unmatched: dict[tuple[int, str, bytes], list[RequestRow]] = defaultdict(list)
    for row in reversed(one.requests.planned):
        if step := row.plan:
            unmatched[step.at_us, step.party, step.operation].append(row)
    found: list[tuple[int, Pair]] = []
    last_steps = {it.subjects.deal: n for n, it in enumerate(places) if it and it.subjects}
    for index, (row, place) in enumerate(zip(other.requests.planned, places, strict=True)):
        if (step := row.plan) is None or step.fault is not None:
            continue
        twins = unmatched[step.at_us, step.party, step.operation]
        twin = twins.pop() if twins else None
        found.append((index, Pair(step, place, row, one.of_step(twin), other.of_step(row))))
        fates = one.of_deal(twin), other.of_deal(row)
        if fates[0].code or fates[1].code:
            deal = place and place.subjects and place.subjects.deal
            last = last_steps[deal] if deal else index
            found.append((last, Pair(step, place, row, *fates, is_deal=True)))
    found.sort(key=lambda item: (item[0], item[1].is_deal))
    missing = ((row.plan, row) for rows in unmatched.values() for row in rows if row.plan)
    only_undisturbed = [
        Pair(step, None, None, one.of_step(row), Outcome()) for step, row in missing
    ]
    return [*only_undisturbed, *(pair for _, pair in found)]


class _Trace(NamedTuple):
    """A difference that may explain later ones."""

    order: int
    cause: Cause
    until: int = NEVER
    """For a step that only came late: its position. It explains only what overtook it."""


class Causes:
    """Explains the differences between two runs."""

    def __init__(self, pairs: Sequence[Pair], run: Outcomes, absent: dict[int, str]) -> None:
        """``run`` is that with faults. ``absent`` has the absent party for each deferred step."""
        self._pairs: Final = pairs
        self._run: Final = run
        self._absent: Final = absent
        self._changed: Final[dict[Key, _Trace]] = {}
        """The latest difference in each thing, and in any operator's step under ``_OPERATORS``."""
        self._late: Final[dict[Key, _Trace]] = {}
        """For each thing, the deferred step that came last."""
        for request, receipt, _ in reversed(run.foreign):
            step = Submission(0, request.sender, receipt.type, request.operation)
            keys = [("account", it.account) for it in receipt.postings]
            trace = _Trace(-1, Cause("fault", request.sender, receipt.type))
            self._changed.update(dict.fromkeys((*_provided(step, None), *keys), trace))

    def differences(self) -> Iterator[tuple[Pair, Cause]]:
        """Yield each pair that differs, with its cause."""
        for order, pair in enumerate(self._pairs):
            if pair.differs:
                cause = self._own_cause(pair) or self._cause_elsewhere(pair)
                keys = (*_provided(pair.step, pair.place), *pair.accounts())
                self._changed.update(dict.fromkeys(keys, _Trace(order, cause)))
                yield pair, cause
            elif party := self._absent_party(pair):
                trace = _Trace(
                    order, Cause("absent", party, pair.step.type), pair.disturbed.position
                )
                for key in (*_provided(pair.step, pair.place), *pair.accounts()):
                    self._late[key] = max(
                        self._late.get(key, trace), trace, key=lambda it: it.until
                    )

    def _absent_party(self, pair: Pair) -> str:
        row = pair.row
        if row is None or row.step is None or pair.is_deal:
            return ""
        is_unsent = row.open and self._run.requests.outcome(row) == "never-sent"
        return pair.step.party if is_unsent else self._absent.get(row.step, "")

    def _own_cause(self, pair: Pair) -> Cause | None:
        """The cause of a difference that begins at this step."""
        if party := self._absent_party(pair):
            return Cause("absent", party, pair.step.type)
        if pair.row is None:
            return _cause("fault", pair)
        if not pair.is_deal and not pair.disturbed.code:
            return _cause("unfinished", pair)
        if in_deal := self._changed.get(_deal_key(pair.place)):
            return in_deal.cause
        if pair.disturbed.code in ("expired", *remedies.TOO_LATE):
            return _cause("deadline", pair)
        return None

    def _cause_elsewhere(self, pair: Pair) -> Cause:
        keys = pair.accounts()
        for outcome in (pair.undisturbed, pair.disturbed):
            keys += remedies.lacked(pair.step, pair.place, outcome.code)
        if cause := self._latest(pair, keys):
            return cause
        if pair.is_deal and not pair.disturbed.code:
            return _cause("unfinished", pair)
        if any(self._divergences.get(key, NEVER) <= pair.disturbed.position for key in keys):
            return _cause("race", pair)
        if cause := self._latest(pair, [_OPERATORS]):
            return cause
        counts = (bisect_left(before, it.position) for before, it in self._operators(pair))
        return _cause("race" if len(set(counts)) > 1 else "unknown", pair)

    def _latest(self, pair: Pair, keys: Iterable[Key]) -> Cause | None:
        """The cause of the latest difference under any of these keys that the step has met."""
        traces = (it.get(key) for key in keys for it in (self._changed, self._late))
        met = (it for it in traces if it and it.until >= pair.disturbed.position)
        latest = max(met, key=lambda it: it.order, default=None)
        return latest and latest.cause

    @cached_property
    def _divergences(self) -> dict[Key, int]:
        """For each thing: the position from which its steps come in another order than without
        faults. Only steps that both runs executed count."""
        by_key: dict[Key, list[tuple[int, int]]] = defaultdict(list)
        for pair in self._pairs:
            if pair.undisturbed.code and pair.disturbed.code:
                named = remedies.lacked(pair.step, pair.place, OK)
                for key in {*named, *pair.accounts()}:
                    by_key[key].append((pair.disturbed.position, pair.undisturbed.position))
        found = {}
        for key, steps in by_key.items():
            orders = zip(sorted(steps), sorted(steps, key=lambda it: it[1]), strict=True)
            found[key] = next((one[0] for one, other in orders if one != other), NEVER)
        return found

    @cached_property
    def _operator_positions(self) -> tuple[list[int], list[int]]:
        steps = [it for it in self._pairs if it.place and it.place.subjects is None]
        return (
            sorted(it.undisturbed.position for it in steps),
            sorted(it.disturbed.position for it in steps),
        )

    def _operators(self, pair: Pair) -> Iterator[tuple[list[int], Outcome]]:
        """For each run: the positions of the operators' steps, and the pair's outcome."""
        return zip(self._operator_positions, (pair.undisturbed, pair.disturbed), strict=True)


_OPERATORS: Final[Key] = ("type", "")
"""The key of all operators' steps, which can affect any later step."""


def _cause(kind: Kind, pair: Pair) -> Cause:
    return Cause(kind, pair.step.party, pair.step.type)


def _deal_key(place: Place | None) -> Key:
    return "deal", place.subjects.deal if place and place.subjects else ""


def _provided(step: Submission, place: Place | None) -> list[Key]:
    """The keys of all that a difference in a step can change: more than its absence can."""
    subjects = place.subjects if place else subjects_of(step.party, body_of(step))
    keys = remedies.provided(step, Place(0, subjects))
    if subjects is None:
        return [*keys, _OPERATORS]
    sale = getattr(body := body_of(step), "offer", "") or getattr(body, "auction", "")
    return [*keys, *(key for key in (("name", sale), _deal_key(place)) if key[1])]
