"""Recomputes what faults changed, and tests each cause that the product names against raw facts.

The rules are those of ``chainsim.results.comparison.causes``.
A confirmed cause is true and connected to the difference; where several such causes exist, this
module does not decide between them.
"""

from collections import Counter
from collections.abc import Iterator
from functools import cache
from typing import Any

from tools.acceptance.outage_events import (
    NEVER,
    NOT_EXECUTED,
    NOT_SETTLED,
    Event,
    Key,
    events,
    execution_times,
)

STORED_ROWS = 200


def _balances(run: Any) -> Counter[tuple[str, str, str]]:
    rows = run.balances.rows()
    return Counter(
        {(it["account"], it["asset"], it["partition"]): it["amount_minor"] for it in rows}
    )


class Comparison:
    """A run with faults beside the same run without them."""

    def __init__(self, clean: Any, run: Any, away: dict[str, tuple[int, int]]) -> None:
        """``away`` has the period in which the faults stop or cut off each party's client."""
        self.scenario, self.away = run.scenario, away
        self.claimed = run.summary.beside.changes
        self.before = events(clean)
        self.after = dict.fromkeys(self.before, Event(NOT_EXECUTED)) | events(run, self.before)
        self.held_before, self.held_after = _balances(clean), _balances(run)
        self.times_before, self.times_after = execution_times(clean), execution_times(run)
        self.serving = [it for it in run.service.rows() if it["state"] in ("serving", "saturated")]
        consensus = self.scenario.consensus
        self.slack_us = consensus.block_interval + consensus.request_timeout
        self.changed = [
            key
            for key, old in self.before.items()
            for new in [self.after[key]]
            if (old.outcome, old.moves, old.reserves) != (new.outcome, new.moves, new.reserves)
        ]
        self.names = {key: it.names | self.after[key].names for key, it in self.before.items()}
        self.explained_by = cache(self._explained_by)

    def wrong_lists(self) -> Iterator[str]:
        """Rows that only the product or only this calculation has."""
        claimed, old, new = self.claimed, self.held_before, self.held_after
        lists = {
            "receipt": (
                [self._row(key) for key in self.changed if self._is_listed(key)],
                [_claimed_row(it) for it in claimed.receipts],
            ),
            "balance": (
                [
                    (self._owner(it[0]), *it, old[it], new[it])
                    for it in {*old, *new}
                    if old[it] != new[it]
                ],
                [
                    (it.party, it.account, it.asset, it.partition, it.undisturbed, it.disturbed)
                    for it in claimed.balances
                ],
            ),
            "cost": (
                self._costs(),
                [
                    (it.party, it.asset, it.difference, it.delayed, it.longest_delay_us)
                    for it in claimed.costs
                ],
            ),
        }
        for name, (ours, theirs) in lists.items():
            for row in Counter(theirs) - Counter(ours):
                yield f"{name} listed wrongly: {row}"
            if len(theirs) < STORED_ROWS:
                for row in Counter(ours) - Counter(theirs):
                    yield f"{name} not listed: {row}"

    def _row(self, key: Key) -> tuple:
        return (*key[:4], self.before[key].outcome, self.after[key].outcome)

    def _is_listed(self, key: Key) -> bool:
        """A deal that a party's step ended shows in the receipt of that step."""
        return not key.is_end or self.before[key].by_ledger or self.after[key].by_ledger

    def _owner(self, account: str) -> str:
        """In the scenarios of this area, an account's id begins with its owner or its crowd."""
        first, _, rest = account.partition("/")
        return f"{first}-{rest}" if rest.isdecimal() else first

    def _costs(self) -> list[tuple]:
        difference, delayed, longest = Counter(), Counter(), Counter()
        for sign, balances in ((-1, self.held_before), (1, self.held_after)):
            for (account, asset, _), amount in balances.items():
                difference[self._owner(account), asset] += sign * amount
        for key, old in self.before.items():
            new = self.after[key]
            if not (old.moves and new.moves):
                continue
            delay = self.times_after[new.place[0]] - self.times_before[old.place[0]]
            if delay > self.slack_us:
                for holding, amount in (self._received(old) & self._received(new)).items():
                    delayed[holding] += amount
                    longest[holding] = max(longest[holding], delay)
        holdings = {it for it in difference if difference[it]} | set(delayed)
        return [(*it, difference[it], delayed[it], longest[it]) for it in holdings]

    def _received(self, event: Event) -> Counter[tuple[str, str]]:
        total: Counter[tuple[str, str]] = Counter()
        for (account, asset), amount in event.moves.items():
            total[self._owner(account), asset] += amount
        return +total

    def causes(self) -> Iterator[tuple[str, bool, Any]]:
        """For each cause of each listed difference: its kind, whether it is confirmed, the row."""
        for row in self.claimed.receipts:
            explained = self.explained_by(row.cause)
            confirmed = any(self._row(key) == _claimed_row(row) for key in explained)
            yield row.cause.kind, confirmed, row
        for row in self.claimed.balances:
            if not row.causes:
                yield "unknown", False, row
            for cause in row.causes:
                confirmed = any(row.account in self.names[key] for key in self.explained_by(cause))
                yield cause.kind, confirmed, row

    def _explained_by(self, cause: Any) -> set[Key]:
        """The differences that follow from a step of which the cause is true."""
        is_true = {
            "deadline": self._missed_deadline,
            "absent": self._was_absent,
            "race": self._raced,
            "outage": self._came_before_its_cash,
            "unfinished": self._is_unfinished,
        }.get(cause.kind, lambda _: False)
        todo = [key for key in self.before if key[:2] == (cause.party, cause.type) and is_true(key)]
        found = set(todo)
        while todo:
            earlier = todo.pop()
            following = [
                it for it in self.changed if it not in found and self._affects(earlier, it)
            ]
            found.update(following)
            todo += following
        return found

    def _affects(self, one: Key, other: Key) -> bool:
        """Whether ``one`` precedes ``other`` in either run, and they have a subject in common."""
        runs = (self.before, self.after)
        assets = {asset for run in runs for _, asset in run[one].moves}
        is_earlier = any(run[one].place <= run[other].place for run in runs)
        is_global = one.type in ("DAY_OPEN", "PAUSE", "UNPAUSE")
        return is_earlier and (is_global or bool((self.names[one] | assets) & self.names[other]))

    def _missed_deadline(self, key: Key) -> bool:
        old, new = self.before[key], self.after[key]
        old_us = 0 if old.outcome == NOT_SETTLED else old.time_us  # that run ended before it
        return any(old_us <= it < new.time_us < NEVER for it in old.deadlines)

    def _was_absent(self, key: Key) -> bool:
        """Whether the network served while the step was due and its client was away."""
        start, end = self.away.get(key.party, (0, 0))
        start, end = max(start, key.planned_us), min(end, self.after[key].time_us)
        return any(max(start, it["from_us"]) < min(end, it["until_us"]) for it in self.serving)

    def _raced(self, key: Key) -> bool:
        rivals = [it for it in self.before if self.names[key] & self.names[it]]
        return any(
            one != other and self._may_race(one, other)
            for rival in rivals
            if self._swapped(key, rival)
            for one in self._triggers(key)
            for other in self._triggers(rival)
        )

    def _came_before_its_cash(self, key: Key) -> bool:
        """Whether a credit to a balance that the step debits has changed places with it."""
        debited = [holding for holding, delta in self.before[key].moves.items() if delta < 0]
        return any(
            self._swapped(key, other) and event.moves.get(holding, 0) > 0
            for other, event in self.before.items()
            for holding in debited
        )

    def _triggers(self, key: Key) -> list[Key]:
        """The step itself, and for the end of a deal also the steps of the block that ended it."""
        runs = [run for run in (self.before, self.after) if key.is_end and run[key].by_ledger]
        return [key, *(it for run in runs for it in run if run[it].place[0] == run[key].place[0])]

    def _is_unfinished(self, key: Key) -> bool:
        return key in self.changed and self.after[key].outcome in (NOT_EXECUTED, NOT_SETTLED)

    def _swapped(self, one: Key, other: Key) -> bool:
        """Whether two events have another order than without the faults."""
        old, new = (run[one].place < run[other].place for run in (self.before, self.after))
        return old != new

    def _may_race(self, one: Key, other: Key) -> bool:
        kinds = {self._workload(one), self._workload(other)}
        gap_us = abs(one.planned_us - other.planned_us)
        may_overlap = bool(kinds & {"log", "dvp", "auction"}) or (
            "script" in kinds and one.type == other.type == "TRANSFER"
        )
        return not gap_us or "transfers" in kinds or (may_overlap and gap_us < self.slack_us)

    def _workload(self, key: Key) -> str:
        """The kind of a step's workload. In this area, ``transfers`` always moves cash."""
        index = int(key.source.partition("[")[2].partition("]")[0])
        return self.scenario.workload[index].__struct_config__.tag

    def overtakings(self) -> Iterator[str]:
        """Ordered steps on one account that changed places although no client was absent."""
        steps = [it for it in self.before if not it.is_end and self.after[it].time_us < NEVER]
        if any(self._was_absent(it) for it in self.before):
            return
        for one in steps:
            for other in steps:
                is_ordered = one.planned_us < other.planned_us and not self._may_race(one, other)
                shares_account = any("/" in it for it in self.names[one] & self.names[other])
                if is_ordered and shares_account and self._swapped(one, other):
                    yield f"{other[:4]} overtook {one[:4]}"


def _claimed_row(it: Any) -> tuple:
    return it.party, it.type, it.source, it.planned_us, it.undisturbed, it.disturbed
