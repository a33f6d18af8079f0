"""The lists of docs/fields/ are complete, and each of their entries has a description."""

from __future__ import annotations

import re
import tomllib
from enum import StrEnum
from typing import Literal

import msgspec
import pytest

from scenarios import loader
from scenarios.json_schema import json_schema
from tests.docs.fields import members, section
from tests.docs.listed_values import listing
from tests.docs.pages import ROOT, rows

SCENARIO = "docs/fields/scenario.md"
SETTINGS = ("calendar", "consensus", "network", "cpu", "disk", "clients")


class PartlyDescribed(msgspec.Struct):
    """A table of which one field lacks a description."""

    height: int
    """The height of the last block."""
    view: int = 0


def test_a_field_without_a_description_cannot_be_listed() -> None:
    with pytest.raises(AssertionError, match=r"PartlyDescribed\.view"):
        section("## example", PartlyDescribed)
    assert "`height`" in section("## example", PartlyDescribed, inherited=["view"])


class Alternatives(msgspec.Struct):
    """A table with a field that has three forms."""

    via: tuple[str, ...] | Literal["nearest", "all"] | None = None
    """The entry nodes."""


def test_list_is_the_last_of_several_forms_of_a_field() -> None:
    assert '| `"all"`, `"nearest"` or list of texts |' in section("## example", Alternatives)


class Phase(StrEnum):
    """An enum of which one member lacks a description."""

    OPEN = "open"
    """Bids are accepted."""
    CLOSED = "closed"


def test_a_member_of_an_enum_without_a_description_cannot_be_listed() -> None:
    with pytest.raises(AssertionError, match=r"Phase\.CLOSED"):
        members("phase", Phase)


@pytest.mark.parametrize("declared", [("open",), ("open", "closed", "allotted")])
def test_a_list_that_differs_from_the_declared_values_is_refused(declared: tuple[str, ...]) -> None:
    docstring = "The phase.\n\n- ``open``: Bids are\n  accepted.\n- ``closed``: It is over.\n"
    assert "| `open` | Bids are accepted. |" in listing("phase", docstring, ("closed", "open"))
    with pytest.raises(AssertionError, match="must describe"):
        listing("phase", docstring, declared)


@pytest.mark.parametrize("name", SETTINGS)
def test_listed_defaults_of_settings_match_the_loader(name: str) -> None:
    text = 'schema = 6\nname = "defaults"\nduration = "1s"\nvalidators = 4\n[clients]\n'
    resolved = tomllib.loads(loader.resolved_toml(loader.load_text(text)))
    page = (ROOT / SCENARIO).read_text("utf-8")
    listed = page.split(f"\n## {name}\n")[1].split("\n#")[0]
    defaults = re.findall(r"^\| `(\w+)` \|[^|]*\| `([^`]+)` \|", listed, re.MULTILINE)
    assert defaults
    for field, value in defaults:
        assert tomllib.loads(f"value = {value}")["value"] == resolved[name][field], field


@pytest.mark.parametrize("name", ["Consensus", "Network", "Expect"])
def test_listed_fields_are_those_of_the_json_schema(name: str) -> None:
    assert rows(SCENARIO, f"\n## {name.lower()}") == list(
        json_schema()["$defs"][name]["properties"]
    )
