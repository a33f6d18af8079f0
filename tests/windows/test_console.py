"""Input from a console. The test plays the terminal, which writes into the console."""

import subprocess
import sys

from tests.unit.cli.conftest import environment

IN_A_CONSOLE = """
import ctypes, msvcrt, sys, trio
from pathlib import Path
from prompt_toolkit.win32_types import INPUT_RECORD
from chainsim.dashboard.drawing.terminal import KeyReader
from chainsim.support.system.terminal import RawTerminal, _mode

def paste(text):
    # As a console does, mark the text only for a program that asks for virtual terminal input.
    for character in f"\\x1b[200~{text}\\x1b[201~" if _mode(0) & 0x200 else text:
        record = INPUT_RECORD(EventType=1)
        key = record.Event.KeyEvent
        key.KeyDown, key.RepeatCount, key.uChar.UnicodeChar = 1, 1, character
        handle, count = ctypes.c_void_p(msvcrt.get_osfhandle(0)), ctypes.c_ulong()
        ctypes.windll.kernel32.WriteConsoleInputW(
            handle, ctypes.byref(record), 1, ctypes.byref(count)
        )

before, terminal = _mode(0), RawTerminal(0, 1)
terminal.make_raw()
paste("crash node=v1")
trio.run(terminal.wait_readable)
keys = KeyReader().feed(terminal.read())
terminal.restore()
Path("keys.txt").write_text(f"{keys} {_mode(0) == before}")
"""


def test_text_pasted_into_a_console_presses_no_keys(tmp_path):
    words, own_console = [sys.executable, "-c", IN_A_CONSOLE], subprocess.CREATE_NO_WINDOW
    subprocess.run(words, cwd=tmp_path, env=environment(), creationflags=own_console, check=True)
    assert (tmp_path / "keys.txt").read_text() == "['paste:crash node=v1'] True"
