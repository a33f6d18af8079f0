"""Quotes the words of printed commands for the user's shell, and splits that of ``--exec``."""

from __future__ import annotations

import re
import shlex
import sys
from collections.abc import Iterable

IS_WINDOWS = sys.platform == "win32"


def quote(word: str) -> str:
    if not IS_WINDOWS:
        return shlex.quote(word)
    if re.fullmatch(r"[\w+=:./\\-]+", word):
        return word
    return '"' + re.sub(r'(\\+)(?="|$)', r"\1\1", word).replace('"', '""') + '"'


def join(words: Iterable[str]) -> str:
    return " ".join(map(quote, words))


def split(command: str) -> list[str]:
    """Split a command into words. Raises ``ValueError`` if a quotation is not closed."""
    words = shlex.shlex(command, posix=True)
    words.whitespace_split = True
    words.commenters = ""
    if IS_WINDOWS:
        words.escape = ""  # a backslash separates folders
    return list(words)
