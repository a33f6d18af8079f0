"""Starts child processes that can't outlive this process, and restarts the current command.

On POSIX, a child runs in the process group of a watchdog: a shell that waits on a pipe from this
process, and kills the whole group when the pipe closes. On Windows, it runs in a job object, which
kills its members when its handle closes. Both also happen when this process is killed.
"""

import os
import shutil
import signal
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from subprocess import DEVNULL, PIPE, Popen
from typing import Final, NoReturn

from chainsim.support.system.signals import keep_exit_codes_of_children

MAX_WORKERS: Final = 61 if sys.platform == "win32" else sys.maxsize
"""The maximum number of workers that a ``ProcessPoolExecutor`` accepts."""


def start_tied_child(words: Sequence[str]) -> tuple[Popen[bytes], Callable[[], None]]:
    """Start the command line ``words`` as a child that dies with this process. Its standard streams
    are unbuffered pipes. Returns the process, and a function that kills it and its descendants.
    Raises ``OSError``."""
    keep_exit_codes_of_children()
    # Search the PATH here. Windows would first look beside the base interpreter, and so bypass a
    # virtual environment. Nor would it find a script such as npx.cmd.
    program = shutil.which(words[0]) or words[0]
    with ExitStack() as cleanup:
        process = _start([program, *words[1:]], cleanup)
        return process, cleanup.pop_all().close


def process_tree_cpu_ns(pid: int) -> int:
    """Return the CPU time of a running process and its descendants. Descendants that have ended are
    included only on Linux."""
    import psutil

    seconds = 0.0
    with suppress(psutil.Error):
        root = psutil.Process(pid)
        for process in (root, *root.children(recursive=True)):
            with suppress(psutil.Error):  # it has ended since it was listed
                times = process.cpu_times()
                seconds += times.user + times.system + times.children_user + times.children_system
    return round(seconds * 1e9)


def _kill_and_close(process: Popen[bytes]) -> None:
    process.kill()  # killing the group misses a process that has left it
    process.wait()
    for stream in (process.stdin, process.stdout, process.stderr):
        if stream is not None:
            stream.close()


if sys.platform == "win32":
    import struct
    from subprocess import CREATE_NEW_PROCESS_GROUP

    from chainsim.support.system import kernel32

    # The values and the struct's layout are those of the Windows API.
    _CREATE_SUSPENDED: Final = 0x4
    _SET_QUOTA_AND_TERMINATE: Final = 0x101
    _EXTENDED_LIMITS: Final = 9
    _KILL_ON_CLOSE: Final = struct.pack("16xI", 0x2000).ljust(
        struct.calcsize("2qI2PIP2I6Q4P"), b"\0"
    )
    """A JOBOBJECT_EXTENDED_LIMIT_INFORMATION with only JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE."""

    def _start(words: Sequence[str], cleanup: ExitStack) -> Popen[bytes]:
        import psutil

        # It stays suspended until it is in the job, or its first child could escape.
        flags = CREATE_NEW_PROCESS_GROUP | _CREATE_SUSPENDED
        # Windows doesn't find a program by a relative path with forward slashes.
        words = [os.path.normpath(words[0]), *words[1:]]
        process = Popen(words, stdin=PIPE, stdout=PIPE, stderr=PIPE, bufsize=0, creationflags=flags)
        cleanup.callback(_kill_and_close, process)
        job = kernel32.call("CreateJobObjectW", None, None)
        cleanup.callback(kernel32.call, "CloseHandle", job)
        size = len(_KILL_ON_CLOSE)
        kernel32.call("SetInformationJobObject", job, _EXTENDED_LIMITS, _KILL_ON_CLOSE, size)
        member = kernel32.call("OpenProcess", _SET_QUOTA_AND_TERMINATE, False, process.pid)
        cleanup.callback(kernel32.call, "CloseHandle", member)
        kernel32.call("AssignProcessToJobObject", job, member)
        psutil.Process(process.pid).resume()
        return process

else:
    # ``read`` returns when the pipe closes, and ``kill 0`` signals the shell's process group.
    _WATCHDOG: Final = ("/bin/sh", "-c", "trap '' HUP INT TERM; read line; kill -KILL 0")

    def _start(words: Sequence[str], cleanup: ExitStack) -> Popen[bytes]:
        watchdog = Popen(_WATCHDOG, stdin=PIPE, stdout=DEVNULL, stderr=DEVNULL, process_group=0)
        cleanup.callback(_kill_and_close, watchdog)
        group = watchdog.pid
        process = Popen(words, stdin=PIPE, stdout=PIPE, stderr=PIPE, bufsize=0, process_group=group)
        cleanup.callback(_kill_and_close, process)
        cleanup.callback(_kill_group, group)
        return process

    def _kill_group(group: int) -> None:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(group, signal.SIGKILL)


def restart(variables: Mapping[str, str]) -> NoReturn:
    """Run this process's command line again, with other environment variables."""
    words = [sys.executable, *sys.orig_argv[1:]]
    if sys.platform == "win32":
        # There, execve would return to the shell at once, without the exit code.
        for number in (signal.SIGINT, signal.SIGBREAK):
            signal.signal(number, signal.SIG_IGN)  # the child gets them too, and decides
        sys.exit(Popen(words, env=variables).wait())
    else:
        os.execve(sys.executable, words, variables)
