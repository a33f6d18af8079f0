"""Entry point of the child processes that ``run --real`` starts."""

from __future__ import annotations

import ctypes
import gc
import signal
import sys

PR_SET_PDEATHSIG = 1

if __name__ == "__main__":
    gc.disable()  # imports leave almost no garbage, and looking for it delays the start
    from chainsim.processes.local.child_main import serve
    from chainsim.processes.local.commands import EXIT_IO_ERROR
    from chainsim.support import event_loop

    gc.freeze()
    gc.enable()
    # A stopped process whose parent dies gets SIGHUP and SIGCONT; it still has files to remove.
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    if sys.platform == "linux":  # it gets neither while a thread in an fsync hasn't stopped yet
        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGCONT))
    try:
        event_loop.run(serve)
    except OSError as error:
        sys.stderr.write(error.strerror or str(error))
        sys.exit(EXIT_IO_ERROR)
