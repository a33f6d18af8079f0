"""For any input, the loader returns a scenario or raises ``ScenarioErrors``."""

import re
from contextlib import chdir, redirect_stderr, redirect_stdout
from datetime import date, datetime
from decimal import Decimal
from functools import cache, reduce
from io import StringIO
from operator import getitem
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest
from hypothesis import given, note, settings
from hypothesis import strategies as st
from msgspec import inspect

from chainsim.cli import entry
from scenarios.faults import FAULTS
from scenarios.loader import ScenarioErrors, load, load_text, resolved_toml, shipped, shipped_text
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.syntax.toml_writer import to_document, to_toml
from scenarios.workload import WORKLOADS
from tests.cases import sized
from tests.properties.documents import places
from tests.reach import must_reach, reached

pytestmark = pytest.mark.slow


@cache
def known_words() -> tuple[str, ...]:
    """Every field name that the schema has, and every kind."""
    words: dict[str, None] = dict.fromkeys([*FAULTS, *WORKLOADS, "kind", "constant", "normal"])

    def walk(type_: Any) -> None:
        if isinstance(type_, inspect.StructType):
            for field in type_.fields:
                words[field.encode_name] = None
                walk(field.type)
        for name in ("type", "item_type"):
            if hasattr(type_, name):
                walk(getattr(type_, name))
        for member in getattr(type_, "types", ()):
            walk(member)

    for root in (Scenario, *FAULTS.values(), *WORKLOADS.values()):
        walk(inspect.type_info(root))
    return tuple(words)


SCALARS: st.SearchStrategy[Any] = st.one_of(
    st.sampled_from(
        ["2s", "100ms", "1h", "50/s", "100Mbit", "1.00 PKR", "v0", "v9", "primary", "random:f",
         "role:other", "city:karachi", "dealer-a", "dealer-a/cash", "sbp", "sovereign", "none",
         "TRANSFER", "OK", "E_FUNDS", "view-change", "pakistan-gulf", "", "é\n"]
    ),
    st.text(max_size=8),
    st.integers(min_value=-(2**70), max_value=2**70),
    st.integers(min_value=-2, max_value=12),
    st.decimals(allow_nan=False, allow_infinity=False, places=3),
    st.booleans(),
    st.dates(),
    st.datetimes(),
    st.sampled_from([Decimal("0.1"), Decimal(1)]),
)  # fmt: skip


VALID = {"name": "fuzz", "duration": "20s", "validators": 4}
SECTIONS = {
    "genesis": ("include", "parties", "accounts", "series", "fx", "policies"),
    "expect": ("receipts", "balance", "metric", "sometimes", "culprits"),
    "consensus": ("window", "checkpoint_interval", "status_interval"),
    "network": ("latency", "loss", "jitter"),
    "calendar": ("start", "day"),
}


def document_of(stream: Stream, scalars: list[Any], odd_key: str) -> dict[str, Any]:
    """A document near enough to a scenario to get past the first checks.

    Hypothesis gives the scalars only: drawing the shape too takes it far longer than loading.
    """

    def up_to(limit: int) -> range:
        return range(stream.between(0, limit))

    def key() -> str:
        return stream.pick(known_words()) if stream.below(4) else odd_key

    def value(depth: int = 3) -> Any:
        if not depth or stream.below(2):
            return stream.pick(scalars)
        if stream.below(2):
            return [value(depth - 1) for _ in up_to(3)]
        return {key(): value(depth - 1) for _ in up_to(4)}

    def table(*names: str) -> dict[str, Any]:
        return {name: value() for name in names if stream.below(2)}

    def kinded() -> dict[str, Any]:
        kind = stream.pick([*FAULTS, *WORKLOADS, "odd"])
        return {"kind": kind} | {key(): value() for _ in up_to(6)}

    validators = [table("id", "role", "city", "name") for _ in up_to(3)]
    document: dict[str, Any] = {
        "name": "fuzz",
        "duration": stream.pick(["20s", "0s", "x"]),
        "validators": validators if stream.below(2) else stream.between(-1, 8),
    }
    for name in stream.sample([*SECTIONS, "faults", "workload"], stream.between(0, 7)):
        document[name] = (
            table(*SECTIONS[name]) if name in SECTIONS else [kinded() for _ in up_to(3)]
        )
    return document | {key(): value() for _ in up_to(2)}


Change = tuple[tuple[str | int, ...], Any]
"""The path of a value in a document, and its replacement."""


def other_numbers(name: str) -> st.SearchStrategy[Change]:
    """Puts a small number into a count or a quantity of a shipped scenario. Unlike an arbitrary
    value, this often leaves the scenario valid."""
    document = to_document(load(name))
    changes: list[Change] = []
    for path in places(document):
        value = reduce(getitem, path, document)
        if type(value) is int:
            changes += [(path, number) for number in (0, 1, 7)]
        elif isinstance(value, str) and value[:1].isdigit():
            changes += [(path, re.sub(r"^[0-9]+", number, value)) for number in "017"]
    return st.sampled_from(changes)


def as_override(change: Change) -> str:
    path, value = change
    steps = (f"[{step}]" if isinstance(step, int) else f".{step}" for step in path)
    return f"{''.join(steps).lstrip('.')}={value}"


def check(text: str, overrides: tuple[str, ...] = ()) -> None:
    try:
        scenario = load_text(text, overrides=overrides)
    except ScenarioErrors as wrong:
        errors = wrong.errors
    else:
        reached("loaded")
        assert load_text(resolved_toml(scenario)) == scenario
        return
    reached("refused")
    assert errors
    for error in errors:
        # Only an error that shows TOML to copy, such as a matrix of cities, has several lines.
        lines = str(error).split("\n") if error.has_lines else [str(error)]
        assert error.message
        assert all(line.isprintable() for line in lines)


@must_reach(loaded=2, refused=10)
@settings(max_examples=sized(50, 300))
@given(st.lists(SCALARS, min_size=4, max_size=8), st.text(max_size=4))
def test_random_document_round_trips_or_raises_scenario_errors(
    scalars: list[Any], odd_key: str
) -> None:
    document = document_of(Stream(0, repr((scalars, odd_key))), scalars, odd_key)
    note(to_toml(document))
    check(to_toml(document))
    # A whole document always has some mistake, so each of its settings is also tried alone.
    for section in SECTIONS:
        table = document.get(section)
        for key, value in table.items() if isinstance(table, dict) else ():
            check(to_toml(VALID | {section: {key: value}}))


@must_reach(loaded=2, refused=4)
@settings(max_examples=sized(50, 150))
@given(st.sampled_from(shipped()), st.data())
def test_shipped_file_with_a_typo_round_trips_or_raises_scenario_errors(
    name: str, data: st.DataObject
) -> None:
    lines = shipped_text(name).splitlines()
    row = data.draw(st.integers(min_value=0, max_value=len(lines) - 1))
    change = data.draw(st.sampled_from(["drop", "double", "swap", "cut", "insert"]))
    column = data.draw(st.integers(min_value=0, max_value=max(0, len(lines[row]) - 1)))
    if change == "drop":
        del lines[row]
    elif change == "double":
        lines.insert(row, lines[row])
    elif change == "swap":
        lines[row], lines[-1] = lines[-1], lines[row]
    elif change == "cut":
        lines[row] = lines[row][:column] + lines[row][column + 1 :]
    else:
        lines[row] = lines[row][:column] + data.draw(st.text(max_size=3)) + lines[row][column:]
    check("\n".join(lines))


@must_reach(loaded=1, refused=10)
@settings(max_examples=sized(70, 200))
@given(
    st.one_of(
        st.text(max_size=30),
        st.deferred(lambda: other_numbers("quick")).map(as_override),
        st.builds(
            lambda steps, value: "".join(steps).lstrip(".") + "=" + value,
            st.lists(
                st.one_of(
                    st.sampled_from(known_words()).map(lambda word: f".{word}"),
                    st.integers(min_value=0, max_value=5).map(lambda index: f"[{index}]"),
                ),
                min_size=1,
                max_size=4,
            ),
            st.one_of(SCALARS.map(str), st.sampled_from(["[]", "{}", "[[1]]", "{a=1}", "'"])),
        ),
    )
)
def test_random_override_round_trips_or_raises_scenario_errors(override: str) -> None:
    check(shipped_text("quick"), (override,))


SAMPLES = ("quick", "explore-base", "explore-money", "equivocating-primary", "court-order")
"""Fast shipped scenarios that together use most value types."""
DAMAGE: tuple[Any, ...] = (
    "PD 1", "", " ", "é\n", "v0", "1us", "-5s", "9" * 29 + "h", "1e99999999999999999999 PKR",
    "1 PKR", "[/x]", "x" * 5000, 0, 1, -1, 10**30, Decimal("1e30"), Decimal("1e-30"),
    Decimal("-0.5"), True, [], {}, ["PD 1"], [{}], [[]], date(1, 1, 1), date(9999, 12, 31),
    datetime(2021, 3, 3, 1, 1),  # noqa: DTZ001 - a file may say so
)  # fmt: skip


@must_reach(ran=1, refused=1)
@settings(max_examples=sized(20, 100))
@given(st.sampled_from(SAMPLES), st.data())
def test_run_with_one_damaged_value_never_ends_in_an_internal_error(
    name: str, data: st.DataObject
) -> None:
    document = to_document(load(name, ["consensus.signatures=fast"]))
    anything = st.tuples(st.sampled_from(list(places(document))), st.sampled_from(DAMAGE))
    (*way, last), value = data.draw(anything | other_numbers(name))
    reduce(getitem, way, document)[last] = value
    with TemporaryDirectory() as folder, chdir(folder):
        Path("damaged.toml").write_text(to_toml(document), encoding="utf-8")
        output = StringIO()
        with redirect_stdout(output), redirect_stderr(output), pytest.raises(SystemExit) as end:
            entry.main(["run", "./damaged.toml", "--trace", "off"])
    reached("refused" if end.value.code == 2 else "ran")
    assert end.value.code in range(6), output.getvalue()
    assert output.getvalue().strip()


def test_probability_with_a_huge_exponent_is_rejected() -> None:
    for override in (
        "network.loss=1e99999999999999999999",
        "network.loss=-1e-99999999999999999999",
    ):
        with pytest.raises(ScenarioErrors, match=r"network\.loss: expected a probability"):
            load("quick", [override])
