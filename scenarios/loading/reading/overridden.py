"""Warns if an override discards the cities of a scenario's validators."""

from collections.abc import Iterator
from typing import Any

from scenarios.syntax.overrides import Setting
from scenarios.syntax.raw import tables


def lost_city_warnings(document: dict[str, Any], setting: Setting) -> Iterator[str]:
    """Warn if an override is about to replace validators that have cities with a number."""
    is_placed = any("city" in node for node in tables(document, "validators"))
    if setting.field == "validators" and setting.value.isdecimal() and is_placed:
        yield "validators=N discards names, roles and cities; run --validators N keeps them"
