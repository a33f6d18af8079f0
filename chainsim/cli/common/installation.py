"""Checks that chainsim is installed properly, and finds the tools for contributors.

chainsim consists of four top-level packages, which a user's file of the same name could hide. The
package ``tools`` is not installed; it exists only in a clone of the repository.
"""

import sys
from importlib import import_module
from pathlib import Path
from typing import Any

from chainsim import _packages
from chainsim.support.exit_codes import Refused


def installation_problem() -> str:
    """The reason why chainsim can't run in this interpreter; empty if it can."""
    if not __debug__:
        return (
            "chainsim relies on its assertions, and python -O (or PYTHONOPTIMIZE) strips them: "
            "run it without that option."
        )
    return _packages.import_problem()


def run_from_checkout(command: str, module: str, options: dict[str, Any]) -> int:
    """Calls ``run`` of a module in ``tools/``, which only a clone of the repository has. Looks
    beside this code, then in the current folder. Raises ``Refused`` if neither has the module."""
    files = (f"{module.replace('.', '/')}.py", "chainsim/__init__.py", "tests/mutants")
    places = (Path(__file__).resolve().parents[3], Path.cwd())
    roots = [place for place in places if all((place / file).exists() for file in files)]
    advice = f"chainsim {command} is a tool for contributors: run it from the root of a clone"
    if not roots:
        raise Refused(advice)
    if _packages.location_of("tools") not in (None, roots[0] / "tools"):
        sys.path.insert(0, str(roots[0]))  # another package named ``tools`` would hide the clone's
    elif str(roots[0]) not in sys.path:
        sys.path.append(str(roots[0]))
    try:
        run = import_module(module).run
    except ImportError as error:  # a clone of another version
        raise Refused(f"{advice}, as python -m chainsim {command} ({error})") from None
    return int(run(**options))
