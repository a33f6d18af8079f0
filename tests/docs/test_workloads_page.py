"""Compares the page of verbs and workloads with the JSON Schema, which is derived separately."""

import re
from collections.abc import Iterator
from typing import Any

import pytest

from scenarios.files.options import FileTable
from scenarios.json_schema import json_schema
from scenarios.verbs.table import VERBS
from scenarios.workload import WORKLOADS
from tests.docs.pages import ROOT, rows

pytestmark = pytest.mark.slow

PAGE = "docs/reference/verbs-and-workloads.md"


def paths(schema: dict[str, Any], path: str, definitions: dict[str, Any]) -> Iterator[str]:
    """The paths of all fields below ``schema``, except the options of data files."""
    if (name := schema.get("$ref", "").rpartition("/")[2]) not in ("", FileTable.__name__):
        yield from paths(definitions[name], path, definitions)
    for option in schema.get("anyOf", ()):
        yield from paths(option, path, definitions)
    for key, suffix in (("items", "[]"), ("additionalProperties", ".*")):
        if isinstance(schema.get(key), dict):
            yield from paths(schema[key], path + suffix, definitions)
    for name, field in schema.get("properties", {}).items():
        yield (inner := f"{path}.{name}".lstrip("."))
        yield from paths(field, inner, definitions)


def test_workloads_page_lists_every_field_of_every_workload_including_nested_ones() -> None:
    definitions = json_schema()["$defs"]
    text = (ROOT / PAGE).read_text("utf-8")
    for kind, workload in WORKLOADS.items():
        if kind == "verbs":
            continue
        shown = rows(PAGE, f"## {kind}")
        section = text.split(f"## {kind}\n")[1].split("\n#")[0]
        if "(#rate-fields)" in section:
            shown = rows(PAGE, "## Rate fields") + shown
        assert ["kind", *shown] == list(paths(definitions[workload.__name__], "", definitions))


def test_verbs_page_has_an_example_of_every_verb_and_lists_every_other_field() -> None:
    examples = " ".join(rows(PAGE, "## Business") + rows(PAGE, "## Governance"))
    verbs = set(re.findall(r"(?<!= )\{ (\w+) =", examples))
    assert verbs == set(VERBS), "the docstring of each verb in `Verb` needs an example of that verb"
    shown = verbs | (set(rows(PAGE, "## Fields")) - set(VERBS) - {"field"})
    definitions = json_schema()["$defs"]
    assert shown == set(paths(definitions["Verb"], "", definitions))
