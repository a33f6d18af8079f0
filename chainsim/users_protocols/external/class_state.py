"""Finds state that a user's protocol keeps in its class instead of in its nodes.

All simulated nodes would share such state, and no crash would reset it, so the host reports a
change as an error.
"""

from collections.abc import MutableMapping, MutableSequence, MutableSet
from contextlib import suppress
from copy import deepcopy
from typing import Any, Final


class ClassState:
    """Watches the lists, dicts and sets in a class's body, which all its nodes would share."""

    def __init__(self, node_class: type) -> None:
        self._watched: Final[list[tuple[type, str, Any]]] = []
        for owner in node_class.__mro__:
            for name, value in vars(owner).items():
                is_mutable = isinstance(value, MutableMapping | MutableSequence | MutableSet)
                if is_mutable and not name.endswith("__"):
                    with suppress(Exception):  # not everything can be copied and compared
                        if (copy := deepcopy(value)) == value:
                            self._watched.append((owner, name, copy))

    def undo_changes(self) -> list[str]:
        """Name the attributes that have changed, and restore them so that a rerun fails alike."""
        changed = []
        for owner, name, copy in self._watched:
            if getattr(owner, name, copy) != copy:
                setattr(owner, name, deepcopy(copy))
                changed.append(f"{owner.__name__}.{name}")
        return changed
