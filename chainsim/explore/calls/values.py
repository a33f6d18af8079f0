"""Draws the senders and arguments of calls, by their annotations and from clues.

A *clue* is a value from a contract's settings, code, results or rows, and the *focus* is the row
that the present move is about. Only values that a scenario can state are drawn, so no amount or
duration is negative. All odds are in percent.
"""

import datetime
from collections.abc import Callable, Iterable, Mapping
from decimal import Decimal
from enum import Enum
from itertools import islice
from types import NoneType
from typing import Any, Final, Literal, Union, get_args, get_origin

from chainsim.explore.calls.clues import Clues
from chainsim.explore.calls.scene import NO_ROW, RowClues, Scene
from nodes.ledger.contracts.hints import type_behind
from nodes.ledger.contracts.holds import Hold, hold_key
from nodes.ledger.contracts.money import Money
from nodes.ledger.contracts.reading import PartyId
from scenarios.plan.contract_values import field_types, is_subclass
from scenarios.support.rng import Stream

type Drawing = Callable[[Values], object]

RECENT_ROWS: Final = 16
"""The focus is among this many rows that were written last."""
MAX_MINOR_UNITS: Final = 10**15
MAX_NESTING: Final = 4
"""The depth at which the collections of a recursive type are empty."""
_SECOND: Final = datetime.timedelta(seconds=1)
_MILLISECOND: Final = datetime.timedelta(milliseconds=1)
_CENT: Final = Decimal("0.01")
_USUAL: Final[dict[object, tuple[Any, ...]]] = {
    str: ("a", "a", "a", "b", "b", "c"),
    int: (-1, 0, 1, 1, 2, 3, 10, 100),
    Decimal: tuple(map(Decimal, ("-1", "0", "0.01", "0.5", "1", "2", "10", "99", "100", "101"))),
    datetime.timedelta: tuple(_SECOND * count for count in (0, 1, 10, 60, 3600, 86_400)),
}
"""The values that are tried without a clue. There are few texts, so that keys collide."""


class Values:
    """Draws values during one sequence."""

    def __init__(self, scene: Scene, stream: Stream, absent: str | None) -> None:
        """No value names the party ``absent``."""
        self.scene: Final = scene
        self.stream: Final = stream
        self.results: Final = Clues()
        """The values that the calls of this sequence have returned."""
        self.actors = [id_ for id_ in scene.actors if id_ != absent]
        self.senders = [id_ for id_ in scene.senders if id_ != absent]
        self._usual_senders: Final = [id_ for id_ in self.senders if id_ in scene.actors]
        # Some calls are for the parties in a row, and others for everybody else.
        self._insider_odds: Final = stream.pick((10, 50, 85))
        self.focus = NO_ROW
        self.sender = ""
        """The sender of the call whose arguments are being drawn."""

    def chance(self, percent: int) -> bool:
        # ``Stream.chance`` takes twice as long, and these odds need not be exact.
        return self.stream.bits(16) * 100 >> 16 < percent

    def any_row(self) -> RowClues:
        """The clues of a recently written row."""
        rows = self.scene.bench.rows
        if not rows:
            return NO_ROW
        age = 0 if self.chance(40) else self.stream.below(min(len(rows), RECENT_ROWS))
        return self.scene.row(*next(islice(reversed(rows.items()), age, None)))

    def new_sender(self) -> str:
        named = self.focus.all[PartyId]
        if (
            named
            and self.chance(self._insider_odds)
            and (party := self.stream.pick(named)) in self.senders
        ):
            return str(party)
        is_usual = self._usual_senders and self.chance(90)
        return self.stream.pick(self._usual_senders if is_usual else self.senders)

    def party(self) -> str:
        named = self.focus.all[PartyId]
        if named and self.chance(50):
            return str(self.stream.pick(named))
        return self.stream.pick(self.actors if self.actors and self.chance(90) else self.senders)

    def clue(self, kind: object) -> Any:
        """A value of a type from the focus, another row, a result or the code; perhaps None."""
        pick = self.stream.pick
        if (values := self.results[kind]) and self.chance(25):
            return values[-1] if self.chance(70) else pick(values)
        if (values := self.focus.key[kind]) and self.chance(70):
            return pick(values)
        if (values := self.focus.all[kind]) and self.chance(55):
            return pick(values)
        if self.chance(15) and (values := self.any_row().all[kind]):
            return pick(values)
        if (values := self.scene.constants[kind]) and self.chance(45):
            return pick(values)
        return None

    def text(self) -> object:
        if (clue := self.clue(str)) is not None:
            return clue
        if self.chance(15):  # An annotation doesn't tell that a text names an asset or a party.
            return self.stream.pick((*self.scene.assets, self.party(), ""))
        return self.stream.pick(_USUAL[str])

    def number(self, kind: object) -> object:
        """An ``int``, a ``Decimal`` or a ``timedelta``."""
        value = self.clue(kind)
        if value is None and kind is not datetime.timedelta and self.chance(25):
            amount = self.money().amount  # A number may count the units of an asset.
            value = amount if kind is Decimal else int(amount)
        if value is None:
            value = self.stream.pick(_USUAL[kind])
        elif kind is datetime.timedelta:
            value = abs(value) // _MILLISECOND * _MILLISECOND
        return self.near(value) if self.chance(25) else value

    def duration(self) -> object:
        """A length of time, or a time like ``now`` that lies this far ahead."""
        length: Any = self.number(datetime.timedelta)
        if self.chance(25):
            return _SECOND * (self.scene.bench.time_us // 1_000_000) + length
        return length

    def date(self) -> object:
        day = self.clue(datetime.date)
        if day is None:
            day = self.scene.bench.state().today_or_first()
            return day + datetime.timedelta(self.stream.pick((-1, 0, 1, 1, 2, 3, 7, 30)))
        return self.near(day) if self.chance(25) else day

    def money(self) -> Money:
        amount = self.clue(Money)
        if amount is None and self.focus.all[Hold] and self.chance(40):
            hold = self.stream.pick(self.focus.all[Hold])
            if held := self.scene.bench.ledger.get(*hold_key(hold)):
                amount = self.scene.money(held.amount, hold.asset)
        if amount is None or amount.asset not in self.scene.minor_units or self.chance(25):
            return self._new_money()
        if self.chance(30):
            return self._near_money(amount)
        return self._movable(self._minor(amount), amount.asset)

    def _new_money(self) -> Money:
        """A part of the sender's balance, a tiny amount, or a round one."""
        scene, pick = self.scene, self.stream.pick
        asset = pick(scene.assets)
        if self.chance(50) and (free := scene.free(self.sender, asset)):
            return self._movable(free // pick((1, 2, 3, 10, 10, 10, 100, 100)), asset)
        if self.chance(40):
            return scene.money(scene.step_of(asset) * pick((0, 1, 1, 1, 2, 3, 7)), asset)
        whole = Money(Decimal(pick((1, 1, 3, 10, 100, *scene.constants[int]))), asset)
        return self._movable(self._minor(whole), asset)

    def near(self, value: Any) -> object:
        """A neighbour of a value, to find the edges of a contract's conditions."""
        pick = self.stream.pick
        if type(value) is Money and value.asset in self.scene.minor_units:
            return self._near_money(value)
        if type(value) is int:
            return pick((value + 1, value - 1, value * 2, value // 2, -value))
        if type(value) is Decimal:
            return pick(
                (value + 1, value - 1, value + _CENT, value - _CENT, value * 2, value / 2, -value)
            )
        if type(value) is datetime.timedelta and value.days < 100_000:
            return abs(pick((value + _SECOND, value - _SECOND, value * 2)))
        if type(value) is datetime.date and datetime.MINYEAR < value.year < datetime.MAXYEAR:
            return value + datetime.timedelta(pick((-1, 1)))
        return value

    def _near_money(self, amount: Money) -> Money:
        minor, step = self._minor(amount), self.scene.step_of(amount.asset)
        others = (minor + step, minor - step, minor * 2, minor // 2, minor // 3, minor * 11 // 10)
        return self._movable(self.stream.pick(others), amount.asset)

    def _minor(self, amount: Money) -> int:
        return int(amount.amount / self.scene.minor_units[amount.asset].amount)

    def _movable(self, minor: int, asset: str) -> Money:
        minor = min(max(minor, 0), MAX_MINOR_UNITS)
        return self.scene.money(minor - minor % self.scene.step_of(asset), asset)


_DRAWINGS: Final[dict[object, Drawing]] = {
    PartyId: Values.party,
    Money: Values.money,
    str: Values.text,
    int: lambda values: values.number(int),
    Decimal: lambda values: values.number(Decimal),
    float: lambda values: float(values.stream.pick(_USUAL[Decimal])),
    bool: lambda values: values.chance(50),
    bytes: lambda values: values.stream.pick(("", "YQ==", "Yg==")),  # in Base64, as JSON has them
    datetime.timedelta: Values.duration,
    datetime.date: Values.date,
    NoneType: lambda _: None,
}


def drawing_of(hint: Any, nesting: int = 0) -> Drawing:
    """The function that draws a value for an annotation. For an unknown type it draws a text, and
    only the scenario's own calls are then likely to be accepted."""
    hint = type_behind(hint, keep=[PartyId])
    kind, inner = get_origin(hint) or hint, get_args(hint)
    if kind in _DRAWINGS:
        return _DRAWINGS[kind]
    if nesting > MAX_NESTING:
        return _DRAWINGS[NoneType]
    if kind is Literal or is_subclass(kind, Enum):
        choices = inner or [member.value for member in kind]
        return lambda values: values.stream.pick(choices)
    if fields := field_types(kind):
        parts = {name: drawing_of(field, nesting + 1) for name, field in fields.items()}
        if is_subclass(kind, tuple):
            return lambda values: [draw(values) for draw in parts.values()]
        return lambda values: {name: draw(values) for name, draw in parts.items()}
    items = [drawing_of(item, nesting + 1) for item in inner if item is not Ellipsis]
    if kind is Union:
        return lambda values: values.stream.pick(items)(values)
    if kind is tuple and inner and inner[-1] is not Ellipsis:
        return lambda values: [draw(values) for draw in items]
    if is_subclass(kind, Mapping):
        key, item = items or (Values.text, Values.text)
        return lambda values: {key(values): item(values) for _ in _some(values)}
    if is_subclass(kind, Iterable):
        [item] = items or (Values.text,)
        return lambda values: [item(values) for _ in _some(values)]
    return Values.text


def has_neighbours(hint: Any) -> bool:
    """Whether ``Values.near`` keeps a value within an annotation, unlike one of a few choices."""
    hint = type_behind(hint)
    if get_origin(hint) is Union:
        return all(map(has_neighbours, get_args(hint)))
    return not (get_origin(hint) is Literal or is_subclass(hint, Enum))


def _some(values: Values) -> range:
    return range(values.stream.pick((0, 1, 1, 2, 2, 3)))
