"""The dashboard's one-line text prompt."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final


class Prompt:
    """A prompt in the footer that calls ``on_answer`` when the user presses Enter."""

    def __init__(self, label: str, on_answer: Callable[[str], None], answer: str = "") -> None:
        self._label: Final = label
        self._on_answer: Final = on_answer
        self._answer = answer

    def __str__(self) -> str:
        return f"{self._label}: {self._answer}"

    def press(self, key: str) -> bool:
        """Handles a key; returns False once the prompt is answered or cancelled."""
        if key == "escape":
            return False
        if key == "enter":
            self._on_answer(self._answer.strip())
            return False
        if key == "backspace":
            self._answer = self._answer[:-1]
        elif key == "ctrl-u":
            self._answer = ""
        elif key == "space":
            self._answer += " "
        elif len(key) == 1 and key.isprintable():
            self._answer += key
        return True
