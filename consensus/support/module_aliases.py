"""Keeps moved modules importable at the paths of earlier releases.

Each top-level package lists its moves in ``_compat.py``. The mechanism is here because
``consensus`` is the lowest layer. An old path yields the same module object as the new one, so
patches and ``isinstance`` work across both.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType
from typing import Final


class _AliasImporter:
    """Imports moved modules, and all modules in moved packages, under their old names."""

    MUST_BE_FIRST: Final = True
    """Any finder that searches folders would load a second copy of a moved package's submodule."""

    def __init__(self, package: str, moved: Mapping[str, str]) -> None:
        self._prefix: Final = f"{package}."
        self._moved: Final = moved

    def _current_name(self, name: str) -> str:
        # Each parent is resolved before its child, because both may have moved.
        path = ""
        for part in name.removeprefix(self._prefix).split("."):
            path = f"{path}.{part}" if path else part
            path = self._moved.get(path, path)
        return self._prefix + path

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if not name.startswith(self._prefix):
            return None
        current = self._current_name(name)
        if current == name or (real := find_spec(current)) is None:
            return None
        is_package = real.submodule_search_locations is not None
        # Inheriting from importlib.abc.Loader would slow down the start of every command.
        return ModuleSpec(name, self, origin=real.origin, is_package=is_package)  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(self._current_name(module.__name__))


def alias_modules(package: str, moved: Mapping[str, str]) -> None:
    """Keep moved modules importable, given ``{old path: new path}`` relative to ``package``.

    A package's entry covers all its modules. If a module has left a package that moved later, its
    old path begins with the package's new one.
    """
    sys.meta_path.insert(0, _AliasImporter(package, moved))


def moved_into(folder: str, names: str, *, source: str | None = None) -> dict[str, str]:
    """Build entries for ``alias_modules``, for modules that moved into ``folder`` under the same
    name.

    ``names`` are separated by spaces. The modules came from the package ``source``, by default the
    parent of ``folder``: ``moved_into("a.b", "x")`` is ``{"a.x": "a.b.x"}``.
    """
    if source is None:
        source = folder.rpartition(".")[0]
    return {f"{source}.{name}".removeprefix("."): f"{folder}.{name}" for name in names.split()}


def forward_attributes(package: str, module: str) -> Callable[[str], object]:
    """Build a ``__getattr__`` that looks up a package's attributes in its submodule ``module``."""

    def attribute(name: str) -> object:
        if name.startswith("_") or find_spec(f"{package}.{name}") is not None:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        return getattr(import_module(f"{package}.{module}"), name)

    return attribute
