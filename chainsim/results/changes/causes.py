"""Finds the steps whose outcomes differ between two runs of one plan, and the cause of each.

A difference either begins at its own step, which is unfinished, deferred or too late, or follows
from an earlier difference in something that the step depends on (``scenarios.plan.remedies``). If
it does neither, but the steps around it were executed in another order, it comes from a race.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.results.changes.outcomes import NEVER, Outcomes
from chainsim.results.changes.pairs import Pair
from chainsim.results.changes.values import Cause, Kind
from nodes.ledger.codes import E_LATE
from scenarios.plan import remedies
from scenarios.plan.order import Place, body_of, subjects_of
from scenarios.plan.remedies import Key
from scenarios.workload import Submission


class _Trace(NamedTuple):
    """A difference between the two runs that may explain later differences."""

    order: int
    cause: Cause
    until: int = NEVER
    """For a merely delayed step, its chain position; it explains only steps before that."""


class _Credit(NamedTuple):
    """A payment into an account that was delayed because a party was absent."""

    position: int
    arrived_us: int
    cause: Cause


class Causes:
    """Finds the cause of each difference between a run with faults and the same run without."""

    def __init__(self, pairs: Sequence[Pair], run: Outcomes, absent: dict[int, str]) -> None:
        """``run`` is the run with faults; ``absent`` has each deferred step's absent party."""
        self._pairs: Final = pairs
        self._run: Final = run
        self._absent: Final = absent
        self._changed: Final[dict[Key, _Trace]] = {}
        """The latest difference for each key, such as an account, a series or ``_OPERATORS``."""
        self._late: Final[dict[Key, _Trace]] = {}
        """For each key, such as an account, the deferred step that was executed last."""
        for request, receipt, _ in reversed(run.foreign):
            step = Submission(0, request.sender, receipt.type, request.operation)
            keys = [("account", it.account) for it in receipt.postings]
            trace = _Trace(-1, Cause("fault", request.sender, receipt.type))
            self._changed.update(dict.fromkeys((*_provided(step, None), *keys), trace))

    def differences(self) -> Iterator[tuple[Pair, Cause]]:
        """Yield each planned step whose outcome differs between the two runs, with the cause."""
        for order, pair in enumerate(self._pairs):
            if pair.differs:
                cause = self._own_cause(pair) or self._cause_elsewhere(pair)
                keys = (*_provided(pair.step, pair.place), *pair.accounts())
                self._changed.update(dict.fromkeys(keys, _Trace(order, cause)))
                yield pair, cause
            elif absence := (self._missing_money if pair.is_deal else self._absence)(pair):
                trace = _Trace(order, absence, pair.disturbed.position)
                for key in (*_provided(pair.step, pair.place), *pair.accounts()):
                    if key not in self._late or self._late[key].until < trace.until:
                        self._late[key] = trace

    def _absence(self, pair: Pair) -> Cause | None:
        """The cause of a step's delay, if the plan skipped it because a party was absent."""
        return None if pair.is_deal or pair.row is None else self._absences.get(pair.row.step)

    @cached_property
    def _absences(self) -> dict[int | None, Cause]:
        """Map each postponed step's position in the plan to its cause: an absent party, with the
        step that this party last missed, preferably in the same deal."""
        found: dict[int | None, Cause] = {}
        latest: dict[tuple[object, ...], Cause] = {}
        for step, place, row, *_ in (it for it in self._pairs if not it.is_deal):
            if row is None or row.step is None:
                continue
            is_unsent = row.open and self._run.requests.outcome(row) == "never-sent"
            party = step.party if is_unsent else self._absent.get(row.step, "")
            in_deal = (party, *remedies.deal_of(place))
            if party == step.party:
                latest[in_deal] = latest[party,] = Cause("absent", party, step.type)
            if party:
                found[row.step] = latest.get(in_deal) or latest.get(
                    (party,), Cause("absent", party)
                )
        return found

    def _own_cause(self, pair: Pair) -> Cause | None:
        """The cause of a step's different outcome, if that doesn't lie in an earlier step."""
        if absence := self._absence(pair):
            return absence
        if pair.row is None:
            return _cause("fault", pair)
        if not pair.is_deal and not pair.disturbed.code:
            return _cause("unfinished", pair)
        if in_deal := self._latest(pair, remedies.deal_of(pair.place)):
            return in_deal
        if pair.disturbed.code == "expired":
            return self._missing_money(pair) or _cause("deadline", pair)
        if pair.disturbed.code == E_LATE and self._has_raced_with_operators(pair):
            return _cause("race", pair)  # it came after a step that closes, not after a time
        return _cause("deadline", pair) if pair.disturbed.code in remedies.TOO_LATE else None

    def _missing_money(self, deal: Pair) -> Cause | None:
        """If a deal failed because an absent party's payment came too late, return that cause."""
        for debit in (it for it in deal.undisturbed.postings if it.delta < 0):
            known = self._deferred_credits.get((debit.account, debit.asset), [])
            before = bisect_left(known, deal.undisturbed.position, key=attrgetter("position"))
            if before and known[before - 1].arrived_us >= deal.disturbed.at_us:
                return known[before - 1].cause
        return None

    @cached_property
    def _deferred_credits(self) -> dict[tuple[str, str], list[_Credit]]:
        """The payments delayed by absent parties, by receiving account and asset."""
        found: dict[tuple[str, str], list[_Credit]] = defaultdict(list)
        for pair in sorted(self._pairs, key=lambda it: it.undisturbed.position):
            if absence := self._absence(pair):
                arrived_us = pair.disturbed.at_us if pair.disturbed.code else NEVER
                own = _Credit(pair.undisturbed.position, arrived_us, absence)
                for posting in (it for it in pair.undisturbed.postings if it.delta > 0):
                    known = found[posting.account, posting.asset]
                    last = max((own, *known[-1:]), key=attrgetter("arrived_us"))
                    known.append(last._replace(position=own.position))
        return found

    def _cause_elsewhere(self, pair: Pair) -> Cause:
        keys = _concerned(pair)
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
        return _cause("race" if self._has_raced_with_operators(pair) else "unknown", pair)

    def _latest(self, pair: Pair, keys: Iterable[Key]) -> Cause | None:
        """The cause of the latest earlier difference in one of the accounts or names ``keys``."""
        traces = (it.get(key) for key in keys for it in (self._changed, self._late))
        met = (it for it in traces if it and it.until >= pair.disturbed.position)
        latest = max(met, key=lambda it: it.order, default=None)
        return latest and latest.cause

    @cached_property
    def _divergences(self) -> dict[Key, int]:
        """For each key, such as an account: the position from which the two runs order its steps
        differently. Only steps that both runs executed count."""
        by_key: dict[Key, list[tuple[int, int]]] = defaultdict(list)
        for pair in self._pairs:
            if pair.undisturbed.code and pair.disturbed.code:
                for key in set(_concerned(pair)):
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

    def _has_raced_with_operators(self, pair: Pair) -> bool:
        """Whether a different number of operators' steps preceded this step in the two runs."""
        one, other = self._operator_positions
        before = bisect_left(one, pair.undisturbed.position)
        return before != bisect_left(other, pair.disturbed.position)


_OPERATORS: Final[Key] = ("type", "")
"""The key of all operators' steps, which can affect any later step."""


def _cause(kind: Kind, pair: Pair) -> Cause:
    return Cause(kind, pair.step.party, pair.step.type)


def _concerned(pair: Pair) -> list[Key]:
    """The keys of the accounts and names that a step mentions or changed in either run."""
    names = remedies.names_of(pair.step, pair.place)
    return [*((kind, name) for name in names for kind in ("account", "name")), *pair.accounts()]


def _provided(step: Submission, place: Place | None) -> list[Key]:
    """The keys of the accounts and names that a different outcome of this step can affect."""
    subjects = place.subjects if place else subjects_of(step.party, body_of(step))
    keys = remedies.provided(step, Place(0, subjects))
    if subjects is None:
        return [*keys, _OPERATORS]
    keys += (("account", account) for account in subjects.accounts)
    sale = getattr(body := body_of(step), "offer", "") or getattr(body, "auction", "")
    return [*keys, ("name", sale)] if sale else keys
