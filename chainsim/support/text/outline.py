"""Abbreviates a JSON value for display, giving up its deepest parts first."""

from typing import Final

from msgspec import json

from chainsim.support.text.quantities import plural

MAX_DEPTH: Final = 4
WORD_LENGTH: Final = 24


def abbreviate_json(value: object, length: int) -> str:
    """Format ``value`` in at most ``length`` characters, as in ``{view: 3, votes: [4 items]}``."""
    for depth in range(MAX_DEPTH, 1, -1):
        if len(text := _format_to_depth(value, depth)) <= length:
            return text
    return cut(_format_to_depth(value, 1), length)


def cut(text: str, length: int) -> str:
    """Shorten ``text`` to ``length`` characters, ending in an ellipsis."""
    return text if len(text) <= length else text[: length - 1] + "…"


def _format_to_depth(value: object, depth: int) -> str:
    """Format ``depth`` levels of ``value``; deeper objects become ``{…}``, and lists a count."""
    if value and isinstance(value, dict):
        fields = (f"{key}: {_format_to_depth(item, depth - 1)}" for key, item in value.items())
        return f"{{{', '.join(fields) if depth else '…'}}}"
    if value and isinstance(value, list):
        items = (_format_to_depth(item, depth - 1) for item in value)
        return f"[{', '.join(items) if depth else plural(len(value), 'item')}]"
    is_word = value and isinstance(value, str)
    return cut(str(value) if is_word else json.encode(value).decode(), WORD_LENGTH)
