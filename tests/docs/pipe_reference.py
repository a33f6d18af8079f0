"""The tables of docs/reference/pipe-protocol.md, from the structs of the lines."""

from typing import get_args

from msgspec import structs

from chainsim.users_protocols.external import wire
from scenarios.syntax.descriptions import as_text
from tests.docs.fields import meaning, table


def _name(field: structs.FieldInfo) -> str:
    """A field's name, in italics if it is optional."""
    return f"`{field.encode_name}`" if field.required else f"*`{field.encode_name}`*"


def greeting() -> str:
    fields = structs.fields(wire.Greeting)
    return table(
        ("field", "meaning"), [(_name(it), meaning(wire.Greeting, it.name)) for it in fields]
    )


def lines(union: object) -> str:
    """A row for each type of event or effect, without the fields that all events share."""
    rows = []
    for kind in get_args(union):
        assert kind.__doc__, f"wire.{kind.__name__} needs a docstring"
        own = [it for it in structs.fields(kind) if it.name not in wire.Event.__struct_fields__]
        tag = kind.__struct_config__.tag
        rows.append((f"`{tag}`", ", ".join(map(_name, own)), as_text(kind.__doc__)))
    return table(("type", "fields", "meaning"), rows)
