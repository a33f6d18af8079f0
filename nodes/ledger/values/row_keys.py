"""Writes the key of a row in a contract's table as a text that sorts as the key does."""

import re
from decimal import Decimal
from typing import Final

from consensus.support.decimals import decimal_context

type KeyPart = int | Decimal | str
type RowKey = KeyPart | tuple[KeyPart, ...]

_SEPARATOR: Final = "\x01"
_ESCAPES: Final = {"\x00": "\x02a", "\x01": "\x02b", "\x02": "\x02c"}
"""Keeps every character of a text above the separator, and in its order."""
_ESCAPING: Final = str.maketrans(_ESCAPES)
_UNESCAPES: Final = {escape: character for character, escape in _ESCAPES.items()}
_NUMBER: Final = "n"
_TEXT: Final = "t"
"""The first letter of each part."""
_DIGITS: Final = 20
"""A number has at most this many digits before its decimal point, and as many after it."""
_OFFSET: Final = 5 * 10 ** (2 * _DIGITS)
"""Makes every scaled number positive, and gives all of them equally many digits."""
_EXACT: Final = decimal_context(4 * _DIGITS)


def key_text(key: RowKey) -> str:
    """Raises ``TypeError`` or ``ValueError`` for a value that can't be a key."""
    return _SEPARATOR.join(map(_part_text, key if isinstance(key, tuple) and key else (key,)))


def _part_text(part: object) -> str:
    if isinstance(part, str):
        return _TEXT + part.translate(_ESCAPING)
    if not isinstance(part, int | Decimal):
        raise TypeError(f"a key is an int, a Decimal, a str or a tuple of those, got {part!r}")
    scaled = _EXACT.scaleb(Decimal(part), _DIGITS)
    if scaled.is_nan() or not -(10**_DIGITS) < part < 10**_DIGITS or scaled != int(scaled):
        raise ValueError(f"a key has at most {_DIGITS} digits on each side of the point: {part}")
    return f"{_NUMBER}{int(scaled) + _OFFSET}"


def key_of(text: str) -> RowKey:
    """The inverse of ``key_text``. A whole number becomes an ``int``."""
    first, *others = map(_part_of, text.split(_SEPARATOR))
    return (first, *others) if others else first


def _part_of(text: str) -> KeyPart:
    if text.startswith(_TEXT):
        return re.sub("\x02.", lambda escape: _UNESCAPES.get(escape[0], escape[0]), text[1:])
    number = _EXACT.normalize(_EXACT.scaleb(Decimal(int(text[1:]) - _OFFSET), -_DIGITS))
    return int(number) if number == int(number) else number
