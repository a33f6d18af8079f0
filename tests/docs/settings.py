"""The tables of a scenario file, for docs/fields/scenario.md."""

from __future__ import annotations

import json

from scenarios.faults import Fault
from scenarios.schema import Scenario
from scenarios.syntax.conversion import struct_type
from scenarios.tables.expect_spec import ExpectAdvisory
from scenarios.tables.qbft_spec import BESU_RULES
from scenarios.workload import Workload
from tests.docs.fields import inner_tables, section

LISTED_ELSEWHERE = (Fault, Workload, ExpectAdvisory)
"""Faults and workloads have their own lists, and ``expect.advisory`` repeats ``expect``."""


def scenario_tables() -> str:
    """A section for each table of a scenario file, under the first path that leads to it."""
    sections = {Scenario: section("## Top level", Scenario)}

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
