"""Recognises abbreviations of scales (thousand, million, …) whose local meaning is not the English.

"Rp 5 M" is five billion rupiah, and not five million. The readers of amounts use this module to
warn of such texts. The local words come from the CLDR, Unicode's database of locales.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final, NamedTuple

from scenarios.files.decoding.sheets import words
from scenarios.files.locales.cldr import Codes, compact_scales, countries_of, currency_signs
from scenarios.files.quantities.money_words import CURRENCY_WORDS, SCALES
from scenarios.values.money import CURRENCIES


class LocalMeaning(NamedTuple):
    """An abbreviation, and the scale that it stands for in one country."""

    abbreviation: str
    scale: int


CHILEAN_THOUSANDS: Final = LocalMeaning("M$", 1000)
"""Chile writes M$ for thousands of pesos and MM$ for millions, which the CLDR doesn't record."""
_LARGE_MARKETS: Final = frozenset(("BR", "DE", "ES", "FR", "ID", "IT", "NL", "PL", "SE", "TR"))
"""The countries whose words for scales are recognised in titles, whatever the currencies are."""


@lru_cache(maxsize=256)
def local_scale_meaning(text: str, code: str) -> LocalMeaning | None:
    """The other meaning, if any, of an English abbreviation of a scale beside a local sign.
    In Indonesia, for example, the M of "Rp M" is a billion."""
    if code == "CLP" and re.search(r"(?i)(?<![a-z])m ?\$", text):
        return CHILEAN_THOUSANDS
    written = words(text).split()
    if code not in CURRENCIES or CURRENCY_WORDS.keys() & written:
        return None  # an international code or sign goes with English abbreviations
    for word in written:
        if word not in SCALES or len(word) > 2:
            continue
        local_signs = {words(sign) for sign in currency_signs(code)} - {word}
        scales = compact_scales(frozenset([code])).get(word)
        if scales and SCALES[word] not in scales and local_signs.intersection(written):
            return LocalMeaning(word.upper(), min(scales))
    return None


def names_scale(title: str, codes: Codes) -> bool:
    """Whether a title seems to name a scale in a local language, or that of a large market."""
    local = compact_scales(countries_of(codes) | _LARGE_MARKETS)
    # Match by stem, because titles inflect the words: "mil" becomes "milhares". Short words are too
    # ambiguous to serve as stems.
    stems = ("mil", "migl", *({word[:4] for word in local if len(word) > 4} - {"bill", "bili"}))
    return any(
        word.startswith(stems) or (len(word) > 2 and word in local) for word in words(title).split()
    )
