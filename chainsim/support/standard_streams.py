"""Keeps a closed or failing standard stream from changing what a process does.

A stream may be closed from the start (``2>&-``), lose its reader or its terminal, or fill its disk.
After ``protect()``, a write to such a stream raises nothing, whether it comes from chainsim, a
library or a user's protocol. If output was lost although it still had a destination, as on a full
disk, ``take_output_error`` reports that afterwards.
"""

from __future__ import annotations

import errno
import io
import os
import select
import stat
import sys
from contextlib import suppress
from typing import TYPE_CHECKING, TextIO

from chainsim.support.system import IS_WINDOWS
from chainsim.support.system.descriptors import is_broken_pipe, is_open
from chainsim.support.system.terminal import is_terminal

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer


def protect() -> None:
    """Makes the standard streams safe to use. Call it before the process opens any file.

    A stream that a caller has replaced, as pytest does, stays as it is.
    """
    for descriptor in range(3):
        # ``nohup`` leaves an input that is open only for writing.
        if not is_open(descriptor, for_writing=descriptor > 0):
            _open_null_device_as(descriptor)
    # Python sets a stream to None if its descriptor was closed at start-up.
    if sys.stdin is None:
        sys.stdin = io.TextIOWrapper(io.FileIO(0, closefd=False), "utf-8")
    if sys.stdout is None or sys.stdout is sys.__stdout__:
        sys.stdout = _tolerant_stream(1, sys.stdout)
    if sys.stderr is None or sys.stderr is sys.__stderr__:
        sys.stderr = _tolerant_stream(2, sys.stderr)


def take_output_error() -> OSError | None:
    """Flushes standard output. Returns the latest error since the previous call that lost output,
    such as a full disk, or else None. A reader that has gone away doesn't count as an error."""
    sys.stdout.flush()
    buffer = getattr(sys.stdout, "buffer", None)
    file = getattr(buffer, "raw", buffer)
    if not isinstance(file, _TolerantFile):
        return None
    error, file.error = file.error, None
    return error


def _open_null_device_as(descriptor: int) -> None:
    """Occupies a standard descriptor. Otherwise the next file or socket would get its number, and
    receive the messages of this process and its children."""
    null = os.open(os.devnull, os.O_RDWR)
    if null != descriptor:
        os.dup2(null, descriptor)
        os.close(null)
    os.set_inheritable(descriptor, True)


def _tolerant_stream(descriptor: int, original: TextIO | None) -> TextIO:
    """A text stream on ``descriptor`` with the encoding and buffering of the ``original``."""
    file = _TolerantFile(descriptor)
    if not isinstance(original, io.TextIOWrapper):
        return io.TextIOWrapper(file, "utf-8", "replace")
    with suppress(OSError):
        original.flush()
    encoding = original.encoding
    if IS_WINDOWS:
        if file.isatty():
            return original  # only Python's own stream writes Unicode to a console
        if not os.environ.get("PYTHONIOENCODING"):
            encoding = "utf-8"  # the system's code page lacks most currency signs
    is_unbuffered = original.write_through  # python -u
    return io.TextIOWrapper(
        file if is_unbuffered else io.BufferedWriter(file),
        encoding,
        original.errors,
        newline="\n",  # a translation would double the carriage returns of CSV
        line_buffering=original.line_buffering,
        write_through=is_unbuffered,
    )


class _TolerantFile(io.FileIO):
    """A descriptor that drops the bytes which it can't write. Later writes are tried again, so the
    log of a node continues once its disk has space."""

    def __init__(self, descriptor: int) -> None:
        super().__init__(descriptor, "w", closefd=False)
        self.error: OSError | None = None
        """The latest write error, other than the loss of the reader."""

    def isatty(self) -> bool:
        return is_terminal(self.fileno())

    def write(self, data: ReadableBuffer, /) -> int:
        content = memoryview(data).cast("B")
        rest = content
        try:
            while rest:
                written: int | None = super().write(rest)
                if written is None:  # the pipe is full, and our parent made it non-blocking
                    select.select((), (self,), ())
                else:
                    rest = rest[written:]
        except OSError as error:
            if not self._has_lost_its_reader(error):
                self.error = error
        return len(content)

    def _has_lost_its_reader(self, error: OSError) -> bool:
        if error.errno == errno.EIO:  # either a terminal that has hung up, or a failing disk
            return stat.S_ISCHR(os.fstat(self.fileno()).st_mode)
        return is_broken_pipe(error) or error.errno == errno.EBADF
