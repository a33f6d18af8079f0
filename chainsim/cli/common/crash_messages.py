"""The messages for an exception that ends a command: a full disk, or a bug.

The bug may be in chainsim, or in a user's own protocol or check. If a run was under way, the
exception is a ``RunFailed``, which wraps the real error and names the run's partial folder.
"""

import tempfile
import traceback
from pathlib import Path

from chainsim.cli.common import output, own_protocol
from chainsim.support.exit_codes import DISK_FULL
from chainsim.support.output_files import write_file


def disk_full_message(error: Exception) -> str:
    """The message for an error caused by a full disk; empty for any other error."""
    cause = error if isinstance(error, OSError) else error.__cause__ or error
    number, name = getattr(cause, "errno", None), getattr(cause, "sqlite_errorname", None)
    # SQLite reports a quota or a file-size limit only as a failed write.
    if number not in DISK_FULL and name not in ("SQLITE_FULL", "SQLITE_IOERR_WRITE"):
        return ""
    folder = getattr(error, "folder", None)  # set by RunFailed
    saved = f" Partial output is in {folder}." if folder is not None else ""
    file = getattr(cause, "filename", None)
    which = f" for {file}" if file and folder is None else ""
    remedy = "Free some space, or write elsewhere."
    return f"Error: no space is left on the disk{which}.{saved} {remedy}"


def save_internal_error(error: Exception) -> str:
    """Saves the traceback of a bug in chainsim or a user's code; returns a short message."""
    from concurrent.futures import BrokenExecutor

    from chainsim.results.storage.run_folder import TIMELINE
    from scenarios.support import shell

    if type(error) is BrokenExecutor:  # worker processes failed; that is no bug
        return f"Error: {error}"
    folder: Path | None = getattr(error, "folder", None)  # set by RunFailed
    if folder is not None and isinstance(error.__cause__, Exception):
        error = error.__cause__
    if folder is None:
        folder = Path(tempfile.mkdtemp(prefix="chainsim-"))
    where = save_traceback(folder, "".join(traceback.format_exception(error)))
    if (folder / TIMELINE).exists():
        command = f"{output.invocation()} replay {shell.quote(folder.as_posix())} --timeline"
        where += f"\nThe events before it: {command}"
    chainsim_bug = f"Internal error, a bug in chainsim: {type(error).__name__}: {error}"
    return f"{own_protocol.user_code_error_message(error) or chainsim_bug}\n{where}"


def save_traceback(folder: Path, trace: str) -> str:
    """Writes a traceback into ``folder``; returns a message with the file's path."""
    target = folder / "traceback.txt"
    try:
        write_file(target, trace)
    except OSError:
        return "The traceback could not be written."
    return f"The traceback is in {target}."
