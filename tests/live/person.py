"""Drives a process on a pseudo-terminal: sends keys and reads the screen."""

import fcntl
import os
import pty
import select
import signal
import struct
import subprocess
import sys
import termios
from collections.abc import Callable
from pathlib import Path

import pyte

from chainsim.support import wall_clock

ROOT = Path(__file__).parents[2]
TIMEOUT_NS = 30 * 10**9
FRAME_ENDS = (b"\x1b[?2026l", b"\n")
"""Endings of complete output; the screen isn't inspected in the middle of a frame."""


class Screen(pyte.Screen):
    """A pyte screen that renders faint text, which pyte lacks, as grey."""

    def select_graphic_rendition(self, *attributes: int, **_: object) -> None:
        colored = any(30 <= each <= 38 or each == 48 or 90 <= each <= 97 for each in attributes)
        faint = [90 if each == 2 else each for each in attributes]
        super().select_graphic_rendition(*(attributes if colored else faint))


class Person:
    """A simulated terminal user who interacts with one process."""

    def __init__(
        self, folder: Path, *arguments: str, size: tuple[int, int] = (80, 24), **extra: str
    ) -> None:
        self.master, slave = pty.openpty()
        self.screen = Screen(*size)
        self.stream = pyte.ByteStream(self.screen)
        self.raw = bytearray()
        self.resize(*size, resize_screen=False)
        self.before = termios.tcgetattr(slave)
        environment = {k: v for k, v in os.environ.items() if k not in ("NO_COLOR", "COLORTERM")}
        environment |= {"PYTHONPATH": str(ROOT), "TERM": "xterm-256color", "PYTHONUTF8": "1"}
        self.process = subprocess.Popen(
            [sys.executable, *arguments],
            cwd=folder,
            env={**environment, **extra},
            stdin=slave,
            stdout=slave,
            stderr=slave,
            start_new_session=True,
            preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0),  # noqa: PLW1509 - one thread
        )
        self.slave = slave

    def __enter__(self) -> Person:
        return self

    def __exit__(self, *_: object) -> None:
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        for end in (self.master, self.slave):
            try:
                os.close(end)
            except OSError:
                pass

    def resize(self, columns: int, lines: int, *, resize_screen: bool = True) -> None:
        fcntl.ioctl(self.master, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))
        if resize_screen:
            self.screen.resize(lines, columns)

    def press(self, *keys: str) -> None:
        for key in keys:
            os.write(self.master, key.encode())

    def signal(self, number: signal.Signals) -> None:
        os.kill(self.process.pid, number)

    def read(self, seconds: float = 0.05) -> bytes:
        """Reads output into the screen, waiting up to ``seconds``; returns the bytes."""
        ready, _, _ = select.select([self.master], [], [], seconds)
        if not ready:
            return b""
        try:
            data = os.read(self.master, 1 << 16)
        except OSError:
            return b""
        self.raw += data
        self.stream.feed(data)
        return data

    @property
    def text(self) -> str:
        """The current screen contents."""
        rows = (self.screen.buffer[y] for y in range(self.screen.lines))  # ``display`` is slow
        columns = range(self.screen.columns)
        return "\n".join("".join([row[x].data for x in columns]).rstrip() for row in rows)

    def sees(self, *words: str, unless: tuple[str, ...] = ()) -> str:
        """Waits until the screen shows all ``words`` and none of ``unless``; returns its text."""
        return self.waits(
            lambda text: all(w in text for w in words) and not any(w in text for w in unless),
            f"{words} without {unless}",
        )

    def waits(self, holds: Callable[[str], bool], wanted: str) -> str:
        deadline = wall_clock.now_ns() + TIMEOUT_NS
        while not (self.raw.endswith(FRAME_ENDS) and holds(self.text)):
            ended = self.process.poll() is not None
            if (not self.read() and ended) or wall_clock.now_ns() > deadline:
                raise AssertionError(f"never saw {wanted}; the screen was:\n{self.text}")
        return self.text

    def settles(self) -> str:
        """Waits until output stops; returns the screen's text."""
        while self.read(0.4):
            pass
        return self.text

    def ends(self) -> int:
        """Waits for the process to exit; returns its exit code."""
        deadline = wall_clock.now_ns() + TIMEOUT_NS
        while self.process.poll() is None:
            self.read()
            assert wall_clock.now_ns() < deadline, f"it goes on:\n{self.text}"
        while self.read(0.1):
            pass
        return self.process.returncode

    def restored(self) -> bool:
        """Whether the terminal's modes, cursor and main screen have been restored."""
        modes = termios.tcgetattr(self.slave) == self.before
        output = bytes(self.raw)
        entered, left = output.count(b"\x1b[?1049h"), output.count(b"\x1b[?1049l")
        cursor = output.rfind(b"\x1b[?25h") > output.rfind(b"\x1b[?25l")
        return modes and entered == left > 0 and cursor
