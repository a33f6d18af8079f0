"""The tables in which a contract keeps its state.

Each row is one entry of the ledger's state, so a call costs only what it touches. Rows are stored
as JSON, which ``chainsim show`` can print without the contract's code.
"""

import dataclasses
from collections.abc import Iterator
from typing import Final, Protocol, Self, cast, overload

import msgspec

from nodes.ledger.context import TxContext
from nodes.ledger.store.kinds import CONTRACT_ROW
from nodes.ledger.values.row_keys import RowKey, key_of, key_text

_ENCODER: Final = msgspec.json.Encoder(order="deterministic")


class Owner(Protocol):
    """What a table needs of its contract."""

    @property
    def id(self) -> str: ...
    @property
    def _ctx(self) -> TxContext: ...


class Table[Row]:
    """A table of a contract, declared in its class as in ``orders = Table(Order)``.

    A row is a frozen dataclass, a ``NamedTuple`` or a plain value such as ``Money``. A key is an
    ``int``, a ``Decimal``, a ``str`` or a tuple of those. On an instance, the table is ``Rows``.
    """

    def __init__(self, row: type[Row]) -> None:
        # A row that is read is a copy, so an assignment to its field would be lost without a trace.
        if dataclasses.is_dataclass(row) and not row.__dataclass_params__.frozen:  # type: ignore[attr-defined]
            raise TypeError(f"a row must be immutable; give {row.__name__} @dataclass(frozen=True)")
        self.decoder: Final = msgspec.json.Decoder(row)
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

    ``table[key]``, ``table[key] = row``, ``del table[key]``, ``key in table``, ``get``, ``items``
    and ``len`` work as for a dict. A loop yields the rows, not the keys, and may change the table.
    """

    def __init__(self, table: Table[Row], ctx: TxContext, contract: str) -> None:
        self._decode: Final = table.decoder.decode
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
        text = self._text(key_text(key))
        return default if text is None else self._decode(text)

    def first(self) -> Row | None:
        """The row with the lowest key; None if the table is empty."""
        text = self._first_text()
        return None if text is None else self._decode(text)

    def items(self) -> Iterator[tuple[RowKey, Row]]:
        """Yields each key with its row."""
        return ((key_of(key), self._decode(text)) for key, text in self._entries())

    def __getitem__(self, key: RowKey) -> Row:
        if (text := self._text(key_text(key))) is None:
            raise KeyError(key)
        return self._decode(text)

    def __setitem__(self, key: RowKey, row: Row) -> None:
        text = _ENCODER.encode(row).decode()
        try:  # Otherwise a row of a wrong type would fail only in the later call that reads it.
            self._decode(text)
        except msgspec.ValidationError as error:
            raise TypeError(f"the table {self._place[1]} can't store {row!r}: {error}") from None
        self._put(key_text(key), text)

    def __delitem__(self, key: RowKey) -> None:
        if key not in self:
            raise KeyError(key)
        self._put(key_text(key), None)

    def __contains__(self, key: RowKey) -> bool:
        return self._text(key_text(key)) is not None

    def __iter__(self) -> Iterator[Row]:
        return (self._decode(text) for _, text in self._entries())

    def __len__(self) -> int:
        state = self._ctx.block.state
        if self._growth is None:
            written = self._ctx.written_members("rows", *self._place)
            stored = sum((CONTRACT_ROW, *self._place, key) in state.values for key in written)
            self._growth = sum(written.values()) - stored
        return state.group_size(("rows", *self._place)) + self._growth

    def __bool__(self) -> bool:
        return self._first_text() is not None

    def _put(self, key: str, text: str | None) -> None:
        """Stores a row, or deletes it if ``text`` is None."""
        if self._growth is not None:
            self._growth += int(text is not None) - int(self._text(key) is not None)
        if key <= self._empty_up_to:
            self._empty_up_to = ""
        self._ctx.put((CONTRACT_ROW, *self._place, key), text)

    def _first_text(self) -> str | None:
        for key in self._ctx.candidates("rows", *self._place, after=self._empty_up_to):
            if (text := self._text(key)) is not None:
                return text
            self._empty_up_to = key
        return None

    def _text(self, key: str) -> str | None:
        return self._ctx.get((CONTRACT_ROW, *self._place, key))

    def _entries(self) -> Iterator[tuple[str, str]]:
        for key in self._ctx.group("rows", *self._place):
            if (text := self._text(key)) is not None:  # The loop may have deleted a later row.
                yield key, text
