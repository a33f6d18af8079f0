"""Reads the dates and times that other languages write with words: "10 mars 2027", "오후 2:05".

There is no grammar for each language. Instead, Babel formats sample dates and times in each locale,
and a spreadsheet cell is compared with the samples by its letters alone. For example, the French
sample "25 mars 2033" shows that a cell of the form "number mars number" is a day in March.

A word can differ between languages: "lip" is July in Polish and June in Croatian. So the locales of
the countries that use the scenario's currencies (``codes``) are tried first, which is also faster.
Only then are all locales tried. If the locales tried disagree, the cell is not read. A ``scope``
says which locales to try: a set of currency codes, or None for all.
"""

from __future__ import annotations

import datetime
import re
import unicodedata
from collections import defaultdict
from collections.abc import Iterator
from functools import cache, lru_cache
from itertools import product
from typing import TYPE_CHECKING, Final

import msgspec

from scenarios.files.locales.cldr import Codes, all_locales, home_locales

if TYPE_CHECKING:
    from babel import Locale

_YEAR: Final = 2033
_DAY: Final = 25
"""The year and day of the sample dates, which can't be mistaken for each other or for a month."""
_SPREADSHEET_DATES: Final = ("d MMM y", "d LLL y", "d MMMM y")
_SPREADSHEET_TIMES: Final = ("h a", "h aaaa", "h B")
"""Patterns that a spreadsheet offers in any language, beside those of the locale."""
_SAMPLE_TIMES: Final = (
    *(datetime.time(hour, 30) for hour in range(24)),
    datetime.time(0),  # midnight and noon may have words of their own
    datetime.time(12),
)
_WEEKDAY_JOINERS: Final = ("", "den", "d.", "le", "dia", "ที่")
"""The words that may join a weekday to its date."""

_NUMBER: Final = re.compile(r"\d+")
_SECONDS: Final = r"(?P<s>\d\d(?:[.,]\d{1,9})?)"
_CLOCKS: Final = (
    re.compile(rf"(?<!\d)(?P<h>\d\d?):(?P<m>\d\d)(?::{_SECONDS})?(?!\d)"),
    # A date may look like 14.05.09 too, so this clock must end the cell's numbers.
    re.compile(rf"(?<![\d.])(?P<h>\d\d?)\.(?P<m>\d\d)(?:\.{_SECONDS})?(?=\D*$)"),
    re.compile(rf"(?<!\d)(?P<h>\d\d?)\s?h\s?(?P<m>\d\d)(?:\s?min\s?{_SECONDS})?(?=\D*$)"),
)
_ZONE_LIKE: Final = re.compile(r"\W*[A-Z]{2,5}\W*")  # may be a time zone, such as "CET"
_MAX_GAP_CHARS: Final = 30
"""The maximum length of the words between a date and its time, such as "klo" or "下午"."""


class _Layout(msgspec.Struct, frozen=True):
    """How to read a date with words. ``fields`` has "d", "m" or "y" for each of its numbers, and
    ``month`` is the month that its words name, or 0. "25 mars 2033" has ``("dy", 3)``."""

    fields: str
    month: int


def _letters(text: str) -> str:
    """A text's letters and their marks, without case, spaces or punctuation."""
    plain = unicodedata.normalize("NFKC", text).casefold()
    return "".join(char for char in plain if unicodedata.category(char)[0] in "LM")


@lru_cache(maxsize=1024)
def _shape(text: str) -> tuple[str, ...]:
    """The letters around a text's numbers: "10 mars 2027" has the shape ``("", "mars", "")``."""
    return tuple(map(_letters, _NUMBER.split(text)))


def _locales(codes: Codes | None) -> list[Locale]:
    return all_locales() if codes is None else home_locales(codes)


@cache
def _layouts_by_shape(codes: Codes | None) -> dict[tuple[str, ...], set[_Layout]]:
    """Map the shape of each sample date to its possible layouts, in the locales of ``codes``."""
    from babel.dates import format_date

    layouts = defaultdict(set)
    names = {_YEAR: "y", _YEAR % 100: "y", _DAY: "d"}
    for locale in _locales(codes):
        for pattern in ("short", "medium", "long", *_SPREADSHEET_DATES):
            for month in range(1, 13):
                text = format_date(datetime.date(_YEAR, month, _DAY), pattern, locale)
                fields = "".join(names.get(int(number), "m") for number in _NUMBER.findall(text))
                layouts[_shape(text)].add(_Layout(fields, 0 if "m" in fields else month))
    return dict(layouts)


@cache
def _hours(codes: Codes | None) -> dict[tuple[str, int], set[int]]:
    """Map (letters around a time, hour shown) to the hours that it may mean: ("pm", 2) -> {14}."""
    from babel.dates import format_time

    hours = defaultdict(set)
    for locale in _locales(codes):
        joining = _letters(str(locale.datetime_formats["medium"]))
        # The word for "at", such as "kl.", stands between a weekday and its time.
        at = "".join(re.findall("'(.*?)'", str(locale.datetime_skeletons.get("EHm", ""))))
        # The word for "o'clock", such as "Uhr", is only in the pattern of a whole hour.
        whole_hour = str(locale.datetime_skeletons.get("H", "H"))
        for pattern in ("short", "medium", whole_hour, *_SPREADSHEET_TIMES):
            for sample in _SAMPLE_TIMES:
                try:
                    text = format_time(sample, pattern, locale=locale)
                except ValueError:
                    continue  # a few locales lack the word for a part of the day
                shown, letters = int(_NUMBER.findall(text)[0]), _letters(text)
                hours[letters, shown].add(sample.hour)
                hours[joining + letters, shown].add(sample.hour)
                hours[_letters(at) + letters, shown].add(sample.hour)
    return dict(hours)


def _possible_dates(text: str, codes: Codes | None) -> set[tuple[int, int, int]]:
    """The year, month and day that a text with words may mean."""
    numbers, readings = _NUMBER.findall(text), set()
    for layout in _layouts_by_shape(codes).get(_shape(text), ()):
        parts = dict(zip(layout.fields, numbers, strict=True))
        if len(parts["y"]) in (2, 4) and len(parts["d"]) <= 2 and len(parts.get("m", "")) <= 2:
            year = int(parts["y"]) + (2000 if len(parts["y"]) == 2 else 0)
            readings.add((year, layout.month or int(parts["m"]), int(parts["d"])))
    return readings


@lru_cache(maxsize=1024)
def parse_worded_date(text: str, codes: Codes) -> set[tuple[int, int, int]]:
    """Return each (year, month, day) that a date with words may mean; none for any other text."""
    numbers = _NUMBER.findall(text)
    has_year = any(len(number) in (2, 4) for number in numbers)
    if len(numbers) not in (2, 3) or not has_year or ":" in text or not any(_shape(text)):
        return set()
    return _possible_dates(text, codes) or _possible_dates(text, None)


@cache
def _weekdays_by_name(codes: Codes | None) -> dict[str, set[int]]:
    """The days of the week, from 0 for Monday, by the letters of their long and short names."""
    weekdays = defaultdict(set)
    for locale in _locales(codes):
        for context, width in product(("format", "stand-alone"), ("wide", "abbreviated", "short")):
            for number, name in locale.days[context][width].items():
                # Portuguese often drops the end of "segunda-feira".
                for form, link in product((name, name.removesuffix("-feira")), _WEEKDAY_JOINERS):
                    weekdays[_letters(form + link)].add(number)
    return dict(weekdays)


def weekdays_named(word: str) -> set[int]:
    """The days that a word may mean in any language. An initial such as "T" means none."""
    is_initial = len(word) == 1 and word.isascii()
    return set() if is_initial else _weekdays_by_name(None).get(_letters(word), set())


@lru_cache(maxsize=1024)
def split_off_weekday(text: str, codes: Codes) -> tuple[str, set[int]]:
    """Strip a weekday from the start or end of a date. Return the rest, and the days (0 for Monday)
    that the stripped word may mean. If there is no weekday, return the text and an empty set."""
    before, *others = _NUMBER.split(text)
    if len(others) not in (2, 3) or ":" in text or not _letters(before + others[-1]):
        return text, set()
    splits = [(text[:cut], text[cut:]) for cut in range(len(before), 0, -1)]
    splits += [(text[-cut:], text[:-cut]) for cut in range(len(others[-1]), 0, -1)]
    for scope in (codes, None):
        if _possible_dates(text, scope):
            break  # the words belong to the date, as "mar" does if it is March and not Tuesday
        for word, rest in splits:
            if (weekdays := _weekdays_by_name(scope).get(_letters(word))) and _is_date(rest, scope):
                return rest, weekdays
    return text, set()


def normalise_local_time(text: str, codes: Codes) -> str | None:
    """Rewrite a time of another language as "14:05:09", after any date that the cell has. Return
    None if it is no such time."""
    clock = next(filter(None, (pattern.search(text) for pattern in _CLOCKS)), None)
    if clock is None:
        return None
    # A word is first read as a part of the time, and only then as a weekday: "du." is the
    # afternoon in Hungarian, but Monday in Uzbek.
    for has_weekday, scope in product((False, True), (codes, None)):
        for day, words in _date_time_splits(text, clock):
            if not _is_date(split_off_weekday(day, codes)[0] if has_weekday else day, scope):
                continue
            hours = _possible_hours(int(clock["h"]), words, scope, codes)
            # Without a date or a word, 14.05 may be a number, and 14.05.09 a date.
            if len(hours) == 1 and (day or _letters(words)):
                return f"{day} {min(hours)}:{clock['m']}:{clock['s'] or '00'}".strip()
    return None


def _date_time_splits(text: str, clock: re.Match[str]) -> Iterator[tuple[str, str]]:
    """Yield the ways to divide a cell into (date, time), the longest date first. A word between
    them may belong to either: in "2027年3月10日 下午2:05", "日" ends the date, while "下午"
    means p.m."""
    before, after = text[: clock.start()], text[clock.end() :]
    if first := _NUMBER.search(after):  # the date follows the time
        if not _NUMBER.search(before):
            yield after[first.start() :], text[: clock.end() + first.start()]
        return
    for cut in range(len(before), max(0, len(before) - _MAX_GAP_CHARS) - 1, -1):
        yield before[:cut].strip(" ,\u060c"), text[cut:]
        if before[cut - 1 : cut].isdecimal():
            return


def _is_date(text: str, scope: Codes | None) -> bool:
    """Whether a text is empty, has the three numbers of a date, or is a date with words."""
    if any(_shape(text)):
        return bool(_possible_dates(text, scope))
    return len(_NUMBER.findall(text)) == 3 or not text


def _possible_hours(shown: int, words: str, scope: Codes | None, codes: Codes) -> set[int]:
    """Return the hours, 0 to 23, that a time may mean in the locales of ``scope``. ``shown`` is the
    hour as written, and ``words`` is the time's whole text, such as "오후 2:05"."""
    letters = _letters(words)
    if letters in ("", "h"):
        return {shown}
    if scope is None and _ZONE_LIKE.fullmatch(_NUMBER.sub("", words)):
        return set()  # "9:30 CH" is in the evening in Vietnam, but may be Swiss time elsewhere
    hours = _hours(scope).get((letters, shown), set())
    # A word for p.m. is accepted, unless it is also a weekday in the scenario's own languages.
    if shown + 12 in hours and letters not in _weekdays_by_name(codes):
        return hours
    # Only its capitals tell the German Saturday, "Sa", from the Vietnamese morning, "SA".
    if hours - {shown} and len(letters) > 1 and letters in _weekdays_by_name(scope):
        return hours if re.sub(r"[\W\d]", "", words) in _day_period_names(scope) else set()
    return hours


@cache
def _day_period_names(scope: Codes | None) -> set[str]:
    """The names of the parts of the day, with their capitals but without punctuation."""
    tables = (
        table for locale in _locales(scope) for table in locale.day_periods["format"].values()
    )
    return {re.sub(r"\W", "", name) for table in tables for name in table.values()}
