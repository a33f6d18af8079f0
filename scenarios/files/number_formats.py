"""Reads the sign and the unit that a workbook's number format shows (ECMA-376, 18.8.31).

A cell may store 5 but show "5.00 Dr" or "€5", and the user means what is shown. A format's ``code``
has *sections*, separated by semicolons, for positive and negative numbers or other conditions. A
section is rendered as the text that a spreadsheet would show, with a 1 in place of the number. That
text is then read by the same rules as the text of a cell.
"""

import re
from decimal import Decimal
from functools import lru_cache
from locale import windows_locale
from operator import add
from typing import Final

from scenarios.files.decoding.sheets import words
from scenarios.files.formats import normalise_sign, stray_symbol
from scenarios.files.locales.cldr import Codes, is_currency_sign
from scenarios.files.quantities.money_words import MoneyUnit, is_unit, unit_of

_SECTION: Final = re.compile(r'(?:^|;)((?:"[^"]*"|[\\_*].|[^;])*)')
"""Finds the sections of a format. A semicolon that is quoted or escaped doesn't separate them."""
_CONDITION: Final = re.compile(r"\[([<=>]+) ?(-?[0-9]*\.?[0-9]+)\]")
_PART: Final = re.compile(
    r"""(?P<number>(?i:general)|@|[.,]?[0#?]
            (?:[0#?.,]|[Ee][+-]|(?:\\?[\s,'\u2019]|"[\s,'\u2019]")(?=[0#?])
              |(?:\\\.|"\.")(?=[0#?]{3}|[0#?]+,)|/[0-9#?]+)*)  # digits, their marks, a fraction
        |\[\$([^\]-]*)[^\]]*\]|"([^"]*)"|\\(.)  # a currency, and literal text
        |[_*].|\[[^\]]*\]                       # padding, a colour or a condition
        |(.)""",
    re.VERBOSE,
)
"""Splits a section into the placeholder for the number, and the pieces of text around it."""
_DECIMALS_DASH: Final = re.compile(r'(?<=[0#])[\\"]?[.,](?:[\\"]?[-\u2013\u2014])+')
"""Matches the dash that stands for the decimals of a whole amount, as in ``0.-``."""


def _section(code: str, number: Decimal) -> str:
    """The section of a format that applies to a number; zero counts as positive."""
    sections: list[str] = _SECTION.findall(code)
    for index, section in enumerate(sections):
        if condition := _CONDITION.search(section):
            # ``compare`` gives 0, 1 or -1, which index the signs "=", ">" and "<".
            if "=><"[int(number.compare(Decimal(condition[2])))] in condition[1]:
                return section
        elif index or number >= 0:
            return section
    return sections[0]


@lru_cache(maxsize=256)
def _render_section(section: str) -> str:
    """The text that a section shows for the number 1, such as "€1" or "-1"."""
    # Drop the dash of a whole amount, which would read as a minus, but keep the quotes balanced.
    section = _DECIMALS_DASH.sub(lambda dash: '"' * (dash[0].count('"') % 2), section)
    text = _PART.sub(lambda part: "1" if part["number"] else "".join(part.groups("")), section)
    return normalise_sign(" ".join(text.split()))


def shown_number(code: str, number: Decimal, codes: frozenset[str]) -> Decimal:
    """A stored number with the sign that its format shows, as in ``0.00" Dr"``.

    ``codes`` are all the formats of its column. If a negative number's section shows no minus or
    "Dr", the number stays negative, unless the column shows such a mark on positive numbers.
    """
    section = _section(code, number)
    is_marked = "-1" in _render_section(section)
    if section == _section(code, abs(number)):  # one section serves both signs
        return -number if is_marked else number
    return -number if not is_marked and _reverses_signs(codes) else number


@lru_cache(maxsize=32)
def _reverses_signs(codes: frozenset[str]) -> bool:
    return any("-1" in _render_section(_section(code, Decimal(1))) for code in codes)


def shown_id(code: str, digits: str) -> str:
    """Format an id that is stored as a number: ``"A"00-000`` shows 1234 as A01-234. A format that
    isn't one for ids leaves the digits unchanged."""
    parts = _PART.findall(code.partition(";")[0])
    # NUL marks the place of each digit, so that a 0 in literal text stays a 0.
    pattern = "".join(
        re.sub(r'[\\"]', "", n).replace("0", "\0") + "".join(texts) for n, *texts in parts
    )
    if not digits.isdecimal() or re.search("[#?.,%]", pattern) or "\0\0" not in pattern:
        return digits
    first, *texts = pattern.split("\0")
    digits = digits.zfill(len(texts))
    return first + digits[: -len(texts)] + "".join(map(add, digits[-len(texts) :], texts))


def text_in_format(code: str, number: Decimal) -> str:
    """The text that a format shows beside a number, apart from its sign."""
    return re.sub("[+-]?1", " ", _render_section(_section(code, abs(number))), count=1).strip()


@lru_cache(maxsize=32)
def has_debits(codes: frozenset[str]) -> bool:
    """Whether a column's formats show "Dr" (debit). If so, "Cr" means credit, and not crore (10
    million)."""
    return any(re.search(r"(?i)(?<![a-z])dr\b", code.replace("\\", "")) for code in codes)


@lru_cache(maxsize=32)
def are_alike(codes: frozenset[str]) -> bool:
    """Whether all of a column's formats show the same words."""
    return len({words(text_in_format(code, Decimal(1))) for code in codes}) == 1


def unit_in_format(
    code: str, number: Decimal, *, has_credits: bool, currencies: Codes = frozenset()
) -> MoneyUnit:
    """Return the currency and scale that a format such as ``[$€-407] #,##0`` shows.

    ``has_credits`` is the result of ``has_debits``. The local signs of the ``currencies`` are
    recognised too. Raises ``ValueError``.
    """
    text = text_in_format(code, number)
    if (symbol := stray_symbol(text)) and not is_currency_sign(text, currencies):
        raise ValueError(f"unknown symbol {symbol}")
    unit = unit_of(re.sub(r"(?i)\bcr\b", "", text) if has_credits else text, currencies)
    if symbol and not unit.currency:  # such as "B/.", the balboa, whose B is no scale
        raise ValueError(f"unknown symbol {symbol}")
    locale = re.search(r"\[\$[^\]-]+-(?:([0-9A-F]+)|[a-z]+-([A-Z]{2}))\]", code)
    may_be_shared = len(unit.currency) > 1 or (unit.currency and not is_unit(text))
    if locale and may_be_shared:  # the locale says which dollar, rupee or krone it is
        country = locale[2] or windows_locale.get(int(locale[1], 16) & 0xFFFF, "")[-2:]
        unit = MoneyUnit(
            unit.scale,
            tuple(currency for currency in unit.currency if currency.startswith(country)),
        )
        if not unit.currency:
            raise ValueError(f"unknown currency of {country}")
    return unit
