"""The SQLite file of a run."""

import sqlite3
from contextlib import closing
from pathlib import Path

import msgspec

from chainsim.chain.origin import build_origin
from chainsim.chain.writer import write_chain
from consensus.declaring.lookup import declaration_of
from scenarios import loader
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys
from tests.unit.results.blocks import block

KEYS = Keys(1, "fast")
GENESIS = make_genesis(loader.load("quick"), KEYS)
ORIGIN = build_origin(GENESIS, "pbft", declaration_of("pbft"), KEYS.scheme, is_seeded=True)
OPENING = {
    ("sbp/cash", "PKR", "free"): 500,
    ("sbp/cash", "PKR", "reserved"): 3,
    ("gone", "PKR", "free"): 7,
}


def query(path: Path, sql: str) -> list[tuple[object, ...]]:
    with closing(sqlite3.connect(path)) as connection:
        return connection.execute(sql).fetchall()


def test_sqlite_export_writes_a_block_to_every_table(tmp_path: Path) -> None:
    path = tmp_path / "chain.sqlite"
    only = block(1, msgspec.msgpack.encode({"type": "TRANSFER", "amount": 5}))
    write_chain(path, ORIGIN, [(only, None)], OPENING, {"scenario": "quick"})
    assert query(path, "SELECT * FROM meta") == [
        ("chain", GENESIS.hash.hex()),
        ("scenario", "quick"),
    ]
    assert query(path, "SELECT height, hash, view, transactions FROM blocks") == [
        (1, only.header.hash.hex(), 3, 1)
    ]
    assert query(path, "SELECT sender, number, type, body, cosigners FROM transactions") == [
        ("exchange-a", 1, "TRANSFER", '{"type":"TRANSFER","amount":5}', "sbp")
    ]
    assert query(path, "SELECT position, type, minted, data FROM receipts") == [
        (0, "TRANSFER", '[["PKR",5]]', '{"price":"94.9435"}'),
        (1, "DVP_EXPIRE", "[]", "{}"),
    ]
    assert query(path, "SELECT count(*), sum(position) FROM postings") == [(5, 2)]
    assert query(path, "SELECT account, amount FROM balances") == [
        ("exchange-a/cash", 100),
        ("gone", 0),
        ("sbp/cash", 403),
    ]
    assert query(path, "SELECT validator, view FROM votes") == [("a", 3), ("b", 3), ("c", 3)]


def test_sqlite_export_preserves_malformed_requests_and_64_bit_numbers(tmp_path: Path) -> None:
    path = tmp_path / "chain.sqlite"
    write_chain(path, ORIGIN, [(block(1, b"\xc1\xff", number=2**64 - 1), None)], {}, {})
    (row,) = query(path, "SELECT number, body FROM transactions")
    assert row[1] == '"c1ff"'
    assert row[0] == str(2**64 - 1)
