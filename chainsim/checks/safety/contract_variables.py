"""Finds the global and class variables that contracts have changed, and resets them for a moment.

All simulated validators live in one process, and so agree on such a variable. A real validator that
has restarted would not. Only assignments to a variable, and changes of the list, dict or set in it,
are noticed.
"""

import sys
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from copy import copy
from types import ModuleType
from typing import Final

from nodes.ledger.contracts.contract import Contract

_CONTAINERS: Final = (list, dict, set, deque, bytearray)
_ABSENT: Final = object()

type Owner = type | ModuleType
type Values = Mapping[tuple[Owner, str], object]


class Variables:
    """The variables of some contracts' classes and modules, as they were when the run began."""

    def __init__(self, kinds: Iterable[type[Contract]]) -> None:
        classes = [base for kind in kinds for base in kind.__mro__ if base not in Contract.__mro__]
        modules = (sys.modules.get(base.__module__) for base in classes)
        self._owners: Final[tuple[Owner, ...]] = tuple(
            dict.fromkeys((*classes, *filter(None, modules)))
        )
        self._first: Final = _copied(self._present())

    def changed(self) -> Values:
        """The present value of each variable that differs from its first."""
        present = self._present()
        return {
            key: present.get(key, _ABSENT)
            for key in self._first | present
            if not _is_same(self._first.get(key, _ABSENT), present.get(key, _ABSENT))
        }

    @contextmanager
    def as_at_first(self) -> Iterator[None]:
        """Gives the variables their first values within a ``with`` block."""
        changed = self.changed()
        _assign(_copied({key: self._first.get(key, _ABSENT) for key in changed}))
        try:
            yield
        finally:
            _assign(changed)

    def _present(self) -> dict[tuple[Owner, str], object]:
        return {
            (owner, name): value
            for owner in self._owners
            for name, value in vars(owner).items()
            if not (name.endswith("__") or callable(value) or isinstance(value, ModuleType))
        }


def _copied(values: Values) -> dict[tuple[Owner, str], object]:
    return {
        key: copy(value) if isinstance(value, _CONTAINERS) else value
        for key, value in values.items()
    }


def _is_same(first: object, present: object) -> bool:
    if isinstance(first, _CONTAINERS):
        with suppress(Exception):  # The elements may be anything, such as arrays.
            return bool(first == present)
    return first is present


def _assign(values: Values) -> None:
    for (owner, name), value in values.items():
        if value is not _ABSENT:
            setattr(owner, name, value)
        elif name in vars(owner):
            delattr(owner, name)
