"""The value of ``Environment.observers`` on a host whose observers change while a replica runs."""

from collections.abc import Collection, Iterable, Iterator
from typing import Self

from consensus.types import NodeId


class Observers(frozenset[NodeId]):
    """The nodes outside the committee that may ask for blocks: a frozenset with a live ``in``.

    Users' protocols use this set in two ways. Some copy or hash it once; they get all ``expected``
    nodes, even those that have no access yet. Others test each request with ``in``, which looks at
    the host's ``current`` list, and so tells who has access now.
    """

    _current: Collection[NodeId]

    def __new__(cls, current: Collection[NodeId], expected: Iterable[NodeId] = ()) -> Self:
        """``current`` is the host's own list, which it edits in place."""
        self = super().__new__(cls, (*current, *expected))
        self._current = current
        return self

    def __contains__(self, node: object) -> bool:
        return node in self._current

    def __iter__(self) -> Iterator[NodeId]:
        return iter(sorted(self.union(self._current)))

    def __len__(self) -> int:
        return len(self.union(self._current))

    def __reduce__(self) -> tuple[type[frozenset[NodeId]], tuple[list[NodeId]]]:
        """A deep copy can't follow the host, so every copy is a plain frozenset."""
        return frozenset, (list(self),)
