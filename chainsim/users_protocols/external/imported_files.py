"""Notices that a module's file was edited after Python had imported it.

A long-running script or notebook would otherwise test the old code of a user's protocol without
knowing it. Python doesn't record which version of a file it has loaded. So each file's time and
size are noted as early as possible: when the user defines a protocol (a subclass of ``Node``),
which is just after the imports of its module.
"""

import sys
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType
from typing import Final

_Stamp = tuple[int, int] | None
"""A file's time of modification in nanoseconds and its size; None if there is no such file."""

_noted: Final[dict[str, tuple[ModuleType, ModuleSpec, _Stamp]]] = {}
"""Module name -> (module, its ``__spec__``, its file's stamp). A reload replaces the spec."""


def note_imports() -> None:
    """Note the file of each module that has been imported or reloaded since the last call."""
    for name, module in list(sys.modules.items()):
        # Reading an attribute of a lazy module, or of another stand-in, could run its code.
        spec = vars(module).get("__spec__") if type(module) is ModuleType else None
        is_noted = name in _noted and _noted[name][1] is spec
        if spec is not None and not is_noted:
            _noted[name] = module, spec, _file_stamp(spec)


def is_edited(name: str) -> bool:
    """Whether the file of an imported module has changed since that import was noted."""
    if name not in _noted:
        return False
    module, spec, stamp = _noted[name]
    # The spec is not compared. A reload counts only once a new ``Node`` class has been defined,
    # because until then the protocol may still use the old code.
    return sys.modules.get(name) is module and _file_stamp(spec) != stamp


def _file_stamp(spec: ModuleSpec) -> _Stamp:
    if not spec.has_location or spec.origin is None:
        return None
    try:
        status = Path(spec.origin).stat()
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size
