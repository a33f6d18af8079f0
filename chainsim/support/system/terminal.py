"""Raw input and output on a POSIX terminal or a Windows console."""

from __future__ import annotations

import os
import select
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

if sys.platform == "win32":
    import ctypes
    import msvcrt

    from chainsim.support.system import kernel32

    _VIRTUAL_TERMINAL_OUTPUT: Final = 0x1 | 0x4 | 0x8
    """Interpret control characters and sequences, and don't scroll after the last cell."""
    _POLL_S: Final = 0.02

    def is_terminal(descriptor: int) -> bool:
        """Whether a descriptor is a console. ``isatty`` would also say so of the null device."""
        try:
            _mode(descriptor)
        except OSError:
            return False
        return True

    def _mode(descriptor: int) -> int:
        mode = ctypes.c_ulong()
        kernel32.call("GetConsoleMode", msvcrt.get_osfhandle(descriptor), ctypes.byref(mode))
        return mode.value

    def _set_mode(descriptor: int, mode: int) -> None:
        kernel32.call("SetConsoleMode", msvcrt.get_osfhandle(descriptor), mode)

    class RawTerminal:
        """A console, whose keys are translated into the bytes that a terminal would send."""

        def __init__(self, source: int, target: int) -> None:
            from prompt_toolkit.input.win32 import ConsoleInputReader

            self.source: Final = source
            self.target: Final = target
            self._keyboard: Final = ConsoleInputReader(recognize_paste=False)
            self._before: Final = {source: _mode(source), target: _mode(target)}
            self._typed = ""

        def make_raw(self) -> None:
            _set_mode(self.target, self._before[self.target] | _VIRTUAL_TERMINAL_OUTPUT)
            _set_mode(self.source, 0)

        def restore(self) -> None:
            for descriptor, mode in self._before.items():
                _set_mode(descriptor, mode)

        def write(self, text: str) -> None:
            # ``open`` recognises a console, and converts UTF-8 for it; ``os.write`` doesn't.
            with open(self.target, "wb", closefd=False) as console:
                console.write(text.encode("utf-8", "replace"))

        async def wait_readable(self) -> None:
            import trio
            from prompt_toolkit.input.ansi_escape_sequences import REVERSE_ANSI_SEQUENCES
            from prompt_toolkit.keys import Keys

            while not self._typed:
                await trio.sleep(_POLL_S)
                for press in self._keyboard.read():
                    if isinstance(press.key, Keys):
                        self._typed += REVERSE_ANSI_SEQUENCES.get(press.key, "")
                    else:
                        self._typed += press.data

        def read(self) -> bytes:
            typed, self._typed = self._typed, ""
            return typed.encode("utf-8", "replace")

else:
    is_terminal = os.isatty

    class RawTerminal:
        """A terminal. Once it is closed, writing and changing the mode raise ``OSError``."""

        def __init__(self, source: int, target: int) -> None:
            self.source: Final = source
            self.target: Final = target
            self._before: list[Any] = []

        def make_raw(self) -> None:
            """Deliver each key at once, without echo or signals."""
            import termios
            import tty

            with _as_os_error(termios.error):
                self._before = termios.tcgetattr(self.source)
                tty.setraw(self.source, termios.TCSADRAIN)

        def restore(self) -> None:
            """Return to the mode from before ``make_raw``."""
            import termios

            with _as_os_error(termios.error):
                termios.tcsetattr(self.source, termios.TCSADRAIN, self._before)

        def write(self, text: str) -> None:
            data = text.encode("utf-8", "replace")
            while data:
                try:
                    data = data[os.write(self.target, data) :]
                except BlockingIOError:
                    select.select([], [self.target], [])

        async def wait_readable(self) -> None:
            import trio

            await trio.lowlevel.wait_readable(self.source)

        def read(self) -> bytes:
            """The input that ended ``wait_readable``; empty if the terminal is closed."""
            try:
                return os.read(self.source, 4096)
            except BlockingIOError:
                return b"\0"
            except OSError:
                return b""

    @contextmanager
    def _as_os_error(kind: type[Exception]) -> Iterator[None]:
        try:
            yield
        except kind as error:
            raise OSError(*error.args) from None
