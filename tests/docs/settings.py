"""Table rows about scenario settings: defaults and descriptions."""

from __future__ import annotations

import json
from collections.abc import Iterator

from scenarios.writing.json_schema import json_schema


def of_table(name: str) -> Iterator[tuple[str, str, str]]:
    """Yields the name, default and description of each field of a scenario table."""
    tables = json_schema()["$defs"]
    field = tables["Scenario"]["properties"][name]
    (reference,) = (it["$ref"] for it in field.get("anyOf", [field]) if "$ref" in it)
    kind = reference.rpartition("/")[2]
    for field, schema in tables[kind]["properties"].items():
        default = json.dumps(schema["default"]) if "default" in schema else ""
        yield f"`{name}.{field}`", f"`{default}`", schema["description"]
