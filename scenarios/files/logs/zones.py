"""Finds the time zone that a name, an offset or an abbreviation in a log means.

Abbreviations such as CST have several meanings, so most are understood only if they belong to
``market``, the time zone of the simulated market.
"""

import re
from datetime import date, datetime, time, timedelta, timezone, tzinfo
from functools import lru_cache
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from scenarios.files.locales.cldr import Codes, locales_of

_HOURS: Final = {
    "Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3,
    "PKT": 5, "HKT": 8, "SGT": 8, "JST": 9,
}  # fmt: skip
"""The UTC offsets of the abbreviations that have only one meaning."""

HEADER_ZONES: Final = frozenset(name.lower() for name in _HOURS)
_SEASONAL: Final = ("WET", "CET", "EET")
"""Zone abbreviations that, in a header, include the zone's summer time."""

_OFFSET: Final = re.compile(r"(?:UTC|GMT)? ?([+-])([01]?\d)(?::?([0-5]\d))?", re.IGNORECASE)


def zone_of(name: str) -> tzinfo | None:
    """The time zone for an IANA name, a UTC offset or an abbreviation; None if it is unknown."""
    if name.upper() in _HOURS:
        return timezone(timedelta(hours=_HOURS[name.upper()]))
    if match := _OFFSET.fullmatch(name):
        offset = timedelta(hours=int(match[2]), minutes=int(match[3] or 0))
        return timezone(-offset if match[1] == "-" else offset)
    try:
        return ZoneInfo(name) if "/" in name else None
    except ZoneInfoNotFoundError, ValueError, OSError:
        return None


def region_of(name: str) -> tzinfo | None:
    """Like ``zone_of``, but an abbreviation such as CET includes its summer time."""
    return ZoneInfo(name.upper()) if name.upper() in _SEASONAL else zone_of(name)


def abbreviated(name: str, market: tzinfo, year: int) -> tzinfo | None:
    """Resolves an abbreviation of the market's own zone; None for any other name.

    A seasonal one, such as PDT, gives a fixed offset. A generic one, such as PT, gives ``market``.
    """
    name = name.casefold()
    return _by_season(market, year).get(name) or _cldr_zone_names(market, year).get(name)


def _seasons(market: tzinfo, year: int) -> list[datetime]:
    return [datetime(year, month, 15, tzinfo=market) for month in (1, 7)]


def _offset_at(moment: datetime) -> tzinfo:
    return timezone(moment.utcoffset() or timedelta())


@lru_cache(maxsize=16)
def _by_season(market: tzinfo, year: int) -> dict[str, tzinfo]:
    """A zone's abbreviations in the time zone database."""
    return {
        str(moment.tzname()).casefold(): _offset_at(moment) for moment in _seasons(market, year)
    }


@lru_cache(maxsize=16)
def _cldr_zone_names(market: tzinfo, year: int) -> dict[str, tzinfo]:
    """A zone's names in Unicode's locale data (CLDR), in English and in its country's languages,
    such as COT and MESZ."""
    from babel import Locale
    from babel.dates import get_timezone_name

    if not isinstance(market, ZoneInfo):
        return {}
    names: dict[str, tzinfo] = {}
    for locale in (*locales_of(_country(market.key)), Locale("en")):
        for moment in _seasons(market, year):
            names[get_timezone_name(moment, "short", locale=locale).casefold()] = _offset_at(moment)
        for width in ("short", "long"):
            names.setdefault(get_timezone_name(market, width, locale=locale).casefold(), market)
    return names


def _country(key: str) -> str:
    """The ISO code of the country of a zone such as "Asia/Kolkata"; empty if it has none."""
    from babel.core import get_global

    key = get_global("zone_aliases").get(key, key)
    return str(get_global("zone_territories").get(key, ""))


def is_home_zone(key: str, codes: Codes) -> bool:
    """Whether a zone lies in a country that issues one of these currencies."""
    return _country(key) in {code[:2] for code in codes}


@lru_cache(maxsize=1024)  # the rows of a log share a few days
def is_out_of_season(name: str, market: tzinfo, day: date) -> bool:
    """Whether ``name`` is an abbreviation of the market's zone that is not in force on ``day``."""
    if zone_of(name):  # A name that we know without the locale data, such as CET or +02:00.
        meant = _by_season(market, day.year).get(name.casefold()) if name.isalpha() else None
    else:
        meant = abbreviated(name, market, day.year)
    if meant is None or meant == market:
        return False
    # On the day on which the clocks change, both abbreviations are in force.
    return meant.utcoffset(None) not in offsets_on(day, market)


def offsets_on(day: date, market: tzinfo) -> set[timedelta | None]:
    """The market's offsets from UTC on a day; two if its clocks change."""
    return {datetime.combine(day, clock, market).utcoffset() for clock in (time.min, time.max)}


def zones_called(name: str, year: int) -> list[str]:
    """The principal zones of the world that have this abbreviation."""
    return [str(zone) for zone in principal_zones() if name.casefold() in _by_season(zone, year)]


def principal_zones() -> list[tzinfo]:
    """One zone for each set of rules that is in use in the world."""
    from babel.core import get_global

    zones = map(zone_of, sorted(set(get_global("windows_zone_mapping").values())))
    return [zone for zone in zones if zone]
