"""Writes output files atomically, so that a failed write (a full disk) keeps the earlier file.

The content goes to a *draft*, a hidden temporary file beside the target, which is then renamed. The
result is otherwise that of a plain write: links are followed, a file keeps its owner and
permissions, and a read-only file is refused. Pipes, devices and files in a read-only folder can
only be written in place.

Nothing is synced. State that must survive a power cut uses ``chainsim.processes.files``.
"""

import errno
import os
import shutil
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from chainsim.support.exit_codes import writing
from chainsim.support.system.files import (
    copy_owner,
    rename_with_retries,
    require_unlocked,
    require_valid_name,
)

_USUAL_MODE: Final = 0o666
_PRIVATE_MODE: Final = 0o600


def to_valid_unicode(text: str) -> str:
    """Makes text encodable as UTF-8. Python keeps the undecodable bytes of a path or an argument
    as surrogates (PEP 383); they are read as UTF-8 if possible, and otherwise become U+FFFD."""
    return text.encode(errors="surrogateescape").decode(errors="replace")


def write_file(target: Path, content: str | bytes) -> None:
    """Creates or replaces a file; text is encoded as UTF-8. Raises ``OSError``."""
    with replace_atomically(target) as draft:
        draft.write_bytes(
            to_valid_unicode(content).encode() if isinstance(content, str) else content
        )


def write_or_refuse(target: Path, content: str | bytes) -> None:
    """Creates or replaces a file. Raises ``Refused`` with the file's name and the reason."""
    with writing(target):
        write_file(target, content)


def write_new(target: Path, content: str | bytes) -> None:
    """Creates a file. Raises ``FileExistsError`` if its name is taken, or another ``OSError``."""
    require_valid_name(target)
    target.touch(exist_ok=False)
    try:
        write_file(target, content)
    except BaseException:
        target.unlink()
        raise


def write_private(target: Path, content: bytes) -> None:
    """Writes a file that only its owner can read; a link is replaced. Raises ``OSError``."""
    with _draft_file(target.parent, _PRIVATE_MODE, target) as draft:
        draft.write_bytes(content)
        rename_with_retries(draft.replace, target)


@contextmanager
def replace_atomically(target: Path) -> Iterator[Path]:
    """Yields a path to write, whose content becomes that of ``target`` if the block succeeds.

    Raises ``OSError`` with ``target`` as its file name. Nested blocks replace a set of files only
    once all of them are written.
    """
    require_valid_name(target)
    require_unlocked(target)
    file = _replaceable_file(target)
    if file is None:
        with _name_target_in_errors(target, target):
            yield target
        return
    with _draft_file(file.parent, _PRIVATE_MODE if file.exists() else _USUAL_MODE, target) as draft:
        yield draft
        if not file.exists():
            rename_with_retries(draft.replace, file)
        elif not _take_place(draft, file):  # renaming won't do, so overwrite the file in place
            content = draft.read_bytes()
            draft.unlink()  # frees the space that the content needs
            target.write_bytes(content)


def require_writable_folder(folder: Path) -> None:
    """Raises ``OSError`` if no file can be created in ``folder``."""
    # On Windows, ``tempfile`` would take a refusal for a clash of names, and try billions of
    # others.
    with _draft_file(folder, _PRIVATE_MODE, folder):
        pass


def has_content(target: Path) -> bool:
    """Whether writing to ``target`` would replace a file that is not empty. What the shell has
    opened, such as ``/dev/stdout``, doesn't count. Raises ``OSError``."""
    return target.is_file() and target.stat().st_size > 0 and _follow_links(target) is not None


def _replaceable_file(target: Path) -> Path | None:
    """Returns the path to which ``target`` leads after following symbolic links, or None if a
    rename can't replace it and it must be written in place."""
    with suppress(FileNotFoundError):
        if not stat.S_ISREG(target.stat().st_mode) or not os.access(target, os.W_OK):
            return None
    file = _follow_links(target)
    return file if file and os.access(file.parent, os.W_OK) else None


def _follow_links(target: Path) -> Path | None:
    """Returns the path to which symbolic links lead, or None if they lead to an open descriptor."""
    while not _is_descriptor(target):
        if not target.is_symlink():
            return target
        target = target.parent / target.readlink()
    return None


def _is_descriptor(path: Path) -> bool:
    """Whether a path names an open file, as ``/dev/stdout`` does after a shell's redirection."""
    folder = path.parent.resolve()
    return folder == Path("/dev/fd") or folder.is_relative_to("/proc")


def _take_place(draft: Path, file: Path) -> bool:
    """Renames a draft to an existing file, with that file's owner and permissions. Returns False
    for a file that has hard links, belongs to another user or is a mount point."""
    status = file.stat()
    if status.st_nlink > 1:
        return False
    try:
        copy_owner(status, draft)
        shutil.copystat(file, draft)
        os.utime(draft)
        rename_with_retries(draft.replace, file)
    except OSError as error:
        if error.errno in (errno.EPERM, errno.EACCES, errno.EBUSY, errno.EINVAL, errno.ENOTSUP):
            return False
        raise
    return True


@contextmanager
def _draft_file(folder: Path, mode: int, target: Path) -> Iterator[Path]:
    """Yields a new, empty file for the content of ``target``; removes it unless it was renamed."""
    draft = folder / f".chainsim-{os.urandom(8).hex()}"  # noqa: TID251 - no result depends on it
    with _name_target_in_errors(target, draft):
        try:
            draft.touch(mode, exist_ok=False)
            yield draft
        finally:
            draft.unlink(missing_ok=True)


@contextmanager
def _name_target_in_errors(target: Path, draft: Path) -> Iterator[None]:
    """Puts ``target`` into an ``OSError`` of the block that names the draft or no file, because the
    user doesn't know the draft."""
    try:
        yield
    except OSError as error:
        if error.filename in (None, draft, str(draft)):
            error.filename = str(target)
        raise


def crashed_run_note(folder: Path) -> str:
    """Returns a message that explains missing files in a run's ``folder`` if an exception ended the
    run, and otherwise an empty string."""
    file = folder / "traceback.txt"
    return f"the run ended with an error; see {file}" if file.is_file() else ""
