"""The dashboard's one-line text prompt, with editing keys, completion and history."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from os.path import commonprefix
from typing import Final

from chainsim.exit_codes import Refused

PASTE: Final = "paste:"
"""The prefix of a key that stands for pasted text."""


class Prompt:
    """A prompt in the footer that calls ``on_answer`` when the user presses Enter. If that raises
    ``Refused``, the prompt stays open and shows the reason."""

    def __init__(self, label: str, on_answer: Callable[[str], None], answer: str = "") -> None:
        self.label: Final = label
        self.before, self.after = answer, ""
        """The text on each side of the cursor."""
        self.note = ""
        """The mistake or the completions, shown until the next key."""
        self.words_after: Callable[[str], Sequence[str]] = lambda _: ()
        """The words that may follow a text."""
        self.examples: Callable[[str], Sequence[str]] = lambda _: ()
        self.history: Sequence[str] = ()
        self._steps_back = 0
        self._on_answer: Final = on_answer

    def press(self, key: str) -> bool:
        """Handles a key; returns False once the prompt is answered or cancelled."""
        text, cursor, self.note = self.before + self.after, len(self.before), ""
        moves = {"left": max(0, cursor - 1), "right": cursor + 1, "home": 0, "end": len(text)}
        if key == "enter":
            try:
                self._on_answer(text.strip())
            except Refused as error:
                self.note = str(error)
            return bool(self.note)
        if key in moves:
            self.before, self.after = text[: moves[key]], text[moves[key] :]
        elif key in ("up", "down") and self.history:
            lines = ["", *reversed(self.history)]
            self._steps_back = (self._steps_back + (1 if key == "up" else -1)) % len(lines)
            self.before, self.after = lines[self._steps_back], ""
        elif key == "tab":
            self._complete()
        elif key == "backspace":
            self.before = self.before[:-1]
        elif key == "delete":
            self.after = self.after[1:]
        elif key == "ctrl-u":
            self.before = ""
        elif key == "space":
            self.before += " "
        elif key.startswith(PASTE):
            pasted = "; ".join(filter(None, key.removeprefix(PASTE).splitlines()))
            self.before += "".join(char if char.isprintable() else " " for char in pasted)
        elif len(key) == 1 and key.isprintable():
            self.before += key
        return key != "escape"

    def _complete(self) -> None:
        """Extends the word before the cursor as far as all its completions agree."""
        word = re.split("[ =,]", self.before)[-1]
        known = self.words_after(self.before.removesuffix(word))
        if not any(name.startswith(word) for name in known):
            word = word.rpartition("/")[2]  # not an account, so the slash separates groups
        matches = [name for name in dict.fromkeys(known) if name.startswith(word)]
        self.before += commonprefix(matches)[len(word) :]  # noqa: RUF071 - no paths
        if len(matches) > 1:
            self.note = " ".join(name.strip() for name in matches)
