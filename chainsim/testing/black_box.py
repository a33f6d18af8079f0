"""Records what a test was doing, in case something kills it.

The cluster that a test works with lies in one open file, and each verb is added before it takes
effect, which takes some microseconds. Who is killed can't say anything any more. So a shell waits
for the end of the process, whatever it is (a signal, ``os._exit``, a crash of the interpreter),
and has this module read the file: it leaves a run's folder, and says how to replay it.
"""

from __future__ import annotations

import fcntl
import mmap
import os
import pickle
import subprocess
import sys
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from msgspec.msgpack import encode
from msgspec.structs import astuple, replace

from chainsim.results import run_folder
from chainsim.runs.build import build
from chainsim.testing import kept_runs
from chainsim.testing.recording import Recording
from chainsim.trace.recorder import Recorder
from scenarios.faults import Fault
from scenarios.schema import Scenario
from scenarios.workload.script import Step

if TYPE_CHECKING:
    from chainsim.testing.control import Cluster

PREFIX: Final = ".test-run-"
"""Of the file's name in the folder of runs. It is locked as long as its process lives."""
STOP: Final = b"\0"
"""Behind the last entry; an entry is a pickle, which never begins so."""
ROOM: Final = 1 << 16
"""Bytes that the file has from the beginning. It is written as memory, which takes no call of the
system, and outlives the process."""
READ: Final = "import sys; from chainsim.testing import black_box; black_box.tell(sys.argv[1])"
WAIT: Final = 'read -r _; test -s "$1" && exec "$2" -c "$3" "$1"'
"""The pipe has an end when the process has."""


class _Begun(NamedTuple):
    """The first entry."""

    test: str
    seed: int
    base: bytes
    """The scenario that it began with, under seed 0, as a pickle of its own."""
    code: str


class _Verb(NamedTuple):
    """Every further one: up to when time was to pass, and what is new."""

    until_us: int
    steps: list[tuple[Any, ...]]
    """Their fields only: a struct takes ten times as long to pickle."""
    faults: tuple[Fault, ...] | None


class BlackBox:
    """The file, and the shell that waits."""

    def __init__(self, runs: Path) -> None:
        """Raises ``OSError``."""
        self._made = not runs.exists()
        runs.mkdir(exist_ok=True)
        self._path: Final = runs.resolve() / f"{PREFIX}{os.getpid()}"
        self._file: Final = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_TRUNC, 0o600)
        fcntl.flock(self._file, fcntl.LOCK_EX)
        os.pwrite(self._file, STOP * ROOM, 0)  # real room: else a full disk is a SIGBUS later
        self._memory: Final = mmap.mmap(self._file, ROOM)
        self.shell: Final = subprocess.Popen(
            ["/bin/sh", "-c", WAIT, "sh", self._path, sys.executable, READ],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            env={**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))},
            start_new_session=True,  # a signal to all of a terminal must not reach it
        )
        self.test = ""
        """Under way; empty between tests."""
        self.cluster: Cluster | None = None
        """The last one that the test used."""
        self._recording: Recording | None = None
        self._steps = 0
        self._faults: tuple[Fault, ...] = ()
        self._end = 0
        self._known = b"", b""

    def keep(self, cluster: Cluster, recording: Recording, until_us: int) -> None:
        """What is about to happen: time passes up to ``until_us``."""
        if recording is not self._recording:
            self.cluster, self._recording = cluster, recording
            self._steps, self._faults, self._end = 0, (), 0
            base = recording.base
            code = kept_runs.code_of(base.consensus.protocol)
            self._write((self.test, base.seed, self._pickled(base), code))
        faults = tuple(recording.faults)
        changed = faults if faults != self._faults else None
        steps = [astuple(step) for step in recording.steps[self._steps :]]
        self._write((until_us, steps, changed))
        self._steps, self._faults = len(recording.steps), faults

    def _pickled(self, base: Scenario) -> bytes:
        """Tests of one suite, and all examples of a property, begin alike; to see that is ten times
        as quick as to pickle once more."""
        base = replace(base, seed=0)
        key = encode(base)
        if key != self._known[0]:
            self._known = key, pickle.dumps(base, pickle.HIGHEST_PROTOCOL)
        return self._known[1]

    def _write(self, entry: tuple[Any, ...]) -> None:
        data = pickle.dumps(entry, pickle.HIGHEST_PROTOCOL)
        end = self._end + len(data)
        while end >= len(self._memory):
            size = len(self._memory)
            os.pwrite(self._file, STOP * size, size)
            self._memory.resize(2 * size)
        self._memory[self._end : end + 1] = data + STOP
        self._end = end

    def begin(self, test: str) -> None:
        """A test begins, or none (``""``): what was kept is forgotten."""
        self.test = test
        if self._recording is not None:
            self.cluster = self._recording = None
            self._memory[:1] = STOP

    def close(self) -> None:
        """The process ends in good order; of a test that is under way even so, it tells."""
        if self.test and self._recording is not None:
            fcntl.flock(self._file, fcntl.LOCK_UN)
            tell(self._path)
        self._path.unlink(missing_ok=True)
        self.let_go()
        self.shell.wait()
        if self._made:
            with suppress(OSError):  # there are runs in it
                self._path.parent.rmdir()

    def let_go(self) -> None:
        """Closes the file and the pipe."""
        self._memory.close()
        os.close(self._file)
        assert self.shell.stdin is not None
        self.shell.stdin.close()


_open: BlackBox | None = None


def begin(test: str, uncaptured: Callable[[], AbstractContextManager[None]]) -> bool:
    """Names the test that is under way; true if that opened the box, with the standard error of
    ``uncaptured``. Where there can't be one, there is none."""
    global _open  # noqa: PLW0603 - a process has one, like its standard error
    opens = _open is None and test != ""
    if opens:
        with suppress(OSError), uncaptured():
            for left in sorted(run_folder.RUNS.glob(f"{PREFIX}*")):
                tell(left)  # of one that was killed together with its shell
            _open = BlackBox(run_folder.RUNS)
    if _open is not None:
        _open.begin(test)
    return opens and _open is not None


def last_used() -> list[Cluster]:
    """The cluster that the test under way used last, if any."""
    return [_open.cluster] if _open is not None and _open.cluster is not None else []


def close() -> None:
    """See ``BlackBox.close``."""
    global _open
    box, _open = _open, None
    if box is not None:
        box.close()


def _forked() -> None:
    """A child without the file: it must not write there, nor outlive its parent with the pipe."""
    global _open
    box, _open = _open, None
    if box is not None:
        box.let_go()
        box.shell.returncode = 0  # the parent's child, not this one's


os.register_at_fork(after_in_child=_forked)


def keep(cluster: Cluster, recording: Recording, until_us: int) -> None:
    """See ``BlackBox.keep``; nothing outside pytest, nor once the disk is full."""
    if _open is not None:
        try:
            _open.keep(cluster, recording, until_us)
        except OSError:
            _open.begin("")
            close()


def tell(path: str | Path) -> None:
    """Leaves the run that a file speaks of, and says on standard error how to replay it. Once, and
    only when the file's process is dead."""
    with suppress(OSError), Path(path).open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        Path(path).unlink()
        entries = []
        while file.peek(1)[:1] not in (STOP, b""):
            entries.append(pickle.load(file))
        if entries:
            begun, verbs = _Begun(*entries[0]), [_Verb(*entry) for entry in entries[1:]]
            notice = kept_runs.cut_short(_scenario(begun, verbs), begun.code)
            print(f"\n{begun.test} didn't end.\n{notice}", file=sys.stderr, flush=True)  # noqa: T201


def _scenario(begun: _Begun, verbs: list[_Verb]) -> Scenario:
    """All that was done, up to where the last verb wanted to get."""
    base: Scenario = replace(pickle.loads(begun.base), seed=begun.seed)
    recording = Recording(base)
    for verb in verbs:
        fields = (dict(zip(Step.__struct_fields__, each, strict=True)) for each in verb.steps)
        recording.steps.extend(Step(**each) for each in fields)
        if verb.faults is not None:
            recording.faults[:] = verb.faults
    planned = [submission for submission, _ in build(base, Recorder()).plan]
    return recording.up_to(verbs[-1].until_us, planned)
