"""The dashboard's terminal: raw mode that is always restored, capabilities, and key decoding."""

import codecs
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Final

from prompt_toolkit.input.vt100_parser import Vt100Parser
from prompt_toolkit.key_binding.key_processor import KeyPress
from prompt_toolkit.keys import Keys
from rich.console import Console

from chainsim.dashboard.drawing.screen import ENTER, LEAVE
from chainsim.dashboard.model.prompt import PASTE
from chainsim.support.system import IS_WINDOWS
from chainsim.support.system.terminal import RawTerminal, is_terminal


class Terminal(RawTerminal):
    """The dashboard's full screen; created by ``open_terminal``."""

    def __init__(self, source: int, target: int) -> None:
        super().__init__(source, target)
        self._raw = False

    def enter(self) -> None:
        """Switches to raw mode and the alternate screen."""
        if not self._raw:
            self.make_raw()
            self._raw = True
            self.write(ENTER)

    def leave(self) -> None:
        """Restores the mode and screen from before ``enter``."""
        if self._raw:
            self._raw = False
            try:
                self.write(LEAVE)
            finally:
                self.restore()

    def size(self) -> tuple[int, int]:
        """The terminal's size as (columns, rows)."""
        size = os.get_terminal_size(self.target)  # OSError if it is gone
        return size.columns or 80, size.lines or 24


@contextmanager
def open_terminal() -> Iterator[Terminal]:
    """The terminal on standard input and output, in raw mode until the block is left."""
    terminal = Terminal(sys.stdin.fileno(), sys.stdout.fileno())
    sys.stdout.flush()
    terminal.enter()
    try:
        yield terminal
    finally:
        with suppress(OSError):  # nothing is left to restore
            terminal.leave()


def usable() -> bool:
    """Whether standard input and output are a terminal that supports full-screen drawing."""
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        return False
    if IS_WINDOWS:  # a console has no TERM
        return is_terminal(sys.stdin.fileno())
    return os.environ.get("TERM", "dumb") not in ("dumb", "unknown", "")


def color_system() -> str | None:
    """The terminal's colour system, as the library rich names it; None if NO_COLOR is set."""
    console = Console(force_terminal=True)
    return None if console.no_color else console.color_system


def has_light_background() -> bool:
    """Whether the terminal says that its background is white, as in ``COLORFGBG=0;15``."""
    return os.environ.get("COLORFGBG", "").rpartition(";")[2] in ("7", "15")


def shows_unicode() -> bool:
    """Whether standard output can show more than ASCII."""
    return (sys.stdout.encoding or "ascii").lower().replace("-", "") in ("utf8", "utf16")


KEY_NAMES: Final[dict[str, str]] = {
    Keys.PageUp.value: "page-up",
    Keys.PageDown.value: "page-down",
    Keys.ControlM.value: "enter",
    Keys.ControlJ.value: "enter",
    Keys.ControlH.value: "backspace",
    Keys.Tab.value: "tab",
    " ": "space",
    **{name: name for name in ("up", "down", "left", "right", "home", "end", "delete")},
    **{f"c-{name}": f"ctrl-{name}" for name in (*"abcdefklnpuwyz", "left", "right", "delete")},
}
"""The dashboard's names for the keys of prompt_toolkit. Other special keys are ignored."""


class KeyReader:
    """Decodes raw terminal input into key names.

    A terminal sends Alt as an Escape before the key, and the two become one name such as
    ``alt-b``. So Escape itself is reported only by ``flush``, when nothing has followed it.
    """

    def __init__(self) -> None:
        self._keys: list[str] = []
        self._follows_escape = False
        self._is_in_sequence = False
        """Whether the parser is passing on an unknown control sequence, letter by letter."""
        self._decode: Final = codecs.getincrementaldecoder("utf-8")("replace").decode
        self._parser: Final = Vt100Parser(self._on_key)

    def _on_key(self, press: KeyPress) -> None:
        key, has_alt = press.key, self._follows_escape
        self._follows_escape = key is Keys.Escape
        if isinstance(key, Keys):
            self._is_in_sequence = False
            if key is Keys.BracketedPaste:
                self._keys.append(PASTE + press.data)
            elif key.value in KEY_NAMES:
                # Ctrl-C must quit, whatever came before it.
                self._report(KEY_NAMES[key.value], has_alt=has_alt and key is not Keys.ControlC)
        elif self._is_in_sequence:
            self._is_in_sequence = key < "@"  # until its final byte (ECMA-48, section 5.4)
        # "ESC [" and "ESC O" begin a control sequence, here one that the parser doesn't know.
        elif has_alt and key in ("[", "O"):
            self._is_in_sequence = True
        else:
            self._report(KEY_NAMES.get(key, key), has_alt=has_alt)

    def _report(self, name: str, *, has_alt: bool) -> None:
        self._keys.append(f"alt-{name}" if has_alt else name)

    def feed(self, data: bytes) -> list[str]:
        """Parses input bytes and returns the keys that they complete."""
        self._parser.feed(self._decode(data))
        return self._drain()

    def flush(self) -> list[str]:
        """Treats the buffered input as complete and returns its keys."""
        self._parser.flush()
        if self._follows_escape:
            self._keys.append("escape")
        self._follows_escape = self._is_in_sequence = False
        return self._drain()

    def _drain(self) -> list[str]:
        keys, self._keys = self._keys, []
        return keys
