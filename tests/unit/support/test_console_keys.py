"""The keys of a Windows console reach the dashboard as those of a terminal do."""

import pytest
from prompt_toolkit.input.vt100_parser import Vt100Parser
from prompt_toolkit.key_binding.key_processor import KeyPress
from prompt_toolkit.keys import Keys

from chainsim.dashboard.drawing.terminal import KeyReader
from chainsim.support.system.terminal import terminal_bytes

TYPED = "c\x1b[A\x1bb\x1b[200~crash node=v1\x1b[201~\ré\x1b"
KEYS = ["c", "up", "alt-b", "paste:crash node=v1", "enter", "é", "escape"]


@pytest.mark.parametrize("length", [1, 2, 3, 5, 100])
def test_keys_and_pasted_text_are_the_same_however_the_console_divides_them(length):
    # prompt_toolkit passes what it reads from a console through this parser.
    presses, reader, keys = [], KeyReader(), []
    parser = Vt100Parser(presses.append)
    for start in range(0, len(TYPED), length):
        parser.feed_and_flush(TYPED[start : start + length])
        keys += reader.feed(terminal_bytes(presses))
        presses.clear()
    assert keys + reader.flush() == KEYS


def test_the_mouse_is_ignored_and_the_halves_of_a_character_are_joined():
    mouse = KeyPress(Keys.WindowsMouseEvent, "LEFT;MOUSE_DOWN;1;1")
    halves = [KeyPress(half, half) for half in ("\ud83d", "\ude00")]
    assert terminal_bytes([mouse, *halves]) == "\U0001f600".encode()
