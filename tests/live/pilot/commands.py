"""Runs chainsim's commands as processes, forked from a server that has imported chainsim.

A forked command costs a fifth of the CPU time of a new interpreter.
"""

import multiprocessing
import os
import resource
import sys
from collections.abc import Callable, Sequence
from multiprocessing import forkserver
from multiprocessing.connection import Connection
from pathlib import Path
from typing import NamedTuple
from unittest import mock

from chainsim._packages import ROOT
from chainsim.cli import entry
from chainsim.support import wall_clock

PATIENCE_S = 120
"""Limit on any wait for something that must happen."""
SCENARIO = Path(__file__).with_name("pilot.toml")


class Done(NamedTuple):
    code: int
    out: str
    errors: str


def file_size_limit(*, is_full: bool) -> tuple[int, int]:
    """The limit that stands for a disk: on a full one, every write to a file fails."""
    hard = resource.getrlimit(resource.RLIMIT_FSIZE)[1]
    return 0 if is_full else hard, hard


def _main(words: list[str], output: Path, pipe: Connection | None, release: Path | None) -> None:
    os.chdir(output.parents[1])
    for descriptor, suffix in ((1, ".out"), (2, ".log")):
        os.dup2(os.open(output.with_suffix(suffix), os.O_WRONLY | os.O_APPEND), descriptor)
    if pipe is not None:
        os.dup2(pipe.fileno(), 2)
        resource.setrlimit(resource.RLIMIT_FSIZE, file_size_limit(is_full=True))
    if release is not None:
        arguments = [sys.executable, "-m", "chainsim", *words]
        os.execve(sys.executable, arguments, os.environ | {"PYTHONPATH": str(release)})
    sys.stdout, sys.stderr = (open(it, "w", closefd=False) for it in (1, 2))  # noqa: SIM115
    # The command protects only the original streams against a full disk.
    sys.__stdout__, sys.__stderr__ = sys.stdout, sys.stderr  # type: ignore[misc]
    entry.main(words)


class Command:
    """A running command. It works in ``root``, and its output goes to ``root/output``."""

    def __init__(
        self, root: Path, words: Sequence[str], release: Path | None, *, is_full: bool = False
    ) -> None:
        """``release`` is a folder with other sources. ``is_full`` starts it on a full disk."""
        self.words = list(words)
        (folder := root / "output").mkdir(exist_ok=True)
        self._output = folder / f"{len(list(folder.glob('*.log'))):03}-{words[0]}"
        for suffix in (".out", ".log"):
            self._output.with_suffix(suffix).touch()
        context = multiprocessing.get_context("forkserver")
        context.set_forkserver_preload(["tests.live.pilot.preloaded"])
        with (
            mock.patch.dict(os.environ, PYTHONPATH=str(ROOT)),
            mock.patch("tempfile.tempdir", "/tmp"),  # the server's socket outlives pytest's folder
        ):
            forkserver.ensure_running()
        self._pipe, writing = context.Pipe(duplex=False) if is_full else (None, None)
        self.process = context.Process(
            target=_main, args=(self.words, self._output, writing, release), daemon=True
        )
        self.process.start()
        if writing is not None:
            writing.close()

    def wait(self) -> Done:
        """Waits for the end, which must be neither a traceback nor exit code 70."""
        self.process.join(PATIENCE_S)
        code = self.process.exitcode
        if code is None:
            self.process.kill()
        out, errors = (self._output.with_suffix(it).read_text() for it in (".out", ".log"))
        if self._pipe is not None:
            with self._pipe:
                errors += os.read(self._pipe.fileno(), 1 << 16).decode()
        told = f"{self.words} ended with {code}:\n{out[-2000:]}{errors[-2000:]}"
        assert code is not None, told
        assert code != 70, told
        assert "Traceback" not in errors, told
        return Done(code, out, errors)


def previous_release(root: Path) -> Path:
    """Makes a release that is this checkout without its latest version of the rules."""
    (folder := root / "previous-release").mkdir(exist_ok=True)
    lines = (
        f"import sys; sys.path.insert(0, {str(ROOT)!r})",
        "from nodes.ledger import versions",
        "versions.LATEST_RULES -= 1",
    )
    (folder / "sitecustomize.py").write_text("\n".join(lines))
    return folder


def eventually[T](what: str, probe: Callable[[], T]) -> T:
    """Polls until ``probe`` returns something true."""
    began_ns = wall_clock.now_ns()
    while not (found := probe()):
        assert wall_clock.seconds_since(began_ns) < PATIENCE_S, f"waited in vain until {what}"
        wall_clock.sleep(0.1)
    return found
