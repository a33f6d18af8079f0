"""The tables of a scenario file, for docs/fields/scenario.md."""

import json

from scenarios.faults import Fault
from scenarios.json_schema import json_schema
from scenarios.schema import Scenario
from scenarios.syntax.conversion import struct_type
from scenarios.tables.qbft_spec import BESU_RULES
from scenarios.workload import Workload
from tests.docs.fields import FIELD_COLUMNS, field_row, inner_tables, section, table_with_notes

LISTED_ELSEWHERE = (Fault, Workload)
"""Faults and workloads have their own lists."""
USUAL_FIELDS = (
    *("schema", "name", "title", "description", "tags", "extends", "replace", "duration"),
    *("validators", "cities", "observers", "parties", "genesis", "steps", "workload", "faults"),
    *("expect", "seed", "calendar", "consensus", "network", "cpu", "disk", "clients"),
)
"""The top-level fields with which the page begins. The others follow as they are declared."""
SAVED_FIELDS = (
    *("plan_until", "lengthened_from", "awaits_steps", "load_test", "ends_with_load"),
    "warnings",
    "implied",
)
"""The top-level fields that only chainsim writes."""
LOADER_FIELDS = {
    "parties": "list of texts",
    "steps": "list of tables",
    "extends": "text",
    "replace": "list of texts",
}
"""The types of the fields that a file may have, but that loading turns into other fields."""


def _top_level() -> str:
    """The fields that users write, and then those that chainsim adds to the files that it saves."""
    rows = {field.encode_name: field_row(Scenario, field) for field in struct_type(Scenario).fields}
    described = json_schema()["$defs"]["Scenario"]["properties"]
    for name, kind in LOADER_FIELDS.items():
        rows[name] = (f"`{name}`", kind, "", described[name]["description"])
    saved = [rows.pop(name) for name in SAVED_FIELDS]
    usual = [rows.pop(name) for name in USUAL_FIELDS]
    return (
        f"\n## Top level\n\n{table_with_notes(FIELD_COLUMNS, [*usual, *rows.values()])}"
        "\nchainsim writes the following fields itself, in the scenarios that it saves.\n\n"
        f"{table_with_notes(FIELD_COLUMNS, saved)}"
    )


def scenario_tables() -> str:
    """A section for each table of a scenario file, under the first path that leads to it."""
    sections = {Scenario: _top_level()}

    def add_tables_of(outer: type, prefix: str) -> None:
        for field in struct_type(outer).fields:
            for _, inner in inner_tables(field.type):
                if inner in sections or inner in LISTED_ELSEWHERE:
                    continue
                path = prefix + field.encode_name
                heading = f"{'###' if prefix else '##'} {path}"
                if kind := inner.__struct_config__.tag:
                    heading += f": {kind}"
                # An observer is a validator with more fields.
                inherited = inner.__base__.__struct_fields__ if inner.__base__ in sections else ()
                sections[inner] = section(heading, inner, inherited)
                add_tables_of(inner, f"{path}.")

    add_tables_of(Scenario, "")
    return "".join(sections.values())


def besu_rules() -> str:
    """The values that the preset ``besu`` gives to the fields of ``consensus.qbft``."""
    lines = "".join(f"{name} = {json.dumps(value)}\n" for name, value in BESU_RULES.items())
    return f"```toml\n[consensus.qbft]\n{lines}```\n"
