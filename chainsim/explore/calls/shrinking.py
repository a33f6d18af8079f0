"""Shrinks a find of the search of calls to a few moves with round amounts and times.

A *move* is a drawn step, such as a call or a freeze. A simpler sequence replaces the present one if
it ends in the same failure. Blocks of a full run come a little earlier or later than on the bare
ledger, so a sequence is *robust* only if it also fails under such shifts. A robust sequence is
never given up for one that isn't.

The work is limited by a number of moves and not by time, so a busy machine gives the same result.
"""

from collections.abc import Callable, Iterator, Sequence
from decimal import ROUND_DOWN, ROUND_UP, Context, Decimal
from itertools import combinations, pairwise
from typing import Final

from msgspec.structs import replace

from chainsim.explore.calls.moves import Action, Call, Fixing, Halt, Move
from chainsim.explore.calls.results import Played, RawFind, Start
from chainsim.support.stopping import time_left_s
from nodes.ledger.contracts.money import Money
from scenarios.values.units import CLOCK_DAY_US, MINUTE_US, SECOND_US

type Moves = tuple[Move, ...]
type Play = Callable[[Moves, tuple[int, ...]], Played]
"""Executes moves from the find's start, with the given delays of their blocks in turn."""

MAX_MOVES: Final = 30_000
"""The moves that may be executed for one find, which take some seconds."""
SHIFTS_US: Final = ((-20_000, 40_000), (40_000, -20_000), (40_000, 40_000, -20_000))
"""Patterns of delays. With three, the gap between any two near moves both grows and shrinks."""
ROUND_TIMES_US: Final = (CLOCK_DAY_US, 60 * MINUTE_US, MINUTE_US, 10 * SECOND_US, SECOND_US)
MARGINS_US: Final = (SECOND_US // 2, 10 * SECOND_US)
"""Extra waits, which may take a move away from a deadline that it only just passes."""


def shrink(find: RawFind, play: Play) -> RawFind:
    """Returns the simplest form of a find that was reached within the budget and the time limit."""
    return replace(find, moves=_Shrinker(find, play).run())


class _Shrinker:
    """Holds the best sequence so far, and tries simpler ones until none fails."""

    def __init__(self, find: RawFind, play: Play) -> None:
        self._start: Final = find.start
        self._failure: Final = find.failure
        self._play: Final = play
        self._moves = find.moves
        self._is_robust = False
        self._budget = MAX_MOVES
        self._tried: Final[set[str]] = set()

    def run(self) -> Moves:
        self._moves = self._failing_part(self._moves) or self._moves
        self._is_robust = self._survives_shifts(self._moves)
        # Each pass is tried only when the cheaper ones before it gain nothing.
        passes = (
            _without_runs,
            self._with_margins,
            _without_pairs,
            _with_lower_numbers,
            _with_borrowed_values,
            self._with_rounder_times,
            _with_rounder_values,
        )
        while any(self._improve(candidates_of) for candidates_of in passes):
            pass
        return self._moves

    def _improve(self, candidates_of: Callable[[Moves], Iterator[Moves]]) -> bool:
        """Adopts the first candidate that is better, and says whether there was one."""
        for candidate in candidates_of(self._moves):
            if self._budget <= 0 or time_left_s() <= 0:
                return False
            if (text := repr(candidate)) in self._tried:
                continue
            self._tried.add(text)
            if (failing := self._failing_part(candidate)) is None:
                continue
            is_robust = self._survives_shifts(failing)
            is_simpler = self._size(failing) < self._size(self._moves)
            if (is_robust and not self._is_robust) or (is_simpler and is_robust == self._is_robust):
                self._moves, self._is_robust = failing, is_robust
                return True
        return False

    def _failing_part(self, moves: Moves) -> Moves | None:
        """The accepted moves up to the failure, at their times; None without that failure."""
        self._budget -= len(moves)
        played = self._play(moves, (0,))
        if played.failure != self._failure:
            return None
        refused = [index for index, is_accepted in enumerate(played.accepted) if not is_accepted]
        return _without(moves[: len(played.accepted)], refused, self._start.pace_us)

    def _survives_shifts(self, moves: Moves) -> bool:
        self._budget -= len(moves) * len(SHIFTS_US)
        return all(self._play(moves, delays).failure == self._failure for delays in SHIFTS_US)

    def _size(self, moves: Moves) -> tuple[int, ...]:
        """Orders sequences by their length, then by their waits, and then by their values."""
        times_us = self._start.times_us(moves)
        waited = [at_us for at_us, move in zip(times_us, moves, strict=True) if move.wait_us]
        odd_times = sum(at_us % unit != 0 for at_us in waited for unit in ROUND_TIMES_US)
        digits = sum(_digits(value) for move in moves for value in _values(move.action).values())
        # A wait is halved before it is rounded, or every time would become a whole day.
        length = sum(move.wait_us.bit_length() for move in moves)
        return len(moves), len(waited), length, odd_times, digits

    def _with_margins(self, moves: Moves) -> Iterator[Moves]:
        if self._is_robust:
            return
        for margin_us in MARGINS_US:
            for index, move in enumerate(moves):
                yield _with_move(moves, index, replace(move, wait_us=move.wait_us + margin_us))

    def _with_rounder_times(self, moves: Moves) -> Iterator[Moves]:
        for index, move in enumerate(moves):
            if move.wait_us:
                for wait_us in _simpler_waits(self._start, moves[: index + 1]):
                    yield _with_move(moves, index, replace(move, wait_us=wait_us))
        # Where only the date of a later move matters, that move can do all the waiting.
        for index, (move, following) in enumerate(pairwise(moves)):
            longer = replace(following, wait_us=move.wait_us + following.wait_us)
            yield (*moves[:index], replace(move, wait_us=0), longer, *moves[index + 2 :])


def _simpler_waits(start: Start, moves: Moves) -> Iterator[int]:
    """Waits for the last move: shorter ones, and those that end at a round time."""
    wait_us, at_us = moves[-1].wait_us, start.times_us(moves)[-1]
    yield from (0, wait_us // 1000, wait_us // 16, wait_us // 2)
    for unit in ROUND_TIMES_US:
        rounded_down_us = wait_us - at_us % unit
        if rounded_down_us > 0:
            yield rounded_down_us
        yield rounded_down_us + unit


# -- fewer moves -----------------------------------------------------------------------


def _without(moves: Moves, indexes: Sequence[int], pace_us: int = 0) -> Moves:
    """Removes moves, and adds their waits to the next one. With the start's ``pace_us``, the other
    moves keep their times exactly."""
    kept, carried_us = [], 0
    for index, move in enumerate(moves):
        if index in indexes:
            carried_us += move.wait_us + pace_us
        else:
            kept.append(replace(move, wait_us=move.wait_us + carried_us))
            carried_us = 0
    return tuple(kept)


def _without_runs(moves: Moves) -> Iterator[Moves]:
    """Removes runs of adjacent moves, long ones first, with and without the time that they took."""
    width = len(moves)
    while width := width // 2:
        for first in reversed(range(0, len(moves) - 1, width)):
            end = min(first + width, len(moves) - 1)
            yield moves[:first] + moves[end:]
            yield _without(moves, range(first, end))


def _without_pairs(moves: Moves) -> Iterator[Moves]:
    """Removes two moves, such as a freeze and its end, of which neither can go alone."""
    for pair in combinations(range(len(moves) - 1), 2):
        yield _without(moves, pair)


def _with_lower_numbers(moves: Moves) -> Iterator[Moves]:
    """Removes a move that may have taken a serial number, of a hold or of a row. Later ones are
    then lower, so the arguments that name them are lowered too."""
    for index in range(len(moves) - 1):
        rest = _without(moves, (index,))
        values = (value for move in rest[index:] for value in _values(move.action).values())
        for lowest in sorted({value for value in values if type(value) is int}):
            for by in (1, 2):  # A deal often has two holds.
                yield rest[:index] + tuple(_lowered(move, lowest, by) for move in rest[index:])


def _lowered(move: Move, lowest: int, by: int) -> Move:
    for name, value in _values(move.action).items():
        if type(value) is int and value >= lowest:
            move = _with_value(move, name, value - by)
    return move


def _with_borrowed_values(moves: Moves) -> Iterator[Moves]:
    """Removes a move, and lets another one do its part: with its sender or one of its values, or
    with the sum or difference of their amounts, as when two deposits become one."""
    for index, removed in enumerate(moves[:-1]):
        rest = _without(moves, (index,))
        for position, move in enumerate(rest):
            for changed in _borrowing(move, removed.action):
                yield _with_move(rest, position, changed)


def _borrowing(move: Move, lender: Action) -> Iterator[Move]:
    if isinstance(move.action, Call) and isinstance(lender, Call):
        yield replace(move, action=replace(move.action, by=lender.by))
    for name, own in _values(move.action).items():
        for lent_name, lent in _values(lender).items():
            if isinstance(own, Money) and isinstance(lent, Money) and own.asset == lent.asset:
                amounts = (amount for amount in (own + lent, own - lent, lent) if amount.amount > 0)
                yield from (_with_value(move, name, amount) for amount in amounts)
            elif name == lent_name and type(own) is type(lent) and not isinstance(own, Money):
                yield _with_value(move, name, lent)


# -- simpler values --------------------------------------------------------------------


def _with_rounder_values(moves: Moves) -> Iterator[Moves]:
    for index, move in enumerate(moves):
        if isinstance(move.action, Call) and move.action.cosigner:
            alone = replace(move, action=replace(move.action, cosigner=None))
            yield _with_move(moves, index, alone)
        for name, value in _values(move.action).items():
            for rounder in _rounder(value):
                yield _with_move(moves, index, _with_value(move, name, rounder))


def _rounder(value: object) -> Iterator[object]:
    """A number or amount with one, two or three significant digits."""
    if isinstance(value, Money):
        yield from (Money(number, value.asset) for number in _rounded(value.amount))
    elif isinstance(value, Decimal):
        yield from _rounded(value)
    elif type(value) is int:
        yield from map(int, _rounded(Decimal(value)))


def _rounded(number: Decimal) -> Iterator[Decimal]:
    for digits in (1, 2, 3):
        for rounding in (ROUND_DOWN, ROUND_UP):
            yield Decimal(f"{Context(prec=digits, rounding=rounding).plus(number):f}")


def _digits(value: object) -> int:
    """The significant digits of a number or amount; 0 for any other value."""
    number = value.amount if isinstance(value, Money) else value
    if isinstance(number, Decimal) or type(number) is int:
        return len("".join(map(str, Decimal(number).as_tuple().digits)).strip("0"))
    return 0


def _values(action: Action) -> dict[str, object]:
    """The values of an action that may be changed, by name."""
    match action:
        case Call():
            return action.arguments
        case Fixing():
            return {"price": action.price}
        case Halt():
            return {}
    return {"amount": action.amount}


def _with_value(move: Move, name: str, value: object) -> Move:
    action = move.action
    if isinstance(action, Call):
        return replace(move, action=replace(action, arguments=action.arguments | {name: value}))
    return replace(move, action=replace(action, **{name: value}))


def _with_move(moves: Moves, index: int, move: Move) -> Moves:
    return (*moves[:index], move, *moves[index + 1 :])
