"""Checks of the installation: assertions, the four packages, and the tools of a clone."""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final

from chainsim.exit_codes import Refused

PACKAGES: Final = ("consensus", "nodes", "scenarios", "chainsim")


def problem() -> str:
    """The reason why chainsim can't run in this interpreter; empty if it can."""
    if not __debug__:
        return (
            "chainsim relies on its assertions, and python -O (or PYTHONOPTIMIZE) strips them: "
            "run it without that option."
        )
    return misplaced({name: folder_of(name) for name in PACKAGES})


def folder_of(package: str) -> Path | None:
    """The folder that an import of ``package`` would read; None if there is none."""
    spec = find_spec(package)
    if spec is None or not spec.origin:
        return None
    return Path(spec.origin).resolve().parent


def misplaced(folders: dict[str, Path | None]) -> str:
    """An error message if a package is missing or not next to ``chainsim``; otherwise empty.

    The package names are generic, so another project's ``nodes`` may shadow this one.
    """
    own = folders["chainsim"]
    assert own is not None
    for package, folder in folders.items():
        if folder is None:
            return f"chainsim is incomplete: the package {package!r} is missing beside {own}."
        if folder.parent != own.parent:
            return (
                f"the package {package!r} comes from {folder}, not from beside {own}: "
                "run from the root of the checkout, or in a virtual environment of its own."
            )
    return ""


def run_from_checkout(command: str, module: str, options: dict[str, Any]) -> int:
    """Calls ``run`` of a module in ``tools/``, which only a clone of the repository has. Looks
    beside this code, then in the current folder. Raises ``Refused`` if neither has the module."""
    files = (f"{module.replace('.', '/')}.py", "chainsim/__init__.py", "tests/mutants")
    places = (Path(__file__).resolve().parents[2], Path.cwd())
    roots = [place for place in places if all((place / file).exists() for file in files)]
    advice = f"chainsim {command} is a tool for contributors: run it from the root of a clone"
    if not roots:
        raise Refused(advice)
    if folder_of("tools") not in (None, roots[0] / "tools"):  # it would hide the clone's package
        sys.path.insert(0, str(roots[0]))
    elif str(roots[0]) not in sys.path:
        sys.path.append(str(roots[0]))
    try:
        run = import_module(module).run
    except ImportError as error:  # a clone of another version
        raise Refused(f"{advice}, as python -m chainsim {command} ({error})") from None
    return int(run(**options))
