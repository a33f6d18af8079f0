"""The lists of docs/fields/ are complete, and each of their entries has a description."""

import re
import tomllib
from enum import StrEnum
from typing import Literal

import msgspec
import pytest

from scenarios import loader
from scenarios.json_schema import json_schema
from scenarios.schema import Scenario
from scenarios.syntax.conversion import struct_type
from scenarios.syntax.descriptions import descriptions
from tests.docs.fields import inner_tables, members, section, table_with_notes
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


class Stated(msgspec.Struct):
    """A table whose defaults are in its descriptions."""

    cores: int | None = None
    """The number of cores. Left out: 1. Execution uses one."""
    city: str | None = None
    """The city. Left out: that of the party's validator, or else that of the first validator."""


def test_a_short_stated_default_moves_to_its_column_and_a_long_one_stays() -> None:
    text = section("## example", Stated)
    assert "| `1` | The number of cores. Execution uses one. |" in text
    assert "| see meaning | The city. Default: that of the party's validator, or else" in text


def test_a_long_meaning_continues_below_its_table() -> None:
    rules = "It has a rule. " * 30
    text = table_with_notes(("field", "meaning"), [("`units`", f"The units. {rules}")])
    assert text.endswith(f"The units. See the note below. |\n\n**Note on `units`.** {rules}\n")


def test_the_top_level_lists_each_field_of_a_file_once() -> None:
    listed = [name for name in rows(SCENARIO, "\n## Top level") if name != "field"]
    assert sorted(listed) == sorted(json_schema()["$defs"]["Scenario"]["properties"])


def test_notes_on_older_summaries_stand_only_in_their_own_table() -> None:
    page = (ROOT / "docs/fields/run-folder.md").read_text("utf-8")
    assert not re.findall(r"[Rr]eleases? (?:up to |before )?0\.[0-9]+", page)


def table_of(name: str) -> type:
    """The struct of a top-level table of a scenario."""
    [field] = (field for field in struct_type(Scenario).fields if field.name == name)
    [(_, cls)] = inner_tables(field.type)
    return cls


@pytest.mark.parametrize("name", SETTINGS)
def test_listed_defaults_of_settings_match_the_loader(name: str) -> None:
    text = 'schema = 6\nname = "defaults"\nduration = "1s"\nvalidators = 4\n[clients]\n'
    resolved = tomllib.loads(loader.resolved_toml(loader.load_text(text)))
    page = (ROOT / SCENARIO).read_text("utf-8")
    listed = page.split(f"\n## {name}\n")[1].split("\n#")[0]
    defaults = re.findall(r"^\| `(\w+)` \|[^|]*\| `([^`]+)` \|", listed, re.MULTILINE)
    assert defaults
    page_only = {
        field for field, text in descriptions(table_of(name)).items() if "Left out" in text
    }
    for field, value in defaults:
        if field in page_only and field not in resolved[name]:
            continue  # The struct has None, which a resolved file doesn't state.
        assert tomllib.loads(f"value = {value}")["value"] == resolved[name][field], field


@pytest.mark.parametrize("name", ["Consensus", "Network", "Expect"])
def test_listed_fields_are_those_of_the_json_schema(name: str) -> None:
    assert rows(SCENARIO, f"\n## {name.lower()}") == list(
        json_schema()["$defs"][name]["properties"]
    )
