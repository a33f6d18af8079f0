"""A shipped scenario with one key deleted, misspelt or retyped is valid or refused: no crash."""

import copy
import tomllib
from contextlib import redirect_stderr, redirect_stdout
from decimal import Decimal
from io import StringIO
from pathlib import Path
from typing import Any

import pytest

from chainsim.cli import entry
from scenarios.loader import ScenarioErrors, load, shipped, shipped_text
from scenarios.support.rng import Stream
from scenarios.syntax.toml_writer import to_toml
from tests.properties.documents import places

pytestmark = pytest.mark.slow

OTHER_TYPES: tuple[Any, ...] = ("x", 7, Decimal("0.5"), True, ["x"], {"x": 1})
Change = tuple[tuple[str | int, ...], Any]
"""The path of a key, and "delete", "misspell" or a tuple with its new value."""


def changes(document: dict[str, Any]) -> list[Change]:
    hows = ("delete", "misspell", *((it,) for it in OTHER_TYPES))
    return [(path, how) for path in places(document) if isinstance(path[-1], str) for how in hows]


def changed(document: dict[str, Any], change: Change) -> str:
    (*way, key), how = change
    table = result = copy.deepcopy(document)
    for step in way:
        table = table[step]  # type: ignore[index]
    value = table.pop(str(key))
    if how == "misspell":
        table[f"{key}x"] = value
    elif how != "delete":
        table[str(key)] = how[0]
    return to_toml(result)


def check(name: str, file: Path, count: int | None = None) -> None:
    document = tomllib.loads(shipped_text(name), parse_float=Decimal)
    found = changes(document)
    for change in found if count is None else Stream(0, name).sample(found, count):
        file.write_text(changed(document, change), encoding="utf-8")
        output = StringIO()
        with redirect_stdout(output), redirect_stderr(output), pytest.raises(SystemExit) as end:
            entry.main(["validate", str(file)])
        assert end.value.code in (0, 2), (name, change, output.getvalue())


def test_sample_of_wrong_keys_is_valid_or_refused(tmp_path: Path) -> None:
    for name in shipped():
        check(name, tmp_path / "wrong.toml", count=1)


def test_market_without_validators_is_refused() -> None:
    with pytest.raises(ScenarioErrors, match="at least one validator"):
        load("explore-money", ["validators=[]"])


@pytest.mark.acceptance
@pytest.mark.parametrize("name", shipped())
def test_every_wrong_key_is_valid_or_refused(name: str, tmp_path: Path) -> None:
    check(name, tmp_path / "wrong.toml")
