"""Decodes JSON files that may be damaged, with one exception type for every kind of damage."""

from __future__ import annotations

from typing import TypeVar

import msgspec

T = TypeVar("T")


def decode_json(data: bytes | str, kind: type[T]) -> T:
    """Decode ``data`` as ``kind``. Raises ``msgspec.DecodeError``, also for invalid UTF-8 and
    excessive nesting, for which msgspec raises built-in exceptions."""
    try:
        return msgspec.json.decode(data, type=kind)
    except UnicodeDecodeError:
        raise msgspec.DecodeError("JSON is not UTF-8 text") from None
    except RecursionError:
        raise msgspec.DecodeError("JSON is nested too deeply") from None
