"""Creates the folder of a run.

A run writes to a hidden folder that is renamed once the digest is known; a killed run leaves the
hidden one. A folder is never overwritten: a repeat gets ``.2``.
"""

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from chainsim.chain.database import locking_problem
from chainsim.results.storage.run_folder import CHAIN
from chainsim.support import system
from chainsim.support.exit_codes import Refused
from chainsim.support.stopping import Abandoned
from chainsim.support.system.files import rename_with_retries, require_valid_name

CUTS: Final = (Abandoned, KeyboardInterrupt, SystemExit)
"""The exceptions by which the deadline or a signal cuts a run off."""


class Unwritable(Refused):
    """The folder for runs can't be made or written; the message says why."""


@contextmanager
def unfinished(parent: Path, scenario: str, seed: int) -> Iterator[Path]:
    """Creates a hidden folder in ``parent`` for a run in progress; ``finish`` renames it.

    Removed again if nothing was written into it, or if the run is cut off. Raises ``Unwritable``.
    """
    try:
        require_valid_name(parent)
        parent.mkdir(parents=True, exist_ok=True)
        folder = _new_folder(parent, f".{scenario}-{seed}-")
        folder.chmod(0o755)
    except OSError as error:
        raise Unwritable(f"can't write runs to {parent}: {error.strerror}") from error
    try:
        with remove_if_interrupted(folder):
            _require_database(folder)
            yield folder
    finally:
        if folder.exists() and not any(folder.iterdir()):
            shutil.rmtree(folder)


def _new_folder(parent: Path, prefix: str) -> Path:
    """Creates a folder with a random name. ``mkdtemp`` won't do: on Windows, other users can't read
    its folders, even after ``chmod``."""
    while True:
        folder = parent / (prefix + os.urandom(4).hex())  # noqa: TID251 - no result depends on it
        with suppress(FileExistsError):
            folder.mkdir(0o755)
            return folder


@contextmanager
def remove_if_interrupted(folder: Path) -> Iterator[None]:
    """Removes a partial run that a signal or the deadline would leave at ``folder``."""
    try:
        yield
    except CUTS:
        shutil.rmtree(folder, ignore_errors=True)
        raise


def require_room(parent: Path, scenario: str, seed: int) -> None:
    """Raises ``Unwritable`` if ``parent`` can't hold this run; for work that saves runs later."""
    with unfinished(parent, scenario, seed):
        pass


def _require_database(folder: Path) -> None:
    """Raises ``Unwritable`` unless SQLite can lock a file in a run's folder. SQLite accepts paths
    of only about 500 bytes, and some network file systems have no locks."""
    # The suffix leaves room for the number that ``finish`` adds to a repeated run.
    trial = folder.absolute() / f"{CHAIN}.99"
    try:
        if problem := locking_problem(trial):
            raise Unwritable(
                f"can't write runs to {folder.parent}: SQLite can't use a database there "
                f"({problem}). Choose a folder on a local disk with free space, and a short "
                "absolute path."
            )
    finally:
        with suppress(OSError):  # it may not have been created
            trial.unlink()


def finish(folder: Path, name: str) -> Path:
    """Renames an unfinished run to the first free of ``name``, ``name.2``, ``name.3`` …

    Its files must be closed. Raises ``Unwritable`` if Windows keeps the folder locked.
    """
    count = 1
    while True:
        target = folder.parent / (name if count == 1 else f"{name}.{count}")
        with suppress(FileExistsError):
            return _rename_if_free(folder, target)
        count += 1


def _rename_if_free(folder: Path, target: Path) -> Path:
    """Raises ``FileExistsError`` if the name is taken, even by a run that ends at the same time."""
    if not system.IS_WINDOWS:
        target.mkdir()  # claims the name; rename replaces the empty folder
        with remove_if_interrupted(target):
            return folder.rename(target)
    try:
        return rename_with_retries(folder.rename, target)  # Windows never replaces a folder
    except PermissionError as error:
        raise Unwritable(
            f"can't rename {folder} to {target.name}: {error.strerror}. Close any program that "
            "has its files open, or choose a folder that no program scans or synchronises."
        ) from error
