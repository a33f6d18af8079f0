"""The pages and the JSON Schema of the external protocol agree with the wire structs."""

import json
import re
from pathlib import Path
from typing import get_args

import msgspec
import pytest

from chainsim.users_protocols.external import wire

DOCS = Path(__file__).parents[2] / "docs"
PAGE = (DOCS / "reference/pipe-protocol.md").read_text(encoding="utf-8")


def test_schema_file_is_generated_from_the_structs(request: pytest.FixtureRequest) -> None:
    file = DOCS / "reference/external-protocol.schema.json"
    if request.config.getoption("--golden-update"):
        file.write_text(json.dumps(wire.json_schema(), indent=1) + "\n", encoding="utf-8")
    assert json.loads(file.read_text(encoding="utf-8")) == json.loads(
        json.dumps(wire.json_schema())
    )


@pytest.mark.parametrize(("title", "union"), [("Events", wire.AnyEvent), ("Effects", wire.Effect)])
def test_tables_list_every_type_with_its_fields(title: str, union: object) -> None:
    section = PAGE.split(f"## {title}\n")[1].split("\n## ")[0]
    rows = re.findall(r"^\| `(\w+)` \|([^|]*)\|", section, re.MULTILINE)
    assert {name: fields.strip() for name, fields in rows} == {
        kind.__struct_config__.tag: ", ".join(
            f"`{field.encode_name}`" if field.required else f"*`{field.encode_name}`*"
            for field in msgspec.structs.fields(kind)
            if field.name not in wire.Event.__struct_fields__
        )
        for kind in get_args(union)
    }


def test_example_messages_in_the_external_protocol_page_decode() -> None:
    events = re.findall(r"^> (\{.*)$", PAGE, re.MULTILINE)
    greeting, *answers = re.findall(r"^< (.*)$", PAGE, re.MULTILINE)
    assert wire.GREETING.decode(greeting).version == wire.VERSION
    assert all(map(wire.EFFECTS.decode, answers))
    decoder = msgspec.json.Decoder(wire.AnyEvent)
    assert [wire.ENCODER.encode(decoder.decode(line)).decode() for line in events] == events
