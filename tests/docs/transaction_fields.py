"""The senders and body fields of each transaction type, for the ledger page."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import inspect

from nodes.ledger import access
from nodes.ledger.terms import Terms
from nodes.ledger.transactions import BODIES, Money
from scenarios.workload.bodies import KEY_OWNERS, _core, _fields_of


def rows() -> Iterator[tuple[str, str, str]]:
    """The type, senders and fields of each transaction."""
    for name, body in BODIES.items():
        senders = "; ".join(_senders(row) for row in access.ROWS if row.transaction == name)
        fields = _fields(body, key_is_known=name in KEY_OWNERS or name == "KEY_ROTATE")
        yield f"`{name}`", senders, f"`{fields}`" if fields else "none"


def _senders(row: access.Row) -> str:
    return ", ".join(row.initiators) + (f" + {row.co_signers}" if row.co_signers else "")


def _fields(cls: type, *, key_is_known: bool = False) -> str:
    """A struct's fields under their scenario names, with those of nested tables."""
    known, short = _fields_of(cls)
    written = []
    for name, ledger_name in short.items():
        field = known[ledger_name]
        required = field.required and not (key_is_known and name.endswith("public_key"))
        written.append(name + ("" if required else "?") + _shape(field.type))
    return ", ".join(written)


def _shape(type_: inspect.Type) -> str:
    core = _core(type_)
    if isinstance(core, inspect.VarTupleType):
        return f" [{_shape(core.item_type).strip()}]"
    # Money is written as a string, and terms have their own table.
    if isinstance(core, inspect.StructType) and core.cls not in (Money, Terms):
        return f" {{{_fields(core.cls)}}}"
    return ""
