"""Reads the paths that users write, with the slashes of either Windows or POSIX."""

import os
import re
from pathlib import Path


def has_folder(argument: str) -> bool:
    """Whether a command's argument is a path through a folder, and so no mere name."""
    return "/" in argument or os.sep in argument


def is_file_path(value: object) -> bool:
    """Whether a value is a file path rather than the name of a shipped data set."""
    return isinstance(value, str) and bool(re.search(r"(?i)[/\\]|\.[a-z]{1,8}\d?$", value))


def with_slashes(path: str, folder: Path) -> str:
    """A path from a scenario in ``folder``, which may have been written on another system."""
    if os.sep == "/" and os.path.lexists(folder / path):
        return path  # here, a backslash can be part of a name
    return path.replace("\\", "/")
