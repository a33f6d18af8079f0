"""Reads a few records from a stored trace, without decoding the others.

A trace is a run's log of events: a gzipped file with one JSON record on each line, roughly in the
order of time (``at_us``). It can be huge, so its bytes are searched with a regular expression
first.
"""

import gzip
import re
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from chainsim.chain.lookup import RequestRow
from chainsim.trace.records import AnyRecord, Record, Submitted
from chainsim.trace.records import Final as FinalRecord
from scenarios.values.client_ids import party_of

_CHUNK_BYTES: Final = 1 << 18
_TIME: Final = re.compile(rb'"at_us":(-?\d+)')
_DISORDER_US: Final = 1_000_000
"""The margin for records that real processes report out of order."""


def records(path: Path, pattern: bytes, spans: Sequence[tuple[int, int]] = ()) -> Iterator[Record]:
    """Yields the records whose line matches ``pattern``. ``spans`` are (start, end) in
    microseconds; if there are any, records outside them may be left out. A missing or damaged trace
    just ends early."""
    wanted, decoder = re.compile(pattern), msgspec.json.Decoder(AnyRecord)
    damage = OSError, EOFError, zlib.error, msgspec.MsgspecError, ValueError
    with suppress(*damage), gzip.open(path) as file:
        # ``readline`` completes the chunk's last line.
        while chunk := file.read(_CHUNK_BYTES) + file.readline():
            first, last = _TIME.search(chunk), _TIME.search(chunk, chunk.rfind(b"\n", 0, -1))
            # Use the times of the chunk's first and last lines to stop after the last span, or to
            # skip this chunk. A violation record may be written long after the time that it states,
            # so always search a chunk that contains one.
            if spans and first and last and b'"record":"violation"' not in chunk:
                starts = [start for start, end in spans if end + _DISORDER_US >= int(first[1])]
                if not starts:
                    return
                if min(starts) - _DISORDER_US > int(last[1]):
                    continue
            for match in wanted.finditer(chunk):
                start = chunk.rfind(b"\n", 0, match.start()) + 1
                yield decoder.decode(chunk[start : chunk.index(b"\n", start)])


def requests(path: Path) -> list[RequestRow]:
    """The requests that clients sent, for a run without the table ``requests``."""
    sent: dict[tuple[str, int], RequestRow] = {}
    for record in records(path, rb'"record":"(?:submitted|final)"'):
        if isinstance(record, Submitted):
            party, digest = party_of(record.node), record.digest.hex()
            row = RequestRow(record.node, party, record.number, digest, record.at_us)
            sent.setdefault((record.node, record.number), row)
        elif isinstance(record, FinalRecord) and (key := (record.node, record.number)) in sent:
            row = sent[key]._replace(outcome="final", code=record.code)
            sent[key] = row._replace(final_us=record.at_us, wait_us=record.latency_us)
    return list(sent.values())
