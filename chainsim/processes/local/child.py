"""The parent's handle on one of the child processes in which ``run --real`` runs its nodes.

The parent sends commands to the child's standard input, and reads the child's *journal* (trace
file). The child has its own process group, so that Ctrl-C reaches only the parent, which ends it.
"""

import os
import pickle
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Final

from chainsim.processes.frames import frame
from chainsim.processes.journal import DiskFaultTriggered, Reader, Report, Snapshot
from chainsim.processes.local.commands import EXIT_IO_ERROR, ActiveFault, Command, Prepare
from chainsim.support.system import own_python
from consensus.declaring.lookup import declaration_of


class ProcessFailed(Exception):
    """A child process exited unexpectedly or stopped responding."""

    def __init__(self, what: str, trace: str = "") -> None:
        """``trace`` is the child's traceback, if it crashed."""
        super().__init__(what)
        self.trace: Final = trace


class Child:
    """Spawns a child process, and sends it commands without blocking."""

    def __init__(self, prepare: Prepare, journal: Path) -> None:
        self.nodes: Final = prepare.nodes
        self.journal: Final = journal
        journal.touch()
        self.reader: Final = Reader(journal, declaration_of(prepare.scenario.consensus.protocol))
        self._errors: Final = journal.with_suffix(".errors")
        with self._errors.open("wb") as errors:
            self.process: Final = subprocess.Popen(
                [*own_python.PYTHON, "-m", "chainsim.processes.local"],
                bufsize=0,
                stdin=subprocess.PIPE,
                stdout=errors,
                stderr=errors,
                process_group=0,
                pass_fds=() if prepare.listener is None else (prepare.listener,),
                env=own_python.environment(),
            )
        assert self.process.stdin is not None
        self._pipe: Final = self.process.stdin
        os.set_blocking(self._pipe.fileno(), False)
        self._unsent: Final = bytearray()
        self.opened = self.connected = self.started = False
        """Whether the child was sent ``Open``, has reached its peers, and was sent ``Start``."""
        self.faults: tuple[ActiveFault, ...] = ()
        """The active faults that were last sent to the child."""
        self.access_changes = 0
        """How many ``AccessChanged`` commands it was sent; they say which new nodes get blocks."""
        self.report: Report | None = None
        self.snapshot: Snapshot | None = None
        self.pending_reads = 0
        """Number of unanswered ``Read`` commands."""
        self.struck: DiskFaultTriggered | None = None
        """Set once the child has announced that it kills itself because of a disk fault."""
        self.send(prepare)

    def __str__(self) -> str:
        return f"the process of {', '.join(self.nodes)}"

    def send(self, *commands: Command) -> None:
        """Queues commands and writes as much as the pipe accepts; the next call continues."""
        for command in commands:
            self._unsent.extend(frame(pickle.dumps(command)))
        with suppress(BlockingIOError, BrokenPipeError):
            while self._unsent:
                del self._unsent[: os.write(self._pipe.fileno(), self._unsent)]

    def kill(self) -> None:
        """Sends SIGKILL and waits for the process to exit."""
        self.process.kill()
        self.process.wait()
        self._pipe.close()

    def failure(self) -> ProcessFailed:
        """Builds the error for an exited child from its exit code and output."""
        output, code = self._errors.read_text("utf-8", "replace").strip(), self.process.returncode
        if code != EXIT_IO_ERROR:
            return ProcessFailed(f"{self} ended with code {code}", output)
        return ProcessFailed(
            f"{self} can't continue: {self.journal.parent}: {output or 'the disk is full'}. "
            "TMPDIR=FOLDER keeps its files in another place"
        )
