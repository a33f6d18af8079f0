"""Finds processes and temporary files that a command left behind."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import psutil


def living(temporary: Path) -> Iterator[psutil.Process]:
    """Yields the processes whose TMPDIR is ``temporary``, including orphans. Sockets need no
    separate check, because they close with their process."""
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            if process.environ().get("TMPDIR") == str(temporary):
                yield process


def left(temporary: Path) -> list[str]:
    """Describes the leftover processes and files that belong to ``temporary``."""
    processes = [f"process {' '.join(process.cmdline())}" for process in living(temporary)]
    return processes + [f"file {path.name}" for path in temporary.iterdir()]
