"""The settings that a protocol declares as its own: ``[consensus.tuning]`` in a scenario.

The protocol gives them as a struct with defaults. Its field ``round_timeout_us`` is the setting
``round_timeout = "1s"``, and ``loss_ppm`` is ``loss = 0.05``; others are written as they are.
"""

from __future__ import annotations

from typing import Any, Final

import msgspec
from msgspec import inspect

from consensus.declaration import Declaration
from scenarios.errors import ScenarioError, did_you_mean, join
from scenarios.syntax.conversion import Converter, struct_type
from scenarios.syntax.descriptions import descriptions
from scenarios.syntax.settings import written
from scenarios.units import UNITS

PATH: Final = "consensus.tuning"


class Setting(msgspec.Struct, frozen=True):
    """One protocol-specific setting of ``[consensus.tuning]``."""

    field: str
    type: inspect.Type
    unit: str
    """A key of ``scenarios.units.UNITS``; empty if the value needs no conversion."""
    default: Any
    meaning: str


def settings(protocol: Declaration) -> dict[str, Setting]:
    """The protocol's tuning settings, by their names in a scenario file."""
    found: dict[str, Setting] = {}
    if protocol.tuning is None:
        return found
    texts = descriptions(protocol.tuning)
    for field in struct_type(protocol.tuning).fields:
        name, quantity = written(field.name, None)
        type_ = inspect.type_info(quantity) if quantity else field.type
        unit = (getattr(type_, "extra", None) or {}).get("unit", "")
        meaning = texts.get(field.name, "")
        found[name] = Setting(field.name, type_, unit, field.default, meaning)
    return found


def shown(setting: Setting) -> Any:
    """A setting's default value in scenario-file notation."""
    return UNITS[setting.unit].show(setting.default) if setting.unit else setting.default


def tuning(protocol: Declaration, table: dict[str, Any] | None) -> tuple[Any, list[ScenarioError]]:
    """Convert ``[consensus.tuning]`` to the protocol's tuning struct; return it and any errors."""
    known = settings(protocol)
    converter = Converter({})
    values = {}
    for name, value in (table or {}).items():
        path = join(PATH, name)
        if name not in known:
            hint = did_you_mean(name, known) if known else ": this protocol has none of its own"
            converter.reject(path, f"unknown setting{hint}")
            continue
        values[known[name].field] = converter.value(known[name].type, value, path)
    if converter.errors or protocol.tuning is None:
        return None, converter.errors
    try:
        return protocol.tuning(**values), []
    except (ValueError, TypeError) as error:
        return None, [ScenarioError(PATH, str(error))]
