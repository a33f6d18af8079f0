"""Keeps copies of a scenario's data files in its run folder, and records where they came from.

With that record, a command such as ``export`` can refuse to overwrite one of the run's inputs.
"""

import os
from collections.abc import Sequence
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import Final

from chainsim.results.storage.run_folder import INPUTS
from chainsim.support.output_files import write_file

_ORIGINS: Final = ".origins"
"""The name of the file, in the folder ``INPUTS``, that has the ``_origin`` of each input."""


def keep_inputs(folder: Path, files: Sequence[Path]) -> None:
    """Copies a scenario's input files, numbering duplicate names. Raises ``OSError``."""
    if not files:
        return
    copies = folder / INPUTS
    copies.mkdir(exist_ok=True)
    write_file(copies / _ORIGINS, "".join(f"{_origin(folder, file)}\n" for file in files))
    for number, file in enumerate(files, start=1):
        target = copies / file.name
        if target.exists():
            target = target.with_stem(f"{number}-{file.stem}")
        write_file(target, file.read_bytes())


def is_input_of(folder: Path, file: Path) -> bool:
    """Whether ``file`` is a data file of the run in ``folder``, or the run's copy of one."""
    if os.path.realpath(file.parent) == os.path.realpath(folder / INPUTS):
        return True
    try:
        return _origin(folder, file).encode() in (folder / INPUTS / _ORIGINS).read_bytes()
    except OSError:  # The run had no data files, or a release before 0.19.0 recorded it.
        return False


def _origin(folder: Path, file: Path) -> str:
    """A hash that identifies the location of ``file``.

    The path is taken relative to the folder of all runs, so that a project can be moved as a whole.
    It is hashed because users share run folders, which must not disclose their paths.
    """
    path = os.path.realpath(file)
    with suppress(ValueError):  # On Windows, no relative path leads to another drive.
        path = os.path.relpath(path, folder.resolve().parent)
    return sha256(os.fsencode(path)).hexdigest()
