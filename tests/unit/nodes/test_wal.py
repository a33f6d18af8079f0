"""Rule 25: reading a durable file detects all damage and never raises."""

import functools
from typing import Any

import msgspec
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from msgspec.structs import astuple, replace

from chainsim.testing import cluster
from consensus.encoding import encode
from consensus.records import EpochRecord, HaltedRecord, LogRecord, MutedRecord, StableRecord
from nodes import durable, wal
from nodes.block import Block
from nodes.durable import FORMATS, NEW_SUFFIX, SUPERBLOCK, Superblock
from nodes.ledger.values.receipts import Receipt
from nodes.wal import FileId, Mark, Reading
from tests.cases import sized
from tests.unit.nodes.vote_logs import real_logs

LOG = FORMATS["log"].decoder
ID = FileId("r1", "log", 3)
EVERY_RECORD = {kind.__name__ for kind in LogRecord.__args__}  # type: ignore[attr-defined]


@functools.cache
def small() -> tuple[tuple[Any, ...], bytes, Mark]:
    """Three records, the file that they are in, and its mark."""
    records = tuple(HaltedRecord(f"reason {n}") for n in (1, 2, 3))
    data = wal.new_file(ID, [encode(record) for record in records])
    return records, data, Mark(ID.generation, len(records), len(data))


def read(data: bytes, mark: Mark, id_: FileId = ID) -> Reading:
    return wal.read(data, id_.owner, id_.area, mark, LOG)


# Round trips


def test_rule_25_a_real_log_is_read_as_it_was_written() -> None:
    seen = set()
    stable = [r for log in real_logs() for r in log if isinstance(r, StableRecord)]
    others = (EpochRecord(stable[0].certified), HaltedRecord("a fork"), MutedRecord("a ray"))
    for log in (*real_logs(), others):
        data = wal.new_file(ID, [encode(record) for record in log])
        reading = read(data, Mark(ID.generation, len(log), len(data)))
        assert (reading.records, reading.damage, reading.torn) == (log, "", 0)
        assert reading.length == len(data)
        seen |= {type(record).__name__ for record in log}
    assert seen == EVERY_RECORD


def test_rule_25_logged_messages_keep_their_signed_bytes_and_signatures() -> None:
    log = real_logs()[1]
    data = wal.new_file(ID, [encode(record) for record in log])
    again = read(data, Mark(ID.generation, len(log), len(data))).records
    for before, after in zip(log, again, strict=True):
        for name in ("pre_prepare", "checkpoint", "view_change", "new_view"):
            if hasattr(before, name):
                old, new = getattr(before, name), getattr(after, name)
                assert old is not new
                assert (old.signing_bytes, old.digest_bytes) == (
                    new.signing_bytes,
                    new.digest_bytes,
                )
                assert old.signature == new.signature


def test_rule_25_blocks_are_read_as_they_were_written() -> None:
    c = cluster(n=4)
    c.submit("one", "two", "three")
    c.run()
    chain = c.chain("r0")
    assert any(block.receipts for block in chain)
    for block in chain:
        again = FORMATS["blocks"].decoder.decode(encode(block))
        assert isinstance(again, Block)
        # The kit hands out a subclass of the receipts, which a struct doesn't count as equal.
        receipts = tuple(Receipt(*astuple(receipt)) for receipt in block.receipts)
        assert again == replace(block, receipts=receipts)
        assert again.header.hash == block.header.hash
        assert again.batch.digest == block.batch.digest


# Damage detection


def test_rule_25_any_flipped_bit_in_the_synced_part_of_a_log_is_reported_as_damage() -> None:
    records, data, mark = small()
    ends = wal.frame_end_offsets(data)
    for bit in range(len(data) * 8):
        flipped = bytearray(data)
        flipped[bit // 8] ^= 1 << bit % 8
        reading = read(bytes(flipped), mark)
        assert reading.damage, f"bit {bit}"
        sound = sum(1 for end in ends if end * 8 <= bit)  # the header counts as one
        assert reading.records == records[: max(0, sound - 1)]


def test_rule_25_a_log_shorter_than_its_synced_length_is_reported_as_damaged() -> None:
    records, data, mark = small()
    for length in range(len(data)):
        reading = read(data[:length], mark)
        assert reading.damage
        assert reading.records == records[: len(reading.records)]


@pytest.mark.slow
def test_rule_25_an_unsynced_log_tail_torn_at_any_byte_is_truncated_to_whole_records() -> None:
    for log in real_logs()[1], real_logs()[-1]:
        payloads = [encode(record) for record in log]
        data = wal.new_file(ID, payloads)
        start = wal.frame_end_offsets(data)[0]
        fresh = wal.new_file(ID)
        tail = data[start:]  # what was appended to a new file and never synced
        mark = Mark(ID.generation, 0, len(fresh))
        ends = [end - start for end in wal.frame_end_offsets(data)]
        for kept in range(len(tail) + 1):
            reading = wal.read(fresh + tail[:kept], ID.owner, ID.area, mark, LOG)
            whole = sum(1 for end in ends[1:] if end <= kept)
            assert reading.records == log[:whole]
            assert (reading.length, reading.torn) == (
                len(fresh) + ends[whole],
                kept - ends[whole],
            )
            assert not reading.damage


def test_rule_25_reordered_or_duplicated_frames_are_reported_as_damage() -> None:
    records, data, mark = small()
    header, one, two, three = wal.frame_end_offsets(data)
    frames = [data[header:one], data[one:two], data[two:three]]
    for order in ((1, 0, 2), (0, 0, 2), (0, 1, 1), (0, 2, 1)):
        moved = data[:header] + b"".join(frames[n] for n in order)
        reading = read(moved, mark)
        assert reading.damage
        kept = next(n for n in range(3) if order[n] != n)
        assert reading.records == records[:kept]


@pytest.mark.parametrize(
    "other", [FileId("r2", "log", 3), FileId("r1", "blocks", 3), FileId("r1", "log", 2)]
)
def test_rule_25_log_frame_copied_from_another_file_is_reported_as_damage(other: FileId) -> None:
    """Another node's, another area's, or of the same log before it was compacted."""
    records, data, mark = small()
    foreign = wal.new_file(other, [encode(record) for record in records])
    assert len(foreign) == len(data)
    assert read(foreign, mark).damage
    ends = wal.frame_end_offsets(data)
    mixed = data[: ends[1]] + foreign[ends[1] : ends[2]] + data[ends[2] :]
    assert read(mixed, mark).records == records[:1]
    assert read(mixed, mark).damage


def test_rule_25_a_log_of_an_older_generation_than_the_synced_one_is_reported_as_damaged() -> None:
    _, data, mark = small()
    later = Mark(mark.generation + 1, 0, 0)
    assert "generation 3 lies where 4 was durable" in read(data, later).damage


def test_log_of_a_newer_generation_than_the_superblock_is_validated_by_its_own_header() -> None:
    records, data, mark = small()
    before = Mark(mark.generation - 1, 100, 10_000)
    assert read(data, before).records == records
    assert not read(data, before).damage
    for length in range(len(data)):
        assert read(data[:length], before).damage
    more = data + wal.frame(ID.key, 4, encode(records[0]))
    assert read(more, before).records == (*records, records[0])
    assert read(more[:-1], before).records == records
    assert not read(more[:-1], before).damage


def test_record_of_unknown_type_is_reported_as_damage() -> None:
    """Even though its checksum is valid."""
    data = wal.new_file(ID, [encode({"type": "of-the-future"}), encode(None)])
    reading = read(data, Mark(ID.generation, 2, len(data)))
    assert reading.records == ()
    assert reading.damage == "record 0 is of no kind that is known here"


# Nothing raises


@pytest.mark.slow
@settings(max_examples=sized(100, 300))
@given(st.binary(max_size=400), st.integers(0, 5), st.integers(0, 5), st.integers(0, 500))
def test_reading_arbitrary_bytes_as_a_log_or_superblock_never_raises(
    data: bytes, generation: int, records: int, n: int
) -> None:
    for whole in (data, wal.MAGIC + data, small()[1] + data):
        for format_ in FORMATS.values():
            reading = wal.read(whole, "r1", "log", Mark(generation, records, n), format_.decoder)
            assert reading.length + reading.torn in (len(whole), reading.length)
    assert wal.read(data, "r1", "log", Mark(generation, records, n), LOG).records == ()
    assert durable.read_superblock(data, "r1") is None
    assert durable.read_superblock(wal.MAGIC + data, "r1") is None
    files = {SUPERBLOCK: data, "log": data, "blocks": data, "log" + NEW_SUFFIX: data}
    assert durable.find(files, "r1", FORMATS).forgotten


@pytest.mark.slow
@settings(max_examples=sized(100, 300))
@given(st.data())
def test_arbitrary_edits_of_a_log_never_raise_nor_invent_a_record(data: st.DataObject) -> None:
    log = real_logs()[1]
    whole = wal.new_file(ID, [encode(record) for record in log])
    marked = data.draw(st.integers(0, len(log)))
    mark = Mark(ID.generation, marked, wal.frame_end_offsets(whole)[marked])
    garbled = bytearray(whole)
    for _ in range(data.draw(st.integers(1, 4))):
        at = data.draw(st.integers(0, len(garbled)))
        match data.draw(st.sampled_from(["flip", "cut", "insert", "delete", "copy"])):
            case "flip" if at < len(garbled):
                garbled[at] ^= data.draw(st.integers(1, 255))
            case "cut":
                del garbled[at:]
            case "insert":
                garbled[at:at] = data.draw(st.binary(min_size=1, max_size=40))
            case "delete":
                del garbled[at : at + data.draw(st.integers(1, 40))]
            case _:
                source = data.draw(st.integers(0, len(garbled)))
                garbled[at:at] = garbled[source : source + data.draw(st.integers(1, 400))]
    reading = read(bytes(garbled), mark)
    assert reading.records == log[: len(reading.records)]
    if bytes(garbled[: mark.length]) == whole[: mark.length]:
        assert not reading.damage
    else:
        assert reading.damage


# The superblock


def superblock(booted: bool = True, **marks: Mark) -> bytes:
    return durable.encode_superblock(Superblock("r1", booted, dict(marks)))


def test_rule_25_corrupt_or_truncated_superblock_counts_as_amnesia() -> None:
    records, log, mark = small()
    sound = superblock(log=mark)
    assert durable.find({SUPERBLOCK: sound, "log": log}, "r1", FORMATS).files["log"] == read(
        log, mark
    )
    broken = [sound[:length] for length in range(1, len(sound))] + [sound + b"\0"]
    for bit in range(len(sound) * 8):
        flipped = bytearray(sound)
        flipped[bit // 8] ^= 1 << bit % 8
        broken.append(bytes(flipped))
    for data in broken:
        found = durable.find({SUPERBLOCK: data, "log": log}, "r1", FORMATS)
        assert "its superblock is damaged" in found.forgotten
        assert not found.files
    assert durable.read_superblock(sound, "r2") is None
    assert records


def test_rule_25_missing_superblock_or_vote_log_counts_as_amnesia() -> None:
    _, log, mark = small()
    assert "its disk is empty" in durable.find({}, "r1", FORMATS).forgotten
    assert "its superblock" in durable.find({"log": log}, "r1", FORMATS).forgotten
    lost = durable.find({SUPERBLOCK: superblock(log=mark)}, "r1", FORMATS)
    assert "its vote log is damaged" in lost.forgotten


def test_rule_25_disk_marked_as_never_booted_counts_as_amnesia_if_it_contains_votes() -> None:
    _, log, mark = small()
    image = {SUPERBLOCK: superblock(booted=False, log=mark), "log": log}
    assert "said to be new" in durable.find(image, "r1", FORMATS).forgotten
    empty = wal.new_file(FileId("r1", "log"))
    image = {SUPERBLOCK: superblock(booted=False, log=Mark(1, 0, len(empty))), "log": empty}
    assert not durable.find(image, "r1", FORMATS).forgotten


def test_rule_25_damaged_vote_log_counts_as_amnesia_but_a_damaged_block_file_is_truncated() -> None:
    records, log, mark = small()
    known = {
        "log": FORMATS["log"],
        "blocks": msgspec.structs.replace(FORMATS["log"], binds=False),
    }
    blocks = wal.new_file(FileId("r1", "blocks", 3), [encode(record) for record in records])
    sound = {SUPERBLOCK: superblock(log=mark, blocks=mark), "log": log, "blocks": blocks}
    assert not durable.find(sound, "r1", known).repaired  # type: ignore[arg-type]
    ends = wal.frame_end_offsets(log)
    rotten = bytearray(sound["log"])
    rotten[ends[1] + 5] ^= 1
    found = durable.find({**sound, "log": bytes(rotten)}, "r1", known)  # type: ignore[arg-type]
    assert found.forgotten == "its vote log is damaged: record 1 can't be read"
    rotten = bytearray(sound["blocks"])
    rotten[ends[1] + 5] ^= 1
    found = durable.find({**sound, "blocks": bytes(rotten)}, "r1", known)  # type: ignore[arg-type]
    assert not found.forgotten
    assert found.repaired == "blocks from 2 on are damaged, and fetched again"
    assert found.files["blocks"].records == records[:1]
    assert found.files["log"].records == records


@pytest.mark.slow
@example(b"")
@given(st.binary(max_size=30))
def test_leftover_replacement_file_is_ignored_at_boot(data: bytes) -> None:
    _, log, mark = small()
    image = {SUPERBLOCK: superblock(log=mark), "log": log, "log" + NEW_SUFFIX: data}
    found = durable.find(image, "r1", FORMATS)
    assert found.files["log"] == read(log, mark)
    assert bool(found.repaired) == bool(data)
