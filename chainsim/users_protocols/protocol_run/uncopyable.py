"""Names the attribute that keeps ``pickle`` from copying a node."""

from __future__ import annotations

import io
import pickle
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from chainsim.support.text.foreign import harmless
from chainsim.users_protocols.external.node import Node

MAX_DEPTH: Final = 8
"""The maximum number of attributes and items in a reported path."""


def uncopyable_part(node: Node, *, loads: bool) -> str:
    """The path and type of the innermost part that fails, such as ``self.peers[...].lock (lock)``.
    With ``loads``, the node can be pickled, but not unpickled."""
    path = "self"
    owners: list[object] = [vars(node)["_chainsim"], node]
    for _ in range(MAX_DEPTH):
        for step, part in _parts(owners[-1]):
            if not _is_copyable(part, owners, loads=loads):
                path += step
                owners.append(part)
                break
        else:
            break
    return harmless(f"{path} ({type(owners[-1]).__qualname__})")


def _parts(value: Any) -> Iterator[tuple[str, object]]:
    """The items and attributes of a value. Keys are left out, since they differ between runs."""
    with suppress(Exception):  # the author's methods may raise anything
        if isinstance(value, Mapping):
            yield ".default_factory", getattr(value, "default_factory", None)
            yield from (("[...]", item) for item in value.values())
        elif isinstance(value, list | tuple | set | frozenset | deque):
            yield from (("[...]", item) for item in value)
        state = value.__getstate__()
        if isinstance(state, tuple):  # the attributes, and those in slots
            state = (state[0] or {}) | state[1]
        yield from ((f".{name}", part) for name, part in (state or {}).items())


def _is_copyable(part: object, owners: list[object], *, loads: bool) -> bool:
    # A part that only refers back to its owners is not to blame, so the copy leaves them out.
    class Pickler(pickle.Pickler):
        def persistent_id(self, value: object) -> str | None:
            return "owner" if any(value is owner for owner in owners) else None

    class Unpickler(pickle.Unpickler):
        def persistent_load(self, _name: object) -> None:
            return None

    buffer = io.BytesIO()
    with suppress(Exception):
        Pickler(buffer, pickle.HIGHEST_PROTOCOL).dump(part)
        if loads:
            Unpickler(io.BytesIO(buffer.getvalue())).load()
        return True
    return False
