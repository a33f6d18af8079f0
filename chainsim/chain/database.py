"""Opens ``chain.sqlite``, the database of a run's blocks and results, for reading.

Users often have the file open in a database browser. Its lock is ignored, unless the browser is in
the middle of an edit. A file that is damaged or cut short is refused.
"""

import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Final, Literal
from weakref import WeakSet

from chainsim.chain.schema import EMPTY_SCHEMA, Row
from chainsim.support.exit_codes import Refused
from chainsim.support.output_files import crashed_run_note

FileCheck = Literal["quick_check", "integrity_check"] | None
"""Which SQLite pragma tests the file: ``quick_check`` reads all pages, and ``integrity_check`` also
verifies the indexes. With None, only the file's size is checked."""
_ERROR_TEXTS: Final = {
    "SQLITE_BUSY": "is locked; close the program that uses it",
    "SQLITE_READONLY_ROLLBACK": "has an unfinished edit; open it in SQLite once to undo that",
}
"""The errors of SQLite that an intact chain can give, with their meaning."""
_WAL_HEADER_BYTES: Final = 32
_FRAME_HEADER_BYTES: Final = 24
_LOCK_BYTE: Final = 2**30
"""SQLite never writes the page at this offset."""


class Unreadable(Refused):
    """The stored chain is missing or invalid."""


class Database:
    """An open chain database. The names of tables and columns must not come from a user."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection: Final = connection
        self._cursors: Final[WeakSet[sqlite3.Cursor]] = WeakSet()

    def select(self, query: str, *values: object) -> sqlite3.Cursor:
        """Runs a query. Only the modules of this package may call it."""
        cursor = self._connection.execute(query, values)
        self._cursors.add(cursor)
        return cursor

    def close(self) -> None:
        """Ends the queries that have unread rows. They would keep the file open beyond its
        connection, and Windows can't remove an open file."""
        for cursor in self._cursors:
            cursor.close()

    def columns(self, table: str) -> tuple[str, ...]:
        """The names of a table's columns; empty if the file has no such table. An SQL view counts
        as missing, because its query could return different rows each time, or run forever."""
        query = (
            "SELECT info.name FROM sqlite_master own, pragma_table_xinfo(own.name) info "
            "WHERE own.type = 'table' AND own.name = ? ORDER BY cid"
        )
        return tuple(name for (name,) in self.select(query, table))

    def rows(self, table: str, columns: Sequence[str] = ()) -> Iterator[Row]:
        """Yields a table's rows in their stored order, or only these ``columns`` of them. A column
        that an earlier release didn't store is None."""
        stored = self.columns(table)
        wanted = ", ".join(name if name in stored else "NULL" for name in columns)
        return self.select(f"SELECT {wanted or '*'} FROM {table} NOT INDEXED")


@contextmanager
def open_database(
    path: Path | None, *damage: type[Exception], check: FileCheck = "quick_check"
) -> Iterator[Database]:
    """Opens the database read-only. SQLite errors and the exception types in ``damage`` become
    ``Unreadable``, also inside the ``with`` block. Without a path, the tables are empty."""
    if path is None:
        with closing(sqlite3.connect(":memory:")) as connection:
            connection.executescript(EMPTY_SCHEMA)
            yield Database(connection)
        return
    if not path.is_file():
        reason = crashed_run_note(path.parent) or "the run was cut short or its file was removed"
        raise Unreadable(f"{path} is missing: {reason}")
    errors: tuple[type[Exception], ...] = (sqlite3.Error, UnicodeDecodeError, *damage)
    uri = _read_only_uri(path.absolute())
    if _is_final(path):
        # SQLite then takes no lock. Another program may hold one, and Windows gets none on the
        # files of WSL.
        uri += "&immutable=1"
    try:
        with closing(sqlite3.connect(uri, uri=True)) as connection:
            _check_intact(connection, path, check)
            with closing(Database(connection)) as database:
                yield database
    except errors as error:
        name = getattr(error, "sqlite_errorname", "")
        problem = _ERROR_TEXTS.get(name, f"is not a run's chain database: {error}")
        raise Unreadable(f"{path} {problem}") from None


def _is_final(path: Path) -> bool:
    """Whether the run has finished and no program is editing the file, so that it is safe to read
    without a lock. A journal or write-ahead log beside the file is the sign of an edit."""
    file = path.resolve()  # SQLite keeps the journal beside the target of a link
    has_journal = any(Path(f"{file}-{kind}").exists() for kind in ("journal", "wal"))
    is_finished = path.with_name("summary.json").is_file()  # a run writes it after its chain
    return is_finished and not has_journal


def _read_only_uri(path: Path) -> str:
    location = path.as_uri().removeprefix("file://")
    if not location.startswith("/"):
        # SQLite refuses a URI with a host, so the server of a Windows share goes into the path.
        location = f"//{location}"
    return f"file://{location}?mode=ro"


def _check_intact(connection: sqlite3.Connection, path: Path, check: FileCheck) -> None:
    """Raises ``sqlite3.DatabaseError`` for a damaged file. SQLite itself reads the missing end of
    a last page as zeros, and returns wrong rows."""
    [(pages,)] = connection.execute("PRAGMA page_count")
    [(page_size,)] = connection.execute("PRAGMA page_size")
    # The log is read first, because a checkpoint may move its pages into the file meanwhile.
    logged = _wal_page_numbers(path, page_size)
    size = path.stat().st_size
    beyond_the_end = range(size // page_size + 1, pages + 1)
    lock_page = _LOCK_BYTE // page_size + 1
    if any(page not in logged and page != lock_page for page in beyond_the_end):
        problem = f"it is cut short at {size:,} of {pages * page_size:,} bytes"
    elif check and connection.execute(f"PRAGMA {check}(1)").fetchone() != ("ok",):
        problem = "it is damaged"
    else:
        return
    raise sqlite3.DatabaseError(f"{problem}; copy it again, or run its scenario.toml again")


def _wal_page_numbers(path: Path, page_size: int) -> set[int]:
    """The numbers, from 1, of the pages in a database's write-ahead log. While a program has the
    database open in WAL mode, its new pages are only there."""
    pages = set()
    with suppress(FileNotFoundError), Path(f"{path.resolve()}-wal").open("rb") as log:
        log.seek(_WAL_HEADER_BYTES)
        # Each frame holds one page, and begins with that page's number.
        while frame := log.read(_FRAME_HEADER_BYTES + page_size):
            pages.add(int.from_bytes(frame[:4], "big"))
    return pages


def locking_problem(path: Path) -> str:
    """Tries to create and lock a database; returns SQLite's error, or an empty string."""
    try:
        with closing(sqlite3.connect(path)) as connection:
            connection.executescript("PRAGMA journal_mode = OFF; BEGIN EXCLUSIVE; ROLLBACK;")
    except sqlite3.Error as error:
        return str(error)
    return ""
