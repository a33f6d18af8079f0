"""Looks up locales, currency signs and country names in the Unicode CLDR, for reading data files.

The scenario's currencies suggest where a file was written: with SEK, "kr" is a krona and "mn" a
million. Babel is imported on first use, because most files need none of its data.
"""

from __future__ import annotations

import pickle
import unicodedata
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from babel import Locale

Codes = frozenset[str]
"""The ISO codes of a scenario's currencies."""

CUSTOMARY: Final = {
    "AED": "Dh Dhs", "AUD": "AU$", "BBD": "BB$", "BDT": "Tk", "BMD": "BM$", "BND": "BN$",
    "BSD": "BS$", "BZD": "BZ$", "CAD": "C$", "CHF": "SFr", "CNY": "RMB", "DKK": "Dkr",
    "EGP": "E£ EG£ LE L.E.", "FJD": "F$ FJ$", "GBP": "GB£", "GHS": "GH¢ ₵", "GYD": "G$ GY$",
    "IDR": "Rp", "JMD": "J$ JM$", "JPY": "円", "KES": "Ksh Kshs", "KWD": "KD", "KYD": "KY$",
    "LBP": "L£", "LRD": "L$ LR$", "MYR": "RM", "NAD": "N$ NA$", "NGN": "N", "NOK": "Nkr",
    "PAB": "B/ B/.", "PEN": "S/ S/.", "PHP": "P", "SEK": "Skr", "SGD": "S$ SG$", "SRD": "SR$",
    "SSP": "SS£", "SYP": "S£", "TRY": "TL", "TTD": "TT$", "TWD": "TW$", "TZS": "Tsh Tshs",
    "UAH": "грн", "UGX": "Ush Ushs", "USD": "U$", "ZMW": "ZK",
}  # fmt: skip
"""Customary signs that the CLDR lacks, or knows only in the currency's own country."""


@cache
def locales_of(territory: str) -> tuple[Locale, ...]:
    """The locales of a territory's official languages; none for an unknown territory."""
    from babel import Locale, UnknownLocaleError
    from babel.languages import get_official_languages

    locales = []
    for language in get_official_languages(territory, de_facto=True):
        with suppress(UnknownLocaleError):
            locales.append(Locale.parse(f"{language}_{territory}"))
    return tuple(locales)


def home_locales(codes: Codes) -> list[Locale]:
    """The locales of the countries that issue these currencies. ISO 4217 begins a code with that of
    its country, so a currency of several countries, such as EUR, has none."""
    return [locale for code in sorted(codes) for locale in locales_of(code[:2])]


def all_locales() -> list[Locale]:
    """The locales of every territory. Loading them takes about a second."""
    from babel.core import get_global

    territories = sorted(get_global("territory_languages"))
    return [locale for territory in territories for locale in locales_of(territory)]


@cache
def official_languages() -> frozenset[str]:
    """The codes of the languages that are official in a country or in a part of one."""
    from babel.core import get_global
    from babel.languages import get_official_languages

    languages = set()
    for territory in get_global("territory_languages"):
        for name in get_official_languages(territory, regional=True, de_facto=True):
            languages.add(name.partition("_")[0])  # without the script of "zh_Hant"
    return frozenset(languages)


def territory_names() -> Iterator[tuple[str, str, str]]:
    """Yield the language, the territory's code and the name for each name in any locale."""
    from babel import localedata

    # Babel's own loader would merge each of a thousand locales with its parents, and keep it.
    for identifier in localedata.locale_identifiers():
        with Path(localedata.resolve_locale_filename(identifier)).open("rb") as file:
            names = pickle.load(file).get("territories", {})
        language = identifier.partition("_")[0]
        for code, name in names.items():
            yield language, code, name


@cache
def currency_signs(code: str) -> frozenset[str]:
    """A currency's signs at home and in English, and its English name: "$", "peso", "pesos"."""
    from babel import UnknownLocaleError
    from babel.core import get_global
    from babel.numbers import get_currency_name, get_currency_symbol

    countries = get_global("all_currencies").get(code, ())
    home = locales_of(code[:2]) or locales_of(min(countries, default=""))
    signs = {get_currency_symbol(code, locale) for locale in home}
    signs.add(get_currency_symbol(code, "en"))
    signs.update(CUSTOMARY.get(code, "").split())
    if countries and locales_of(code[:2]):
        # Banks often export in English, even where it is no official language.
        with suppress(UnknownLocaleError):
            signs.add(get_currency_symbol(code, f"en_{code[:2]}"))
    for count in (1, 2):
        signs.add(get_currency_name(code, count, "en").split()[-1])
    return frozenset(unicodedata.normalize("NFKC", sign).strip("\u200e\u200f") for sign in signs)


@cache
def compact_scales(codes: Codes) -> dict[str, set[int]]:
    """Maps the words and abbreviations for large numbers in the currencies' countries to their
    factors: in Sweden, "mn" is a million."""
    scales: dict[str, set[int]] = {}
    for locale in home_locales(codes):
        for by_plural in locale.compact_decimal_formats.values():
            for patterns in by_plural.values():
                for size, pattern in patterns.items():
                    text = pattern.pattern.partition(";")[0]
                    letters = "".join(filter(str.isalpha, text)).casefold()
                    if letters and "0" in text:  # "00 mn" writes 10,000,000 with two digits
                        factor = int(size) // 10 ** (text.count("0") - 1)
                        scales.setdefault(letters, set()).add(factor)
    return scales


@cache
def currency_nouns(code: str) -> frozenset[str]:
    """A currency's name without its country, in English and at home: "krona" and "kronor"."""
    from babel import Locale
    from babel.numbers import get_currency_name

    locales = (Locale("en"), *home_locales(frozenset([code])))
    # The noun ends the name in most languages, and begins it in the Romance ones.
    romance = ("es", "fr", "it", "pt", "ro")
    nouns = set()
    for locale in locales:
        place = 0 if locale.language in romance else -1
        nouns |= {get_currency_name(code, count, locale).split()[place] for count in (1, 2)}
    return frozenset(map(str.casefold, nouns))


def is_currency_sign(text: str, codes: Codes) -> bool:
    """Whether a text is exactly a sign of one of these currencies."""
    return any(text in currency_signs(code) for code in codes)


def currencies_with_sign(sign: str) -> list[str]:
    """The currencies of the world that have this sign in English or by custom: BRL for "R$"."""
    from babel import Locale

    english = [code for code, symbol in Locale("en").currency_symbols.items() if symbol == sign]
    return english or [code for code, signs in CUSTOMARY.items() if sign in signs.split()]
