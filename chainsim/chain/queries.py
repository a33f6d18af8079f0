"""Queries over a whole chain, for the report and the tables of the Python API."""

from collections.abc import Iterator
from typing import Any

import msgspec

from chainsim.chain.database import Database
from chainsim.chain.schema import Row


def transactions(database: Database) -> Iterator[Row]:
    """Yields (height, position, time, sender, number, type, code, detail, digest, body)."""
    return database.select(
        "SELECT height, position, b.time_us, t.sender, t.number, t.type, r.code, r.detail, "
        "t.digest, t.body FROM transactions t JOIN blocks b USING (height) "
        "LEFT JOIN receipts r USING (height, position) ORDER BY height, position"
    )


def postings(database: Database) -> Iterator[Row]:
    """Yields (height, position, time, type, account, asset, partition, change)."""
    return database.select(
        "SELECT height, position, b.time_us, r.type, account, asset, partition, delta "
        "FROM postings p JOIN blocks b USING (height) "
        "LEFT JOIN receipts r USING (height, position) ORDER BY p.rowid"
    )


def receipt_counts(database: Database, without: str) -> Iterator[Row]:
    """Yields (type, code, count), leaving out the transactions whose JSON contains ``without``."""
    return database.select(
        "SELECT receipts.type, code, count(*) FROM receipts "
        "LEFT JOIN transactions USING (height, position) "
        "WHERE NOT instr(coalesce(body, ''), ?) GROUP BY 1, 2 ORDER BY 1, 2",
        without,
    )


def defined_series(database: Database) -> list[dict[str, Any]]:
    """The bodies of the transactions that defined a series, such as a new bond."""
    rows = database.select(
        "SELECT body FROM transactions JOIN receipts r USING (height, position) "
        "WHERE r.type = 'SERIES_DEFINE' AND code = 'OK'"
    )
    return [decoded_body(content) for (content,) in rows]


def decoded_body(content: str | None) -> dict[str, Any]:
    """Decodes a transaction's body; empty if the operation is malformed."""
    if content is None:
        return {}
    plain = msgspec.json.decode(content)
    body = plain.get("body", {}) if isinstance(plain, dict) else {}
    return body if isinstance(body, dict) else {}
