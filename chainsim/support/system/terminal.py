"""Raw (key by key) input and output on a POSIX terminal or a Windows console, for the dashboard.

``RawTerminal`` has one implementation for each system, with the same methods. Its ``source`` and
``target`` are the file descriptors of the input and the output.
"""

from __future__ import annotations

import os
import select
import sys
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from prompt_toolkit.key_binding.key_processor import KeyPress


def terminal_bytes(presses: Iterable[KeyPress]) -> bytes:
    """The bytes that a terminal would send for the key presses of a Windows console. The old
    console of Windows 10 doesn't mark pasted text, which therefore arrives as keys."""
    from prompt_toolkit.keys import Keys

    text = ""
    for press in presses:
        if press.key is Keys.BracketedPaste:
            text += f"\x1b[200~{press.data}\x1b[201~"  # a terminal's marks around pasted text
        elif press.key is not Keys.WindowsMouseEvent:
            text += press.data
    # A console delivers UTF-16, in which some characters take two presses.
    return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace").encode()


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
            from prompt_toolkit.input.win32 import Win32Input

            self.source: Final = source
            self.target: Final = target
            # It asks for virtual terminal input, without which a console doesn't mark pasted text.
            self._keyboard: Final = Win32Input()
            self._restoring: Final = ExitStack()
            self._typed = b""

        def make_raw(self) -> None:
            before = _mode(self.target)
            _set_mode(self.target, before | _VIRTUAL_TERMINAL_OUTPUT)
            self._restoring.callback(_set_mode, self.target, before)
            self._restoring.enter_context(self._keyboard.raw_mode())

        def restore(self) -> None:
            self._restoring.close()

        def write(self, text: str) -> None:
            # ``open`` recognises a console, and converts UTF-8 for it; ``os.write`` doesn't.
            with open(self.target, "wb", closefd=False) as console:
                console.write(text.encode("utf-8", "replace"))

        async def wait_readable(self) -> None:
            import trio

            while not self._typed:
                await trio.sleep(_POLL_S)
                # Flush a pending Escape too: the caller decides whether it begins a sequence.
                presses = self._keyboard.read_keys() + self._keyboard.flush_keys()
                self._typed = terminal_bytes(presses)

        def read(self) -> bytes:
            typed, self._typed = self._typed, b""
            return typed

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
                return b"\0"  # no input after all; an empty result would mean "closed"
            except OSError:
                return b""

    @contextmanager
    def _as_os_error(kind: type[Exception]) -> Iterator[None]:
        try:
            yield
        except kind as error:
            raise OSError(*error.args) from None
