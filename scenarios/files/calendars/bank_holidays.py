"""Finds bank holidays and estimated dates in a calendar of the third-party ``holidays`` package.

By default, the package lists only public holidays. It files the days on which only banks close
under other categories, and often hides that a lunar date is an estimate. ``countries.py`` adds
these days to a scenario's calendar, or warns of them.
"""

import re
from collections.abc import Iterable
from datetime import date
from typing import Any, Final

Named = dict[date, str]
"""Holidays with their English names, in order of date."""

_HALF_DAY: Final = re.compile(r"(?i)\((from |after |afternoon|half[- ]day|markets? close)")
"""The remark on a day when banks only close early, as in "Twelfth Night (from 2pm)"."""

_UNCLEAR: Final = ("optional", "government", "de_facto")
"""The categories of holidays on which banks close in some countries, and open in others."""

_BANKS_CLOSE: Final[dict[str, tuple[tuple[str, ...], str]]] = {
    "BR": (("optional",), "Carnival|Corpus Christi"),
    "CA": (("government", "optional"), ""),
    "DK": (("optional",), "Constitution Day|Eve"),
    "HK": (("optional",), ""),
    "ID": (("government",), ""),
    "MO": (("optional",), ""),
}
"""Country -> the categories with its nationwide bank holidays, and a pattern for their names if
only some count. For Hong Kong and Macau, these are the official "general holidays"; the other
entries follow QuantLib's calendars."""

_LUNAR: Final = ("buddhist", "hindu", "islamic", "mongolian", "sinhala", "tibetan")
"""The calendars whose future dates await an announcement. The Chinese one is computed exactly."""


def full_day_holidays(calendar: Any) -> Named:
    """The holidays of a calendar without its half days."""
    days = (
        day for day in sorted(calendar) if not all(map(_HALF_DAY.search, calendar.get_list(day)))
    )
    return {day: calendar[day] for day in days}


def further_bank_holidays(country: Any) -> Named:
    """The working days of a country's calendar on which its banks are known to close."""
    categories, names = _BANKS_CLOSE.get(country.country, ((), ""))
    candidates = _category_holidays(country, categories, None)
    return {day: name for day, name in candidates.items() if re.search(names, name)}


def possible_bank_holidays(country: Any) -> Named:
    """The working days of a country's calendar on which its banks may close, if neither the package
    nor ``further_bank_holidays`` says when they do."""
    is_known = country.country in _BANKS_CLOSE or "bank" in country.supported_categories
    return {} if is_known else _category_holidays(country, _UNCLEAR, country.subdiv)


def estimates(calendar: Any) -> Named:
    """The holidays of a calendar whose dates the package has not confirmed."""
    labelled = type(calendar)(
        subdiv=calendar.subdiv, categories=calendar.categories, language="en_US"
    )
    for name in _LUNAR:  # many countries hide the label, and few have a parameter for it
        setattr(labelled, f"_{name}_calendar_show_estimated", True)
    names = {day: labelled.get(day, "") for day in full_day_holidays(calendar)}
    return {day: name for day, name in names.items() if "estimated" in name.lower()}


def _category_holidays(country: Any, categories: Iterable[str], region: str | None) -> Named:
    """The holidays of some categories that fall on working days of a country's calendar."""
    listed = [category for category in categories if category in country.supported_categories]
    if not listed:
        return {}
    other = type(country)(years=country.years, subdiv=region, categories=listed, language="en_US")
    closed, candidates = full_day_holidays(country), full_day_holidays(other).items()
    return {
        day: name for day, name in candidates if day not in closed and not country.is_weekend(day)
    }
