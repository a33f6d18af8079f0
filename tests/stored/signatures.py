"""Finds the public signatures whose annotations ``typing.get_type_hints`` can't resolve."""

import importlib
import inspect
from collections.abc import Iterator
from functools import cached_property
from typing import Any, get_type_hints

from tests.stored.contract import MODULES, public_names


def unresolved() -> Iterator[str]:
    """Yields the name of each public function, class or member that names a missing type."""
    for module in map(importlib.import_module, MODULES):
        for name in public_names(module):
            if name.startswith("pytest_"):  # only pytest calls its hooks
                continue
            for path, value in _annotated(f"{module.__name__}.{name}", getattr(module, name)):
                try:
                    get_type_hints(value)
                except NameError:
                    yield path


def _annotated(path: str, value: Any) -> Iterator[tuple[str, Any]]:
    """Yields a function, or a class with its constructor and its public methods and properties."""
    if isinstance(value, property):
        yield path, value.fget
    elif isinstance(value, cached_property):
        yield path, value.func
    elif inspect.isfunction(value) or inspect.ismethod(value):
        yield path, value
    elif inspect.isclass(value):
        yield path, value
        for name, member in inspect.getmembers(value):
            if (name == "__init__" or not name.startswith("_")) and not inspect.isclass(member):
                yield from _annotated(f"{path}.{name}", member)
