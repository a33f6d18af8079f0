"""A contract's row or key reads back equal and with the same types, or storing it is an error.

Each drawn row has a declared type, and at most one *flaw*: a part that can't read back as it is.
A row without a flaw must be stored, and the error for a flaw must name its field.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, make_dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone, tzinfo
from decimal import Decimal
from enum import IntEnum, StrEnum
from typing import Any, Final, NamedTuple, TypeAliasType

import msgspec
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from chainsim.contracts import Contract, Hold, Money, PartyId, Table
from nodes.ledger.contracts.program import ContractProgram
from tests.cases import sized
from tests.reach import must_reach, reached
from tests.unit.ledger.contracts.market import Market


class Side(StrEnum):
    BUY = "buy"


class Size(IntEnum):
    SMALL = 1


class Pair(NamedTuple):
    left: int
    right: int


@dataclass(frozen=True)
class Fee:
    rate: int


class WaivedFee(Fee):
    pass


class SummerTime(tzinfo):
    def utcoffset(self, moment):
        return timedelta(hours=2 if 4 <= moment.month <= 10 else 1)


class Case(NamedTuple):
    hint: Any
    written: Any
    read: Any = None
    flaw: str | None = None
    """The fields that lead to the flaw, as in ".f0.f1"; None if the value must read back."""


def same(hint, values):
    return values.map(lambda value: Case(hint, value, value))


DECIMALS = st.decimals(allow_nan=False, allow_infinity=False)
TEXTS = st.text(max_size=3)
ZONES = st.sampled_from([None, UTC, timezone(timedelta(hours=5))])
HASHABLE = st.one_of(
    same(int, st.integers()),
    same(str, TEXTS),
    same(Decimal, DECIMALS),
    same(date, st.dates()),
    same(timedelta, st.timedeltas()),
    same(Side, st.just(Side.BUY)),
    st.integers().map(lambda number: Case(Decimal, number, Decimal(number))),
)
SOUND = st.one_of(
    HASHABLE,
    same(bool, st.booleans()),
    same(PartyId, TEXTS),
    same(bytes, st.binary(max_size=3)),
    same(float, st.floats(allow_nan=False, allow_infinity=False)),
    same(datetime, st.builds(datetime.combine, st.dates(), st.just(time(9, 30)), ZONES)),
    same(int | Decimal | None, st.integers() | DECIMALS | st.none()),
    same(Any, st.integers() | TEXTS),
    same(Money, st.builds(Money, DECIMALS, TEXTS)),
    same(Hold, st.builds(Hold, st.integers(), TEXTS, TEXTS, TEXTS)),
)
FLAWS = [
    Case(hint, value, flaw="")
    for hint, value in [
        (int, True),
        (int, Decimal(1)),
        (int, Size.SMALL),
        (int, None),
        (float, 1),
        (float, float("inf")),
        (Decimal, 0.5),
        (Decimal, "1"),
        (Decimal, Decimal("NaN")),
        (str, Side.BUY),
        (str, Decimal(1)),
        (str, "\ud800"),
        (Side, "buy"),
        (date, datetime(2026, 1, 5, tzinfo=UTC)),
        (date, "2026-01-05"),
        (datetime, datetime(2026, 1, 5, tzinfo=SummerTime())),
        (Fee, WaivedFee(1)),
        (Fee, {"rate": 1}),
        (Pair, (1, 2)),
        (tuple[int, int], Pair(1, 2)),
        (tuple[int, ...], [1]),
        (list[int], (1,)),
        (set[int], frozenset([1])),
        (set[int], {Size.SMALL}),
        (dict[str, int], Counter("a")),
        (dict[str, int], {1: 1}),
        (dict[tuple[int, int], int], {(1, 2): 3}),
        (Any, Decimal(1)),
        (Any, Money(1, "USD")),
        (Any, {1}),
        (Any, object()),
    ]
]


def wrapped(case, hint, build):
    return Case(hint, build(case.written), build(case.read), case.flaw)


@st.composite
def around(draw, cases):
    """A collection or record with one of ``cases`` in it."""
    case, key = draw(cases), draw(HASHABLE)
    hint = case.hint
    match draw(st.sampled_from(["record", "record", "sequence", "dict", "alias"])):
        case "sequence":
            shapes = [(list[hint], list), (Sequence[hint], list), (tuple[hint, ...], tuple)]
            outer, kind = draw(st.sampled_from([*shapes, (tuple[hint, hint], tuple)]))
            return wrapped(case, outer, lambda value: kind([value, value]))
        case "dict":
            outer = draw(st.sampled_from([dict, Mapping]))[key.hint, hint]
            return Case(outer, {key.written: case.written}, {key.read: case.read}, case.flaw)
        case "alias":
            return case._replace(hint=TypeAliasType("Alias", hint))
    return record(draw(st.sampled_from(RECORDS)), draw(SOUND), case)


RECORDS = [
    lambda other, inner: make_dataclass("Row", [("f0", other), ("f1", Final[inner])], frozen=True),
    lambda other, inner: NamedTuple("Row", [("f0", other), ("f1", inner)]),
    lambda other, inner: msgspec.defstruct("Row", [("f0", other), ("f1", inner)], frozen=True),
]


def record(define, other, case):
    kind = define(other.hint, case.hint)
    flaw = None if case.flaw is None else f".f1{case.flaw}"
    return Case(kind, kind(other.written, case.written), kind(other.read, case.read), flaw)


SETS = HASHABLE.flatmap(
    lambda case: st.sampled_from(
        [
            wrapped(case, kind[case.hint], lambda x, kind=kind: kind([x]))
            for kind in (set, frozenset)
        ]
    )
)
LEAVES = st.booleans().flatmap(lambda sound: SOUND | SETS if sound else st.sampled_from(FLAWS))
ROWS = LEAVES | around(LEAVES | around(LEAVES | around(LEAVES)))


@pytest.fixture(scope="module")
def new_table():
    ledger = Market().ledger

    def new(hint):
        kind = type("Shelf", (Contract,), {"rows": Table(hint)})
        return ContractProgram(kind, "shelf", {}).instance(ledger.reader()).rows

    return new


def check(case, rows):
    if case.flaw is None:
        reached("stored")
        rows[0] = case.written
        assert rows[0] == case.written
        assert repr(rows[0]) == repr(case.read)  # This shows all types, and a Decimal's digits.
        assert rows.unstored_change() is None
    else:
        reached("refused")
        with pytest.raises(TypeError, match="the table rows can't store") as error:
            rows[0] = case.written
        # msgspec doesn't say which value of a dict is wrong, so the path may end at the dict.
        named = str(error.value).partition("[...]")[0].count(".f1")
        assert named == case.flaw.count(".f1") or "[...]" in str(error.value)
        assert 0 not in rows


@pytest.mark.slow
@must_reach(stored=10, refused=10)
@settings(max_examples=sized(100, 3000))
@given(ROWS)
def test_a_row_reads_back_with_its_types_or_is_refused_with_its_field(new_table, case):
    check(case, new_table(case.hint))


@pytest.mark.parametrize("define", RECORDS)
def test_each_flaw_is_refused_in_each_kind_of_record(new_table, define):
    for flaw in FLAWS:
        case = record(define, Case(int, 0), flaw)
        with pytest.raises(TypeError, match=r"row\.f1"):
            new_table(case.hint)[0] = case.written


PARTS = st.sampled_from(
    [0, 1, True, False, "1", "", "\x01", date(2026, 1, 5), "2026-01-05", date(999, 1, 1)]
    + [Decimal(text) for text in ("1", "1.00", "-0", "0.50", "0.5", "1E+2", "100", "1E-20")]
)
KEYS = PARTS | st.lists(PARTS, min_size=1, max_size=3).map(tuple)


@settings(max_examples=sized(50, 3000))
@given(st.lists(st.tuples(KEYS, st.booleans()), max_size=12))
@example([(1, True), ((1,), True), (Decimal("1.0"), True), (1, False), (Decimal("1.00"), True)])
def test_keys_name_rows_and_read_back_as_in_a_dict(new_table, changes):
    rows, model = new_table(int), {}
    for value, (key, is_stored) in enumerate(changes):
        assert (key in rows) == (key in model)
        if is_stored:
            rows[key] = model[key] = value
        elif key in model:
            del rows[key], model[key]
        assert sorted(map(repr, rows.items())) == sorted(map(repr, model.items()))


@pytest.mark.parametrize(
    "key", [Side.BUY, (1, Size.SMALL), Pair(1, 2), "\ud800", Decimal("1." + "0" * 90 + "1")]
)
def test_a_key_that_would_read_back_as_another_value_is_refused(new_table, key):
    rows = new_table(int)
    with pytest.raises((TypeError, ValueError), match="key"):
        rows[key] = 0
    assert not rows
