"""Writes the key of a row in a contract's table as a text that sorts as the key does.

Equal keys have one text, so the text can't tell ``100`` from ``Decimal("100.00")``, or ``1`` from
``True``. The key's *spelling* does. If a key needs one, it follows the row's JSON in the state's
entry, where it can be read without the contract's code.
"""

import re
from datetime import date, datetime
from decimal import Decimal
from typing import Final

from consensus.support.decimals import decimal_context

type KeyPart = int | Decimal | str | date
type RowKey = KeyPart | tuple[KeyPart, ...]

_SEPARATOR: Final = "\x01"
"""Stands between the parts of a text or a spelling, and before a spelling. No JSON contains it."""
_ESCAPES: Final = {"\x00": "\x02a", "\x01": "\x02b", "\x02": "\x02c"}
"""Keeps every character of a text above the separator, and in its order."""
_ESCAPING: Final = str.maketrans(_ESCAPES)
_UNESCAPES: Final = {escape: character for character, escape in _ESCAPES.items()}
_DATE: Final = "d"
_NUMBER: Final = "n"
_TEXT: Final = "t"
"""The first letter of each part."""
_DIGITS: Final = 20
"""A number has at most this many digits before its decimal point, and as many after it."""
_OFFSET: Final = 5 * 10 ** (2 * _DIGITS)
"""Makes every scaled number positive, and gives all of them equally many digits."""
_EXACT: Final = decimal_context(4 * _DIGITS)
_TOO_LONG: Final = f"a key has at most {_DIGITS} digits on each side of the point"
_BOOLEANS: Final = {"False": False, "True": True}
_SURROGATE: Final = re.compile("[\ud800-\udfff]")


def key_text(key: RowKey) -> str:
    """Raises ``TypeError`` or ``ValueError`` for a value that can't be a key."""
    if not (isinstance(key, tuple) and key):
        return _part_text(key)
    text = _SEPARATOR.join(map(_part_text, key))
    return text if len(key) > 1 else text + _SEPARATOR  # (1,) is another key than 1.


def _part_text(part: object) -> str:
    if isinstance(part, str):
        return _TEXT + part.translate(_ESCAPING)
    if isinstance(part, int | Decimal):
        scaled = _EXACT.scaleb(Decimal(part), _DIGITS)
        if scaled.is_nan() or not -(10**_DIGITS) < part < 10**_DIGITS or scaled != int(scaled):
            raise ValueError(f"{_TOO_LONG}: {part}")
        return f"{_NUMBER}{int(scaled) + _OFFSET}"
    if isinstance(part, date) and not isinstance(part, datetime):
        return _DATE + part.isoformat()
    raise TypeError(f"a key is an int, a Decimal, a str, a date or a tuple of those, got {part!r}")


def spelling_of(key: RowKey) -> str:
    """The suffix of a row's JSON that lets its valid ``key`` read back unchanged; often empty.
    Raises ``TypeError`` or ``ValueError`` for a key that would still read back as another value."""
    parts = [_part_spelling(part) for part in (key if type(key) is tuple else (key,))]
    return _SEPARATOR + _SEPARATOR.join(parts) if any(parts) else ""


def _part_spelling(part: object) -> str:
    if type(part) is Decimal:
        if _EXACT.plus(part) != part:  # Its text was rounded, and is that of another number too.
            raise ValueError(f"{_TOO_LONG}: {part}")
        return _EXACT.to_sci_string(part)
    if type(part) is bool:
        return str(part)
    if type(part) is str and _SURROGATE.search(part):
        raise ValueError(f"the key {part!r} is not valid Unicode")
    if type(part) not in (int, str, date):
        plain = next(kind for kind in (int, Decimal, str, date, tuple) if isinstance(part, kind))
        raise TypeError(f"the key {part!r} would read back as a plain {plain.__name__}; use one")
    return ""


def row_json(entry: str) -> str:
    """The JSON of the row in an entry of the state."""
    return entry.partition(_SEPARATOR)[0]


def key_of(text: str, entry: str) -> RowKey:
    """The key of the state's ``entry`` under the ``text`` that ``key_text`` gave. Without a
    spelling, a whole number is an ``int``."""
    texts = text.removesuffix(_SEPARATOR).split(_SEPARATOR)
    spellings = entry.split(_SEPARATOR)[1:] or [""] * len(texts)
    parts = tuple(map(_part_of, texts, spellings))
    return parts if _SEPARATOR in text else parts[0]


def _part_of(text: str, spelling: str) -> KeyPart:
    if spelling:
        return _BOOLEANS[spelling] if spelling in _BOOLEANS else Decimal(spelling)
    if text.startswith(_TEXT):
        return re.sub("\x02.", lambda escape: _UNESCAPES.get(escape[0], escape[0]), text[1:])
    if text.startswith(_DATE):
        return date.fromisoformat(text[1:])
    number = _EXACT.normalize(_EXACT.scaleb(Decimal(int(text[1:]) - _OFFSET), -_DIGITS))
    return int(number) if number == int(number) else number
