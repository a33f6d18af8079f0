"""Makes a child Python process import the same modules as this process.

With ``-m`` or ``-c``, Python puts the current folder first on ``sys.path``, so a user's
``token.py`` would hide the standard library's. A child therefore starts with ``-P`` (*safe path*),
which prevents that. It also gets its parent's ``import_path``, so that it finds the user's
protocol, and chainsim itself in a checkout that isn't installed.
"""

import os
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final

PYTHON: Final = (sys.executable, "-P")
"""The start of a child's command line. The child also needs ``environment``."""
_ROOT: Final = str(Path(__file__).parents[3])
_SPAWNING: Final = threading.Lock()


def import_path() -> list[str]:
    """Return a child's module search path: ``sys.path``, and the folder that contains chainsim.

    The child must load the same files as this process did. But pytest, for example, may since have
    put a folder first that has its own ``token.py``. Such folders are moved to the end.
    """
    folders = list(dict.fromkeys([*map(str, sys.path), _ROOT]))
    hiding: list[str] = []
    later: set[Path] = set()
    for folder in reversed(folders):
        with suppress(OSError):  # an entry of the path may be a zip file, or missing
            place = Path(folder).absolute()
            later.add(place)
            if _hides_module(place, later):
                hiding.insert(0, folder)
    return [folder for folder in folders if folder not in hiding] + hiding


def _hides_module(folder: Path, others: set[Path]) -> bool:
    """Whether ``folder`` has a file or package that would shadow a module which this process has
    loaded from one of the folders ``others``."""
    for entry in folder.iterdir():
        module = sys.modules.get(entry.name.removesuffix(".py"))
        if file := getattr(module, "__file__", None):
            is_package = Path(file).stem == "__init__"
            source = Path(file).parents[1 if is_package else 0]
            if source != folder and source in others:
                return True
    return False


def environment() -> dict[str, str]:
    """The environment variables of a child that starts with ``PYTHON``."""
    variables = dict(os.environ)
    # This process ignores the PYTHON* variables (-E or -I). The child can't get those options,
    # since it needs PYTHONPATH, so the variables are removed instead.
    if sys.flags.ignore_environment:
        variables = {key: text for key, text in variables.items() if not key.startswith("PYTHON")}
    if sys.flags.no_user_site:
        variables["PYTHONNOUSERSITE"] = "1"
    return variables | {"PYTHONPATH": os.pathsep.join(import_path())}


@contextmanager
def spawn_with_path(path: list[str]) -> Iterator[None]:
    """Make the processes that ``multiprocessing`` starts in the block use ``-P`` and the search
    path ``path``. ``multiprocessing`` accepts no interpreter options, but copies ``sys.flags`` and
    ``sys.path``, so both are replaced temporarily.

    The variable PYTHONSAFEPATH would not do, because a child inherits ``-E`` and then ignores it.
    """
    with _SPAWNING:
        own_path, own_flags = sys.path, sys.flags
        sys.path, sys.flags = path, _with_safe_path(own_flags)
        try:
            yield
        finally:
            sys.path, sys.flags = own_path, own_flags


def _with_safe_path(flags: object) -> Any:
    """A copy of Python's flags, which are read-only, with ``-P`` set."""
    values = {name: getattr(flags, name) for name in dir(flags) if not name.startswith("_")}
    return SimpleNamespace(**values | {"safe_path": True})
