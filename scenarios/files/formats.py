"""Parses the numbers and dates in users' data files, with one format for a whole column.

``1.234``, ``3/4/2021`` and ``210403`` are ambiguous. The column's other cells decide the format; if
they cannot, the ambiguity is reported as an error. ``codes`` are the scenario's currency codes,
which hint at the language of the names of months and weekdays.
"""

import re
from collections.abc import Iterable
from contextlib import suppress
from datetime import date
from decimal import Decimal
from typing import Final, Literal, get_args

import msgspec

from scenarios.errors import WithRemedy
from scenarios.files.decoding.extent import CURRENCY_SIGNS
from scenarios.files.decoding.sheets import MAX_TEXT
from scenarios.files.locales.cldr import Codes
from scenarios.files.locales.moments import parse_worded_date, split_off_weekday

DecimalMark = Literal[".", ","]
DateOrder = Literal["day-first", "month-first", "year-first"]


class Unclear(ValueError):
    """Raised for a cell that is ambiguous or cannot be parsed."""


class Misformatted(Unclear, WithRemedy):
    """Raised for an error in a whole column's format, which skipping a row would not resolve."""


class AmbiguousMark(Unclear):
    """Raised for a number whose only separator may mark thousands or decimals."""


class AmbiguousOrder(Unclear):
    """Raised for a date that may begin with the day, the month or the year."""


_SPACED: Final = re.compile(r"(?<=\d)[ '\u2019\u00a0\u202f](?=\d{3}(?!\d))")
"""Matches a space or apostrophe used as a thousands separator."""
_NUMBER: Final = re.compile(
    r"(?P<before>(?:(?:[^\W\d_]|[/\u0900-\u0dff])+\.)*[^\d.,()+-]*)(?P<sign>[+-]?)"
    r"(?P<digits>[.,]?\d[\d.,]*)(?P<power>e[+-]?\d{1,3})?(?P<after>[^\d,()+-]*)",
    re.IGNORECASE,
)
"""Matches a number with any text before and after it, such as "Rs. 1,500.25" or "5e3 kg"."""
_NEGATIVE: Final = re.compile(r"\((.*)\)(?![\d.,])")
"""Matches a negative number in accounting notation, such as (100)."""
_GROUPED: Final = re.compile(r"\d{1,3}(,\d{2,3})*,\d{3}|\d{1,3}(\.\d{2,3})*\.\d{3}")
"""Matches digits grouped in thousands, or in lakhs and crores."""
SOUTH_ASIAN_SCALE: Final = re.compile(r"(?i)(?<![a-z])(?:lakh|lac|crore)s?(?![a-z])")
"""Matches a scale of South Asia, where the decimal mark is always a point."""
_ARABIC_MARKS: Final = str.maketrans("\u066b\u066c", ".,")
"""The Arabic separators of decimals and of thousands."""
_QUOTED: Final = re.compile(r"""^=?(["'])(.*)\1$""")
_DASH: Final = re.compile(r"[\u2010-\u2013\u2212]")
_LAYOUT: Final = re.compile(
    r"[\u061c\u200b-\u200f\u202a-\u202c\u2060\u2066-\u2069\ufeff]"
    r"""|^'| ?/[-=]$|(?<=\d[.,])[-\u2014]$"""
)
"""Matches invisible marks, a spreadsheet's prefix for text, and the end of "5/-" and "5.-"."""
_SIGNED: Final = re.compile(
    r"([^\d()+-]*)(?:(?P<sign>[+-]) ?(.*\d.*)|\( ?(.*\d.*)\)(\D*)"
    r"|([\d.,]*\d[.,]\d\d) ?-( [^\d()+-]+)?"
    r"|(\d.*?) ?(?<![a-z])dr\.?)",
    re.IGNORECASE,
)
"""Matches amounts like +$5, -$5, ($5), 5.00- and 5 Dr."""
_LAST_PLUS: Final = re.compile(r"(?<=\d[.,]\d\d) ?\+$")
"""Matches the plus at the end of "5.00+"."""
_UNIT_TEXT: Final = re.compile(rf"[^\W_][.:]?|[\s%{CURRENCY_SIGNS}]|[,'\u2019](?=000)")
"""Matches the characters that a unit may have, as in "Rs.", "%" or "$'000"."""


def normalise_sign(text: str) -> str:
    """Rewrite any notation of an amount's sign as a plus or minus right before its digits."""
    if len(text) > MAX_TEXT or text.replace(".", "").isdecimal():
        return text
    cleaned = _LAYOUT.sub("", _DASH.sub("-", _QUOTED.sub(r"\2", text)))
    cleaned = _LAST_PLUS.sub("", cleaned)
    signed = _SIGNED.fullmatch(cleaned)
    if signed is None:
        return cleaned
    before, sign, *rest = signed.groups("")
    first_digit = r"(?=\d|(?<![^\W\d])[.,]\d)"  # the point of "Rs.5" is not a decimal mark
    return re.sub(first_digit, sign or "-", before + "".join(rest), count=1)


def stray_symbol(unit: str) -> str:
    """Describe the first character beside a number that can't be part of a unit; "" if none."""
    rest = _UNIT_TEXT.sub("", unit)
    return rest and f'"{rest[0]}" (U+{ord(rest[0]):04X})'


class Written(msgspec.Struct, frozen=True):
    """The textual parts of a number: sign, digits with separators, exponent and unit."""

    sign: str
    digits: str
    power: str
    unit: str


def split_number(text: str) -> Written | None:
    """Split a cell into the parts of a number; None unless it contains exactly one."""
    if len(text) > MAX_TEXT or text == "#DIV/0!":  # the one error of a spreadsheet with a digit
        return None
    if text.isascii() and text.replace(".", "", 1).isdigit() and "." not in (text[0], text[-1]):
        return Written("", text, "", "")  # the usual cell of a large file
    text = text.translate(_ARABIC_MARKS)
    parts = _NUMBER.fullmatch(_NEGATIVE.sub(r"-\1", _SPACED.sub("", text.removesuffix("/-"))))
    if parts is None:
        return None
    unit = f"{parts['before']} {parts['after']}".strip()
    return Written(parts["sign"], parts["digits"], parts["power"] or "", unit)


def decimal_mark(digits: str) -> str:
    """Infer one number's decimal mark: "." or ",", "?" if ambiguous, "" without separators."""
    marks = [c for c in digits if c in ".,"]
    if not marks:
        return ""
    if len(set(marks)) == 2:
        return marks[-1]
    if len(marks) > 1:
        return "," if marks[0] == "." else "."
    before, _, after = digits.partition(marks[0])
    # "1,234" may mean either, whereas "0,234", "1234,567" and "1,23" must have decimals.
    is_ambiguous = len(after) == 3 and 1 <= len(before) <= 3 and before.strip("0") != ""
    return "?" if is_ambiguous else marks[0]


class Numbers:
    """A number parser that infers the decimal mark from a column's cells."""

    def __init__(self, texts: Iterable[str], setting: str | None, separator: str) -> None:
        """Infer the mark from ``texts`` and the column ``separator``, or use ``setting``."""
        example_by_mark: dict[str, str] = {}
        if setting is None:
            for text in texts:
                number = split_number(text) or split_number(normalise_sign(text))
                if number is not None and (mark := decimal_mark(number.digits)):
                    if mark == "?" and SOUTH_ASIAN_SCALE.search(number.unit):
                        mark = "."
                    example_by_mark.setdefault(mark, text)
        self.ambiguous: Final = example_by_mark.pop("?", "")
        """The first number whose only separator may mark thousands or decimals."""
        self.mark: Final = setting or next(iter(example_by_mark), "")
        self.contrary: Final = tuple(example_by_mark.values()) if len(example_by_mark) > 1 else ()
        """Two of the column's numbers whose decimal marks differ; empty if all agree."""
        self._has_comma_separator = separator == ","
        self.likely_mark: Final = "," if separator == ";" else "."
        """The decimal mark that is usual with the column separator; only for suggestions."""

    def number(self, text: str) -> tuple[Decimal, str]:
        """A cell's number and the unit written beside it. Raises ``Unclear``."""
        parts = split_number(text)
        if parts is None:
            raise Unclear(f'expected a number, got "{text[:40]}"')
        digits = parts.digits
        if any(mark in digits for mark in ".,"):
            digits = self._normalise_digits(text, digits)
        return Decimal(f"{parts.sign}{digits}{parts.power}"), parts.unit

    def _normalise_digits(self, text: str, digits: str) -> str:
        """Rewrite the ``digits`` of the cell ``text`` with a decimal point and no grouping."""
        if self.contrary:
            one, other = self.contrary
            raise Misformatted(f'"{one}" and "{other}" use different decimal marks; {_SAY_MARK}')
        mark = self.mark or decimal_mark(digits)
        if mark == "?" and self._has_comma_separator and "." in digits:
            mark = "."  # commas between columns leave the point for decimals
        if mark == "?":
            raise AmbiguousMark(
                f'the separator in "{text}" may mark thousands or decimals; {_SAY_MARK}'
            )
        whole, _, part = digits.partition(mark)
        other = "," if mark == "." else "."
        if other in part or mark in part or (other in whole and not _GROUPED.fullmatch(whole)):
            raise Unclear(f'expected a number, got "{text}"')
        return f"{whole.replace(other, '')}.{part or '0'}"


_SAY_MARK: Final = 'say which: decimal = "." or ","'

_ENGLISH: Final = (
    "january", "february", "march", "april", "may", "june", "july", "august", "september",
    "october", "november", "december",
)  # fmt: skip
"""The English names of the months. Other languages are looked up only when these don't match."""
MONTHS: Final = tuple(name[:3] for name in _ENGLISH)
_MONTH: Final = r"(?P<name>[a-z]{3,9})\.?"
_YEAR: Final = r"(?P<year>\d{4}|'?\d\d)"
_DAYS: Final = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
_WEEKDAY: Final = re.compile(
    rf"(?<![^\W\d] )({'|'.join(_DAYS)})[a-z]*\.?,?\s+(?:den |the |- )?"
    rf"|[\s,(-]+({'|'.join(_DAYS)})(?:s|nes|rs?|ur)?(?:day)?\.?\)?$"
)
_TIME: Final = re.compile(
    r"(t|,? )\d{1,2}:\d\d(:\d\d(\.\d+)?)?( ?[ap]\.? ?m\.?)?(z|[+-]\d\d:?\d\d)?$"
)
_SPACED_DATE: Final = re.compile(r"(\d+)\. ?(\d+)\. ?(\d+)\.?")
"""Matches a date such as "10. 3. 2027."."""
_DIRECTION_MARKS: Final = dict.fromkeys(map(ord, "\u061c\u200e\u200f"))
_NAMED: Final = (
    re.compile(rf"(?P<day>\d\d?)(?:st|nd|rd|th)?[\s./-]*{_MONTH}[\s,./-]*{_YEAR}"),
    re.compile(rf"{_MONTH}[\s./-]*(?P<day>\d\d?)(?:st|nd|rd|th)?[\s,./-]+{_YEAR}"),
)
_YEAR_FIRST: Final = re.compile(r"(\d{4})([-/.]|(?=\d{3}))(\d\d?)\2(\d\d?)")
_YEAR_LAST: Final = re.compile(r"(\d\d?)([-/.])(\d\d?)\2(\d{4}|\d\d)")
_BEFORE_CLOCK: Final = re.compile(rf"\D*{_YEAR_LAST.pattern},?\s\D*\d\d? ?[:.h] ?\d\d")
"""Matches a ``_YEAR_LAST`` date that a time of day follows, in whatever notation."""
_SHORT_DAY_LAST: Final = re.compile(r"(\d\d)([-/.])(\d\d?)\2(\d)")
"""Matches a date such as 27/4/1, whose last number is too short for a year."""
_DATE_LIKE: Final = re.compile(r"(?<!\d)\d\d?\W{1,2}\d\d?\W{1,2}\d\d")
_COMPACT: Final = re.compile(r"(\d\d)()(\d\d)(\d\d|(?:19|20)\d\d)")
"""Matches a date without separators, such as 030421 or 03042021, with the same groups as
``_YEAR_LAST``. Such eight digits can't be YYYYMMDD, because the month would be 19 or 20."""
SIX_DIGITS: Final = re.compile(r"\d{6}(?:[T ,_-].*)?")
"""Matches a date of six digits, and any time of day after it."""
_NEAR_DAYS: Final = 366
"""How many days from the simulated run's first day a date may lie, to count as plausible."""


class Dates:
    """A date parser that infers the order of day and month from a column's cells."""

    def __init__(
        self, texts: Iterable[str], setting: str | None, codes: Codes = frozenset()
    ) -> None:
        """Infer the order from ``texts``, or use ``setting``. The languages of the currencies
        ``codes`` are preferred for the names of months."""
        self._codes: Final = codes
        self.order = setting or ""
        self._is_stated: Final = bool(setting)
        self.likely_first = "day"
        """The part with which ambiguous dates seem to begin; only for suggestions."""
        if setting is not None:
            return
        for text in texts:
            if self.order or not _DATE_LIKE.search(text):
                continue
            numbers = match_year_last(text, codes) or _BEFORE_CLOCK.match(text)
            if numbers is None:
                continue
            # The groups are the first number, the separator, the second number and the year. With a
            # two-digit year, any number may be the year, so such a date decides nothing.
            if len(numbers[4]) == 2:
                if int(numbers[3]) > 12:
                    self.likely_first = "month"
            elif int(numbers[1]) > 12 or numbers[2] == ".":
                self.order = "day-first"
            elif int(numbers[3]) > 12:
                self.order = "month-first"

    def date(self, text: str, six_digits: str = "") -> date:
        """Parse a cell as a date. Raises ``Unclear``.

        ``six_digits`` is the ``DateOrder`` for dates such as 210403, if ``infer_date_order`` found
        one.
        """
        bare_date, _ = date_and_weekdays(text, self._codes)
        for pattern in _NAMED:
            parts = pattern.fullmatch(bare_date)
            if parts is not None and parts["name"][:3] in MONTHS:
                month = MONTHS.index(parts["name"][:3]) + 1
                # A foreign month may begin like another English one: Finnish "marras" is November.
                if not _ENGLISH[month - 1].startswith(parts["name"]):
                    months = {number for _, number, _ in parse_worded_date(bare_date, self._codes)}
                    month = months.pop() if len(months) == 1 else month
                return _checked_date(text, parts["year"].lstrip("'"), month, int(parts["day"]))
        if parts := match_year_last(text, self._codes):
            return _date_in_order(text, parts, self._order_of(text, parts, six_digits))
        if self.order == "year-first" and (parts := _SHORT_DAY_LAST.fullmatch(bare_date)):
            return _date_in_order(text, parts, self.order)
        if parts := _YEAR_FIRST.fullmatch(bare_date):
            return _checked_date(text, parts[1], int(parts[3]), int(parts[4]))
        if re.fullmatch(r"[3-6]\d{4}(\.0*)?", bare_date):
            raise Misformatted(
                f'"{text}" is a spreadsheet\'s day number; show the column as dates there'
            )
        readings = sorted(parse_worded_date(bare_date, self._codes))
        if len(readings) == 1:
            year, month, day = readings[0]
            return _checked_date(text, str(year), month, day)
        if readings:
            shown = " or ".join(f"{year}-{month:02}-{day:02}" for year, month, day in readings)
            raise Misformatted(f'"{text}" may be {shown}; write the dates like that')
        hint = '; if its year is first, set dates = "year-first"'
        if self._is_stated or not _SHORT_DAY_LAST.fullmatch(bare_date):
            hint = ""
        raise Unclear(f'expected a date, like 2026-01-05, got "{text[:40]}"{hint}')

    def _order_of(self, text: str, parts: re.Match[str], six_digits: str) -> str:
        """Decide the ``DateOrder`` for a match of ``match_year_last``. Raises
        ``AmbiguousOrder``."""
        if len(parts[4]) == 2:
            if self._is_stated:
                return self.order
            if six_digits and not parts[2]:
                return six_digits
            raise AmbiguousOrder(f'"{text}" may begin with the day, the month or the year')
        if self.order in ("day-first", "month-first"):
            return self.order
        if int(parts[1]) != int(parts[3]):
            raise AmbiguousOrder(
                f'"{text}" may begin with the day or the month; say which: '
                'dates = "day-first" or "month-first"'
            )
        return "day-first"


def match_year_last(text: str, codes: Codes) -> re.Match[str] | None:
    """Match a date such as 3/4/2021, 3/4/21 or 030421. With two digits, the last number need not
    be the year. The groups are: first number, separator, second number, last number."""
    alone, _ = date_and_weekdays(text, codes)
    return _YEAR_LAST.fullmatch(alone) or _COMPACT.fullmatch(alone)


def _date_in_order(text: str, parts: re.Match[str], order: str) -> date:
    """The date of a match of ``match_year_last``. Raises ``Unclear``."""
    first, second, third = parts.group(1, 3, 4)
    if order == "year-first":
        return _checked_date(text, first.zfill(2), int(second), int(third))
    day, month = (second, first) if order == "month-first" else (first, second)
    return _checked_date(text, third, int(month), int(day))


def infer_date_order(texts: Iterable[str], first_day: date) -> str:
    """Infer the ``DateOrder`` of six-digit dates from the first day of the simulated run.

    Returns the order under which the dates lie within a year of ``first_day``: for a run in 2021,
    210403 is year-first. Returns "" if no order fits, or if several do and give different dates.
    """
    cells = [match for text in texts if (match := _COMPACT.fullmatch(text[:6]))]
    near: dict[tuple[date, ...], str] = {}
    for order in get_args(DateOrder):
        days = []
        for match in cells:
            with suppress(Unclear):
                day = _date_in_order(match[0], match, order)
                if abs((day - first_day).days) <= _NEAR_DAYS:
                    days.append(day)
        if days:
            near.setdefault(tuple(days), order)
    # Prefer an order under which all dates are near, as those of a transaction log are. Otherwise
    # some must do, since a list of holidays may span many years.
    fitting = [days for days in near if len(days) == len(cells)] or list(near)
    return near[fitting[0]] if len(fitting) == 1 else ""


def date_and_weekdays(text: str, codes: Codes) -> tuple[str, set[int]]:
    """Split a cell into its date, in lower case and without weekday or time, and the weekdays
    (0 is Monday) that it may name. A foreign abbreviation can stand for several weekdays."""
    if len(text) <= len("31/12/2020") and _YEAR_LAST.fullmatch(text):
        return text, set()  # the usual cell of a large file
    bare_date = _TIME.sub("", text[:MAX_TEXT].lower().translate(_DIRECTION_MARKS).strip()).strip()
    weekdays: set[int] = set()
    if english := _WEEKDAY.search(bare_date):
        bare_date = _TIME.sub("", _WEEKDAY.sub("", bare_date, count=1)).strip()
        weekdays = {_DAYS.index(english[1] or english[2])}
    elif not any(pattern.fullmatch(bare_date) for pattern in _NAMED):
        bare_date, weekdays = split_off_weekday(bare_date, codes)
    spaced = _SPACED_DATE.fullmatch(bare_date)
    return ".".join(spaced.groups()) if spaced else bare_date, weekdays


def _checked_date(text: str, year: str, month: int, day: int) -> date:
    try:
        return date(int(year) + (2000 if len(year) == 2 else 0), month, day)
    except ValueError:
        raise Unclear(f'"{text}" is not a valid date') from None
