"""Normalises the line ends of a user's CSV or iCalendar file before it is split into lines.

``str.splitlines`` won't do. It also cuts at form feeds, U+0085 and U+2028, which are ordinary
characters in a cell of CSV (RFC 4180, section 2) and in a property of iCalendar (RFC 5545, section
3.1).
"""

import re
from typing import Final

_OTHER_BREAKS: Final = "\x85\u2028\u2029\x0b\x0c\x1c\x1d\x1e"
"""The characters besides CR and LF that Unicode or Python counts as line breaks."""
_QUOTED: Final = re.compile(r'"[^"]*"')
_ICALENDAR: Final = re.compile(rb"(?i)BEGIN:V(CALENDAR|EVENT)")


def normalise_line_ends(text: str) -> str:
    """The text with one line feed at each place where a line ends."""
    text = text.replace("\r\n", "\n").replace("\r", "\n")
    others = [mark for mark in _OTHER_BREAKS if mark in text]
    if not others:
        return text
    if "\n" not in _QUOTED.sub("", text).strip():
        # The file has no line feeds between rows, so its commonest other break must end them. An
        # example is U+0085 in a text that was converted from EBCDIC.
        text = text.replace(max(others, key=text.count), "\n")
    # A page break before a row is no part of the first cell, which may begin with a quotation mark.
    return re.sub(f"(?m)^[{_OTHER_BREAKS}]+", "", text)


def unfold_lines(data: bytes, max_lines: int) -> bytes:
    """Join the *folded* lines of an iCalendar file: a line that begins with a space or tab
    continues the previous one. This works on bytes, because a fold may split a character.

    Each continuation leaves an empty line, so that all lines keep their numbers. Other files, and
    those with more than ``max_lines``, are returned unchanged.
    """
    if not _ICALENDAR.search(data) or max(data.count(b"\n"), data.count(b"\r")) > max_lines:
        return data
    lines: list[bytearray] = []
    last_filled = 0
    for line in data.splitlines():  # bytes are split only at CR and LF
        if lines and line.startswith((b" ", b"\t")):
            lines[last_filled] += line[1:]
            lines.append(bytearray())
            continue
        if line:
            last_filled = len(lines)
        lines.append(bytearray(line))
    return b"\n".join(lines)
