"""Splits a line that a user types into words: a command to a running network, or a ``--fault``.

Strings are quoted as in TOML. A quote opens a string only where a value can begin, so the
apostrophe in ``O'Brien`` is a letter. Nothing is split inside a string or inside brackets.
"""

import re
from typing import Final

from scenarios.errors import ScenarioError, ScenarioErrors, quoted
from scenarios.syntax.overrides import parse_value

_VALUE_START: Final = r"(?<![^\s=,/|\[{])"
STRING: Final = rf"""{_VALUE_START}(?:"(?:\\.|[^"\\])*"|'[^']*')"""
_TOKEN: Final = re.compile(rf"""{STRING}|(?P<unclosed>{_VALUE_START}["'].*)|.""", re.DOTALL)


def split_line(text: str, separators: str = " \t\n", *, is_complete: bool = True) -> list[str]:
    """Split ``text`` at the ``separators`` into non-empty parts, which keep their quotes. An open
    string or bracket raises ``ScenarioErrors``, unless ``is_complete`` is false."""
    parts, depth, is_in_string = [""], 0, False
    for token in _TOKEN.finditer(text):
        is_in_string = token["unclosed"] is not None
        if token[0] in ("[", "{"):
            depth += 1
        elif token[0] in ("]", "}") and depth:
            depth -= 1
        if token[0] in separators and not depth:
            parts.append("")
        else:
            parts[-1] += token[0]
    if is_complete and (is_in_string or depth):
        message = f"the closing {'quote' if is_in_string else 'bracket'} is missing: {parts[-1]}"
        raise ScenarioErrors(quoted(text), [ScenarioError("", message)])
    return [part for part in parts if part]


def unquoted(word: str) -> str:
    """The content of a quoted word; any other word is unchanged."""
    if not re.fullmatch(STRING, word):
        return word
    content = str(parse_value(word))
    # TOML refuses a backslash that begins no escape. Here it stands for itself.
    return word[1:-1] if content == word else content
