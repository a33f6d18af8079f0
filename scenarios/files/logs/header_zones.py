"""Reads the time zone from a column header of a user's transaction log, as in "Time (UTC)".

A *log* is a table of payments or trades that a scenario imports. A zone in a header is applied only
if it is unambiguous. Otherwise the user is asked to state it.
"""

import re
from datetime import tzinfo
from typing import Final
from zoneinfo import available_timezones

from scenarios.errors import quoted
from scenarios.files.logs.zones import (
    HEADER_ZONES,
    abbreviated,
    principal_zones,
    region_of,
    zone_of,
    zones_called,
)
from scenarios.files.options import Reading
from scenarios.files.records import Table
from scenarios.market.genesis import USUAL_START
from scenarios.support.short_lists import join_capped

_UTC_OFFSET: Final = re.compile(r"(?:UTC|GMT) ?[+-][\d:]+", re.IGNORECASE)
_ZONE_LIKE: Final = re.compile(r"\w+/[\w/]+|[+-]\d\d:?\d\d|(?<![A-Za-z])[A-Z]{2,5}(?![A-Za-z])")
"""Matches what may be a zone: "Asia/Karachi", "+05:00", or an abbreviation such as "PKT"."""
_CITY_LIKE: Final = re.compile(r"\(([A-Z][a-z]+(?: [A-Z][a-z]+)?)(?: time)?\)")
"""Matches a capitalised name in brackets: "(London)" or "(New York time)"."""
_DASH: Final = re.compile("[\u2010-\u2014\u2212]")
"""Matches the characters that word processors put in place of a minus sign."""


def header_zone(table: Table, key: str, market: tzinfo | None, year: int) -> tzinfo | None:
    """Return the zone that the header of the column ``key`` names beyond doubt, or None.

    ``market`` is the scenario's own zone. An abbreviation such as "IST" has several meanings, and
    so is accepted only if the market's zone uses it in ``year``.
    """
    header = _DASH.sub("-", table.headers.get(key, ""))
    if market and (offset := _UTC_OFFSET.search(header)):
        return zone_of(offset[0])
    unit = table.units.get(key, "").split()  # the words of the header's unit, such as "utc"
    for word in unit:
        if word in HEADER_ZONES:
            return region_of(word)
    if market is None or "local" in unit:
        return market
    for name in _ZONE_LIKE.findall(header):
        if zone_of(name) == market or abbreviated(name, market, year):
            return market
    return None


def check_unread_zone(table: Table, key: str, options: Reading, *, has_dates: bool) -> None:
    """Doubt a header that seems to name a zone that ``header_zone`` didn't find, and suggest the
    option that would apply it. ``has_dates`` says whether the log gives dates."""
    header = _DASH.sub("-", table.headers.get(key, ""))
    first_day = options.first_day or USUAL_START
    for name in _ZONE_LIKE.findall(header) + _CITY_LIKE.findall(header):
        meanings = _possible_zones(name, header, first_day.year)
        if not meanings or meanings == [options.timezone]:
            continue
        cause = f"{quoted(name)} in the header {quoted(header)} has no effect, but may be a time "
        cause += f"zone ({join_capped(meanings)})"
        condition = f"to convert from {meanings[0]}"
        if key == "deadline":  # the option for a default zone would also shift the column of times
            correction = f"{condition}, write that after each deadline"
            options.doubt_reading(cause, correction, [table.records[0].line])
            continue
        defaults = {"zone": meanings[0]}
        if not has_dates:
            defaults["date"] = str(first_day)
        question = f'for local times, write "{options.timezone}"; {condition}'
        options.doubt(cause, question, defaults=defaults)


def _possible_zones(name: str, header: str, year: int) -> list[str]:
    """Return the zones or offsets that the word ``name`` of a header could mean anywhere in the
    world."""
    if name.istitle() and "/" not in name:  # a city, as in "Time (New York)"
        ending = "/" + name.replace(" ", "_")
        return sorted(zone for zone in available_timezones() if zone.endswith(ending))
    if zone_of(name):
        return [name]
    regions = list(filter(None, map(zone_of, zones_called(name, year))))
    if not regions and f"({name})" in header:
        # It may be a local name such as MESZ. Those are slow to load, and some, such as AT, are
        # ordinary words. So search them only for a word that stands alone in brackets.
        regions = principal_zones()
    zones = (abbreviated(name, region, year) for region in regions)
    return list(dict.fromkeys(str(zone) for zone in zones if zone))
