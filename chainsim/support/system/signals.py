"""Portable names for signals, and functions that block and send them. On Windows, which lacks most
signals, the functions imitate POSIX or do nothing."""

import _thread
import os
import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from typing import Final

Signals = tuple[signal.Signals, ...]

if sys.platform == "win32":
    from chainsim.support.system import kernel32

    TERMINATE: Final = signal.SIGBREAK
    HANG_UP: Final[Signals] = ()
    RESIZE: Final[Signals] = ()
    SUSPEND: Final[Signals] = ()
    RESUME: Final[Signals] = ()
    _CHILD_EXIT: Final[Signals] = ()

    def blocked(*numbers: int) -> AbstractContextManager[None]:
        """Do nothing, because Windows has no signal masks."""
        return nullcontext()

    @contextmanager
    def sigint_blocked() -> Iterator[None]:
        """Ignore Ctrl-C. Processes that start in the block inherit that."""
        kernel32.call("SetConsoleCtrlHandler", None, True)
        try:
            yield
        finally:
            kernel32.call("SetConsoleCtrlHandler", None, False)

    def send_to_main_thread(number: int) -> None:
        """Run a signal's handler in the main thread."""
        _thread.interrupt_main(signal.Signals(number))

    def suspend_group() -> None:
        """Do nothing, because the shells of Windows can't resume a job."""

else:
    TERMINATE: Final = signal.SIGTERM
    """Asks a process to end. The following tuples are empty where the signal doesn't exist."""
    HANG_UP: Final[Signals] = (signal.SIGHUP,)
    RESIZE: Final[Signals] = (signal.SIGWINCH,)
    SUSPEND: Final[Signals] = (signal.SIGTSTP,)
    RESUME: Final[Signals] = (signal.SIGCONT,)
    _CHILD_EXIT: Final[Signals] = (signal.SIGCHLD,)

    @contextmanager
    def blocked(*numbers: int) -> Iterator[None]:
        """Postpone signals in this thread. Processes that start meanwhile inherit the mask."""
        before = signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
        try:
            yield
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, before)

    def sigint_blocked() -> AbstractContextManager[None]:
        """Postpone Ctrl-C. Child processes that start in the block never receive it. A terminal
        sends Ctrl-C to the children too, but only their parent should decide how to react."""
        return blocked(signal.SIGINT)

    def send_to_main_thread(number: int) -> None:
        """Signal the main thread, which also ends a system call in which it waits."""
        thread = threading.main_thread().ident
        assert thread is not None
        signal.pthread_kill(thread, number)

    def suspend_group() -> None:
        """Stop this process and its group, until the shell resumes them."""
        os.kill(0, signal.SIGSTOP)


def keep_exit_codes_of_children() -> None:
    """Stops ignoring SIGCHLD, which a program inherits from a parent that ignores it.

    While the signal is ignored, the kernel discards each child's exit code and CPU time (wait(2)),
    and ``subprocess`` reports every exit as a success.
    """
    for number in _CHILD_EXIT:
        if signal.getsignal(number) == signal.SIG_IGN:
            with suppress(ValueError):  # only the main thread may change a handler
                signal.signal(number, signal.SIG_DFL)
