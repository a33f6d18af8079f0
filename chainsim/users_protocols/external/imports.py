"""Finds the files of a user's Python modules by reading their import statements.

``protocol_code.py`` hashes these files, to notice when a user's consensus protocol has changed.

The source is read instead of ``sys.modules``, so that an import inside a function counts before the
function has run, and every process finds the same files. Nothing is executed.
"""

import ast
import sysconfig
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from importlib.machinery import PathFinder
from importlib.util import find_spec, resolve_name
from pathlib import Path
from typing import Final, NamedTuple

from chainsim._packages import PACKAGES

IMPORTERS: Final = ("import_module", "__import__")
"""The functions that import the module which their first argument names."""
LIBRARY_FOLDERS: Final = frozenset({"site-packages", "dist-packages"})
EXAMPLES: Final = "chainsim.examples."
"""The shipped protocols, which count as a user's code."""


class Module(NamedTuple):
    """The name and location of a module."""

    name: str
    file: Path | None
    """None for a namespace package and for a module that is built into Python."""
    folders: tuple[str, ...] = ()
    """The folders of a package's submodules; empty for any other module."""


def users_files(roots: Iterable[Module], script_folder: Path | None = None) -> dict[str, Path]:
    """Return module name -> file for ``roots`` and for the user's modules that they import,
    directly or not. ``script_folder`` is searched first, as Python does with the folder of a
    script."""
    waiting = list(roots)
    own_packages = {root.name.partition(".")[0] for root in waiting}
    seen = {root.name for root in waiting}
    files = {}
    while waiting:
        module = waiting.pop()
        if module.file is None:
            continue
        files[module.name] = module.file
        for name in _with_parents((module.name, *_imported_names(module))):
            if name in seen:
                continue
            seen.add(name)
            imported = locate(name, script_folder)
            if imported is not None and is_user_module(imported, own_packages):
                waiting.append(imported)
    return files


def locate(name: str, script_folder: Path | None = None) -> Module | None:
    """Find a module without importing its packages; None if there is no such module."""
    package, _, last = name.rpartition(".")
    spec = None
    if package:
        if parent := locate(package, script_folder):
            spec = PathFinder.find_spec(last, list(parent.folders))
    else:
        if script_folder is not None:
            spec = PathFinder.find_spec(name, [str(script_folder)])
        with suppress(ValueError):  # a module that was made in memory has no specification
            spec = spec or find_spec(name)
    if spec is None:
        return None
    file = Path(spec.origin) if spec.origin and spec.has_location else None
    return Module(name, file, tuple(spec.submodule_search_locations or ()))


def is_user_module(module: Module, own_packages: Iterable[str]) -> bool:
    """Whether a module is the user's own: no part of chainsim, of Python, or of an installed
    library. The ``own_packages`` are the user's even if they are installed."""
    package = module.name.partition(".")[0]
    if package in PACKAGES:
        return module.name.startswith(EXAMPLES)
    if module.file is None:
        return False
    if LIBRARY_FOLDERS.intersection(module.file.parts):
        return package in own_packages
    return not module.file.is_relative_to(sysconfig.get_path("stdlib"))


def _with_parents(names: Iterable[str]) -> Iterator[str]:
    """Yield each name with its packages, whose ``__init__.py`` an import executes too."""
    for name in names:
        parts = name.split(".")
        for length in range(1, len(parts) + 1):
            yield ".".join(parts[:length])


def _imported_names(module: Module) -> Iterator[str]:
    """Yield the absolute names that a module may import. Some may turn out to be functions or
    classes, as in ``from module import name``."""
    assert module.file is not None
    try:
        imports = _imports_in(module.file.read_bytes())
    except OSError, SyntaxError, ValueError:  # such as a compiled extension
        return
    package = module.name if module.folders else module.name.rpartition(".")[0]
    for node in imports:
        for name in _names_in(node, module.file.parent, package):
            with suppress(ImportError):  # a relative import outside a package
                yield resolve_name(name, package)


@lru_cache(maxsize=256)
def _imports_in(source: bytes) -> tuple[ast.AST, ...]:
    """Return the statements and calls that import. This is cached, since many runs need it."""
    return tuple(filter(_is_import, ast.walk(ast.parse(source))))


def _is_import(node: ast.AST) -> bool:
    match node:
        case ast.Call(func=ast.Name(id=called) | ast.Attribute(attr=called)):
            return called in IMPORTERS
    return isinstance(node, ast.Import | ast.ImportFrom)


def _names_in(node: ast.AST, folder: Path, package: str) -> list[str]:
    """Return the names, absolute or relative, that an import in a module of ``folder`` may load."""
    from pkgutil import iter_modules

    match node:
        case ast.Import():
            return [alias.name for alias in node.names]
        case ast.ImportFrom():
            source = "." * node.level + (f"{node.module}." if node.module else "")
            return [source + alias.name for alias in node.names]
        case ast.Call(args=[ast.Constant(value=str(name)), *_]):
            return [name]
    # The name is computed, so it may be that of any module in the same folder.
    prefix = "." if package else ""
    return [sibling.name for sibling in iter_modules([str(folder)], prefix)]
