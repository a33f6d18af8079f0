"""The JSON Schema describes file notation, not in-memory types."""

from __future__ import annotations

import json
from typing import Any

from scenarios.faults import FAULTS
from scenarios.workload import WORKLOADS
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
    assert node.startswith("The affected node. Wanted: an id, primary, random:f")
