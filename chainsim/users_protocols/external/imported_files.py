"""Notices that a module's file was edited after Python had imported it.

Python doesn't record which version of a file it has loaded. So the files are noted as early as
chainsim can: when a ``Node`` class is defined, which is just after its module's imports.
"""

from __future__ import annotations

import sys
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType
from typing import Final

_Stamp = tuple[int, int] | None
"""A file's time of modification in nanoseconds and its size; None if there is no such file."""

_noted: Final[dict[str, tuple[ModuleType, ModuleSpec, _Stamp]]] = {}
"""Each module with its specification, which a reload replaces, and its file's stamp when noted."""


def note_imports() -> None:
    """Note the file of each module that has been imported or reloaded since the last call."""
    for name, module in list(sys.modules.items()):
        # Reading an attribute of a lazy module, or of another stand-in, could run its code.
        spec = vars(module).get("__spec__") if type(module) is ModuleType else None
        is_noted = name in _noted and _noted[name][1] is spec
        if spec is not None and not is_noted:
            _noted[name] = module, spec, _stamp(spec)


def is_edited(name: str) -> bool:
    """Whether the file of an imported module has changed since that import was noted."""
    if name not in _noted:
        return False
    module, spec, stamp = _noted[name]
    # A reload counts only once it is noted: until then, the class may still use the old code.
    return sys.modules.get(name) is module and _stamp(spec) != stamp


def _stamp(spec: ModuleSpec) -> _Stamp:
    if not spec.has_location or spec.origin is None:
        return None
    try:
        status = Path(spec.origin).stat()
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size
