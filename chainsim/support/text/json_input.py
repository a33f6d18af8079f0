"""Decodes JSON files that may be damaged, with one exception type for every kind of damage."""

import re
from decimal import Decimal
from typing import Final

import msgspec

_STRING_OR_NUMBER: Final = re.compile(r'"(?:[^"\\]++|\\.)*+"?|([0-9][0-9.eE+-]*+)')
"""Matches a number as group 1, or a whole string, so that digits in strings are skipped."""
_FLOAT: Final = re.compile(r"(0|[1-9][0-9]{0,30})(\.[0-9]{1,30})?([eE][+-]?[0-9]{1,2})?")
"""Matches a valid JSON number that is short enough to convert to an integer cheaply."""


def with_plain_integers(text: str) -> str:
    """Rewrites whole numbers in a JSON text as integers. Many JSON libraries write them as ``1.0``
    or ``1e+17``."""

    def plain(match: re.Match[str]) -> str:
        if match[1] and _FLOAT.fullmatch(match[1]):
            number = Decimal(match[1])
            if number == int(number):
                return str(int(number))
        return match[0]

    return _STRING_OR_NUMBER.sub(plain, text)


def decode_json[T](data: bytes | str, kind: type[T]) -> T:
    """Decode ``data`` as ``kind``. Raises ``msgspec.DecodeError``, also for invalid UTF-8 and
    excessive nesting, for which msgspec raises built-in exceptions."""
    try:
        return msgspec.json.decode(data, type=kind)
    except UnicodeDecodeError:
        raise msgspec.DecodeError("JSON is not UTF-8 text") from None
    except RecursionError:
        raise msgspec.DecodeError("JSON is nested too deeply") from None
