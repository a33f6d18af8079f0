"""The tables in which a contract keeps its state.

Each row is one entry of the ledger's state, so a call costs only what it touches. Rows are stored
as JSON, which ``chainsim show`` can print without the contract's code.

So a contract only ever has *copies* of its rows, and a change to a list in a copy doesn't reach the
state. A table keeps the copies that can change until the call ends, when each must still equal its
stored row.
"""

import dataclasses
from collections.abc import Iterator
from typing import Final, Protocol, Self, cast, overload

import msgspec

from nodes.ledger.context import TxContext
from nodes.ledger.contracts.row_format import RowFormat, is_frozen
from nodes.ledger.store.kinds import CONTRACT_ROW
from nodes.ledger.values.row_keys import RowKey, key_of, key_text, row_json, spelling_of


class Owner(Protocol):
    """What a table needs of its contract."""

    @property
    def id(self) -> str: ...
    @property
    def _ctx(self) -> TxContext: ...


class Table[Row]:
    """A table of a contract, declared in its class as in ``orders = Table(Order)``.

    A row is a frozen dataclass, a ``NamedTuple`` or a plain value such as ``Money``. A key is an
    ``int``, a ``Decimal``, a ``str``, a ``date`` or a tuple of those. Both read back as they were
    stored, or storing them is an error. On an instance, the table is ``Rows``.
    """

    def __init__(self, row: type[Row]) -> None:
        # A row that is read is a copy, so an assignment to its field would be lost without a trace.
        if dataclasses.is_dataclass(row) and not is_frozen(row):
            raise TypeError(f"a row must be immutable; give {row.__name__} @dataclass(frozen=True)")
        self.format: Final = RowFormat(row)
        self.name = ""

    def __set_name__(self, owner: type, name: str) -> None:
        self.name = name

    @overload
    def __get__(self, contract: None, owner: type) -> Self: ...
    @overload
    def __get__(self, contract: Owner, owner: type) -> Rows[Row]: ...
    def __get__(self, contract: Owner | None, owner: type) -> Self | Rows[Row]:
        if contract is None:
            return self
        # An instance keeps its ``Rows``, which must see all of its writes.
        rows = Rows(self, contract._ctx, contract.id)  # noqa: SLF001
        return cast("Rows[Row]", vars(contract).setdefault(self.name, rows))


class Rows[Row]:
    """The rows of a table, sorted by their keys.

    ``table[key]``, ``table[key] = row``, ``del table[key]``, ``key in table``, ``get``, ``keys``,
    ``values``, ``items`` and ``len`` work as for a dict. A loop yields the rows, not the keys, and
    may change the table.
    """

    def __init__(self, table: Table[Row], ctx: TxContext, contract: str) -> None:
        self._format: Final = table.format
        self._is_exact: Final = ctx.rules.exact_rows
        self._key_text: Final = key_text if self._is_exact else _inexact_key_text
        self._keeps_copies: Final = self._is_exact and table.format.is_changeable
        self._read: Final[dict[str, Row]] = {}
        self._written: Final[dict[str, Row]] = {}
        """The copies that the contract has got, and those that it has stored, by their keys."""
        self._ctx: Final = ctx
        self._place: Final = contract, table.name
        self._empty_up_to = ""
        """No row has this key or a lower one. Deleted rows stay in the index until the block ends,
        so a loop that removes the first row would otherwise pass them all again."""
        self._growth: int | None = None
        """The rows that the block has added, less those it has deleted; None until ``len`` asks."""

    @overload
    def get(self, key: RowKey) -> Row | None: ...
    @overload
    def get[Default](self, key: RowKey, default: Default) -> Row | Default: ...
    def get(self, key: RowKey, default: object = None) -> object:
        """The row with this key, or else ``default``."""
        text = self._key_text(key)
        entry = self._entry(text)
        return default if entry is None else self._row(text, entry)

    def first(self) -> Row | None:
        """The row with the lowest key; None if the table is empty."""
        first = self._first_entry()
        return None if first is None else self._row(*first)

    def keys(self) -> list[RowKey]:
        """The keys, in their order."""
        return [key_of(text, entry) for text, entry in self._entries()]

    def values(self) -> list[Row]:
        """The rows, in the order of their keys."""
        return list(self)

    def items(self) -> Iterator[tuple[RowKey, Row]]:
        """Yields each key with its row."""
        return ((key_of(text, entry), self._row(text, entry)) for text, entry in self._entries())

    def __getitem__(self, key: RowKey) -> Row:
        text = self._key_text(key)
        if (entry := self._entry(text)) is None:
            raise KeyError(key)
        return self._row(text, entry)

    def __setitem__(self, key: RowKey, row: Row) -> None:
        text = self._key_text(key)
        try:
            json = self._format.encode(row) if self._is_exact else self._inexact_json(row)
        except ValueError as error:
            raise TypeError(f"the table {self._place[1]} can't store this row: {error}") from None
        if (old := self._entry(text)) is not None:
            spelling = old.removeprefix(row_json(old))  # As in a dict, the first key stays.
        else:
            spelling = spelling_of(key) if self._is_exact else ""
        # An updated row shares its lists with the copy that the contract has read and may still
        # change, so later reads must share them too.
        is_shared = text in self._read and not self._format.has_int_for_decimal(row, json)
        self._put(text, json + spelling, growth=int(old is None))
        if self._keeps_copies:
            (self._read if is_shared else self._written)[text] = row

    def __delitem__(self, key: RowKey) -> None:
        text = self._key_text(key)
        if self._entry(text) is None:
            raise KeyError(key)
        self._put(text, None, growth=-1)

    def __contains__(self, key: RowKey) -> bool:
        return self._entry(self._key_text(key)) is not None

    def __iter__(self) -> Iterator[Row]:
        return (self._row(text, entry) for text, entry in self._entries())

    def __reversed__(self) -> Iterator[Row]:
        # Python's default would take the table for a list, and read the keys from len - 1 to 0.
        return reversed(self.values())

    def __len__(self) -> int:
        state = self._ctx.block.state
        if self._growth is None:
            written = self._ctx.written_members("rows", *self._place)
            stored = sum((CONTRACT_ROW, *self._place, key) in state.values for key in written)
            self._growth = sum(written.values()) - stored
        return state.group_size(("rows", *self._place)) + self._growth

    def __bool__(self) -> bool:
        return self._first_entry() is not None

    def unstored_change(self) -> str | None:
        """Names a part of a row that has changed since the row was stored; None if none has."""
        for text, row in (*self._read.items(), *self._written.items()):
            entry = self._ctx.existing((CONTRACT_ROW, *self._place, text))
            if path := self._format.changed_path(row, row_json(entry)):
                return f"{path} of {self._place[1]}[{key_of(text, entry)!r}]"
        return None

    def _row(self, key: str, entry: str) -> Row:
        """The copy of a row. If it can change, all reads share it, so that none misses a change."""
        json = row_json(entry)
        if not self._keeps_copies:
            return self._format.decode(json)
        if key not in self._read:
            # A new copy is better, as the contract may have stored a constant, or one list twice.
            is_stale = key in self._written and self._format.changed_path(self._written[key], json)
            self._read[key] = self._written[key] if is_stale else self._format.decode(json)
        return self._read[key]

    def _inexact_json(self, row: Row) -> str:
        """The JSON of a row up to rules version 13, which sort dicts and compare nothing."""
        json = msgspec.json.encode(row, order="deterministic").decode()
        self._format.decode(json)  # Otherwise only the later call that reads it would fail.
        return json

    def _put(self, key: str, entry: str | None, growth: int) -> None:
        """Stores a row, or deletes it if ``entry`` is None."""
        if self._growth is not None:
            self._growth += growth
        if key <= self._empty_up_to:
            self._empty_up_to = ""
        if self._keeps_copies:
            self._read.pop(key, None)
            self._written.pop(key, None)
        self._ctx.put((CONTRACT_ROW, *self._place, key), entry)

    def _first_entry(self) -> tuple[str, str] | None:
        for key in self._ctx.candidates("rows", *self._place, after=self._empty_up_to):
            if (entry := self._entry(key)) is not None:
                return key, entry
            self._empty_up_to = key
        return None

    def _entry(self, key: str) -> str | None:
        return self._ctx.get((CONTRACT_ROW, *self._place, key))

    def _entries(self) -> Iterator[tuple[str, str]]:
        for key in self._ctx.group("rows", *self._place):
            if (entry := self._entry(key)) is not None:  # The loop may have deleted a later row.
                yield key, entry


def _inexact_key_text(key: RowKey) -> str:
    """The text of a key up to rules version 13, for which ``(1,)`` and ``1`` are one key."""
    return key_text(key[0] if isinstance(key, tuple) and len(key) == 1 else key)
