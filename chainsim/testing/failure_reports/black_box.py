"""A flight recorder that preserves a test's run if the test process is killed.

Each operation of the test on its simulated cluster is appended to a memory-mapped file before it
takes effect. A watchdog shell waits for the process to end (by a signal, ``os._exit`` or a crash),
and then calls ``recover``, which turns the file into a *run folder*: a saved scenario that chainsim
can replay. The test's name, seed and replay command are printed after pytest has ended, or else in
the next session. The replay of a test that hung may hang too.

On Windows, there is no file and no watchdog, so only the runs of tests that fail in an orderly way
are saved.
"""

import mmap
import os
import pickle
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from typing import Any, Final, NamedTuple

from msgspec.msgpack import encode
from msgspec.structs import astuple, replace

from chainsim.results.storage import run_folder
from chainsim.runs.live_business.recording import Recording
from chainsim.support import system
from chainsim.support.system import own_python
from chainsim.testing.failure_reports import kept_runs
from scenarios.faults import Fault
from scenarios.schema import Scenario
from scenarios.verbs.spec import Verb
from scenarios.workload.script import Step

PREFIX: Final = ".test-run-"
"""The name prefix of the recorder's file, which is locked while its process lives."""
STOP: Final = b"\0"
"""Marks the end of the entries; each is a pickle, which never starts with this byte."""
INITIAL_SIZE: Final = 1 << 16
"""The file's initial size in bytes. Mapped writes need no system call, and survive a kill."""
READ: Final = f"import sys; from {__name__} import recover; recover(sys.argv[1])"
"""The Python code that the watchdog runs on the file."""
WAIT: Final = 'read -r _; test -s "$1" && shift && exec "$@"'
"""The watchdog script: ``read`` returns when the test process ends and its pipe closes. If the file
``$1`` is still there, the script then runs the command in its remaining arguments."""


class _Header(NamedTuple):
    """The first entry of the file: the test and its initial scenario."""

    test: str
    seed: int
    base: bytes
    """The pickled initial scenario, with the seed set to 0."""
    code: str
    """The folder from which a user's protocol is imported; empty for a built-in protocol."""


class _Operation(NamedTuple):
    """The entry for one operation: the time to which the cluster runs, and the test's new
    inputs."""

    until_us: int
    steps: list[tuple[Any, ...]]
    """Newly submitted transactions (``Step``) as tuples, which pickle ten times faster."""
    faults: tuple[Fault, ...]
    """The faults from the index ``first_fault`` on; the earlier ones have not changed."""
    first_fault: int
    verbs: Sequence[tuple[Any, ...]] = ()
    """Newly sent verbs (actions such as ``pay``), also as tuples."""


class BlackBox:
    """Logs a test's cluster operations to a file, so that its run survives a killed process."""

    def __init__(self, runs: Path) -> None:
        """Create the file in ``runs`` and start the watchdog. Raises ``OSError``."""
        import fcntl

        self._made_folder = not runs.exists()
        runs.mkdir(exist_ok=True)
        self._path: Final = runs.resolve() / f"{PREFIX}{os.getpid()}"
        self._file: Final = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_TRUNC, 0o600)
        fcntl.flock(self._file, fcntl.LOCK_EX)
        os.pwrite(self._file, STOP * INITIAL_SIZE, 0)  # a sparse file risks SIGBUS on a full disk
        self._memory = mmap.mmap(self._file, INITIAL_SIZE)
        self.shell: Final = subprocess.Popen(
            ["/bin/sh", "-c", WAIT, "sh", self._path, *own_python.PYTHON, "-c", READ, self._path],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            env=own_python.environment(),
            start_new_session=True,  # out of reach of the terminal's signals
        )
        self.test = ""
        """The id of the running test; empty between tests."""
        self._recording: Recording | None = None
        # The numbers of the recording's steps and verbs that are already in the file.
        self._steps = self._verbs = 0
        self._faults: tuple[Fault, ...] = ()
        self._end = 0  # the offset of ``STOP``
        # A cache for ``_pickle_scenario``: (comparison key, pickle) of one scenario.
        self._known = (b"", b"")

    def keep(self, recording: Recording, until_us: int) -> None:
        """Log the test's new submissions and faults, before the cluster runs to ``until_us``."""
        if recording is not self._recording:
            # The file holds only the cluster that was used last, so start again with a header.
            self._recording = recording
            self._steps = self._verbs = self._end = 0
            self._faults = ()
            base = recording.base
            code = kept_runs.protocol_code_folder(base.consensus.protocol)
            self._write((self.test, base.seed, self._pickle_scenario(base), code))
        # A fault that filters messages with Python code is saved as a list of those it matched.
        faults = recording.faults_with_picks()
        first = len(self._faults) if faults[: len(self._faults)] == self._faults else 0
        steps = [astuple(step) for step in recording.steps[self._steps :]]
        verbs = [astuple(verb) for verb in recording.verbs[self._verbs :]]
        self._write((until_us, steps, faults[first:], first, verbs))
        self._verbs = len(recording.verbs)
        self._steps, self._faults = len(recording.steps), faults

    def _pickle_scenario(self, base: Scenario) -> bytes:
        """Pickle a scenario, reusing the previous result if the scenario is equal."""
        base = replace(base, seed=0)  # so that tests which differ only in the seed share a pickle
        key = encode(base)
        if key != self._known[0]:
            self._known = key, pickle.dumps(base, pickle.HIGHEST_PROTOCOL)
        return self._known[1]

    def _write(self, entry: tuple[Any, ...]) -> None:
        """Append an entry and a new ``STOP``, and double the file's size as often as needed."""
        data = pickle.dumps(entry, pickle.HIGHEST_PROTOCOL)
        end = self._end + len(data)
        while end >= len(self._memory):
            size = len(self._memory)
            os.pwrite(self._file, STOP * size, size)
            larger = mmap.mmap(self._file, 2 * size)  # macOS has no mmap.resize
            self._memory.close()
            self._memory = larger
        self._memory[self._end : end + 1] = data + STOP
        self._end = end

    def begin(self, test: str) -> None:
        """Start recording ``test`` (empty for none), and discard the previous entries."""
        self.test = test
        if self._recording is not None:
            self._recording = None
            self._memory[:1] = STOP

    def close(self) -> None:
        """Remove the file and stop the watchdog; first save the run of an unfinished test."""
        if self.test and self._recording is not None:
            import fcntl

            fcntl.flock(self._file, fcntl.LOCK_UN)
            recover(self._path)
        self._path.unlink(missing_ok=True)
        self.release()
        self.shell.wait()
        if self._made_folder:
            with suppress(OSError):  # fails if runs have been saved in it
                self._path.parent.rmdir()

    def release(self) -> None:
        """Close this process's handles of the file and of the pipe to the watchdog."""
        self._memory.close()
        os.close(self._file)
        assert self.shell.stdin is not None
        self.shell.stdin.close()


_open: BlackBox | None = None
"""This process's recorder, once a test has begun."""


def begin(test: str, uncaptured: Callable[[], AbstractContextManager[None]]) -> bool:
    """Start logging ``test`` for recovery after a crash; True if this call opened the log file.
    ``uncaptured`` suspends pytest's capture while the watchdog starts. Ignores an ``OSError``."""
    global _open  # noqa: PLW0603 - a process has one, like its standard error
    opens = _open is None and test != "" and not system.IS_WINDOWS
    if opens:
        with suppress(OSError), uncaptured():
            for leftover in sorted(run_folder.RUNS.glob(f"{PREFIX}*")):
                recover(leftover)  # left by a process that was killed with its watchdog
            _open = BlackBox(run_folder.RUNS)
    if _open is not None:
        _open.begin(test)
    return opens and _open is not None


def close() -> None:
    """Close this process's crash-recovery log of cluster operations, if it is open."""
    global _open
    box, _open = _open, None
    if box is not None:
        box.close()


def _release_after_fork() -> None:
    """In a forked child, release the parent's file and pipe, so that the watchdog still fires."""
    global _open
    box, _open = _open, None
    if box is not None:
        box.release()
        box.shell.returncode = 0  # only the parent can wait for the watchdog


if system.can_fork():
    os.register_at_fork(after_in_child=_release_after_fork)


def keep(recording: Recording, until_us: int) -> None:
    """Log a test's cluster operation for crash recovery, if the log is open and writable."""
    if _open is not None:
        try:
            _open.keep(recording, until_us)
        except OSError:
            _open.begin("")
            close()


def recover(path: str | Path) -> None:
    """Turn a dead process's recorder file into a run folder, and print the replay command to
    standard error. Does nothing if the file is locked or gone."""
    import fcntl

    with suppress(OSError), Path(path).open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        Path(path).unlink()
        entries = []
        while file.peek(1)[:1] not in (STOP, b""):
            entries.append(pickle.load(file))
        if entries:
            header, operations = _Header(*entries[0]), [_Operation(*entry) for entry in entries[1:]]
            notice = kept_runs.save_interrupted(_rebuild_scenario(header, operations), header.code)
            print(f"\n{header.test} didn't end.\n{notice}", file=sys.stderr, flush=True)  # noqa: T201


def _rebuild_scenario(header: _Header, operations: list[_Operation]) -> Scenario:
    """Rebuild the recorded scenario, ending at the target time of the last operation."""
    base: Scenario = replace(pickle.loads(header.base), seed=header.seed)
    recording = Recording(base)
    for operation in operations:
        for values in operation.steps:
            recording.steps.append(Step(**dict(zip(Step.__struct_fields__, values, strict=True))))
        for values in operation.verbs:
            recording.verbs.append(Verb(**dict(zip(Verb.__struct_fields__, values, strict=True))))
        recording.faults[operation.first_fault :] = operation.faults
    return recording.up_to(operations[-1].until_us)
