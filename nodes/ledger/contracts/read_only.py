"""The context in which a contract judges a transfer.

The ledger may ask about one transfer several times, or only on trial, and an authority's order
never asks. So whatever a contract counted there would be wrong, and it may not write at all.
"""

from collections.abc import Iterator
from typing import Final, NoReturn

from nodes.ledger.context import TxContext
from nodes.ledger.store.kinds import Parts, ReadKey, Value


class ReadOnlyContext(TxContext):
    """Reads what another context reads, and raises ``RuntimeError`` at any write. Each read goes
    through that context, since a ``Probe`` must learn of it."""

    __slots__ = ("_source",)

    def __init__(self, source: TxContext) -> None:
        super().__init__(source.block, None)
        self._source: Final = source

    def get(self, key: ReadKey[Value, *Parts]) -> Value | None:
        return self._source.get(key)

    def accounts_of(self, owner: str) -> Iterator[str]:
        return self._source.accounts_of(owner)

    def written_members(self, *name: str) -> dict[str, bool]:
        return self._source.written_members(*name)

    def candidates(self, *name: str, after: str) -> Iterator[str]:
        return self._source.candidates(*name, after=after)

    @property
    def now_us(self) -> int:
        return self._source.now_us

    def _forbid(self, *_arguments: object, **_options: object) -> NoReturn:
        raise RuntimeError("on_transfer may only read, and refuse with self.require")

    put = post = note = _forbid
