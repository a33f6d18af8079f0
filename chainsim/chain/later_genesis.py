"""Notices when a stored genesis may come from a later release, and not from tampering.

Decoding drops the fields that this release doesn't know. The hash covers all fields, so such a
genesis seems to begin another chain, although nothing is wrong with it. Code that finds a wrong
hash in a stored genesis therefore appends a hint from this module to its error message.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec

from chainsim._version import __version__
from chainsim.support.text.json_input import decode_json, with_plain_integers
from nodes.ledger.genesis import Genesis
from scenarios.errors import escape_unprintable, join
from scenarios.support.short_lists import join_capped
from scenarios.support.unicode_files import read_unicode


def later_release_hint(subject: str, text: bytes | str, kind: type[Any] = Genesis) -> str:
    """A hint to append to an error if the JSON ``text`` has fields that the struct ``kind`` lacks.

    The hint begins with "; " and calls the text ``subject``; it is empty if all fields are known.
    Raises ``ValueError`` if the text can't be decoded as ``kind``.
    """
    stored, decoded = decode_json(text, object), decode_json(text, kind)
    fields = list(dict.fromkeys(_unknown_fields(stored, decoded, "")))
    if not fields:
        return ""
    return (
        f"; {subject} has fields that chainsim {__version__} doesn't know "
        f"({escape_unprintable(join_capped(fields))}), so it may need a later release"
    )


def hint_for_files(*paths: Path, kind: type[Any] = Genesis) -> str:
    """The ``later_release_hint`` of the first file that has one."""
    for path in paths:
        try:
            hint = later_release_hint(str(path), with_plain_integers(read_unicode(path)), kind)
        except OSError, ValueError:
            continue  # The caller's own message stands without a hint.
        if hint:
            return hint
    return ""


def _unknown_fields(stored: object, decoded: object, path: str) -> Iterator[str]:
    """Yield the paths, without indexes, of the keys in ``stored`` that decoding has dropped."""
    if isinstance(stored, list) and isinstance(decoded, tuple | list):
        for stored_item, decoded_item in zip(stored, decoded, strict=False):
            yield from _unknown_fields(stored_item, decoded_item, path)
    elif isinstance(stored, dict) and isinstance(decoded, msgspec.Struct):
        values = msgspec.structs.astuple(decoded)
        known = dict(zip(decoded.__struct_encode_fields__, values, strict=True))
        for key, value in stored.items():
            if key in known:
                yield from _unknown_fields(value, known[key], join(path, key))
            elif key != decoded.__struct_config__.tag_field:
                yield join(path, key)
