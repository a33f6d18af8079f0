"""Reads receipts and balances from a run's ``chain.sqlite``, for the exporters."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from chainsim.exit_codes import Refused
from chainsim.export.sqlite import EMPTY_SCHEMA


class Unreadable(Refused):
    """The chain database is missing or invalid."""


class Entry(msgspec.Struct, frozen=True):
    """A receipt together with its transaction."""

    height: int
    position: int
    sender: str
    number: int
    type: str
    code: str
    day: str
    """The business date in force when it took effect, ISO 8601; empty before the first."""
    body: dict[str, Any]
    """The transaction's body as JSON values; empty for system receipts."""
    minted: tuple[tuple[str, int], ...]
    postings: tuple[tuple[str, str, str, int], ...]
    """(account, asset, partition, change)"""


class Taxed(NamedTuple):
    """A coupon or redemption, paid or not, from which tax is withheld; amounts in minor units."""

    due_date: str
    kind: str
    series: str
    reference: str
    creditor: str
    outcome: str
    currency: str
    amount: int
    tax: int
    net: int


class Chain(msgspec.Struct, frozen=True):
    """A chain's receipts in execution order, and the resulting balances."""

    entries: tuple[Entry, ...]
    balances: dict[tuple[str, str, str], int]
    """Final balances by (account, asset, partition)."""
    taxed: tuple[Taxed, ...] = ()
    party_names: dict[str, str] = {}
    """By id, the names that the ids of parties don't spell."""

    def opening(self) -> dict[tuple[str, str, str], int]:
        """Balances at genesis: the final balances minus all postings."""
        found = dict(self.balances)
        for entry in self.entries:
            for account, asset, partition, delta in entry.postings:
                key = (account, asset, partition)
                found[key] = found.get(key, 0) - delta
        return {key: amount for key, amount in found.items() if amount}


@contextmanager
def opened(path: Path | None, *damage: type[Exception]) -> Iterator[sqlite3.Connection]:
    """Opens the database read-only. SQLite errors and the exception types in ``damage`` become
    ``Unreadable``, also inside the ``with`` block. Without a path, the tables are empty."""
    if path is None:
        with closing(sqlite3.connect(":memory:")) as connection:
            connection.executescript(EMPTY_SCHEMA)
            yield connection
        return
    if not path.is_file():
        raise Unreadable(f"{path} is missing: the run was cut short or its file was removed")
    uri = f"{path.absolute().as_uri()}?mode=ro"  # a path may hold what URIs give a meaning
    errors: tuple[type[Exception], ...] = (sqlite3.Error, *damage)
    try:
        with closing(sqlite3.connect(uri, uri=True)) as connection:
            _check_intact(connection, path)
            yield connection
    except errors as error:
        raise Unreadable(f"{path} is not a run's chain database: {error}") from None


def _check_intact(connection: sqlite3.Connection, path: Path) -> None:
    """Raises ``sqlite3.DatabaseError`` for a damaged file. SQLite itself reads the missing end of
    a last page as zeros, and returns wrong rows."""
    [(pages,)] = connection.execute("PRAGMA page_count")
    [(page_size,)] = connection.execute("PRAGMA page_size")
    size = path.stat().st_size
    if size < pages * page_size:
        problem = f"it is cut short at {size:,} of {pages * page_size:,} bytes"
    elif connection.execute("PRAGMA quick_check(1)").fetchone() != ("ok",):
        problem = "it is damaged"
    else:
        return
    raise sqlite3.DatabaseError(f"{problem}; copy it again, or run its scenario.toml again")


def read_chain(path: Path | None) -> Chain:
    """Loads the receipts and balances of a chain database. Raises ``Unreadable``."""
    with opened(
        path, msgspec.MsgspecError, KeyError, TypeError, ValueError, RecursionError
    ) as connection:
        return Chain(
            tuple(_entries(connection)),
            _balances(connection),
            _taxed(connection),
            _names(connection),
        )


def _names(connection: sqlite3.Connection) -> dict[str, str]:
    is_stored = connection.execute("PRAGMA table_info(party_names)").fetchall()
    return dict(connection.execute("SELECT party, name FROM party_names")) if is_stored else {}


def _taxed(connection: sqlite3.Connection) -> tuple[Taxed, ...]:
    if "tax" not in (row[1] for row in connection.execute("PRAGMA table_info(obligations)")):
        return ()  # an earlier release stored the run
    query = f"SELECT {', '.join(Taxed._fields)} FROM obligations WHERE tax ORDER BY rowid"
    return tuple(map(Taxed._make, connection.execute(query)))


def _balances(connection: sqlite3.Connection) -> dict[tuple[str, str, str], int]:
    rows = connection.execute("SELECT account, asset, partition, amount FROM balances")
    return {(account, asset, partition): amount for account, asset, partition, amount in rows}


def _entries(connection: sqlite3.Connection) -> Iterator[Entry]:
    postings: dict[tuple[int, int], list[tuple[str, str, str, int]]] = {}
    for height, position, *posting in connection.execute(
        "SELECT height, position, account, asset, partition, delta FROM postings ORDER BY rowid"
    ):
        postings.setdefault((height, position), []).append(tuple(posting))
    day = ""
    # Trades expire before a block's transactions, but all system receipts are stored after them.
    rows = connection.execute(
        "SELECT r.height, r.position, r.sender, r.number, r.type, r.code, r.minted, t.body "
        "FROM receipts r LEFT JOIN transactions t USING (height, position) "
        "ORDER BY r.height, r.type != 'DVP_EXPIRE', r.position"
    )
    for height, position, sender, number, type_name, code, minted, content in rows:
        body = decoded_body(content)
        if (type_name, code) == ("DAY_OPEN", "OK"):
            day = body["date"]
        yield Entry(
            height=height,
            position=position,
            sender=sender,
            number=number,
            type=type_name,
            code=code,
            day=day,
            body=body,
            minted=tuple((asset, amount) for asset, amount in msgspec.json.decode(minted)),
            postings=tuple(postings.get((height, position), ())),
        )


def decoded_body(content: str | None) -> dict[str, Any]:
    """Decodes a transaction's body; empty if the operation is malformed."""
    if content is None:
        return {}
    plain = msgspec.json.decode(content)
    body = plain.get("body", {}) if isinstance(plain, dict) else {}
    return body if isinstance(body, dict) else {}
