"""Helpers for writing files that cope with Windows, which reserves some file names, has no POSIX
owners, and locks files that are open."""

import errno
import os
import re
import sys
from collections.abc import Callable
from pathlib import Path, PureWindowsPath
from typing import Final

from chainsim.support import system
from chainsim.support.wall_clock import sleep

_FORBIDDEN: Final = re.compile(r'[<>:"|?*\x00-\x1f]')
_DEVICE: Final = re.compile(r"(?i)(con|conin\$|conout\$|prn|aux|nul|(?:com|lpt)[1-9¹²³]) *(?:\.|$)")
"""Matches the start of a name that opens a device, in any folder and with any extension."""

_PAUSES_S: Final = (0.01, 0.05, 0.2, 0.5, 1, 1, 2)
"""The waits between attempts to rename something that a virus scanner may be reading."""


def require_valid_name(path: Path) -> None:
    """Raises ``OSError`` if Windows would not create the file that ``path`` seems to name. For
    example, ``day:1.xlsx`` would become a hidden stream of an empty file called ``day``."""
    if not system.IS_WINDOWS:
        return
    parsed = PureWindowsPath(path)
    for name in parsed.relative_to(parsed.anchor).parts:
        if character := _FORBIDDEN.search(name):
            problem = f"Windows allows no {character[0]!r} in a name"
        elif device := _DEVICE.match(name):
            problem = f"Windows reserves the name {device[1]} for a device"
        elif name != os.pardir and name.endswith((".", " ")):
            problem = "Windows allows no dot or space at the end of a name"
        else:
            continue
        raise OSError(errno.EINVAL, f"{problem}; choose another name", str(path))


def require_unlocked(file: Path) -> None:
    """Raises ``PermissionError`` if another program seems to hold an existing file. Python gives
    the same error for a lock as for missing rights, so the message can't be certain."""
    if system.IS_WINDOWS and file.is_file() and os.access(file, os.W_OK):
        try:
            file.open("ab").close()
        except PermissionError as error:
            error.strerror = (
                f"{error.strerror}. Another program, such as Excel, may have it open: "
                "close it there, or write elsewhere"
            )
            raise


def copy_owner(status: os.stat_result, file: Path) -> None:
    """Gives a file the user and group in ``status``. Does nothing on Windows, where a file inherits
    its folder's access rights."""
    if sys.platform != "win32":
        os.chown(file, status.st_uid, status.st_gid)


def rename_with_retries(rename: Callable[[Path], Path], target: Path) -> Path:
    """Calls ``rename(target)``, where ``rename`` is a path's method ``rename`` or ``replace``. On
    Windows, it retries for about five seconds while the file is locked."""
    if system.IS_WINDOWS:
        for pause_s in _PAUSES_S:
            try:
                return rename(target)
            except PermissionError:
                sleep(pause_s)
    return rename(target)
