"""Reads ``[consensus.tuning]``: the settings in a scenario that a protocol declares for itself.

The protocol gives them as a struct with defaults. Its field ``round_timeout_us`` is the setting
``round_timeout = "1s"``, and ``loss_ppm`` is ``loss = 0.05``; others are written as they are.
"""

from typing import Any, Final

from msgspec import inspect

from consensus.declaration import Declaration
from scenarios.errors import ScenarioError, did_you_mean, join
from scenarios.syntax.conversion import Converter
from scenarios.tables.settings import settable, written

PATH: Final = "consensus.tuning"


def tuning(protocol: Declaration, table: dict[str, Any] | None) -> tuple[Any, list[ScenarioError]]:
    """Convert ``[consensus.tuning]`` to the protocol's tuning struct; return it and any errors."""
    known = settable(protocol.tuning) if protocol.tuning else {}
    converter = Converter({})
    values = {}
    for name, value in (table or {}).items():
        path = join(PATH, name)
        if name not in known:
            hint = did_you_mean(name, known) if known else ": this protocol has none of its own"
            converter.reject(path, f"unknown setting{hint}")
            continue
        field = known[name]
        _, type_ = written(field.name, field.type)
        values[field.name] = converter.value(inspect.type_info(type_), value, path)
    if converter.errors or protocol.tuning is None:
        return None, converter.errors
    try:
        return protocol.tuning(**values), []
    except (ValueError, TypeError) as error:
        return None, [ScenarioError(PATH, str(error))]
