"""Entry point of the child processes in which ``chainsim run --real`` runs its nodes."""

import ctypes
import gc
import signal
import sys

PR_SET_PDEATHSIG = 1
"""The option of Linux's prctl(2) that sets the signal which a process gets when its parent dies."""

if __name__ == "__main__":
    gc.disable()  # imports leave almost no garbage, and looking for it delays the start
    from chainsim.processes.local.child_main import serve
    from chainsim.processes.local.commands import EXIT_IO_ERROR
    from chainsim.support import event_loop

    gc.freeze()  # later collections skip the imported modules
    gc.enable()
    # A child must remove the run's files if the parent dies, even while a fault has paused it with
    # SIGSTOP. The kernel then sends it SIGHUP, which would end it, and SIGCONT, which wakes it.
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    # Linux sends neither signal if a thread is still in an fsync and so hasn't stopped yet. Ask for
    # SIGCONT explicitly.
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGCONT))
    try:
        event_loop.run(serve)
    except OSError as error:
        sys.stderr.write(error.strerror or str(error))
        sys.exit(EXIT_IO_ERROR)
