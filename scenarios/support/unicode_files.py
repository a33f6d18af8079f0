"""Reads users' files in any encoding of Unicode. PowerShell 5, for one, redirects to UTF-16."""

from io import BytesIO, TextIOWrapper
from pathlib import Path
from typing import Final

_MARKS: Final = (
    (b"\xef\xbb\xbf", "utf-8-sig"),
    (b"\xff\xfe\x00\x00", "utf-32"),
    (b"\x00\x00\xfe\xff", "utf-32"),
    (b"\xff\xfe", "utf-16"),
    (b"\xfe\xff", "utf-16"),
)
"""Byte-order marks."""


def encoding_from_bom(data: bytes) -> str:
    """The encoding that a byte-order mark names; "" if there is none."""
    return next((name for mark, name in _MARKS if data.startswith(mark)), "")


def by_zeros(data: bytes) -> str:
    """Detect UTF-16 without a byte-order mark from its zero bytes; "" for other text."""
    # In mostly ASCII text, UTF-16 makes every second byte zero; more than a third will do.
    if data[:1000].count(b"\x00") * 3 <= len(data[:1000]):
        return ""
    return "utf-16-be" if data[:1] == b"\x00" else "utf-16-le"


def unicode_encoding(data: bytes) -> str:
    """UTF-16 or UTF-32 if the first bytes indicate it, and otherwise UTF-8."""
    return encoding_from_bom(data) or by_zeros(data) or "utf-8"


def read_unicode(path: Path) -> str:
    """The text of a file, with universal newlines. Raises ``OSError`` and ``UnicodeError``."""
    data = path.read_bytes()
    return TextIOWrapper(BytesIO(data), unicode_encoding(data)).read()
