"""The JSON Schema describes file notation, and accepts shipped scenarios and examples."""

import json
import re
import tomllib
from pathlib import Path
from typing import Any

import pytest

from scenarios.faults import FAULTS
from scenarios.loader import load_text, shipped, shipped_text
from scenarios.workload import WORKLOADS
from tests.docs.pages import blocks
from tests.unit.scenarios.schema import DEFS, SCHEMA


def test_quantities_are_written_as_text_with_their_defaults() -> None:
    consensus = DEFS["Consensus"]["properties"]
    assert consensus["block_interval"]["type"] == "string"
    assert consensus["block_interval"]["default"] == "100ms"
    jitter = DEFS["Network"]["properties"]["jitter"]
    assert (jitter["type"], jitter["minimum"], jitter["maximum"]) == (["number", "string"], 0, 1)
    assert jitter["default"] == 0.1
    assert DEFS["Days"]["properties"]["pkr_per_usd"]["type"] == "number"


def test_schema_lists_every_fault_and_workload_kind() -> None:
    assert sorted(DEFS["Fault"]["discriminator"]["mapping"]) == sorted(FAULTS)
    assert sorted(DEFS["Workload"]["discriminator"]["mapping"]) == sorted(WORKLOADS)
    for base in ("Fault", "Workload"):
        for member in DEFS[base]["anyOf"]:
            assert DEFS[member["$ref"].removeprefix("#/$defs/")]["required"][0] == "kind"


def test_schema_contains_no_internal_markers_or_nulls() -> None:
    text = json.dumps(SCHEMA)
    assert "x-unit" not in text
    assert '"null"' not in text


def test_every_schema_reference_resolves() -> None:
    def walk(value: Any) -> None:
        if isinstance(value, dict):
            if "$ref" in value:
                assert value["$ref"].removeprefix("#/$defs/") in DEFS
            for item in value.values():
                walk(item)
        elif isinstance(value, list):
            for item in value:
                walk(item)

    walk(SCHEMA)


def test_schema_allows_a_validator_count() -> None:
    validators = DEFS["Scenario"]["properties"]["validators"]["anyOf"]
    assert {"type": "integer", "minimum": 1, "maximum": 1000} in validators


def test_every_schema_field_has_a_description() -> None:
    for table, definition in DEFS.items():
        for field, schema in definition.get("properties", {}).items():
            assert field == "kind" or schema.get("description"), f"{table}.{field}"


def test_field_description_includes_the_format_of_its_type() -> None:
    node = DEFS["Crash"]["properties"]["node"]["description"]
    own, _, of_type = node.partition(" Wanted: ")
    assert own.startswith("The affected node")
    assert of_type.startswith("an id, primary, random:f")


TYPES: dict[str, tuple[type, ...]] = {
    "object": (dict,), "array": (list,), "string": (str,), "boolean": (bool,), "integer": (int,),
    "number": (int, float),
}  # fmt: skip
VARIANTS = (
    'extends = "explore-base"\nnetwork.latency.high = "40ms"',
    'extends = "explore-base"\nnetwork.latency = { kind = "uniform", high = "40ms" }',
    'extends = "quick"\nvalidators = 5\nreplace = ["expect"]',
    'extends = "quick"\nvalidators = [{ id = "sbp", cpu.cores = 2 }]',
    'extends = "court-order"\ngenesis.series = [{ id = "PIB-5Y-05MAR2024", coupon = "8.5%" }]',
)


def as_json(text: str) -> Any:
    return json.loads(json.dumps(tomllib.loads(text), default=lambda it: it.isoformat()))


def accepts(schema: Any, value: Any) -> bool:
    """Validate by the keywords of JSON Schema that describe a shape, a choice or a range."""
    if isinstance(schema, bool):
        return schema
    names = schema.get("type", list(TYPES))
    if not any(type(value) in TYPES[it] for it in ([names] if isinstance(names, str) else names)):
        return False
    if value not in schema.get("enum", [value]):
        return False
    if "$ref" in schema and not accepts(DEFS[schema["$ref"].rpartition("/")[2]], value):
        return False
    if not any(accepts(it, value) for it in schema.get("anyOf", [True])):
        return False
    if "not" in schema and accepts(schema["not"], value):
        return False
    if isinstance(value, dict):
        known, others = schema.get("properties", {}), schema.get("additionalProperties", True)
        is_complete = value.keys() >= set(schema.get("required", ()))
        return is_complete and all(accepts(known.get(k, others), v) for k, v in value.items())
    if isinstance(value, list):
        return all(accepts(schema.get("items", True), it) for it in value)
    if isinstance(value, str):
        return re.search(schema.get("pattern", ""), value) is not None
    return bool(schema.get("minimum", value) <= value <= schema.get("maximum", value))


def examples() -> list[str]:
    """The manual's TOML blocks that are a scenario or, as a variant, a part of one."""
    pages = sorted((Path(__file__).parents[3] / "docs").rglob("*.md"))
    found = (it for page in pages for it in blocks(page.read_text(encoding="utf-8")))
    texts = [it.text for it in found if it.language == "toml"]
    fields = DEFS["Scenario"]["properties"].keys()
    return [it for it in texts if tomllib.loads(it).keys() <= fields]


@pytest.mark.slow
def test_schema_accepts_the_shipped_scenarios() -> None:
    assert [it for it in shipped() if not accepts(SCHEMA, as_json(shipped_text(it)))] == []


def test_schema_accepts_the_examples_of_the_manual() -> None:
    texts = examples()
    assert len(texts) > 20
    parts = [it if "parties" in it else {"extends": "quick"} | it for it in map(as_json, texts)]
    assert [it for it in parts if not accepts(SCHEMA, it)] == []


def test_schema_accepts_a_list_of_investors_without_duration_or_base() -> None:
    smallest = {"parties": ["alice"], "steps": [{"issue": "1 USD", "to": "alice"}]}
    assert accepts(SCHEMA, smallest)
    assert not accepts(SCHEMA, smallest | {"extends": "quick"})
    assert not accepts(SCHEMA, {"steps": smallest["steps"]})


@pytest.mark.parametrize("text", VARIANTS, ids=range(len(VARIANTS)))
def test_schema_accepts_a_valid_variant(text: str) -> None:
    load_text(text)
    assert accepts(SCHEMA, as_json(text))


def test_schema_requires_complete_tables_only_without_a_base() -> None:
    alone = {"duration": "1s"}
    assert accepts(SCHEMA, alone)
    for part in (
        {"network": {"latency": {"high": "1ms"}}},
        {"genesis": {"balances": {"skip": []}}},
    ):
        assert not accepts(SCHEMA, alone | part)
        assert accepts(SCHEMA, {"extends": "quick"} | part)
    assert not accepts(SCHEMA, {"extends": "quick", "faults": [{"for": "1s"}]})
