"""The results of the search of calls: its finds, its counts, and a stranger's gain.

A *start* is a point along the scenario's own steps, and a *move* is a step that the search drew.
"""

from collections import Counter
from collections.abc import Iterable
from itertools import accumulate
from typing import Literal

from msgspec import Struct, field

from chainsim.explore.calls.moves import Move
from nodes.ledger.contracts.money import Money
from scenarios.schema import Scenario


class Start(Struct, frozen=True):
    """A state from which sequences of moves begin."""

    scenario: Scenario
    """The user's scenario with only the steps that lead here, which may have any result. It has no
    faults, expectations or loads. It opens days and pays coupons, and lasts as long as any sequence
    may."""
    time_us: int
    """A time at which those steps are done."""
    pace_us: int
    """The least time between two moves, in which a full run executes a block."""

    def times_us(self, moves: Iterable[Move]) -> list[int]:
        """The ``at`` of each move of a sequence."""
        gaps_us = (self.pace_us + move.wait_us for move in moves)
        return list(accumulate(gaps_us, initial=self.time_us))[1:]


class Failure(Struct, frozen=True):
    """A bug of a contract. Failures are equal if they are taken for the same bug."""

    kind: Literal["exception", "invariant", "lost-hold"]
    name: str
    """The category of the check ``contracts``, such as ``escrow.is_covered`` or
    ``escrow.lost-hold``. For an exception, its type and line: ``KeyError in escrow.py, line 7``."""


class RawFind(Struct, frozen=True):
    """A sequence that ends in a failure, before it is shrunk."""

    start: Start
    moves: tuple[Move, ...]
    """Empty if the start's own steps fail. The failure comes with the last move, or with a day's
    opening, a coupon or a redemption during the wait before it."""
    failure: Failure


class Played(Struct, frozen=True):
    """The result of executing a given sequence, up to its first failure."""

    failure: Failure | None
    accepted: tuple[bool, ...]
    """Whether the ledger accepted each move that was reached; true for the failing one."""
    numbers: tuple[tuple[int, ...], ...]
    """The numbers of the holds and debts that each of those moves made."""


class MethodCounts(Struct):
    """The outcomes of the calls of one method."""

    accepted_by: Counter[str] = field(default_factory=Counter)
    """The number of accepted calls, by their sender."""
    refusals: Counter[str] = field(default_factory=Counter)
    """The number of refused calls, by the contract's reason, or else by the ledger's code."""
    ledger_refusals: Counter[str] = field(default_factory=Counter)
    """Those of the ``refusals`` that came from the ledger, and not from a ``require``."""

    @property
    def accepted(self) -> int:
        return self.accepted_by.total()

    @property
    def refused(self) -> int:
        return self.refusals.total()

    def add(self, other: MethodCounts) -> None:
        self.accepted_by.update(other.accepted_by)
        self.refusals.update(other.refusals)
        self.ledger_refusals.update(other.ledger_refusals)


class Gain(Struct, frozen=True):
    """A *stranger* has made money by its own calls alone. That is a party which no setting names,
    and which had no part in the contracts' business before these calls. It lost no asset."""

    party: str
    amounts: tuple[Money, ...]
    start: Start
    before: tuple[Move, ...]
    """The moves of others that came first."""
    calls: tuple[Move, ...]
    """The stranger's own calls."""


class SearchResult(Struct, frozen=True):
    """The outcome of a search."""

    calls: int
    """The number of calls made, accepted or refused. Other moves don't count."""
    cpu_seconds: float
    """The CPU time of all jobs together."""
    senders: tuple[str, ...]
    """The parties that made calls."""
    methods: dict[str, MethodCounts]
    """By ``contract.method``, in the order of their definition."""
    finds: tuple[RawFind, ...]
    """The shortest sequence for each failure, in the order in which they were found."""
    gain: Gain | None
    """The gain that took the fewest calls."""
