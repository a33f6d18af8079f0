"""Guesses the legacy code page, such as cp1252, of a data file that is not Unicode.

A wrong guess would misspell names, so the user gets a warning with the other possible spellings.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

_MAX_OFFERS: Final = 3
"""The maximum number of other spellings that the warning offers."""


def warn_of_guessed_encoding(data: bytes, pages: list[str], warn: Callable[..., None]) -> None:
    """Warn the user if the guessed code page, ``pages[0]``, may have misspelt a word.

    The warning quotes the first word that another of the ``pages`` decodes differently.
    """
    text = data.decode(pages[0])
    for rival in (page for page in pages if data.decode(page, "replace") != text):
        for word in re.finditer(rb"[^\s,;]+", data):
            guessed, other = (word[0].decode(page, "replace") for page in (pages[0], rival))
            if guessed != other and "\ufffd" not in other:
                cause = f'the encoding is guessed as {pages[0]}, which gives "{guessed[:40]}"'
                question = f"{_other_spellings_hint(word[0], pages)}; if the guess is right"
                warn(cause, question, data.count(b"\n", 0, word.start()) + 1, encoding=pages[0])
                return


def _other_spellings_hint(word: bytes, pages: list[str]) -> str:
    """Return the advice that lists how other code pages spell ``word``, and how to choose each."""
    guess = word.decode(pages[0], "replace")
    offers: dict[str, str] = {}
    for page in pages:
        spelling = word.decode(page, "replace")
        if spelling != guess and "\ufffd" not in spelling and len(offers) < _MAX_OFFERS:
            offers.setdefault(spelling, f'for "{spelling[:40]}", set encoding = "{page}"')
    return "; ".join(offers.values())


_LATIN: Final = ("cp1252", "cp1250", "cp1254", "mac_roman")
"""Code pages of languages in Latin letters; the first one, of Western Europe, is the commonest."""
_NON_ASCII: Final = re.compile(rb"[\x80-\xff]+")


def guess_code_pages(data: bytes) -> list[str]:
    """The legacy code pages that may fit a text, the most likely one first.

    Statistical detection is unreliable on short files, and a multi-byte guess may swallow a
    separator. Latin code pages are therefore preferred when most non-ASCII bytes are isolated.
    """
    from charset_normalizer import from_bytes

    lengths = [len(run[0]) for run in _NON_ASCII.finditer(data)]
    # At least three quarters of the runs of non-ASCII bytes are single bytes.
    if 4 * lengths.count(1) >= 3 * len(lengths):
        # Mac Roman has its small accented letters below 0xA0, where the others have punctuation.
        low, high = (
            len(re.findall(pattern, data)) for pattern in (rb"[\x80-\x9f]", rb"[\xc0-\xff]")
        )
        pages = [page for page in _LATIN if page != "mac_roman" or low >= high]
        latin = from_bytes(data, cp_isolation=pages)
        best = latin.best()
        if best is not None and not best.coherence:  # no language was detected
            best = next((fit for fit in latin if _LATIN[0] in fit.could_be_from_charset), best)
        if best is not None:
            return sorted(pages, key=lambda page: data.decode(page, "replace") != str(best))
    return [match.encoding for match in from_bytes(data)]
