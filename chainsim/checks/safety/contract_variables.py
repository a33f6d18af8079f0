"""Finds the global and class variables that contracts have changed, and resets them for a moment.

All simulated validators live in one process, and so agree on such a variable. A real validator that
has restarted would not. Only assignments to a variable, and changes of the list, dict or set in it,
are noticed.
"""

import sys
import types
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from copy import copy
from types import ModuleType
from typing import Final

from nodes.ledger.contracts.contract import Contract

_CONTAINERS: Final = (list, dict, set, deque, bytearray)
_ABSENT: Final = object()
_LAZY_IMPORTS: Final = getattr(types, "LazyImportType", ())
"""The class of a name from ``lazy import`` until its first use; Python 3.14 has none."""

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
        changed = {}
        for key in self._first | present:
            first, value = self._first.get(key, _ABSENT), present.get(key, _ABSENT)
            # A script or a notebook may go on to define and import things while a cluster runs.
            is_definition = _is_code(value) and (first is _ABSENT or _is_code(first))
            if not (is_definition or _is_same(first, value)):
                changed[key] = value
        return changed

    def changed_names(self) -> list[str]:
        """The names of the variables that have changed, apart from those of a late import."""
        return [
            name
            for (owner, name), value in self.changed().items()
            if not (_is_code(value) or isinstance(self._first.get((owner, name)), _LAZY_IMPORTS))
        ]

    def reset(self) -> None:
        """Gives the variables their first values."""
        self._reset(self.changed())

    @contextmanager
    def as_at_first(self) -> Iterator[None]:
        """Gives the variables their first values within a ``with`` block."""
        changed = self.changed()
        self._reset(changed)
        try:
            yield
        finally:
            _assign(changed)

    def _reset(self, changed: Values) -> None:
        _assign(_copied({key: self._first.get(key, _ABSENT) for key in changed}))

    def _present(self) -> dict[tuple[Owner, str], object]:
        return {
            (owner, name): value
            for owner in self._owners
            for name, value in vars(owner).items()
            if not name.endswith("__")
        }


def _copied(values: Values) -> dict[tuple[Owner, str], object]:
    return {
        key: copy(value) if isinstance(value, _CONTAINERS) else value
        for key, value in values.items()
    }


def _is_code(value: object) -> bool:
    return callable(value) or isinstance(value, ModuleType)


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
