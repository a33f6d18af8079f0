"""Guesses the legacy code page of a text that is not Unicode."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

_MAX_OFFERS: Final = 3


def doubt_encoding(data: bytes, pages: list[str], warn: Callable[..., None]) -> None:
    """Warn of the first word that another of the code ``pages`` spells differently."""
    text = data.decode(pages[0])
    for rival in (it for it in pages if data.decode(it, "replace") != text):
        for word in re.finditer(rb"[^\s,;]+", data):
            own, other = (word[0].decode(it, "replace") for it in (pages[0], rival))
            if own != other and "\ufffd" not in other:
                cause = f'the encoding is guessed as {pages[0]}, which gives "{own[:40]}"'
                question = f"{_other_spellings(word[0], pages)}; if the guess is right"
                warn(cause, question, data.count(b"\n", 0, word.start()) + 1, encoding=pages[0])
                return


def _other_spellings(word: bytes, pages: list[str]) -> str:
    """Offers the spellings of the next few code pages, as the second guess may be wrong too."""
    guess = word.decode(pages[0], "replace")
    offers: dict[str, str] = {}
    for page in pages:
        spelling = word.decode(page, "replace")
        if spelling != guess and "\ufffd" not in spelling and len(offers) < _MAX_OFFERS:
            offers.setdefault(spelling, f'for "{spelling[:40]}", set encoding = "{page}"')
    return "; ".join(offers.values())


_LATIN: Final = ("cp1252", "cp1250", "cp1254", "mac_roman")
"""Code pages of languages in Latin letters; the first one, of Western Europe, is the commonest."""
_FOREIGN: Final = re.compile(rb"[\x80-\xff]+")


def guessed_pages(data: bytes) -> list[str]:
    """The legacy code pages that may fit a text, the most likely one first.

    Statistical detection is unreliable on short files, and a multi-byte guess may swallow a
    separator. Latin code pages are therefore preferred when most non-ASCII bytes are isolated.
    """
    from charset_normalizer import from_bytes

    lengths = [len(found[0]) for found in _FOREIGN.finditer(data)]
    if 4 * lengths.count(1) >= 3 * len(lengths):
        # Mac Roman has its small accented letters below 0xA0, where the others have punctuation.
        low, high = (len(re.findall(it, data)) for it in (rb"[\x80-\x9f]", rb"[\xc0-\xff]"))
        pages = [it for it in _LATIN if it != "mac_roman" or low >= high]
        latin = from_bytes(data, cp_isolation=pages)
        best = latin.best()
        if best is not None and not best.coherence:  # no language was detected
            best = next((one for one in latin if _LATIN[0] in one.could_be_from_charset), best)
        if best is not None:
            return sorted(pages, key=lambda it: data.decode(it, "replace") != str(best))
    return [it.encoding for it in from_bytes(data)]
