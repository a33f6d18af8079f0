"""Varies one field of a transaction, at any depth, within or just beyond what its schema allows.

The generators ``disorder`` and ``extremes`` send the results to a ledger, to test how it handles
almost valid transactions. Only the field's type and name are used, so a new field or transaction
needs no code here. A name that ends in ``_us`` is a time in microseconds, and a name that ends in
``_e4`` is a number in ten-thousandths.
"""

from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from datetime import date, timedelta
from fractions import Fraction
from functools import cache, lru_cache
from typing import Any, Final

import msgspec
from msgspec import inspect
from msgspec.structs import replace

from nodes.ledger.transactions import FxFixing
from nodes.ledger.values.exchange_rates import HIGHEST_RATE, LOWEST_RATE, rate_decimal, stored_rate
from scenarios.support.rng import PPM, Stream
from scenarios.syntax.conversion import struct_type

MAX_INTEGER: Final = 2**62
"""The upper bound for an integer field whose schema has none."""
MAX_DECIMAL_E4: Final = 10**16
"""The same bound for ``_e4`` fields. A larger decimal could not be saved in a scenario file."""


@lru_cache(maxsize=1 << 12, typed=True)
def leaves(name: str, value: object) -> tuple[tuple[str, Any], ...]:
    """Flatten nested structs and tuples into (field name, value) pairs, without the empty values.
    ``name`` is that of the field which holds ``value``."""
    if isinstance(value, msgspec.Struct):
        fields = value.__struct_fields__
        return tuple(leaf for field in fields for leaf in leaves(field, getattr(value, field)))
    if isinstance(value, tuple):
        return tuple(leaf for item in value for leaf in leaves(name, item))
    return ((name, value),) if value else ()


def size_of(type_: inspect.Type) -> int:
    """The number of plain fields in a value of ``type_``, at any depth."""
    match type_:
        case inspect.Metadata():
            return size_of(type_.type)
        case inspect.UnionType():
            return max(map(size_of, type_.types))
        case inspect.VarTupleType():
            return size_of(type_.item_type)
        case inspect.StructType():
            return sum(size_of(field.type) for field in type_.fields)
    return 1


@cache
def _fields_by_size(cls: type) -> tuple[inspect.Field, ...]:
    """The fields of a struct, each repeated ``size_of`` times, to weight a random choice."""
    return tuple(field for field in struct_type(cls).fields for _ in range(size_of(field.type)))


class Fields:
    """Generates values for transaction fields, mostly by reusing values seen in the same run."""

    def __init__(
        self,
        stream: Stream,
        samples: Iterable[object],
        times_us: Iterable[int],
        *,
        by_size: bool = False,
    ) -> None:
        """``samples`` are the structs whose values are reused, and ``times_us`` the block times.
        With ``by_size``, a deeply nested field is varied as often as an outer one."""
        self._by_size: Final = by_size
        self._stream: Final = stream
        self._times_us: Final = tuple(times_us)
        self._seen: Final[defaultdict[tuple[str, type], list[Any]]] = defaultdict(list)
        """(field name, type) -> the values seen. The name "" collects the values of all fields."""
        for name, value in (leaf for sample in samples for leaf in leaves("", sample)):
            self._seen[name, type(value)].append(value)
            self._seen["", type(value)].append(value)

    def varied[S: msgspec.Struct](self, value: S) -> S:
        """Copy a struct with one field changed; return the original if no valid change is found."""
        fields = struct_type(type(value)).fields
        if not fields:
            return value
        field = self._stream.pick(_fields_by_size(type(value)) if self._by_size else fields)
        if isinstance(value, FxFixing) and field.name == "exact_rate":
            return replace(value, **self._finer_rate(value.per_usd))
        old = getattr(value, field.name)
        if field.default is not msgspec.NODEFAULT and old != field.default and self._one_in(4):
            new = field.default
        else:
            new = self._vary_value(field.type, field.name, old)
        defaults = {
            other.name: other.default for other in fields if other.default is not msgspec.NODEFAULT
        }
        # Some optional fields exclude each other, so the second attempt resets them all.
        for others in ({}, defaults):
            with suppress(ValueError):
                return replace(value, **others | {field.name: new})
        return value

    def _finer_rate(self, old: Fraction) -> dict[str, object]:
        """The two fields of a fixing, which must agree, for a rate of nine digits near ``old``."""
        near = old * (1 + Fraction(self._stream.between(-999, 999), 10**8))
        within_range = min(max(near, LOWEST_RATE), Fraction(HIGHEST_RATE))
        rate_e4, exact_rate = stored_rate(Fraction(rate_decimal(within_range)))
        return {"rate_e4": rate_e4, "exact_rate": exact_rate}

    def _vary_value(self, type_: inspect.Type, name: str, old: Any) -> Any:
        """A value of ``type_``, near ``old`` unless that is unset."""
        stream = self._stream
        match type_:
            case inspect.Metadata():
                return self._vary_value(type_.type, name, old)
            case inspect.UnionType():
                types = [
                    member for member in type_.types if not isinstance(member, inspect.NoneType)
                ]
                return self._vary_value(stream.pick(types), name, old)
            case inspect.StructType():
                if not isinstance(old, type_.cls):
                    needed = (field for field in type_.fields if field.required)
                    old = type_.cls(
                        **{
                            field.name: self._vary_value(field.type, field.name, None)
                            for field in needed
                        }
                    )
                return self.varied(old)
            case inspect.VarTupleType():
                return self._vary_items(type_.item_type, name, list(old or ()))
            case inspect.LiteralType():
                return stream.pick(type_.values)
            case inspect.BoolType():
                return not old
            case inspect.IntType():
                return self._vary_integer(type_, name, old or 0)
            case inspect.DateType():
                return self._vary_date(name, old)
            case inspect.StrType():
                return self._reused(name, stream.pick(("", "unknown")), use_default=self._one_in(8))
            case inspect.BytesType():
                noise = stream.bits(256).to_bytes(32)
                return self._reused(name, noise, use_default=self._one_in(2))
        raise AssertionError(f"no generator for the field {name} of type {type_}")

    def _reused(self, name: str, default: Any, *, use_default: bool = False) -> Any:
        """Pick a value seen in a field called ``name``, or sometimes in any field of the same type.
        Return ``default`` if there is none, or if ``use_default`` is set."""
        kind = type(default)
        candidates = [] if self._one_in(4) else self._seen[name, kind]
        candidates = candidates or self._seen["", kind]
        return self._stream.pick(candidates) if candidates and not use_default else default

    def _vary_items(self, type_: inspect.Type, name: str, items: list[Any]) -> tuple[Any, ...]:
        """Change a list in one way: insert, delete, repeat or vary an item, or reverse the
        order."""
        at = self._stream.below(len(items) or 1)
        match self._stream.below(5) if items else 0:
            case 0:
                items.insert(at, self._vary_value(type_, name, None))
            case 1:
                del items[at]
            case 2:
                items.append(items[at])
            case 3:
                items.reverse()
            case _:
                items[at] = self._vary_value(type_, name, items[at])
        return tuple(items)

    def _vary_integer(self, type_: inspect.IntType, name: str, old: int) -> int:
        """Pick an integer at the edge of its range, near a block's time, or related to ``old``."""
        pick = self._stream.pick
        low = next(
            minimum for minimum in (type_.ge, type_.gt and type_.gt + 1, 0) if minimum is not None
        )
        bound = MAX_DECIMAL_E4 if name.endswith("_e4") else MAX_INTEGER
        high = type_.le or (type_.lt or bound) - 1
        if self._one_in(5):
            return pick((low, low + 1, high, pick((low - 1, high + 1))))
        if name.endswith("_us") and self._times_us:
            return max(0, pick(self._times_us) + pick((-1, 0, 0, 1)))
        near: tuple[int, ...] = (
            old - 1,
            old + 1,
            2 * old,
            old // 2,
            100 * old,
            self._reused(name, 1),
        )
        return max(low, min(high, pick(near)))

    def _vary_date(self, name: str, old: date | None) -> date:
        """Pick a date near ``old`` or near another date of the run; rarely an extreme date."""
        pick = self._stream.pick
        if self._one_in(12):
            return pick((date.min, date.max))
        day = old if old and self._one_in(2) else self._reused(name, date(2000, 1, 1))
        days = pick((0, -1, 1, self._stream.between(-3, 7), self._stream.between(-400, 400)))
        return day if day.year in (date.min.year, date.max.year) else day + timedelta(days)

    def _one_in(self, count: int) -> bool:
        return self._stream.chance(PPM // count)
