"""Reads the disk format with code of its own, and tests the page's hex dump with it."""

import hashlib
import re

import msgspec

from consensus.encoding import encode
from nodes import wal
from tests.docs.generated import example_log
from tests.docs.pages import ROOT, blocks
from tests.unit.nodes.vote_logs import real_logs

PAGE = (ROOT / "docs/internals/disk.md").read_text("utf-8")
MAGIC = b"chainsim/wal/1\n"


def key(*words):
    return hashlib.sha256(msgspec.msgpack.encode(words)).digest()


def frames(data, owner, area):
    """The payload of every frame of a file, the header's first, up to the first damage."""
    assert data.startswith(MAGIC)
    start, index = len(MAGIC), 0
    secret = key("chainsim/1/wal-header", owner, area)
    while start + 20 <= len(data):
        length = int.from_bytes(data[start : start + 4], "big")
        checksum = data[start + 4 : start + 20]
        payload = data[start + 20 : start + 20 + length]
        checked = data[start : start + 4] + index.to_bytes(8, "big") + payload
        if hashlib.blake2b(checked, key=secret, digest_size=16).digest() != checksum:
            return
        values = msgspec.msgpack.decode(payload)
        yield values
        if index == 0:
            secret = key("chainsim/1/wal-file", owner, area, values[0])
        start, index = start + 20 + length, index + 1


def test_independent_reader_decodes_the_documented_hex_dump() -> None:
    (dump,) = [block.text for block in blocks(PAGE) if block.language == "text"]
    data = b"".join(
        bytes.fromhex(line) for line in re.findall(r"^ *\d+  ([0-9a-f ]{2,47})", dump, re.MULTILINE)
    )
    assert data == example_log()
    header, record = frames(data, "v0", "log")
    assert header == [1, 0, 0]
    assert record == {"type": "halted", "reason": "another state"}


def test_independent_reader_decodes_real_logs_and_stops_at_damage() -> None:
    for log in real_logs():
        payloads = [encode(record) for record in log]
        data = wal.new_file(wal.FileId("r1", "log", 7), payloads)
        read = list(frames(data, "r1", "log"))
        assert read[0] == [7, len(log), len(data) - wal.frame_end_offsets(data)[0]]
        assert read[1:] == [msgspec.msgpack.decode(payload) for payload in payloads]
        assert list(frames(data, "r2", "log")) == []
        flipped = bytearray(data)
        flipped[wal.frame_end_offsets(data)[1]] ^= 1
        assert list(frames(bytes(flipped), "r1", "log")) == read[:2]
