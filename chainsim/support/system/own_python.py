"""Makes a new process of this Python import the same modules as this process.

Python puts the current folder first on the path of ``-m`` and ``-c``, where a user's ``token.py``
hides the standard library's. So a child starts with a safe path (``-P``), and gets the
``import_path`` of its parent, which has the user's protocol and a clone that isn't installed.
"""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

PYTHON: Final = (sys.executable, "-P")
"""The start of a child's command line. The child also needs ``environment``."""
SAFE_PATH: Final = "PYTHONSAFEPATH"
_ROOT: Final = str(Path(__file__).parents[3])
_SPAWNING: Final = threading.Lock()


def import_path() -> list[str]:
    """``sys.path`` and chainsim's own folder. Folders that would hide a loaded module come last,
    such as one that pytest put first after the module was imported."""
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
    """Whether ``folder`` has the name of a module that was loaded from one of the ``others``."""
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
    return {**os.environ, "PYTHONPATH": os.pathsep.join(import_path())}


@contextmanager
def spawning(path: list[str]) -> Iterator[None]:
    """Give a safe start, and then ``path``, to the processes that ``multiprocessing`` starts in the
    block. It takes no options for Python, but passes on the environment and ``sys.path``."""
    with _SPAWNING:
        own_path, own_value = sys.path, os.environ.get(SAFE_PATH)
        sys.path = path
        set_safe_path("1")
        try:
            yield
        finally:
            sys.path = own_path
            set_safe_path(own_value)


def set_safe_path(value: str | None) -> None:
    """Set the variable that stands for ``-P``; None removes it."""
    if value is None:
        os.environ.pop(SAFE_PATH, None)
    else:
        os.environ[SAFE_PATH] = value
