"""Finds the holds that contracts have lost, and the requests that lost them.

A *hold* is an amount that a contract has reserved in a party's account. Only that contract can
release it, and it needs the ``Hold`` to do so. So a hold is *lost* if something is left of it at
the end of a block, but none of its contract's rows contains it. The search reads only the entries
that a block wrote, which are the block's *changes*.
"""

import json
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from nodes.ledger.contracts.holds import Hold
from nodes.ledger.store.kinds import CONTRACT_ROW, HOLD, Key
from nodes.ledger.values.contract_records import HeldAmount
from nodes.ledger.values.row_keys import row_json

type Changes = Mapping[Key, object]
type Name = tuple[str, int]
"""A contract's id, and the number of one of its holds."""


class OpenHold(NamedTuple):
    """A hold with the ``amount`` that is left of it, in minor units."""

    contract: str
    number: int
    account: str
    asset: str
    amount: int


class HoldIndex:
    """The holds of one ledger, and the rows that contain them."""

    def __init__(self) -> None:
        self._open: Final[dict[int, OpenHold]] = {}
        self._in_row: Final[dict[Key, set[Name]]] = {}
        """The holds in each row that has any. They may have ended."""
        self._row_counts: Final[Counter[Name]] = Counter()

    def lost_by(self, changes: Changes) -> list[OpenHold]:
        """The holds that ``changes`` would lose, oldest first. The index stays as it is."""
        written: dict[int, OpenHold | None] = {}
        growth: Counter[Name] = Counter()
        for key, value in changes.items():
            if key[0] == HOLD:
                written[int(key[-1])] = _open_hold(key, value)
            elif key[0] == CONTRACT_ROW:
                for name in self._in_row.get(key, ()):
                    growth[name] -= 1
                for name in _holds_in(key, value):
                    growth[name] += 1
        touched = sorted({*written, *(number for _, number in growth)})
        holds = filter(None, (written.get(number, self._open.get(number)) for number in touched))
        return [
            hold
            for hold in holds
            if not self._row_counts[name := (hold.contract, hold.number)] + growth[name]
        ]

    def apply(self, changes: Changes) -> None:
        """Follows the ledger through a block."""
        for key, value in changes.items():
            if key[0] == HOLD:
                if hold := _open_hold(key, value):
                    self._open[hold.number] = hold
                else:
                    self._open.pop(int(key[-1]), None)
            elif key[0] == CONTRACT_ROW:
                for name in self._in_row.pop(key, ()):
                    self._row_counts[name] -= 1
                    if not self._row_counts[name]:
                        del self._row_counts[name]
                if names := _holds_in(key, value):
                    self._in_row[key] = names
                    self._row_counts.update(names)

    def culprit(self, hold: OpenHold, requests: int, changes_of: Callable[[int], Changes]) -> int:
        """The position of the request that lost a hold, in a block with so many ``requests`` that
        is not applied yet. No receipt tells which rows a request wrote, so ``changes_of(n)`` must
        execute the block's first n requests again."""

        def is_lost_after(count: int) -> bool:
            return any(lost.number == hold.number for lost in self.lost_by(changes_of(count)))

        return bisect_left(range(1, requests), True, key=is_lost_after)


def _open_hold(key: Key, value: object) -> OpenHold | None:
    if not isinstance(value, HeldAmount):
        return None
    _, account, asset, number = key
    return OpenHold(value.contract, int(number), account, asset, value.amount)


def _holds_in(key: Key, entry: object) -> set[Name]:
    """The holds at any depth of the state's entry for a row; none if the row was deleted."""
    names = set()

    def note(fields: dict[str, object]) -> None:
        if tuple(fields) == Hold.__struct_fields__ and isinstance(fields["number"], int):
            names.add((key[1], fields["number"]))

    if isinstance(entry, str) and '"number"' in entry:  # Most rows need not be parsed.
        json.loads(row_json(entry), object_hook=note)  # The hook sees each object in the row.
    return names
