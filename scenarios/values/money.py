"""Parses and formats amounts of currencies, tokens and series exactly, without floats.

A *series* is a bond or commodity, and a *token* a currency that a scenario defines, whose decimal
places are passed as ``decimals``. *Plain notation* is a number and an asset, like "10.50 USD".

A file states tokens in major units ("1.63 USDC"), but loading rewrites them to minor units
("163 USDC"). So only code that reads or writes text for people needs to pass ``decimals``.
"""

import re
from collections.abc import Collection, Mapping
from decimal import Decimal
from typing import Any, Final

import msgspec

from nodes.ledger.conventions.currencies import COMMODITY_UNITS, MAX_DECIMALS, OUNCES
from nodes.ledger.conventions.currencies import CURRENCIES as CURRENCIES  # noqa: PLC0414
from nodes.ledger.conventions.currencies import NO_DECIMALS as NO_DECIMALS  # noqa: PLC0414
from nodes.ledger.conventions.currencies import Decimals as Decimals  # noqa: PLC0414
from nodes.ledger.conventions.currencies import decimal_places_of as decimal_places_of  # noqa: PLC0414
from scenarios.errors import did_you_mean, typo_hint
from scenarios.values.exact import NUMBER, UnitError, number_and_unit, scaled_integer

FACE_PLACES: Final = 2
"""The decimal places of a security's face value, if its currency is not known."""

_ASSET: Final = r"\s+([A-Za-z0-9][A-Za-z0-9._-]{0,63})"
_MONEY: Final = re.compile(NUMBER + _ASSET)
_FACE: Final = re.compile(NUMBER + _ASSET + _ASSET)
_ANY_MONEY: Final = re.compile(f"(?:{_MONEY.pattern}|{_FACE.pattern})")


class Amount(msgspec.Struct, frozen=True):
    """``minor`` minor units (paisa, cents; whole units of a series) of ``asset``."""

    minor: int
    asset: str


MONEY_WANTED: Final = 'an amount with its currency or series, like "1000.00 USD"'


def unknown_asset_hint(asset: str, known: Collection[str]) -> str:
    """The end of an error about an asset that is not among a market's currencies and series."""
    if hint := typo_hint(asset, known):
        return hint
    if asset in CURRENCIES:
        return "; add it to genesis.currencies"
    # A market's only asset may be the default currency, which its file doesn't mention.
    if len(known) < 2:
        return "; add it to genesis.series, or as a token to genesis.currencies"
    return did_you_mean(asset, known)


def decimals_advice(token: str) -> str:
    """The remedy for an amount that is finer than its token's minor unit."""
    return f"a token has the decimals of genesis.decimals, like {{ {token} = {MAX_DECIMALS} }}"


WEIGHT: Final = re.compile(r"([0-9]+)(\.[0-9]+)? oz (\S+)")
"""Matches ounces of a metal, like "5 oz GOLD". Actions such as ``issue`` keep this form instead of
plain notation, so that their messages show the unit."""
_USUAL_MONEY: Final = re.compile(r"([0-9]{1,15})\.([0-9]+) ([A-Z]{3})")
"""Matches the output of ``show_amount``, which can be parsed without decimal arithmetic."""


def _asset_places(asset: str, decimals: Decimals) -> int:
    """The decimal places of a currency or token; 0 for any other name. ``decimal_places_of`` won't
    do here: it also knows commodities' units, and would mistake a series called "barrels" for
    one."""
    return CURRENCIES.get(asset, decimals.get(asset, 0))


def parse_amount(value: Any, decimals: Decimals = NO_DECIMALS) -> Amount:
    """Parse a non-negative amount such as ``"1000000.00 PKR"``. Raises ``UnitError``."""
    usual = _USUAL_MONEY.fullmatch(value) if isinstance(value, str) else None
    if usual and len(usual[2]) == decimal_places_of(usual[3], decimals):
        return Amount(int(usual[1] + usual[2]), usual[3])
    number, asset = number_and_unit(_MONEY, value, MONEY_WANTED)
    if number < 0:
        raise UnitError(f"expected {MONEY_WANTED}, not a negative one")
    places = _asset_places(asset, decimals)
    finest = f"its {places} decimal places" if places else "a whole unit"
    if asset not in CURRENCIES and not places and number != number.to_integral_value():
        unknown = f"{asset} is not a known currency or series"
        remedy = decimals_advice(asset) if asset in decimals else unknown
        raise UnitError(f"the amount is finer than a whole unit; {remedy}")
    return Amount(scaled_integer(number, 10**places, finest), asset)


def parse_face(text: str, decimals: Decimals = NO_DECIMALS) -> tuple[Amount, str] | None:
    """Parse a face value in major units, such as ``"1000.00 PHP RTB-31"``, into minor units of the
    series, and the currency. None for any other notation. Raises ``UnitError``."""
    match = _FACE.fullmatch(text.strip())
    if match is None or (match[2] not in CURRENCIES and match[2] not in decimals):
        return None
    return Amount(parse_amount(f"{match[1]} {match[2]}", decimals).minor, match[3]), match[2]


def plain_words(text: str) -> list[str]:
    """The number and the one or two names of an amount in plain notation; otherwise empty."""
    return text.split() if _ANY_MONEY.fullmatch(text.strip()) else []


def asset_if_decimal(text: str) -> str:
    """The asset of an amount that has a decimal point, like ``"10.00 RTB-31"``; otherwise empty."""
    match = _MONEY.fullmatch(text.strip())
    return match[2] if match and "." in match[1] else ""


def parse_major(text: str, series_places: Decimals) -> Amount | None:
    """Parse an amount of a series that has a decimal point, such as "10.00 RTB-31"; None for any
    other notation. The number is in major units of the series' currency, or in ounces of its metal.
    Raises ``UnitError``."""
    if (series := asset_if_decimal(text)) not in series_places:
        return None
    return amount_from_major(
        number_and_unit(_MONEY, text, MONEY_WANTED)[0], series, series_places[series]
    )


def resolve_amount(text: str, decimals: Decimals, units: Mapping[str, str]) -> Amount:
    """Parse any amount in plain notation. ``units`` has each series' currency or commodity's unit.
    Raises ``UnitError``."""
    if (weight := WEIGHT.fullmatch(text)) and units.get(weight[3]) == OUNCES:
        text = f"{weight[1]}{weight[2] or '.0'} {weight[3]}"
    if face := parse_face(text, decimals):
        amount, currency = face
        if units.get(amount.asset) in COMMODITY_UNITS:
            raise UnitError(f"{amount.asset} has no face value")
        if (series_currency := units.get(amount.asset, currency)) != currency:
            raise UnitError(f"{amount.asset} is in {series_currency}, not {currency}")
        return amount
    asset = text.split()[-1] if text.strip() else ""
    if asset not in units:
        return parse_amount(text, decimals)
    if asset in CURRENCIES and not asset_if_decimal(text):
        raise UnitError(f"expected a decimal point, because {asset} is a series here")
    places = {asset: decimal_places_of(units[asset], decimals)}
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


def tokens_in_minor_units(text: str, decimals: Decimals) -> str:
    """Rewrite a token amount in major units, "1.63 USDC", in minor units: "163 USDC". Any other
    text is returned unchanged. Raises ``UnitError``."""
    return show_amount(parse_amount(text, decimals)) if _is_token(text, decimals) else text


def tokens_in_major_units(text: str, decimals: Decimals) -> str:
    """Rewrite a token amount in minor units, "163 USDC", in major units: "1.63 USDC"."""
    return show_amount(parse_amount(text), decimals) if _is_token(text, decimals) else text


def _is_token(text: str, decimals: Decimals) -> bool:
    return bool(decimals and (match := _MONEY.fullmatch(text.strip())) and match[2] in decimals)


def amount_from_major(number: Decimal, asset: str, places: int) -> Amount:
    """Convert major units of ``asset``, which has ``places`` decimals. Raises ``UnitError``."""
    if number < 0:
        raise UnitError("an amount can't be negative")
    return Amount(scaled_integer(number, 10**places, f"{places} decimal places"), asset)
