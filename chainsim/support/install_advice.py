"""Advice on installing a library that only some features need."""

import shutil
import sys
from importlib.util import find_spec

from scenarios.support import shell


def install_command(*libraries: str) -> str:
    """The command that installs ``libraries`` for the Python that runs chainsim, from any folder.

    It names the libraries, and not an extra of chainsim, which pip can find only in a clone.
    """
    if find_spec("pip") is None and shutil.which("uv"):  # uv makes environments without pip
        return shell.join(("uv", "pip", "install", "--python", sys.executable, *libraries))
    return f"{shell.program(sys.executable)} -m pip install {shell.join(libraries)}"
