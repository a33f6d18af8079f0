"""Parses and formats the quantities of scenario files exactly, without floats.

Each unit type is an ``int`` (or ``str``) to the type checker, and carries in ``msgspec.Meta``
the name of the ``Unit`` that reads it from a file and writes it back. The loader looks that
name up in ``UNITS``; the JSON Schema shows what is written, not what is kept.

==============  ===================================  =============================
type            written as                           kept as
==============  ===================================  =============================
Duration        "60us" "100ms" "2m" "1h" "90d" "2w"  microseconds, 0 or more
                "1y", or a sum: "82h15m"
SignedDuration  the same, or with a leading minus    microseconds
Time            a duration, or 2027-03-29T10:15:00   microseconds since the start
                "10:15" "2:30 PM", or a date
Hours           "09:00-15:00"                        the same text in canonical form
Rate            "50/s" "10/m" "0.5/h"                events per hour
Bandwidth       "100Mbit" "1Gbit" "64kbit/s"         bits per second
Probability     0.05 "5%"                            parts per million, 0 to 10**6
Factor          2.5                                  parts per million, 0 or more
Percent         8.5 "8.5%"                           the number of percent
Price           98.5 "98.5%"                         the number, per 100 of face value
Money           "1000000.00 PKR"                     the same text in canonical form
                or "1000.00 PHP RTB-31"
==============  ===================================  =============================

``scenarios.converting.notation`` rewrites dates, face values and amounts of tokens before they
are parsed. A loaded scenario counts a token in minor units, so only code that reads or writes text
for people passes ``decimals``.
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Callable, Mapping
from decimal import Context, Decimal, Inexact, InvalidOperation, Overflow
from itertools import pairwise
from string import ascii_letters
from typing import Annotated, Any, Final

import msgspec

from nodes.ledger.conventions.currencies import COMMODITY_UNITS, MAX_DECIMALS, OUNCES
from nodes.ledger.conventions.currencies import CURRENCIES as CURRENCIES  # noqa: PLC0414
from nodes.ledger.conventions.currencies import NO_DECIMALS as NO_DECIMALS  # noqa: PLC0414
from nodes.ledger.conventions.currencies import Decimals as Decimals  # noqa: PLC0414
from nodes.ledger.conventions.currencies import places_of as places_of  # noqa: PLC0414

PPM: Final = 1_000_000
"""Parts per million in one."""

MILLISECOND_US: Final = 1_000
SECOND_US: Final = 1_000 * MILLISECOND_US
MINUTE_US: Final = 60 * SECOND_US
HOUR_US: Final = 60 * MINUTE_US
CLOCK_DAY_US: Final = 24 * HOUR_US
"""A day on the clock. A scenario's business day, ``calendar.day``, may be shorter."""

FACE_PLACES: Final = 2
"""The decimal places of a security's face value, if its currency is not known."""

_LARGEST: Final = 10**18
"""Larger quantities are rejected, because they would overflow 64 bits downstream."""

_NUMBER: Final = r"(-?[0-9]{1,30}(?:\.[0-9]{1,30})?)"
_DURATION_US: Final = {
    "us": 1,
    "ms": MILLISECOND_US,
    "s": SECOND_US,
    "m": MINUTE_US,
    "h": HOUR_US,
    "d": CLOCK_DAY_US,
    "w": 7 * CLOCK_DAY_US,
    "y": 365 * CLOCK_DAY_US,
}
_DURATION_WORDS: Final = {
    "microsecond": "us", "millisecond": "ms", "second": "s", "sec": "s", "minute": "m", "min": "m",
    "hour": "h", "hr": "h", "day": "d", "week": "w", "year": "y",
}  # fmt: skip
_PER_HOUR: Final = {"s": 3600, "m": 60, "h": 1}
_BITS: Final = {"bit": 1, "kbit": 10**3, "Mbit": 10**6, "Gbit": 10**9}
_PART: Final = re.compile(
    r"([0-9]{1,30}(?:\.[0-9]{1,30})?)\s*"
    rf"(?:({'|'.join(_DURATION_WORDS)})s?|(us|ms|s|m|h|d|w|y))\s*"
)
_DURATION: Final = re.compile(f"-?(?:{_PART.pattern})+")
_DATE: Final = "[0-9]{4}-[0-9]{2}-[0-9]{2}"
_CLOCK: Final = r"[0-9]{1,2}:[0-9]{2}(?::[0-9]{2}(?:\.[0-9]{1,6})?)?"
_HALF_DAY_CLOCK: Final = re.compile(r"([0-9]{1,2})((?::[0-9]{2}){0,2}) ?([AaPp])\.?[Mm]\.?")
_ANY_CLOCK: Final = f"(?:{_CLOCK}|{_HALF_DAY_CLOCK.pattern})"
_TIME: Final = re.compile(f"(?:{_DURATION.pattern}|{_DATE}|(?:{_DATE}[T ])?{_ANY_CLOCK})")
_DATED: Final = re.compile(f"{_DATE}|{_ANY_CLOCK}")
_HOURS: Final = re.compile(r"([0-9]{1,2}):([0-5][0-9]) *- *([0-9]{1,2}):([0-5][0-9])")
_RATE: Final = re.compile(_NUMBER + r"\s*/\s*(s|sec|second|m|min|minute|h|hr|hour)")
_BANDWIDTH: Final = re.compile(_NUMBER + r"\s*([kKMG]?)(?:bit|bit/s|bps|b/s)")
_PERCENT: Final = re.compile(_NUMBER + r"\s*(%)")
_ASSET: Final = r"\s+([A-Za-z0-9][A-Za-z0-9._-]{0,63})"
_MONEY: Final = re.compile(_NUMBER + _ASSET)
_FACE: Final = re.compile(_NUMBER + _ASSET + _ASSET)
_ANY_MONEY: Final = re.compile(f"(?:{_MONEY.pattern}|{_FACE.pattern})")


class UnitError(ValueError):
    """Raised for an invalid quantity; the message describes the expected format."""


class Unit(msgspec.Struct, frozen=True):
    """The description, parser and formatter of one kind of quantity."""

    wanted: str
    parse: Callable[[Any], Any]
    show: Callable[[Any], Any]


class Amount(msgspec.Struct, frozen=True):
    """``minor`` minor units (paisa, cents; whole units of a series) of ``asset``."""

    minor: int
    asset: str


_EXACT: Final = Context(prec=100, traps=[Inexact, InvalidOperation, Overflow])
"""A decimal context that raises instead of rounding."""


def _whole(number: Decimal, scale: int, finest: str) -> int:
    if number.copy_abs() > _LARGEST:  # abs() would round, and overflow
        raise UnitError("the value is too large (at most 10^18)")
    try:
        return int(_EXACT.to_integral_exact(_EXACT.multiply(number, Decimal(scale))))
    except Inexact as error:
        raise UnitError(f"the value can't be more precise than {finest}") from error


def _require_readable(shown: str) -> None:
    """Refuse a value whose text in a saved scenario, in a finer unit, has too large a number."""
    _whole(Decimal(shown.rstrip(ascii_letters + "/")), 1, "one")


def _match(pattern: re.Pattern[str], value: Any, wanted: str) -> tuple[Decimal, str]:
    if not isinstance(value, str):
        raise UnitError(f"expected {wanted}, as a string")
    found = pattern.fullmatch(value.strip())
    if found is None:
        raise UnitError(f"expected {wanted}")
    return Decimal(found[1]), found[2]


_DURATION_WANTED: Final = 'a duration with its unit, like "2s", "100ms", "60us", "2m" or "1h"'
_MOMENT_WANTED: Final = "a local date and time, like 2027-03-29T10:15:00"
_TIME_WANTED: Final = f'a duration with its unit, like "2s" or "1h30m", or {_MOMENT_WANTED}'


def parse_signed_duration(value: Any, wanted: str = _DURATION_WANTED) -> int:
    """Parse a duration such as ``"-1.5s"`` or ``"1h30m"`` to microseconds. Raises ``UnitError``."""
    if _is_dated(value):
        raise UnitError('expected a length of time, like "2s" or "1h30m", not a date or clock time')
    _match(_DURATION, value, wanted)
    parts = [
        (Decimal(number), _DURATION_US[unit or _DURATION_WORDS[word]])
        for number, word, unit in _PART.findall(value)
    ]
    if any(left <= right for (_, left), (_, right) in pairwise(parts)):
        raise UnitError('expected each unit once and the largest first, like "1h30m"')
    total_us = sum(_whole(number, size_us, "a microsecond") for number, size_us in parts)
    _require_readable(show_duration(total_us))
    return -total_us if "-" in value else total_us


def parse_duration(value: Any, wanted: str = _DURATION_WANTED) -> int:
    """Parse a non-negative duration such as ``"1.5ms"`` into microseconds. Raises ``UnitError``."""
    result = parse_signed_duration(value, wanted)
    if result < 0:
        raise UnitError(f"expected {_DURATION_WANTED}, not a negative one")
    return result


def _is_dated(value: Any) -> bool:
    """Whether a value is meant as a date, a clock time or both."""
    if isinstance(value, str):
        return _DATED.match(value.strip()) is not None
    return isinstance(value, datetime.date | datetime.time)


def padded_clock(text: str) -> str:
    """A clock time in ISO notation: "9:30" becomes "09:30", and "2:30 PM" becomes "14:30"."""
    half_day = _HALF_DAY_CLOCK.fullmatch(text)
    if half_day and 1 <= int(half_day[1]) <= 12:
        hour = int(half_day[1]) % 12 + (12 if half_day[3] in "Pp" else 0)
        return f"{hour:02d}{half_day[2] or ':00'}"
    return f"0{text}" if text[1:2] == ":" else text


def is_bare_clock(value: Any) -> bool:
    """Whether a value is meant as a clock time without a date."""
    return _is_dated(value) and not re.match(_DATE, str(value).strip())


def parse_moment(
    value: Any, first_day: datetime.date | None = None, opening: str = ""
) -> datetime.datetime | None:
    """Parse a local date and time, or its text; None if ``value`` is no date or clock time at all.

    A clock time alone is on ``first_day``, and a date alone has the clock time ``opening``. Raises
    ``UnitError`` if the one that is needed is not given, and for a UTC offset.
    """
    if not _is_dated(value):
        return None
    text = str(value).strip()
    if re.fullmatch(_DATE, text):
        if not opening:  # as an end, it might or might not include that day
            raise UnitError(f"expected a clock time with the date, like {text}T00:00:00")
        text = f"{text} {opening}"
    elif first_day and is_bare_clock(text):
        text = f"{first_day} {text}"
    if not re.match(f"{_DATE}[Tt ]{_ANY_CLOCK}", text):
        raise UnitError(f"expected {_MOMENT_WANTED}")
    try:
        moment = datetime.datetime.fromisoformat(text[:11] + padded_clock(text[11:]))
    except ValueError:
        raise UnitError(f"expected {_MOMENT_WANTED}; this date or time does not exist") from None
    if moment.tzinfo is not None:
        local = moment.replace(tzinfo=None).isoformat()
        raise UnitError(f"expected the market's local time without a UTC offset, like {local}")
    return moment


def parse_start(value: Any) -> datetime.datetime | None:
    """Like ``parse_moment``, for a caller that only compares the starts of valid scenarios. A clock
    time alone gets the earliest date, and a date alone the earliest time."""
    return parse_moment(value, datetime.date.min, "00:00")


def show_duration(value_us: int) -> str:
    """The shortest exact text: ``show_duration(1_500_000) == "1500ms"``."""
    for unit in ("h", "m", "s", "ms"):
        # 90 s is friendlier than 1.5 m, and 120 s is what people write; hours and minutes
        # appear only when round and long.
        size = _DURATION_US[unit]
        if value_us and value_us % size == 0 and (unit in ("s", "ms") or value_us >= 10 * size):
            return f"{value_us // size}{unit}"
    return f"{value_us}us" if value_us else "0s"


_HOURS_WANTED: Final = 'the clock times of the opening and the close, like "09:00-15:00"'


def parse_hours(value: Any) -> tuple[int, int]:
    """Parse opening hours into two times after midnight, in microseconds. Raises ``UnitError``."""
    found = _HOURS.fullmatch(value.strip()) if isinstance(value, str) else None
    if found is None:
        raise UnitError(f"expected {_HOURS_WANTED}")
    opens, closes = (60 * int(found[group]) + int(found[group + 1]) for group in (1, 3))
    if not opens < closes <= 24 * 60:
        raise UnitError("expected a closing time after the opening time, and no later than 24:00")
    return opens * _DURATION_US["m"], closes * _DURATION_US["m"]


def _canonical_hours(value: Any) -> str:
    minutes = (us // _DURATION_US["m"] for us in parse_hours(value))
    return "-".join(f"{it // 60:02d}:{it % 60:02d}" for it in minutes)


_LONGEST_LATENCY_MS: Final = 60_000


def microseconds(milliseconds: Decimal) -> int:
    """Round a latency in milliseconds to microseconds. Raises ``UnitError`` outside 0 to 60 s."""
    if not 0 <= milliseconds <= _LONGEST_LATENCY_MS:
        raise UnitError(f"expected from 0 to {_LONGEST_LATENCY_MS} ms, got {milliseconds}")
    return round(milliseconds * 1000)


_RATE_WANTED: Final = 'a rate, like "50/s" or "10/m"'
_RATE_TOO_LOW: Final = (
    'expected a rate per s, m or h, of at least "1/h" (for a few payments a day, use a script, or '
    "a workload for each day)"
)


def parse_rate(value: Any) -> int:
    """Parse a positive rate such as ``"50/s"`` into events per hour. Raises ``UnitError``."""
    if isinstance(value, str) and re.search(r"/\s*(d|day|w|week)\s*$", value):
        raise UnitError(_RATE_TOO_LOW)
    number, unit = _match(_RATE, value, _RATE_WANTED)
    unit = _DURATION_WORDS.get(unit, unit)
    if 0 < number < 1 and number * _PER_HOUR[unit] < 1:
        raise UnitError(_RATE_TOO_LOW)
    result = _whole(number, _PER_HOUR[unit], "one an hour")
    if result <= 0:
        raise UnitError(f"expected {_RATE_WANTED}, above zero")
    _require_readable(show_rate(result))
    return result


def show_rate(per_hour: int) -> str:
    """Format events per hour as a rate such as ``"50/s"``."""
    for unit in ("s", "m"):
        if per_hour % _PER_HOUR[unit] == 0:
            return f"{per_hour // _PER_HOUR[unit]}/{unit}"
    return f"{per_hour}/h"


_BANDWIDTH_WANTED: Final = 'a bandwidth, like "100Mbit", "64kbit" or "1Gbit" (per second)'


def parse_bandwidth(value: Any) -> int:
    """Parse a bandwidth such as ``"100Mbit"`` into bits per second. Raises ``UnitError``."""
    number, prefix = _match(_BANDWIDTH, value, _BANDWIDTH_WANTED)
    result = _whole(number, _BITS[prefix.replace("K", "k") + "bit"], "a bit per second")
    if result <= 0:
        raise UnitError(f"expected {_BANDWIDTH_WANTED}, above zero")
    _require_readable(show_bandwidth(result))
    return result


def show_bandwidth(bits: int) -> str:
    """Format bits per second as a bandwidth such as ``"100Mbit"``."""
    for unit in ("Gbit", "Mbit", "kbit"):
        if bits % _BITS[unit] == 0:
            return f"{bits // _BITS[unit]}{unit}"
    return f"{bits}bit"


def _number(value: Any, wanted: str) -> Decimal:
    if isinstance(value, bool) or not isinstance(value, int | Decimal):
        raise UnitError(f"expected {wanted}")
    number = Decimal(value)
    if not number.is_finite():
        raise UnitError(f"expected {wanted}")
    return number


_PROBABILITY_WANTED: Final = 'a probability from 0 to 1, like 0.05 or "5%"'
_FACTOR_WANTED: Final = "a number of 0 or more, like 2.5"


def parse_probability(value: Any) -> int:
    """Parts per million of a number from 0 to 1, or of a percentage. Raises ``UnitError``."""
    if isinstance(value, str) and (found := _PERCENT.fullmatch(value.strip())):
        value = _EXACT.divide(Decimal(found[1]), 100)
    number = _number(value, _PROBABILITY_WANTED)
    if not 0 <= number <= 1:
        raise UnitError(f"expected {_PROBABILITY_WANTED}")
    return _whole(number, PPM, "one in a million")


def parse_percentage(value: Any) -> int:
    """Parts per million of a percentage such as ``"99.9%"``. Raises ``UnitError``."""
    number, _ = _match(_PERCENT, value, "a percentage")
    return _whole(number, PPM // 100, "a millionth")


def parse_factor(value: Any) -> int:
    """Parts per million of a number of 0 or more. Raises ``UnitError``."""
    number = _number(value, _FACTOR_WANTED)
    if number < 0:
        raise UnitError(f"expected {_FACTOR_WANTED}")
    return _whole(number, PPM, "a millionth")


LOWEST_YIELD_FRACTION: Final = Decimal("-0.02")
"""Nominal yields have stayed above -2 %, so a lower number is a percentage, not a fraction."""

_PERCENT_WANTED: Final = 'a percentage, like 8.5 or "8.5%"'


def without_percent_sign(value: Any) -> Any:
    """The number in a text such as ``"8.5%"``; any other value stays as it is."""
    found = _PERCENT.fullmatch(value.strip()) if isinstance(value, str) else None
    return Decimal(found[1]) if found else value


def _parse_percent(value: Any) -> Any:
    number = without_percent_sign(value)
    _number(number, _PERCENT_WANTED)
    return number


_PRICE_WANTED: Final = 'a number, like 98.5, or for debt "98.5%"'


def _parse_price(value: Any) -> Any:
    number = without_percent_sign(value)
    _number(number, _PRICE_WANTED)
    return number


def ten_thousandths(value: str | int | Decimal) -> int:
    """Convert a number to units of 10^-4. Raises ``UnitError`` unless that is exact."""
    try:
        number = Decimal(value)
    except InvalidOperation as error:
        raise UnitError("expected a number") from error
    if not number.is_finite() or number.copy_abs() > 10**12:
        raise UnitError("expected a finite number of at most 10^12")
    scaled = number.scaleb(4)
    if scaled != scaled.to_integral_value():
        raise UnitError("expected at most four decimals")
    return int(scaled)


def show_ppm(ppm: int) -> Decimal:
    """Convert parts per million to a decimal number."""
    text = f"{ppm // PPM}.{ppm % PPM:06d}".rstrip("0")
    return Decimal(text + "0" if text.endswith(".") else text)


_QUANTITY_WANTED: Final = 'a quantity with its unit, like "400 oz", or an integer of thousandths'
_MONEY_WANTED: Final = 'an amount with its currency or series, like "1000000.00 PKR"'


def decimals_advice(token: str) -> str:
    """The remedy for an amount that is finer than its token's minor unit."""
    return f"a token has the decimals of genesis.decimals, like {{ {token} = {MAX_DECIMALS} }}"


WEIGHT: Final = re.compile(r"([0-9]+)(\.[0-9]+)? oz (\S+)")
"""Ounces of a metal. In a verb they count as plain notation, so that messages keep the unit."""
_USUAL_MONEY: Final = re.compile(r"([0-9]{1,15})\.([0-9]+) ([A-Z]{3})")
"""Matches the output of ``show_amount``, which can be parsed without decimal arithmetic."""


def _asset_places(asset: str, decimals: Decimals) -> int:
    """The decimal places of an amount in a file, where a series may be called "barrels"."""
    return CURRENCIES.get(asset, decimals.get(asset, 0))


def parse_amount(value: Any, decimals: Decimals = NO_DECIMALS) -> Amount:
    """Parse a non-negative amount such as ``"1000000.00 PKR"``. Raises ``UnitError``."""
    usual = _USUAL_MONEY.fullmatch(value) if isinstance(value, str) else None
    if usual and len(usual[2]) == places_of(usual[3], decimals):
        return Amount(int(usual[1] + usual[2]), usual[3])
    number, asset = _match(_MONEY, value, _MONEY_WANTED)
    if number < 0:
        raise UnitError(f"expected {_MONEY_WANTED}, not a negative one")
    places = _asset_places(asset, decimals)
    finest = f"its {places} decimal places" if places else "a whole unit"
    if asset not in CURRENCIES and not places and number != number.to_integral_value():
        unknown = f"{asset} is not a known currency or series"
        remedy = decimals_advice(asset) if asset in decimals else unknown
        raise UnitError(f"the amount is finer than a whole unit; {remedy}")
    return Amount(_whole(number, 10**places, finest), asset)


def parse_face(text: str, decimals: Decimals = NO_DECIMALS) -> tuple[Amount, str] | None:
    """Parse a face value in major units, such as ``"1000.00 PHP RTB-31"``, into minor units of the
    series, and the currency. None for any other notation. Raises ``UnitError``."""
    found = _FACE.fullmatch(text.strip())
    if found is None or (found[2] not in CURRENCIES and found[2] not in decimals):
        return None
    return Amount(parse_amount(f"{found[1]} {found[2]}", decimals).minor, found[3]), found[2]


def plain_words(text: str) -> list[str]:
    """The number and the one or two names of an amount in plain notation; otherwise empty."""
    return text.split() if _ANY_MONEY.fullmatch(text.strip()) else []


def with_point(text: str) -> str:
    """The asset of an amount that has a decimal point, like ``"10.00 RTB-31"``; otherwise empty."""
    found = _MONEY.fullmatch(text.strip())
    return found[2] if found and "." in found[1] else ""


def parse_major(text: str, series_places: Decimals) -> Amount | None:
    """Parse an amount of a series with a decimal point, which is in major units of the series'
    currency or in fine ounces. None for any other notation. Raises ``UnitError``."""
    if (series := with_point(text)) not in series_places:
        return None
    return whole_amount(_match(_MONEY, text, _MONEY_WANTED)[0], series, series_places[series])


def resolve_amount(text: str, decimals: Decimals, units: Mapping[str, str]) -> Amount:
    """Parse any amount in plain notation. ``units`` has each series' currency or commodity's unit.
    Raises ``UnitError``."""
    if (weight := WEIGHT.fullmatch(text)) and units.get(weight[3]) == OUNCES:
        text = f"{weight[1]}{weight[2] or '.0'} {weight[3]}"
    if face := parse_face(text, decimals):
        amount, currency = face
        if units.get(amount.asset) in COMMODITY_UNITS:
            raise UnitError(f"{amount.asset} has no face value")
        if (own := units.get(amount.asset, currency)) != currency:
            raise UnitError(f"{amount.asset} is in {own}, not {currency}")
        return amount
    asset = text.split()[-1] if text.strip() else ""
    if asset not in units:
        return parse_amount(text, decimals)
    if asset in CURRENCIES and not with_point(text):
        raise UnitError(f"expected a decimal point, because {asset} is a series here")
    places = {asset: places_of(units[asset], decimals)}
    return parse_major(text, places) or parse_amount(text)


def show_amount(amount: Amount, decimals: Decimals = NO_DECIMALS) -> str:
    """Write an amount as a scenario file does: ``"1000000.00 PKR"``. Text for people uses
    ``nodes.ledger.conventions.currencies``."""
    places = _asset_places(amount.asset, decimals)
    if not places:
        return f"{amount.minor} {amount.asset}"
    sign = "-" if amount.minor < 0 else ""
    units, minor = divmod(abs(amount.minor), 10**places)
    return f"{sign}{units}.{minor:0{places}d} {amount.asset}"


def as_loaded(text: str, decimals: Decimals) -> str:
    """Rewrite "1.63 USDC" in minor units, as "163 USDC"; any other text than the amount of a token
    stays as it is. Raises ``UnitError``."""
    return show_amount(parse_amount(text, decimals)) if _is_token(text, decimals) else text


def as_written(text: str, decimals: Decimals) -> str:
    """Rewrite a token amount in minor units, "163 USDC", in major units: "1.63 USDC"."""
    return show_amount(parse_amount(text), decimals) if _is_token(text, decimals) else text


def _is_token(text: str, decimals: Decimals) -> bool:
    return bool(decimals and (found := _MONEY.fullmatch(text.strip())) and found[2] in decimals)


def whole_amount(number: Decimal, asset: str, places: int) -> Amount:
    """Convert major units of ``asset``, which has ``places`` decimals. Raises ``UnitError``."""
    if number < 0:
        raise UnitError("an amount can't be negative")
    return Amount(_whole(number, 10**places, f"{places} decimal places"), asset)


def _parse_quantity(value: Any) -> int:
    if type(value) is not int:  # The loader has converted a text.
        raise UnitError(f"expected {_QUANTITY_WANTED}")
    return value


UNITS: Final[dict[str, Unit]] = {
    "duration": Unit(_DURATION_WANTED, parse_duration, show_duration),
    "time": Unit(_TIME_WANTED, lambda value: parse_duration(value, _TIME_WANTED), show_duration),
    "signed-duration": Unit(
        _DURATION_WANTED,
        parse_signed_duration,
        lambda us: "-" + show_duration(-us) if us < 0 else show_duration(us),
    ),
    "hours": Unit(_HOURS_WANTED, _canonical_hours, str),
    "rate": Unit(_RATE_WANTED, parse_rate, show_rate),
    "bandwidth": Unit(_BANDWIDTH_WANTED, parse_bandwidth, show_bandwidth),
    "probability": Unit(_PROBABILITY_WANTED, parse_probability, show_ppm),
    "factor": Unit(_FACTOR_WANTED, parse_factor, show_ppm),
    "percent": Unit(_PERCENT_WANTED, _parse_percent, Decimal),
    "price": Unit(_PRICE_WANTED, _parse_price, Decimal),
    "quantity": Unit(_QUANTITY_WANTED, _parse_quantity, int),
    "money": Unit(_MONEY_WANTED, lambda value: show_amount(parse_amount(value)), str),
}
"""The units by name, as referenced by a type's ``Meta.extra["unit"]``."""
NUMERIC_UNITS: Final = ("probability", "factor", "percent", "price")
"""The units that can be written as a plain number."""


def _text(unit: str, pattern: re.Pattern[str], example: str) -> msgspec.Meta:
    schema = {"x-unit": "string", "pattern": f"^{pattern.pattern}$", "examples": [example]}
    return msgspec.Meta(extra={"unit": unit}, extra_json_schema=schema)


def _number_or_percentage(unit: str, **bounds: int) -> msgspec.Meta:
    schema = {"x-unit": ["number", "string"], **bounds, "pattern": f"^{_PERCENT.pattern}$"}
    return msgspec.Meta(extra={"unit": unit}, extra_json_schema=schema)


def takes_file(use: str) -> msgspec.Meta:
    """Annotation for a field whose value may be imported from a data file of kind ``use``."""
    return msgspec.Meta(extra_json_schema={"x-file": use})


# "x-unit" is the type written in a file; the JSON Schema uses it in place of "type".
Duration = Annotated[int, _text("duration", _DURATION, "2s")]
SignedDuration = Annotated[int, _text("signed-duration", _DURATION, "-2s")]
Time = Annotated[int, _text("time", _TIME, "2s")]
Hours = Annotated[str, _text("hours", _HOURS, "09:00-15:00")]
Rate = Annotated[int, _text("rate", _RATE, "50/s")]
Bandwidth = Annotated[int, _text("bandwidth", _BANDWIDTH, "100Mbit")]
Probability = Annotated[int, _number_or_percentage("probability", minimum=0, maximum=1)]
Percent = Annotated[Decimal, _number_or_percentage("percent")]
Price = Annotated[Decimal, _number_or_percentage("price")]
Factor = Annotated[
    int,
    msgspec.Meta(extra={"unit": "factor"}, extra_json_schema={"x-unit": "number", "minimum": 0}),
]
Quantity = Annotated[
    int,
    msgspec.Meta(extra={"unit": "quantity"}, extra_json_schema={"x-unit": ["integer", "string"]}),
]
Money = Annotated[str, _text("money", re.compile(r".*\d.*"), "1000000.00 PKR")]
