"""Keeps the modules of ``tools`` at their released paths in ``tests``, also for ``python -m``."""

from __future__ import annotations

import sys
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from pkgutil import resolve_name
from types import CodeType, ModuleType

MOVED = ("acceptance", "campaigns", "goals", "growth", "mutation")


class _ToolImporter:
    """Yields the module object of ``tools.NAME`` for ``tests.NAME``."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        package, _, rest = name.partition(".")
        if package != "tests" or rest.partition(".")[0] not in MOVED:
            return None
        if (real := find_spec(_new_name(name))) is None:
            return None
        is_package = real.submodule_search_locations is not None
        return ModuleSpec(name, self, origin=real.origin, is_package=is_package)

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        # A call of ``import_module`` would put all neighbours of this file, and what they import,
        # into the fingerprint of every protocol and check that a test defines.
        sys.modules[module.__name__] = resolve_name(f"{_new_name(module.__name__)}:")

    def get_code(self, name: str) -> CodeType:
        """Returns the code that ``python -m`` runs."""
        real = find_spec(_new_name(name))
        return real.loader.get_code(real.name)


def _new_name(name: str) -> str:
    return "tools" + name.removeprefix("tests")


def install() -> None:
    """Registers the aliases before Python's own finder, which would load second copies."""
    sys.meta_path.insert(0, _ToolImporter())
