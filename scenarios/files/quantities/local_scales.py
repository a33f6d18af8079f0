"""Recognises abbreviations of scales (thousand, million, …) whose local meaning is not the English.

"Rp 5 M" is five billion rupiah, and not five million. The readers of amounts use this module to
doubt such texts. The local words come from the CLDR, Unicode's database of locales.
"""

import re
from functools import lru_cache
from typing import Final, NamedTuple

from scenarios.files.decoding.sheets import words
from scenarios.files.locales.cldr import Codes, compact_scales, currency_signs
from scenarios.files.quantities.money_words import CURRENCY_WORDS, SCALES
from scenarios.values.money import CURRENCIES


class LocalMeaning(NamedTuple):
    """An abbreviation, and the scale that it stands for in one country."""

    abbreviation: str
    scale: int


CHILEAN_THOUSANDS: Final = LocalMeaning("M$", 1000)
"""Chile writes M$ for thousands of pesos and MM$ for millions, which the CLDR doesn't record."""
_SCALE_WORD: Final = re.compile(
    r"(ma)?[mb]il(l?[ijhy]+[aeoóõ]\w*|l[oóa][nr]\w*)|mil(|es|ers?|le|a|s)|migliaia|mi[ilo]|mijë"
    r"|tausend\w*|tus[ei]n\w*|þúsund\w*|tuha[nt]\w*|duizend\w*|tys(i\w*)?|tis(íc\w*)?|ezer\w*"
    r"|hiljad\w*|ribu(an)?|juta(an)?|(ma)?elfu|libo\w*|trieu|nghin|tsd|mln|mld|mrd"
    r"|[kmt](kr|eur|usd|gbp|chf|sek|nok|dkk|pln|czk)"
)
"""Matches the words for thousands, millions and billions in Latin letters, with their endings. A
title in another alphabet is doubted anyway."""
_SCALE_PHRASE: Final = re.compile(
    r"(?i)(?<!\d)(?<!\d[ ,.':])000(?!\d)|[/*]\s?1[ ,.']?000|\b1:1000|\b10\^\d|\bbin( tl| try|$)"
)
"""Matches a scale in digits, as in "'000,000" or "1:1000", and Turkish "bin" unless in a name."""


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
    """Whether a title seems to name a scale, in the language of a currency's country or another."""
    if _SCALE_PHRASE.search(title):
        return True
    local = compact_scales(codes)
    written = [word for word in words(title).split() if word not in ("in", "of")]
    for index, word in enumerate(written):
        is_scale = SCALES.get(word, 1) >= 1000
        if _SCALE_WORD.fullmatch(word) or (len(word) > 2 and (is_scale or word in local)):
            return True
        # A short word such as "k" or "mn" is a scale only beside a currency, as in "PKR k".
        beside = written[max(0, index - 1) : index + 2]
        if is_scale and any(name in CURRENCY_WORDS or name.upper() in codes for name in beside):
            return True
    return False
