"""The dashboard's one-line text prompt, with editing keys, completion and history."""

import re
import textwrap
from collections.abc import Callable, Sequence
from typing import Final

from chainsim.support.exit_codes import Refused
from chainsim.support.text.prefixes import common_prefix

PASTE: Final = "paste:"
"""The prefix of a key that stands for pasted text."""

# The editing keys of readline. Each has a direction, and a pattern for the text that it spans,
# read from the cursor in that direction.
_LETTER, _WORD, _UP_TO_SPACE, _LINE = ".?", r"\W*\w*", r"\s*\S*", ".*"
_MOVES: Final = {
    **dict.fromkeys(("left", "ctrl-b"), (-1, _LETTER)),
    **dict.fromkeys(("right", "ctrl-f"), (1, _LETTER)),
    **dict.fromkeys(("alt-b", "alt-left", "ctrl-left"), (-1, _WORD)),
    **dict.fromkeys(("alt-f", "alt-right", "ctrl-right"), (1, _WORD)),
    **dict.fromkeys(("home", "ctrl-a"), (-1, _LINE)),
    **dict.fromkeys(("end", "ctrl-e"), (1, _LINE)),
}
_DELETIONS: Final = {
    "backspace": (-1, _LETTER),
    **dict.fromkeys(("delete", "ctrl-d"), (1, _LETTER)),
    "alt-backspace": (-1, _WORD),
    **dict.fromkeys(("alt-d", "alt-delete", "ctrl-delete"), (1, _WORD)),
    "ctrl-w": (-1, _UP_TO_SPACE),
    "ctrl-u": (-1, _LINE),
    "ctrl-k": (1, _LINE),
}
_STEPS_BACK: Final = {"up": 1, "ctrl-p": 1, "down": -1, "ctrl-n": -1}
"""The keys that move through the history, each with its step towards older lines."""
_HELP_WIDTH: Final = 76
"""The width of a line of help, which fits a terminal of 80 columns with its indentation."""


def _one_line(pasted: str) -> str:
    """Joins pasted lines. Each is a command, unless it continues the arguments of a call."""
    text = ""
    for line in filter(None, pasted.splitlines()):
        if text:
            text += " " if text.count("(") > text.count(")") else "; "
        text += line
    return text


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
        """Returns the words that may follow a text. The prompt's owner sets this, for Tab."""
        self.help_for: Callable[[str], Sequence[str]] = lambda _: ()
        """Returns the lines of help for the text typed so far."""
        self._details: list[str] = []
        """The further lines of the mistake, which take the place of the help."""
        self._deleted = ""
        """The last deleted word or part of the line, which Ctrl-Y inserts."""
        self.history: Sequence[str] = ()
        self._steps_back = 0
        self._on_answer: Final = on_answer

    def examples(self, text: str) -> list[str]:
        """The lines of help to show above the prompt."""
        wrapper = textwrap.TextWrapper(_HELP_WIDTH, subsequent_indent="  ", break_on_hyphens=False)
        return [row for line in self._details or self.help_for(text) for row in wrapper.wrap(line)]

    def press(self, key: str) -> bool:
        """Handles a key; returns False once the prompt is answered or cancelled."""
        text = self.before + self.after
        self.note, self._details = "", []
        if key == "enter":
            try:
                self._on_answer(text.strip())
            except Refused as error:
                self.note, *self._details = str(error).split("\n")
            # The prompt stays open only if there is a mistake to show.
            return bool(self.note)
        if key in _MOVES:
            cursor = self._reach(*_MOVES[key])
            self.before, self.after = text[:cursor], text[cursor:]
        elif key in _DELETIONS:
            direction, pattern = _DELETIONS[key]
            start, end = sorted((len(self.before), self._reach(direction, pattern)))
            self.before, self.after = text[:start], text[end:]
            if pattern != _LETTER and start < end:
                self._deleted = text[start:end]
        elif key in _STEPS_BACK and self.history:
            lines = ["", *reversed(self.history)]
            self._steps_back = (self._steps_back + _STEPS_BACK[key]) % len(lines)
            self.before, self.after = lines[self._steps_back], ""
        elif key == "tab":
            self._complete()
        elif key == "ctrl-y":
            self.before += self._deleted
        elif key == "space":
            self.before += " "
        elif key.startswith(PASTE):
            pasted = _one_line(key.removeprefix(PASTE))
            self.before += "".join(char if char.isprintable() else " " for char in pasted)
        elif len(key) == 1 and key.isprintable():
            self.before += key
        return key != "escape"

    def _reach(self, direction: int, pattern: str) -> int:
        """The position in the text up to which an editing key acts."""
        spanned = re.match(pattern, self.after if direction > 0 else self.before[::-1])
        assert spanned, "every pattern matches the empty text"
        return len(self.before) + direction * spanned.end()

    def _complete(self) -> None:
        """Extends the word before the cursor as far as all its completions agree."""
        word = re.split("[ =,;]", self.before)[-1]
        known = self.words_after(self.before.removesuffix(word))
        # A slash is a part of an account's name (bank-a/cash), or separates groups (v0/v1).
        if not any(name.startswith(word) for name in known):
            word = word.rpartition("/")[2]
        matches = [name for name in dict.fromkeys(known) if name.startswith(word)]
        self.before += common_prefix(matches)[len(word) :]
        if len(matches) > 1:
            self.note = " ".join(name.strip() for name in matches)
