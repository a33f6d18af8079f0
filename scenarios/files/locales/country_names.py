"""Finds the ISO 3166 code of a country that a file gives by a code or a name.

The first of these rules that applies decides:

1. A usual abbreviation such as "U.K." gives its country.
2. A code in capitals or in small letters gives its country, also with punctuation, as in "(DE)".
   That is a guess, so callers tell the user about it (``is_punctuated_code``).
3. A name is looked up with its accents, and then without them. It gives its country, unless the
   same name means another country in some language.
4. A code in mixed case, such as "Pak.", gives its country unless it is also another country's name.
   So "Áo" is Austria (in Vietnamese), "AO" and "ao" are Angola, and "Ao" is ambiguous.

A *mark* for "no data", such as "S/D" or "n.c.", gives no country, although plain "NC" is New
Caledonia. Numeric codes are not read, because they look like dialling codes: 233 is Estonia in ISO
3166, and Ghana on the telephone.

The names are the English short names of ISO 3166, and those of the Unicode CLDR.

A file with a mark or an ambiguous text is refused until an option such as
``names = { "S/D" = "unknown" }`` translates it.
"""

import re
import unicodedata
from collections import defaultdict
from collections.abc import Iterator
from functools import cache
from typing import Final, NamedTuple

from scenarios.files.locales.cldr import official_languages, territory_names
from scenarios.syntax.party_names import letters, name_key

_ABBREVIATIONS: Final = {
    "BVI": "VG", "DRC": "CD", "GB": "GB", "HK": "HK", "KSA": "SA", "NZ": "NZ", "PNG": "PG",
    "PRC": "CN", "UAE": "AE", "UK": "GB", "US": "US", "USA": "US",
}  # fmt: skip
"""Usual abbreviations of countries. They are safe to accept in any case, and with full stops."""
_OTHER_NAMES: Final = {
    "CD": "DR Congo", "CG": "Republic of the Congo", "CI": "Ivory Coast",
    "CN": "People's Republic of China", "CZ": "Czech Republic",
    "GB": "Great Britain|England|Scotland|Wales|Northern Ireland", "HK": "Hong Kong SAR",
    "MM": "Burma", "MO": "Macau", "NL": "Netherlands, Kingdom of the",
    "SA": "Kingdom of Saudi Arabia", "SK": "Slovak Republic", "SZ": "Swaziland", "TR": "Turkey",
    "VA": "Holy See (Vatican City State)",
}  # fmt: skip
"""Usual English names that the libraries babel and iso3166 both lack, separated by bars."""
_NO_COUNTRIES: Final = ("AC", "CP", "DG", "EU", "QO", "TA", "XA", "XB", "ZZ")
"""The CLDR's regions and islands to which ISO 3166 assigns no code."""
_CAPITALS: Final = re.compile("[A-Z]{2,3}")
_THREE_LETTERS: Final = re.compile("[A-Za-z]{3}")
_SHORT_TEXT: Final = re.compile(r"[\W_]*([A-Za-z](?:[.\s_-]*[A-Za-z]){1,2})[\W_]*")
"""Matches two or three letters with punctuation, but not with a slash between them, as in "N/A"."""
_MARKS: Final = ("NA", "NC", "NR", "SD")
"""The codes that usually mean "no data" if they have any punctuation, as in "<NA>"."""
_DOUBTFUL_INITIALS: Final = re.compile("[NS].|BD|DK|MD")
"""Matches the initials that may mean "no data": "not", "sin", "brak danych", "don't know" or
"missing data". N and S also stand for North and South, so "S.A." need not be Saudi Arabia."""
_OTHER_WORDS: Final = ("CAD", "END")
"""Words that spell Chad and India in some language, but more likely mean a currency and the last
line of an exported table."""


class _Names(NamedTuple):
    """Three indexes from a normalised name to the codes of the countries that have that name."""

    official: dict[str, set[str]]
    """The names in English and in the official languages, normalised by ``_accented_key``."""
    unaccented: dict[str, set[str]]
    """The ``official`` names, normalised by ``_bare_key``."""
    anywhere: dict[str, set[str]]
    """The names in every language, normalised by ``name_key``. Many resemble ordinary words, such
    as "Sin" for China, so they can make a name ambiguous, but never identify a country."""


def country_code(text: str) -> str | None:
    """The two-letter code of the country that a text means; None if it means none, or several."""
    codes = possible_countries(text)
    return codes[0] if len(codes) == 1 else None


def is_punctuated_code(text: str) -> bool:
    """Whether a text is a code only without its punctuation. That reading is a guess: "T.C." spells
    the code of the Turks and Caicos Islands, but usually stands for Türkiye."""
    text = unicodedata.normalize("NFKC", text).strip()
    short = _short_letters(text)
    return short != text and short.upper() in _codes() and short.upper() not in _ABBREVIATIONS


def possible_countries(text: str) -> list[str]:
    """The two-letter codes of the countries that a text may mean, in alphabetical order."""
    text = unicodedata.normalize("NFKC", text).strip()
    short = _short_letters(text)
    if code := _ABBREVIATIONS.get(short.upper()):
        return [code]
    if code := _codes().get(short.upper()):
        if short.isupper() or short.islower():
            return [code]
        # Mixed case (rule 4). Even a name that is too short to identify a country by itself makes
        # the code ambiguous.
        named = _countries_named(short) | _names().unaccented.get(_bare_key(short), set())
        return sorted({code, *named})
    # Two or three capitals, such as "SEC", are more often initials than a name without its accents.
    is_initials = _CAPITALS.fullmatch(text) and _accented_key(text) not in _names().official
    if is_initials or text in _OTHER_WORDS:
        return []
    # Try English first, because the index of all languages is slow to load. That is safe: no
    # English name means a different country in another language.
    if code := _english_index().get(_accented_key(text)):
        return [code]
    return sorted(_countries_named(text))


def _short_letters(text: str) -> str:
    """The letters of a text that may be a code or an abbreviation, such as "the U.K."; otherwise
    an empty string."""
    match = _SHORT_TEXT.fullmatch(re.sub(r"(?i)\bthe\b", "", text))
    if not match:
        return ""
    short = "".join(filter(str.isalpha, match[1]))
    if short == text or short.upper() in _ABBREVIATIONS:
        return short
    if short.upper() in _MARKS:
        return ""
    # Two small letters with points abbreviate ordinary words, as in "p.m." and "i.e.".
    is_two_initials = len(short) == 2 and short != match[1]
    if is_two_initials and (not short.isupper() or _DOUBTFUL_INITIALS.fullmatch(short)):
        return ""
    return short


def _countries_named(text: str) -> set[str]:
    """The countries that have a name, or may have it if it has lost its accents."""
    names = _names()
    codes = names.official.get(_accented_key(text))
    # Don't match very short ASCII texts without accents: "Y" and "U/C" would be read as the
    # Vietnamese names of Italy and Australia.
    is_mark = text.isascii() and not _THREE_LETTERS.search(text)
    if not codes and not is_mark:
        codes = names.unaccented.get(_bare_key(text))
    if not codes:
        return set()
    return codes | names.anywhere.get(name_key(text), set())


@cache
def english_names() -> dict[str, str]:
    """The English name of each country, by its two-letter code."""
    from babel import Locale

    names = Locale("en").territories
    return {code: names[code] for code in _alpha2_by_alpha3().values() if code in names}


@cache
def _alpha2_by_alpha3() -> dict[str, str]:
    """Map each three-letter code to its two-letter code."""
    from babel.core import get_global

    codes = {}
    for alias, (code, *successors) in get_global("territory_aliases").items():
        is_country = not successors and code not in _NO_COUNTRIES  # a dissolved state has several
        if is_country and re.fullmatch("[A-Z]{3}", alias):
            codes[alias] = code
    return codes


@cache
def _codes() -> dict[str, str]:
    """Map the codes of two and three letters to those of two."""
    codes = {code: code for code in english_names()}
    return codes | {alias: code for alias, code in _alpha2_by_alpha3().items() if code in codes}


def _all_english_names() -> Iterator[tuple[str, str]]:
    """Yield each English name with its country's code."""
    import iso3166

    for code, name in english_names().items():
        yield name, code
    for code, names in _OTHER_NAMES.items():
        for name in names.split("|"):
            yield name, code
    for country in iso3166.countries:
        yield country.name, country.alpha2
        yield country.apolitical_name, country.alpha2
        noun, comma, qualifier = country.name.partition(", ")
        if comma:  # ISO 3166 sorts the Republic of Korea as "Korea, Republic of".
            yield f"{qualifier} {noun}", country.alpha2


@cache
def _english_index() -> dict[str, str]:
    """Map the ``_accented_key`` of each English name to its country's code."""
    return {_accented_key(name): code for name, code in _all_english_names()}


@cache
def _names() -> _Names:
    """The names in all languages. Loading them takes a second or two."""
    names = _Names(defaultdict(set), defaultdict(set), defaultdict(set))
    official = set()
    for language, code, name in territory_names():
        if code in english_names():
            names.anywhere[name_key(name)].add(code)
            if language in official_languages():
                official.add((name, code))  # Languages share many names.
    for name, code in official:
        key = _accented_key(name)
        names.official[key].add(code)
        names.unaccented[letters(key)].add(code)
    for name, code in _all_english_names():
        names.unaccented[_bare_key(name)] = {code}  # An English name overrides similar ones.
    return names


def _accented_key(name: str) -> str:
    """A name's words without case, punctuation and article: "St. Kitts & Nevis" has the key of
    "Saint Kitts and Nevis"."""
    text = name_key(name).replace("&", " and ")
    text = re.sub(r"\bst\b(?=.*\w)", "saint", text)
    text = re.sub(r"\bthe\b", "", text)
    # Many scripts write vowels as combining marks, which `\w` doesn't match.
    characters = (sign if unicodedata.category(sign)[0] in "LMN" else " " for sign in text)
    return " ".join("".join(characters).split())


def _bare_key(name: str) -> str:
    """A name's letters, without accents and spaces."""
    return letters(_accented_key(name))
