"""Tests the example reader and hex dump of the disk format page."""

from __future__ import annotations

import re
from typing import Any

import msgspec

from consensus.encoding import encode
from nodes import wal
from tests.docs.generated import example_log
from tests.docs.pages import ROOT, blocks
from tests.unit.nodes.vote_logs import real_logs

PAGE = (ROOT / "docs/internals/disk.md").read_text("utf-8")


def reader() -> Any:
    """Returns the ``frames`` function defined on the page."""
    (source,) = [block.text for block in blocks(PAGE) if block.language == "python"]
    names: dict[str, Any] = {}
    exec(source, names)
    return names["frames"]


def test_documented_reader_decodes_the_documented_hex_dump() -> None:
    (dump,) = [block.text for block in blocks(PAGE) if block.language == "text"]
    data = b"".join(
        bytes.fromhex(line) for line in re.findall(r"^ *\d+  ([0-9a-f ]{2,47})", dump, re.MULTILINE)
    )
    assert data == example_log()
    header, record = reader()(data, "v0", "log")
    assert header == [1, 0, 0]
    assert record == {"type": "halted", "reason": "another state"}


def test_documented_reader_decodes_real_logs_and_stops_at_damage() -> None:
    frames = reader()
    for log in real_logs():
        payloads = [encode(record) for record in log]
        data = wal.new_file(wal.FileId("r1", "log", 7), payloads)
        read = list(frames(data, "r1", "log"))
        assert read[0] == [7, len(log), len(data) - wal.ends(data)[0]]
        assert read[1:] == [msgspec.msgpack.decode(payload) for payload in payloads]
        assert list(frames(data, "r2", "log")) == []
        flipped = bytearray(data)
        flipped[wal.ends(data)[1]] ^= 1
        assert list(frames(bytes(flipped), "r1", "log")) == read[:2]
