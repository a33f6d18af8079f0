"""Operations on open files and pipes that differ between POSIX and Windows."""

import errno
import os
import select
import sys
from contextlib import suppress
from typing import IO, Final

from chainsim.support import wall_clock

if sys.platform == "win32":
    import _winapi
    import msvcrt

    READABLE: Final = 1

    class Poll:
        """Imitates ``select.poll`` for reading pipes, on which Windows can't wait."""

        def __init__(self) -> None:
            self._descriptors: Final[dict[int, None]] = {}

        def register(self, descriptor: int, _events: int) -> None:
            self._descriptors[descriptor] = None

        def unregister(self, descriptor: int) -> None:
            del self._descriptors[descriptor]

        def poll(self, limit_ms: float) -> list[tuple[int, int]]:
            start_ns = wall_clock.now_ns()
            while True:
                ready = [(pipe, READABLE) for pipe in self._descriptors if _is_readable(pipe)]
                waited_ms = (wall_clock.now_ns() - start_ns) / 1e6
                if ready or waited_ms >= limit_ms:
                    return ready
                # Most answers come sooner than the shortest sleep would end.
                wall_clock.sleep(0 if waited_ms < 1 else 0.001)

    def _is_readable(pipe: int) -> bool:
        try:
            return bool(_winapi.PeekNamedPipe(msvcrt.get_osfhandle(pipe))[0])
        except BrokenPipeError:
            return True  # a read reports the end at once

else:
    READABLE: Final = select.POLLIN
    Poll = select.poll


def is_broken_pipe(error: OSError) -> bool:
    """Whether a write has failed because the reader has closed its end."""
    if sys.platform == "win32" and error.errno == errno.EINVAL:
        return True
    return isinstance(error, ConnectionError)


def is_open(descriptor: int, *, for_writing: bool) -> bool:
    """Whether a descriptor is open, and in the right direction if the system can tell."""
    try:
        os.fstat(descriptor)
    except OSError:
        return False
    if sys.platform != "win32":
        with suppress(ImportError):
            import fcntl

            access = fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_ACCMODE
            return access != (os.O_RDONLY if for_writing else os.O_WRONLY)
    return True


def read_at(file: IO[bytes], length: int, start: int) -> bytes:
    """Read a part of a file. Its position afterwards is undefined."""
    if sys.platform == "win32":
        file.seek(start)
        return file.read(length)
    else:
        # Forked processes share the file's position, so a read must not depend on it.
        return os.pread(file.fileno(), length, start)
