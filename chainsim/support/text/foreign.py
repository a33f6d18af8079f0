"""Sanitises untrusted text for terminals, HTML, XML and spreadsheets.

Titles, account names and fields of rejected transactions may contain anything. Control characters
are removed, and spreadsheet formulas are escaped.
"""

import re
from typing import Final

_KEPT: Final = "\t\n"
_UNSAFE_RANGES: Final = (
    (0x00, 0x1F),  # ASCII control codes, escape among them
    (0x7F, 0x9F),  # DEL and C1 control codes
    (0x061C, 0x061C),  # marks, embeddings, overrides and isolates of writing direction …
    (0x200E, 0x200F),
    (0x2028, 0x202E),  # … with the separators of lines and paragraphs
    (0x2066, 0x2069),
    (0xD800, 0xDFFF),  # surrogates
    (0xFEFF, 0xFEFF),
    (0xFFF9, 0xFFFB),
    (0xFFFE, 0xFFFF),  # noncharacters; XML forbids them
)
"""Code point ranges that can move the cursor, or recolour, reorder or break adjacent text."""

_DELETIONS: Final = {
    code: None
    for low, high in _UNSAFE_RANGES
    for code in range(low, high + 1)
    if chr(code) not in _KEPT
}

_FORMULA: Final = ("=", "+", "-", "@", "\t", "\n", "\uff1d", "\uff0b", "\uff0d", "\uff20")
"""Prefixes that make a spreadsheet evaluate a cell; the last four are full-width forms."""


def sanitise_text(text: str) -> str:
    """Removes control and text-direction characters, except tab and newline."""
    return text if text.isprintable() else text.translate(_DELETIONS)


def sanitise_line(text: str) -> str:
    """Like ``sanitise_text``, but also turns tabs and newlines into spaces, so that the text cannot
    forge a row of a table or a line of a log."""
    return sanitise_text(text).replace("\t", " ").replace("\n", " ")


def sanitise_json(text: str) -> str:
    """Like ``sanitise_text``, for JSON text: also removes the escape sequences of control codes."""
    # The first alternative keeps an escaped backslash, so that it can't begin another escape.
    return sanitise_text(re.sub(r"(\\\\)|\\(?:u00[01][0-9a-f]|[bfr])", r"\1", text))


def sanitise_cell(value: object) -> object:
    """Sanitises a CSV value; text that looks like a formula gets a leading apostrophe."""
    if not isinstance(value, str):
        return value
    text = sanitise_text(value)
    return f"'{text}" if text.startswith(_FORMULA) else text
