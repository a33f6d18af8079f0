"""Turns contracts into bytes, from which another process can run them.

That process imports a contract's module if it can, and so also computes the module's constants
again. A script or a notebook can't be imported, so their classes and functions are copied.
"""

import builtins
import importlib
import inspect
import io
import pickle
import re
import sys
from annotationlib import Format, get_annotations
from collections.abc import Mapping
from contextlib import ExitStack
from types import ModuleType

import cloudpickle
import msgspec

from chainsim.support.repetition import NotRepeated
from nodes.ledger.contracts.contract import Contract
from nodes.ledger.contracts.program import ContractProgram


def modules_of(programs: Mapping[str, ContractProgram]) -> list[ModuleType]:
    """The modules that define the contracts' classes and their base classes."""
    classes = (base for program in programs.values() for base in program.kind.__mro__)
    names = dict.fromkeys(base.__module__ for base in classes if base not in Contract.__mro__)
    return [sys.modules[name] for name in names if name in sys.modules]


def pack(programs: Mapping[str, ContractProgram]) -> bytes:
    """The contracts with their settings, for ``unpack``. Raises ``NotRepeated``."""
    copied = [module for module in modules_of(programs) if not _is_importable(module)]
    packed = io.BytesIO()
    pickler = _Pickler(packed)
    names: dict[str, object] = {}
    with ExitStack() as registered:
        try:
            for module in copied:
                cloudpickle.register_pickle_by_value(module)
                registered.callback(cloudpickle.unregister_pickle_by_value, module)
                names |= _names_in_annotations(module)
            pickler.dump(names)
            pickler.dump(programs)
        except Exception as error:  # Pickling runs the user's code, which may raise anything.
            remedy = "Define the class in a module of its own"
            raise NotRepeated(f"it can't be copied there: {error}. {remedy}") from None
    return packed.getvalue()


def unpack(packed: bytes) -> dict[str, ContractProgram]:
    """The contracts by id. This imports their modules, and raises whatever those do."""
    importlib.invalidate_caches()  # A module's file may be newer than this process.
    unpickler = pickle.Unpickler(io.BytesIO(packed))
    # A copied class has no module here, so its annotations find their names among the builtins.
    vars(builtins).update(unpickler.load())
    programs: dict[str, ContractProgram] = unpickler.load()
    return programs


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    """Also copies the decoder of a table's rows, and the classes of those rows."""

    def reducer_override(self, value: object) -> object:
        if isinstance(value, msgspec.json.Decoder):
            return msgspec.json.Decoder, (value.type,)
        recipe = super().reducer_override(value)
        match recipe:
            case (_, _, (dict() as attributes, _), *_) if isinstance(value, type):
                attributes.pop("__msgspec_cache__", None)  # It can't be pickled, and is made again.
        return recipe


def _is_importable(module: ModuleType) -> bool:
    """Whether another process with the same ``sys.path`` would find the module by its name."""
    package = module.__name__.partition(".")[0]
    if package == "__main__" or module.__spec__ is None:
        return False
    return any(finder.find_spec(package, None) for finder in sys.meta_path)


def _names_in_annotations(module: ModuleType) -> dict[str, object]:
    """The global variables that the classes of a module name in annotations which are strings, as
    under ``from __future__ import annotations``. cloudpickle doesn't see that they are needed."""
    words: list[str] = []
    for kind in vars(module).values():
        if isinstance(kind, type) and kind.__module__ == module.__name__:
            for owner in (kind, *filter(inspect.isfunction, vars(kind).values())):
                annotations = get_annotations(owner, format=Format.STRING)
                words += re.findall(r"\w+", " ".join(annotations.values()))
    return {word: vars(module)[word] for word in words if word in vars(module)}
