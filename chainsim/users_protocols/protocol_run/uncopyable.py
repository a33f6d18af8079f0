"""Names the attribute that keeps ``pickle`` from copying a node of a user's consensus protocol.

The search for failures tries events on copies of nodes. If it can't copy one, it tells the user
which attribute to change.
"""

import io
import pickle
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from chainsim.support.text.foreign import sanitise_text
from chainsim.users_protocols.external.node import Node

MAX_DEPTH: Final = 8
"""The maximum number of attributes and items in a reported path."""


def uncopyable_part(node: Node, *, loads: bool) -> str:
    """Return the path and type of the innermost part that fails, as in ``self.peers[...].lock
    (lock)``. Pass ``loads`` if the node can be pickled, but not unpickled."""
    path = "self"
    # The objects along the path. The first is the node's link to the simulator, which is not
    # copied.
    owners: list[object] = [vars(node)["_chainsim"], node]
    for _ in range(MAX_DEPTH):
        for step, part in _parts(owners[-1]):
            if not _is_copyable(part, owners, loads=loads):
                path += step
                owners.append(part)
                break
        else:
            break
    return sanitise_text(f"{path} ({type(owners[-1]).__qualname__})")


def _parts(value: Any) -> Iterator[tuple[str, object]]:
    """Yield (step of the path, part) for the items and attributes of a value. A step doesn't show
    an item's key, since keys differ between runs."""
    with suppress(Exception):  # the user's methods may raise anything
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
