"""Finds the ISO 3166 code of a country that a file gives by a code or a name.

The names are those of the Unicode CLDR. Numeric codes are not read, because they look like
dialling codes: 233 is Estonia in ISO 3166, and Ghana on the telephone.
"""

from __future__ import annotations

import re
from collections import defaultdict
from functools import cache
from typing import Final

from scenarios.files.locales.cldr import all_locales
from scenarios.market.party_names import letters

_OTHER_NAMES: Final = {
    "AE": "UAE", "BN": "Brunei Darussalam", "BO": "Bolivia, Plurinational State of",
    "CD": "DR Congo|DRC|Democratic Republic of the Congo|Congo, Democratic Republic of the",
    "CG": "Republic of the Congo", "CI": "Ivory Coast", "CN": "PRC|People's Republic of China",
    "CV": "Cabo Verde", "CZ": "Czech Republic", "GB": "UK|Great Britain|England|Scotland|Wales|"
    "Northern Ireland|United Kingdom of Great Britain and Northern Ireland",
    "HK": "Hong Kong|Hong Kong SAR", "IR": "Iran, Islamic Republic of",
    "KR": "Republic of Korea|Korea, Republic of", "LA": "Lao People's Democratic Republic",
    "MD": "Moldova, Republic of", "MM": "Myanmar|Burma", "MO": "Macao|Macau",
    "PS": "Palestine|Palestine, State of", "RU": "Russian Federation",
    "SA": "KSA|Kingdom of Saudi Arabia", "SK": "Slovak Republic", "SY": "Syrian Arab Republic",
    "SZ": "Swaziland", "TR": "Turkey", "TW": "Taiwan, Province of China",
    "TZ": "Tanzania, United Republic of", "US": "United States of America",
    "VE": "Venezuela, Bolivarian Republic of", "VG": "BVI",
}  # fmt: skip
"""Usual and official English names that Babel lacks, separated by bars."""
_NO_COUNTRIES: Final = ("AC", "CP", "DG", "EU", "QO", "TA", "XA", "XB", "ZZ")
"""The CLDR's regions and islands to which ISO 3166 assigns no code."""


def country_code(text: str) -> str | None:
    """The two-letter code for a code of two or three letters, or for a name in English or in any
    official language. None if the text is unknown, or if languages disagree about it."""
    key = _name_key(text)
    if code := _english_index().get(key):
        return code
    codes = _international_index().get(key, set())
    return min(codes) if len(codes) == 1 else None


@cache
def english_names() -> dict[str, str]:
    """The English name of each country, by its two-letter code."""
    from babel import Locale

    names = Locale("en").territories
    return {code: names[code] for code in _long_codes().values() if code in names}


@cache
def _long_codes() -> dict[str, str]:
    """Map each three-letter code to its two-letter code."""
    from babel.core import get_global

    codes = {}
    for alias, (code, *successors) in get_global("territory_aliases").items():
        is_country = not successors and code not in _NO_COUNTRIES  # a dissolved state has several
        if is_country and re.fullmatch("[A-Z]{3}", alias):
            codes[alias] = code
    return codes


@cache
def _english_index() -> dict[str, str]:
    """Map the keys of codes and English names to two-letter codes."""
    countries = english_names()
    index = {_name_key(alias): code for alias, code in _long_codes().items() if code in countries}
    for code, name in countries.items():
        for text in (code, name, *_OTHER_NAMES.get(code, name).split("|")):
            index[_name_key(text)] = code
    return index


@cache
def _international_index() -> dict[str, set[str]]:
    """Map the key of each name in an official language to the countries that have it."""
    index = defaultdict(set)
    for locale in {locale.language: locale for locale in all_locales()}.values():
        for code, name in locale.territories.items():
            if code in english_names():
                index[_name_key(name)].add(code)
    return dict(index)


def _name_key(name: str) -> str:
    """A name without case, accents, punctuation and article: "St. Kitts & Nevis" has the key of
    "Saint Kitts and Nevis"."""
    text = name.casefold().replace("&", " and ")
    text = re.sub(r"\bst\b(?=.*\w)", "saint", text)
    return letters(re.sub(r"\bthe\b", "", text))
