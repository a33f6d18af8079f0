"""Finds the global and class variables that contracts have changed, and resets them.

All simulated validators live in one process, and so agree on such a variable. A real validator that
has restarted would not, and a later run in the process would inherit it. Only assignments to a
variable, and changes of the lists, dicts and sets in it, are noticed.
"""

import sys
import types
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from copy import copy
from types import ModuleType
from typing import Any, Final

from nodes.ledger.contracts.contract import Contract

_CONTAINERS: Final = (list, dict, set, deque, bytearray)
_DEPTH: Final = 4
"""The levels of nested containers that are copied. There is a limit, as one may contain itself."""
_ABSENT: Final = object()
_LAZY_IMPORTS: Final = getattr(types, "LazyImportType", ())
"""The class of a name from ``lazy import`` until its first use; Python 3.14 has none."""


class Settings:
    """The settings that a scenario gives a contract, as attributes."""


type Owner = type | ModuleType | Settings
type Values = Mapping[tuple[Owner, str], object]


class Variables:
    """The variables of some contracts' classes and modules, with a copy of their first values."""

    def __init__(self, kinds: Iterable[type[Contract]], *settings: Settings) -> None:
        classes = [base for kind in kinds for base in kind.__mro__ if base not in Contract.__mro__]
        modules = (sys.modules.get(base.__module__) for base in classes)
        self._owners: Final[tuple[Owner, ...]] = tuple(
            dict.fromkeys((*classes, *filter(None, modules), *settings))
        )
        self.remember()

    def remember(self) -> None:
        """Takes the present values as the first."""
        self._first = _copied(self._present())
        self._namespaces = {owner: dict(vars(owner)) for owner in self._owners}
        for (owner, name), value in self._first.items():
            self._namespaces[owner][name] = value

    def are_untouched(self) -> bool:
        """A quick test that nothing has changed. Unlike ``changed``, it counts definitions too."""
        try:
            return all(vars(owner) == first for owner, first in self._namespaces.items())
        except Exception:  # The values may be anything, such as arrays.
            return False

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

    def changed_names(self) -> dict[str, object]:
        """The variables that have changed, apart from those of a late import, by name."""
        return {
            name: value
            for (owner, name), value in self.changed().items()
            if not (_is_code(value) or isinstance(self._first.get((owner, name)), _LAZY_IMPORTS))
        }

    def reset(self) -> None:
        """Gives the variables their first values."""
        _assign(_copied({key: self._first.get(key, _ABSENT) for key in self.changed()}))

    @contextmanager
    def as_at_first(self) -> Iterator[None]:
        """Gives the variables their first values within a ``with`` block."""
        changed = self.changed()
        self.reset()
        try:
            yield
        finally:
            _assign(changed)

    def _present(self) -> dict[tuple[Owner, str], object]:
        return {
            (owner, name): value
            for owner in self._owners
            for name, value in vars(owner).items()
            if not name.endswith("__")
        }


def table_for(name: str, value: object) -> str:
    """The line that declares a table in place of a variable with this value."""
    if isinstance(value, dict):
        value = next(iter(value.values()), 0)
    elif isinstance(value, set):
        value = True  # The elements become the keys.
    elif isinstance(value, _CONTAINERS):
        value = next(iter(value), 0)
    is_known = not (value is None or value is _ABSENT)
    return f"{name.lower()} = Table({type(value).__name__ if is_known else 'int'})"


def _copied(values: Values) -> dict[tuple[Owner, str], object]:
    return {key: _copy_of(value, _DEPTH) for key, value in values.items()}


def _copy_of(value: Any, depth: int) -> Any:
    """A copy of nested containers that shares all their other elements."""
    if depth == 0 or not isinstance(value, _CONTAINERS):
        return value
    if isinstance(value, dict | list) and type(value) not in (dict, list, defaultdict):
        return copy(value)  # Another subclass may refuse an assignment.
    result = copy(value)
    if isinstance(result, dict):
        for key, element in list(result.items()):
            result[key] = _copy_of(element, depth - 1)
    elif isinstance(result, list):
        result[:] = [_copy_of(element, depth - 1) for element in result]
    return result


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
