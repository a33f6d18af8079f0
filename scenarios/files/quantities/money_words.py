"""Parses the currency and *scale* (multiplier) in a text such as "Rs. in million" or "EURm".

The text may come from a scenario, a cell, a header or a title. ``with_codes`` replaces currency
signs while the text still has its punctuation, and ``unit_of`` reads the resulting words.
``titles`` searches whole sentences for units.

A *sign* is a currency's symbol or abbreviation, such as "kr". Its *users* are the currencies that
it may mean, here SEK, NOK and DKK. ``codes`` are the scenario's currencies.

Many regular expressions below match not a title's text but its *letters*: one letter for the class
of each word, as listed in ``_word_class``. "Rs in million" becomes "CiS": currency, "in", scale.
"""

import re
import unicodedata
from collections.abc import Iterator
from functools import lru_cache
from typing import Final

import msgspec

from scenarios.files.decoding.extent import CURRENCY_SIGNS
from scenarios.files.decoding.sheets import SheetRow, words
from scenarios.files.locales.cldr import (
    CUSTOMARY,
    Codes,
    compact_scales,
    currencies_with_sign,
    currency_signs,
)
from scenarios.values.commodity_units import unit_named
from scenarios.values.money import CURRENCIES

MINOR: Final = 0
"""A scale marker for amounts that are in the currency's minor unit."""

_SCALE_WORDS: Final = {
    MINOR: "minor paisa paise cent cents pence fils",
    1: "ones major",
    100: "hundreds",
    10**3: "thousand thousands k 000 000s tsd tausend milliers",
    10**5: "lakh lakhs lac lacs",
    10**6: "million millions m mm mn mln mio mill millionen millones milioni",
    10**7: "crore crores cr",
    10**9: "billion billions b bn bln mrd mld milliard milliards milliarden",
    10**12: "trillion trillions tn trn",
}
SCALES: Final = {word: scale for scale, names in _SCALE_WORDS.items() for word in names.split()}
_COMPOUND: Final = re.compile(
    r"10+ \w+|000 000s?|hundreds \w{4,}|(lakh|lac)s? cr\w*"
    r"|(thousand|000)s? (cr\w*|mn|[mb]illions?)"
)
"""Matches the neighbouring scales that multiply, such as "100 million" and "lakh crore"."""

_RUPEES: Final = ("PKR", "INR", "LKR", "NPR", "MUR")
_DOLLARS: Final = ("USD", "CAD", "AUD", "NZD", "SGD", "HKD")
CURRENCY_WORDS: Final[dict[str, tuple[str, ...]]] = {
    **{code.lower(): (code,) for code in CURRENCIES if code not in ("ALL", "TOP")},  # also words
    **dict.fromkeys(("rs", "rupee", "rupees"), _RUPEES),
    **dict.fromkeys(("$", "dollar", "dollars"), _DOLLARS),
    **dict.fromkeys(("€", "euro", "euros"), ("EUR",)),
    **dict.fromkeys(("£", "sterling"), ("GBP",)),
    "₹": ("INR",),
    "฿": ("THB",),
    "৳": ("BDT",),
    "֏": ("AMD",),
    "៛": ("KHR",),
    "\u060b": ("AFN",),
    "¥": ("JPY", "CNY"),
    "yen": ("JPY",),
}
"""The currencies that a word may mean in any scenario, the usual one first. Further signs come
from the Unicode CLDR, for the scenario's own currencies."""
_SHARED: Final = ("rs", "rupee", "rupees", "$", "dollar", "dollars", "£", "¥")
"""The words in ``CURRENCY_WORDS`` that may also mean currencies which are not listed there."""
USUAL_CURRENCIES: Final = frozenset(code for word in _SHARED for code in CURRENCY_WORDS[word])
"""The currencies that a shared sign means if the scenario has others that use it too."""

_COMMON: Final = ("pkr", "usd", "eur", "gbp", "chf", "jpy", "inr", "aed", "sek", "nok", "dkk", "rs")
_JOINED: Final = {
    **{
        f"{code}{suffix}": (code, suffix)
        for code in _COMMON
        for suffix in ("m", "mn", "mm", "bn", "k", "000")
    },
    **{f"{prefix}{code}": (code, prefix) for code in _COMMON[:-1] for prefix in ("m", "k")},
    "teur": ("eur", "k"),
    "us": ("usd",),
}
"""Splits words that join a currency and a scale, such as EURm and MEUR."""

MONEY: Final = frozenset((*SCALES, *CURRENCY_WORDS, *_JOINED, "in", "of", "en", "pak", "units"))
"""The words that may be part of an amount's unit."""


class MoneyUnit(msgspec.Struct, frozen=True):
    """The scale and currency of amounts, as stated by a cell, header, title or option."""

    scale: int | None = None
    currency: tuple[str, ...] = ()
    """The currencies that the text may mean; empty if it names none."""


@lru_cache(maxsize=256)
def unit_of(text: str, codes: Codes = frozenset()) -> MoneyUnit:
    """Parse a unit such as "Rs. in million", which may have the signs of the currencies ``codes``.
    Raises ``ValueError`` with the cause."""
    parts = [part for token in words(text).split() for part in _JOINED.get(token, (token,))]
    needs_signs = any(part in _SHARED or part not in MONEY for part in parts)
    signs = _currencies_by_sign(codes) if needs_signs else {}
    # A sign may have several words, as "R$" and "F CFA" do.
    longest_first = sorted(signs, key=len, reverse=True)
    pattern = "".join(rf"{re.escape(sign)}(?!\S)|" for sign in longest_first) + r"\S+"
    named = re.findall(pattern, " ".join(parts))
    currency: tuple[str, ...] = ()
    scales: list[int] = []
    previous = ""
    for word in (token for token in named if token != "of"):
        if word in SCALES or re.fullmatch("10{1,12}", word):
            scale = SCALES[word] if word in SCALES else int(word)
            if scale != MINOR and _COMPOUND.fullmatch(f"{previous} {word}"):
                scale *= scales.pop()
            elif word == previous:
                raise ValueError(f'"{text}" names two scales')
            scales.append(scale)
        elif meant := (*CURRENCY_WORDS.get(word, ()), *signs.get(word, ())):
            currency = tuple(code for code in currency or meant if code in meant)
            if not currency:
                raise ValueError(f'"{text}" names two currencies')
        elif word not in MONEY:
            raise ValueError(f'unknown unit "{word}"')
        previous = word
    # A header may say its scale twice, as in "Amount in millions ($m)".
    distinct = set(scales) - {1} or set(scales)
    if len(distinct) > 1:
        raise ValueError(f'"{text}" names two scales')
    return MoneyUnit(min(distinct, default=None), currency)


@lru_cache(maxsize=8)
def _currencies_by_sign(codes: Codes) -> dict[str, list[str]]:
    """The currencies among ``codes`` that use each sign, beyond those in ``CURRENCY_WORDS``."""
    users: dict[str, list[str]] = {}
    for code in sorted(codes):
        for sign in {words(text) for text in currency_signs(code)} - {""}:
            is_free = sign in _SHARED or sign not in MONEY
            if is_free and code not in CURRENCY_WORDS.get(sign, ()):
                users.setdefault(sign, []).append(code)
    # Prefer official signs to customary ones: C$ is the córdoba, not the Canadian
    # dollar.
    for sign, sharing in users.items():
        official = [
            code for code in sharing if sign not in map(words, CUSTOMARY.get(code, "").split())
        ]
        users[sign] = official or sharing
    return users


def is_unit(text: str, codes: Codes = frozenset()) -> bool:
    """Whether a text is a unit, and nothing else."""
    try:
        return unit_of(text, codes) != MoneyUnit() or words(text) == "units"
    except ValueError:
        return False


_SIGN: Final = re.compile(
    rf"(?P<symbol>(?<![^\W_])(?:[A-Za-z]{{1,3}}[{CURRENCY_SIGNS}]|[A-Z]/\.?)|[{CURRENCY_SIGNS}])"
    rf"|[^\s\d()\[\],:;_/'\u2019{CURRENCY_SIGNS}-]+"
)
"""Matches what may be a sign: a symbol with the letters before it, or any word."""
_BRACKETED_WORD: Final = re.compile(r"[^\s\d()\[\],'\u2019]+(?=[^(\[]*[)\]])")


def _signs(text: str, codes: Codes, *, is_title: bool) -> Iterator[tuple[re.Match[str], list[str]]]:
    """Yield each sign in a text that ``CURRENCY_WORDS`` lacks, with the currencies that use it."""
    all_words = words(text).split()
    has_currency = "C" in _classify_words(text)[1]
    for match in _SIGN.finditer(text):
        sign, key = match[0], words(match[0])
        before, after = text[: match.start()], text[match.end() :]
        is_known = MONEY.issuperset(key.split())
        users: list[str] = []
        if "/" in sign:
            # "S/ IVA" (without tax) and "B/F" (brought forward) are abbreviations.
            if not after.lstrip()[:1].isalpha() or words(after).split()[0] in MONEY:
                users = currencies_with_sign(sign)
        elif match["symbol"] and not is_known:  # such as "R$"
            users = _currencies_by_sign(codes).get(key) or currencies_with_sign(sign)
            if is_title and not users:
                users = _currencies_by_sign(frozenset(CURRENCIES)).get(key, [])
        elif has_currency or not _is_place_of_unit(before, sign, after, is_title=is_title):
            continue
        elif len(key) == 1 and key in SCALES and sum(word in SCALES for word in all_words) > 1:
            users = [code for code in sorted(codes) if key.upper() in currency_signs(code)]  # K'000
        elif not is_known and not (is_title and key in _ALSO_WORDS):  # a plain word, such as "kr"
            users = _currencies_by_sign(codes).get(key, [])
            if is_title and not users and len(key) > 1 and not SCALES.keys().isdisjoint(all_words):
                users = currencies_with_sign(sign)
            is_short_unit = len(key) < 3 and before.endswith("(") and after.startswith(" in ")
            if is_title and not users and is_short_unit:  # "(R in millions)" in another market
                users = _currencies_by_sign(frozenset(CURRENCIES)).get(key, [])
        if users:
            yield match, users


def _is_place_of_unit(before: str, word: str, after: str, *, is_title: bool) -> bool:
    """Whether a word stands where a unit does. Elsewhere, "R" or "kr" may mean anything."""
    earlier, later = words(before).split(), words(after).removeprefix("in ").split()
    is_introduced = not before.rstrip()[-1:].isalnum() or earlier[-1] in (*_LEADS, "of", *SCALES)
    if later and later[0] in SCALES:
        # The letter of "Series K (in millions)" belongs to the name before it.
        is_apart = re.match(r"\s*([(,:-]|in )", after)
        return is_introduced or len(word) > 1 or not (is_title and is_apart)
    if is_title:
        ends_phrase = not after.lstrip()[:1].isalnum()
        has_scale = not SCALES.keys().isdisjoint((*earlier, *later))
        return is_introduced and ends_phrase and (len(word) > 1 or has_scale)
    is_last = bool(earlier) and not after and len(word.rstrip(".")) > 1
    return is_last or bool(_BRACKETED_WORD.match(word + after))


@lru_cache(maxsize=256)
def with_codes(text: str, codes: Codes, *, is_title: bool = False) -> str:
    """A text with currency codes in place of the local signs that fit only one currency."""
    for sign, users in reversed(list(_signs(text, codes, is_title=is_title))):
        if len(users) == 1:
            text = f"{text[: sign.start()]} {users[0]} {text[sign.end() :]}"
    return text


_SPELLINGS: Final = {
    **{f"{scale}kr": "kr" for scale in ("", "t", "k", "m", "mn", "md", "mdr", "mio", "mrd")},
    "fr": "franc", "cfa": "franc", "руб": "rubles",  # noqa: RUF001
}  # fmt: skip
"""Words in headers that hint at several currencies, with the word by which the CLDR knows them."""
_ALSO_WORDS: Final = ("db", "dt", "gold", "mark", "real", "silver", "unit", "won")
"""Signs and names of currencies that a header more often uses in another sense, such as debit."""


@lru_cache(maxsize=32)
def local_sign(header: str, codes: Codes) -> tuple[str, tuple[str, ...]]:
    """Find a currency sign in a header that is not among the common words of ``MONEY``.

    Return the sign and its users among ``codes``, or else among all currencies; ("", ()) if none.
    """
    bracketed = words(" ".join(_BRACKETED_WORD.findall(header))).split()
    unknown = [word for word in words(header).split() if word not in MONEY]
    for word in unknown:
        sign = _SPELLINGS.get(word, word)
        is_in_place = word in bracketed or sign == "kr" or not word.isalnum()
        is_last = word == unknown[-1] != unknown[0] and len(word) > 1
        if sign in _ALSO_WORDS or not (is_in_place or is_last):
            continue
        users = _currencies_by_sign(codes).get(sign)
        # Loading all currencies' signs is slow, and almost any single letter would match one.
        if not users and not re.fullmatch("[a-qs-z%#]", sign) and (is_in_place or len(sign) <= 3):
            users = _currencies_by_sign(frozenset(CURRENCIES)).get(sign)
        if users:
            return "kr" if sign == "kr" else word, tuple(users)
    return "", ()


class Titles(msgspec.Struct):
    """The units in a table's titles and notes, each with the row that names it."""

    scales: dict[int, SheetRow] = {}
    currencies: dict[tuple[str, ...], SheetRow] = {}
    unclear: SheetRow | None = None
    """A title row that names a scale, such as millions, which may not apply to the table."""
    multiple: SheetRow | None = None
    """A row whose scale follows a possible factor, as in "tens of millions"."""
    unknown: SheetRow | None = None
    """A row that gives the amounts an unknown unit, such as "in millions of pesos"."""
    unreadable: SheetRow | None = None
    """A row in another alphabet, or with unknown words where a unit usually stands."""
    mentioned: dict[tuple[str, ...], SheetRow] = {}
    """Currencies that a title mentions without saying that the table's amounts are in them."""


_MAX_SEARCHED: Final = 500
"""The characters of a title that are searched for signs, which takes quadratic time."""
_TOKEN: Final = re.compile(rf"\d+(?:[.,/'-]\d+)*s?|[^\W\d_]+|[(){CURRENCY_SIGNS}]")
_DATE: Final = re.compile(
    r"(?i)\b\d{1,4}[./-]\d\d?[./-]\d{2,4}\b|\b(?:19|20)\d\d$"
    r"|\b\d\d?(?:st|nd|rd|th)?[ .-]*(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)"
)
_CAPTION: Final = re.compile(r"(?i)^\W*(?:table|annex|appendix|exhibit)\s+\d\d?(?:\.\d+)*\b")
"""Matches the number of a table, which is no figure: the "EUR" of "Table 2 EUR" is the table's."""
_THOUSANDS: Final = re.compile(r"(?i)(\b(?:in|x) ?(?:\S{1,3} )?)1((?:[ ,.']?000)+)(?!\d)")
_OTHER_UNIT: Final = re.compile(r"[Ss]ow|ai[ow]")
"""Matches the letters of a phrase with an unknown unit, such as "in millions of pesos"."""
_UNKNOWN_SCALE: Final = re.compile(
    r"^\(w\)$|\((?=[Cio]*w)[wCio]{2,}\)|iwo?C|iC?w$|^w{1,2}o?C$|^Cw$"
)
"""Matches unknown words where a unit stands, as in "(dalam jutaan)", "in tkr" or "EUR tys."."""
_MULTIPLE: Final = re.compile(r"(?:[i(]C?w{1,2}o?|^wo|No)S")
"""Matches a scale after a possible factor, as in "in tens of millions"."""
_AMOUNTS: Final = ("amounts", "figures", "values", "beträge", "montants")
_FILLERS: Final = ("are", "stated", "expressed", "shown", "us", "pak", "pakistani")
_NO_UNITS: Final = ("face", "nominal", "par", "brackets", "parentheses", "bold", "the", "this")
_LEADS: Final = ("in", "en", "x", "currency", "ccy", "unit", "units", "währung", "devise")


@lru_cache(maxsize=8)
def titles(rows: tuple[SheetRow, ...], codes: Codes = frozenset()) -> Titles:
    """Find the units that titles and notes give for a whole table.

    A unit next to a figure, as in "Target (Rs million): 500", belongs to that figure only.
    """
    units = Titles()
    for row in rows:
        text = unicodedata.normalize("NFKC", row.text)
        text = with_codes(text[:_MAX_SEARCHED], codes, is_title=True) + text[_MAX_SEARCHED:]
        for _, sharing in _signs(text[:_MAX_SEARCHED], codes, is_title=True):
            units.currencies.setdefault(tuple(sharing), row)
        tokens, letters = _classify_words(text)
        # "US$" must not mean one of the scenario's other dollars, but ``tokens`` omit the "US".
        candidates = frozenset() if re.search(r"(?i)\bu\.?s\b|\bpak", text) else codes
        if _MULTIPLE.search(letters):
            units.multiple = row
        # A figure beside a scale may be a factor ("in 100 million") or a footnote's number.
        if re.search(r"[i(]C?[Nn]S|ioC?N|iC?[Ss]C?\)?n|\?", letters):
            units.unclear = row
            continue
        if _UNKNOWN_SCALE.search(letters) or any(char.isalpha() and char > "\xff" for char in text):
            units.unreadable = units.unreadable or row
        if _OTHER_UNIT.search(letters):
            units.unknown = row
        _add_stated_units(units, row, tokens, letters, candidates)
    return units


def _add_stated_units(
    units: Titles, row: SheetRow, tokens: list[str], letters: str, codes: Codes
) -> None:
    """Add the currencies and scales that one title or note names to ``units``. ``tokens`` and
    ``letters`` are the row's text, as ``_classify_words`` returns it."""
    # Blank out each figure with its own unit. Then look for the phrases that state the table's
    # unit: "Rs in million", "millions of EUR", "in millions", "(millions)", "in EUR", or one
    # word.
    letters = re.sub(r"[(CiSso)]*[Nn][Ss]*o?C?", lambda match: "w" * len(match[0]), letters)
    phrases = (
        r"C+[i(]*[Ss]+|[Ss]+[oi]?C+|i[Ss]+(?![so]?C)|\(S+\)|^S+$|(?<=[i(])C+(?![i(]*[Ss])|^C+$"
    )
    for phrase in re.finditer(phrases, letters):
        named = zip(tokens[phrase.start() : phrase.end()], phrase[0], strict=True)
        unit_words = " ".join(token.lower() for token, kind in named if kind in "CSs")
        try:
            unit = unit_of(unit_words, codes)
        except ValueError:
            units.unclear = row
            continue
        if unit.scale is not None:
            units.scales.setdefault(unit.scale, row)
        if unit.currency:
            units.currencies.setdefault(unit.currency, row)
    # A currency or scale outside those phrases may or may not apply to the table.
    rest = re.sub(phrases, lambda match: "w" * len(match[0]), letters)
    for token, letter in zip(tokens, rest, strict=True):
        if letter == "C":
            units.mentioned.setdefault(CURRENCY_WORDS[token.lower()], row)
        elif letter == "S":
            units.unclear = row


def suggested_scale(text: str, default: str) -> str:
    """The scale to suggest to the user for an unclear text, with any factor, as in "100 million".
    Return "?" if the factor isn't understood, and ``default`` if the text names no scale."""
    tokens, letters = _classify_words(text)
    phrase = re.search(r"(?:[Nn]o?C?)*S(?:o?S)*(?:C?i?N)?|[Nn]s|ioC?N[Ss]*", letters)
    if phrase is None:
        return default
    named = (tokens[n].lower() for n in range(*phrase.span()) if letters[n] in "NnSs")
    scale = re.sub(r"^1 |[.,'](?=000)|(?<=0)s", "", " ".join(named))
    has_unknown_factor = phrase[0][0] == "S" and _MULTIPLE.search(letters)
    return scale if is_unit(scale) and not has_unknown_factor else "?"


def header_scale(header: str, codes: Codes) -> str:
    """The scale to suggest for a header in a local language: "million" for "Saldo (mnkr)".
    Return "?" if the header names no scale, or if its word has several meanings."""
    bracketed = " ".join(re.findall(r"[(\[](.*?)[)\]]", header))
    unit = words(bracketed).replace(" ", "")
    if unit_named(unit):  # "t" may be tonnes, thousands or trillions
        return "?"
    signs = {words(sign) for code in codes for sign in (code, *currency_signs(code))}
    bare = {unit, *map(unit.removesuffix, signs), *map(unit.removeprefix, signs)}
    local = compact_scales(codes)
    scales = {scale for word in bare for scale in local.get(word, ())}
    if not scales:
        return suggested_scale(header, "?")
    # "tn" is a thousand in Swedish, but a trillion in English.
    scales |= {SCALES[word] for word in bare if word in SCALES}
    if len(scales) > 1:
        return "?"
    return scale_word(scales.pop())


def scale_word(scale: int) -> str:
    """Spell a scale as the file option ``units`` expects it, such as "million" for 10**6."""
    return _SCALE_WORDS[scale].split()[0] if scale in _SCALE_WORDS else str(scale)


def _classify_words(text: str) -> tuple[list[str], str]:
    """Split a title into words; return them, and a string with the ``_word_class`` of each."""
    text = _THOUSANDS.sub(lambda match: match[1] + " 000" * match[2].count("000"), text)
    text = _CAPTION.sub("", text)
    written = (
        token for token in _TOKEN.findall(_DATE.sub(" the ", text)) if token.lower() not in _FILLERS
    )
    tokens = [part for token in written for part in _JOINED.get(token.lower(), (token,))]
    return tokens, "".join(map(_word_class, tokens))


def _word_class(token: str) -> str:
    """Classify a word of a title as one letter, for matching phrases by regular expressions.

    - C: a currency
    - S: a scale; s: a scale that is also an ordinary word; ?: an ambiguous scale
    - N: a figure; n: a single digit
    - i: a word that leads to a unit, such as "in"; o: "of"
    - a: a word like "amounts"; t: a word that is no unit; w: any other word
    """
    word = token.lower()
    if word in SCALES and word not in ("cent", "major", "ones", "b"):
        return "s" if word in ("m", "k", "mm", "cr", "mill", "minor", "fils", "lac") else "S"
    is_word = word.upper() in CURRENCIES and word not in _COMMON and not token.isupper()
    if word in CURRENCY_WORDS and not is_word:
        return "C"
    if word[0].isdigit():
        return "N" if len(word) > 1 else "n"
    for letter, members in (("i", _LEADS), ("a", _AMOUNTS), ("t", _NO_UNITS)):
        if word in members:
            return letter
    return {"of": "o", "de": "o", "d": "o", "mil": "?", "(": "(", ")": ")"}.get(word, "w")
