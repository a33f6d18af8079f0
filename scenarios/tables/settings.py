"""Generates the TOML tables of a scenario file from the protocols' settings, and converts back.

The settings are structs in the package ``consensus``, and a ``Table`` is the struct for one table
of a scenario file. Deriving one from the other means that a setting is declared only once. For
example, the field ``timeout_us: int`` becomes ``timeout = "2s"`` in a file. A field that is
annotated with ``FIXED`` can't be set in a file, and one with ``OPTIONAL`` defaults to None there.
"""

from collections.abc import Callable
from functools import cache
from typing import Any, Final

import msgspec
from msgspec.structs import FieldInfo

from consensus.parameters import FIXED, OPTIONAL
from scenarios.tables.table import Table
from scenarios.values.units import Duration, Probability

SUFFIXES: Final[dict[str, Any]] = {"_us": Duration, "_ppm": Probability}
"""The scenario type implied by each field-name suffix."""


def written(name: str, type_: Any) -> tuple[str, Any]:
    """Return the name and type that a settings field has in a scenario file: ``timeout_us: int``
    gives ("timeout", ``Duration``)."""
    suffix = name[name.rfind("_") :]
    return (name.removesuffix(suffix), SUFFIXES[suffix]) if suffix in SUFFIXES else (name, type_)


@cache
def settable(settings: Any) -> dict[str, FieldInfo]:
    """The fields that a scenario can set, by their names in a file."""
    fields = (field for field in msgspec.structs.fields(settings) if FIXED not in _marks(field))
    return {written(field.name, field.type)[0]: field for field in fields}


def with_settings[T](settings: type, place: int = 0) -> Callable[[type[T]], type[T]]:
    """A class decorator that inserts the fields of ``settings`` after the first ``place`` fields
    of a table. A field that the table declares itself is not inserted."""

    def derive(table: Any) -> Any:
        fields = [
            (field.name, field.type, field.default) for field in msgspec.structs.fields(table)
        ]
        missing = (field for name, field in settable(settings).items() if not hasattr(table, name))
        fields[place:place] = map(_table_field, missing)
        namespace = {"__doc__": table.__doc__, "__module__": table.__module__, "SETTINGS": settings}
        return msgspec.defstruct(
            table.__name__, fields, bases=(Table,), namespace=namespace, kw_only=True
        )

    return derive


def settings_of[T](settings: Callable[..., T], table: Table | None) -> T:
    """Build the struct ``settings`` from its scenario table, with defaults for omitted fields."""
    values = {
        field.name: settings_of(field.type, value) if isinstance(value, Table) else value
        for name, field in settable(settings).items()
        if (value := getattr(table, name, None)) is not None
    }
    return settings(**values)


def _table_field(field: FieldInfo) -> tuple[str, Any, Any]:
    name, type_ = written(field.name, field.type)
    if field.default is None or OPTIONAL in _marks(field):
        return name, type_ | None, None
    return name, type_, field.default


def _marks(field: FieldInfo) -> tuple[object, ...]:
    return getattr(field.type, "__metadata__", ())
