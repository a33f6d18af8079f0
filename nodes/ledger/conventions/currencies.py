"""The decimal places of currencies and commodities, and the formatting of amounts for people.

The table of currencies is from ISO 4217 (list one of 1 January 2026). It is part of the ledger's
rules, since the cap on issuance depends on it. It is therefore not taken from a library, and a
code's entry must never change.

The ledger counts every asset in minor units: cash in cents, a bond or bill in cents of its face
value, and a commodity in thousandths of its unit. ``amount`` formats such a number. Its text must
never enter a receipt, because receipts are hashed and their wording can't change.
``scenarios.values.money.show_amount`` writes the notation of scenario files instead.
"""

import re
from collections.abc import Mapping
from types import MappingProxyType
from typing import Final, Literal, get_args

import msgspec

PKR: Final = "PKR"
"""The only currency of securities under rules version 1, and the currency of the presets."""
USD: Final = "USD"
"""The currency of the cap on issued debt. All exchange rates are quoted against it."""

MAX_DECIMALS: Final = 6
"""The most decimal places of a token. One transaction can then still carry USD 2 billion."""

_CODES: Final = {
    0: "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF",
    2: """
    AED AFN ALL AMD AOA ARS AUD AWG AZN BAM BBD BDT BMD BND BOB BOV BRL BSD BTN BWP BYN BZD CAD CDF
    CHE CHF CHW CNY COP COU CRC CUP CVE CZK DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD
    GTQ GYD HKD HNL HTG HUF IDR ILS INR IRR JMD KES KGS KHR KPW KYD KZT LAK LBP LKR LRD LSL MAD MDL
    MGA MKD MMK MNT MOP MRU MUR MVR MWK MXN MXV MYR MZN NAD NGN NIO NOK NPR NZD PAB PEN PGK PHP PKR
    PLN QAR RON RSD RUB SAR SBD SCR SDG SEK SGD SHP SLE SOS SRD SSP STN SVC SYP SZL THB TJS TMT TOP
    TRY TTD TWD TZS UAH USD USN UYU UZS VED VES WST XAD XCD XCG YER ZAR ZMW ZWG
    """,
    3: "BHD IQD JOD KWD LYD OMR TND",
    4: "CLF UYW",
}

CURRENCIES: Final[dict[str, int]] = {
    code: places for places, codes in _CODES.items() for code in codes.split()
}
"""Decimal places of each currency; anything else is an asset counted in whole minor units."""

OUNCES: Final = "fine ounces"
"""The unit of a precious metal, which the ledger counts in thousandths."""
PLAIN_UNITS: Final = "units"
"""The unit of any other commodity that states none."""
TOKEN_PREFIX: Final = "token/"
"""With its id, the name under which a series of the instrument ``token`` is priced."""

UnitName = Literal[
    "ounce", "carat", "gram", "kilogram", "tonne", "pound", "barrel", "bushel", "gallon", "litre",
    "cubic metre", "bag", "bale", "MWh", "MMBtu",
]  # fmt: skip
"""The units that a commodity can state. A further one needs a new version of the rules."""
UNIT_PLURALS: Final[dict[UnitName, str]] = {
    **{name: f"{name}s" for name in get_args(UnitName)},
    "ounce": OUNCES,
    "MWh": "megawatt-hours",
}
"""The word for each unit in outputs."""
COMMODITY_UNITS: Final = frozenset((PLAIN_UNITS, *UNIT_PLURALS.values()))
_PRECIOUS: Final = re.compile(r"(?<![a-z])(gold|silver|platinum|palladium|xau|xag|xp[td])(?![a-z])")

Decimals = Mapping[str, int]
"""Token -> its decimal places. A token is a currency of the ledger that ISO 4217 doesn't list."""
NO_DECIMALS: Final[Decimals] = MappingProxyType({})


def commodity_unit(name: str, unit: UnitName | msgspec.UnsetType | None) -> str:
    """The plural unit of the commodity ``name``, such as "barrels". A bond has no such name, and
    gets "". Without a stated ``unit``, a precious metal is counted in ounces."""
    if name and unit:
        return UNIT_PLURALS[unit]
    if name.startswith(TOKEN_PREFIX):  # The share of a gold fund is no ounce.
        return PLAIN_UNITS
    return name and (OUNCES if _PRECIOUS.search(name.lower()) else PLAIN_UNITS)


def decimal_places_of(asset: str, decimals: Decimals, default: int = 0) -> int:
    """The decimal places of a currency, a token or a commodity's unit; otherwise ``default``."""
    if asset in COMMODITY_UNITS and asset not in decimals:
        return 3
    return CURRENCIES.get(asset, decimals.get(asset, default))


def amount(
    minor: int,
    asset: str,
    unit: str = "",
    decimals: Decimals = NO_DECIMALS,
) -> str:
    """Formats an amount: cash as ``1,000.00 PHP``, and a series as ``1,000.00 PHP of RTB-31``.

    For a series, ``unit`` is the currency of its face value, or its commodity's unit. For a token,
    ``decimals`` must have its decimal places.
    """
    places = decimal_places_of(unit or asset, decimals)
    whole, part = divmod(abs(minor), 10**places)
    number = f"{whole:,}.{part:0{places}d}" if places else f"{whole:,}"
    return f"{'-' if minor < 0 else ''}{number} {_unit_name(asset, unit)}"


def _unit_name(asset: str, unit: str) -> str:
    return f"{unit} of {asset}" if unit and asset else unit or asset


class Units(msgspec.Struct, frozen=True):
    """The units of a chain's assets."""

    series: Mapping[str, str] = {}
    """Series -> the currency of its face value, or a commodity's unit."""
    decimals: Decimals = {}
    """The decimal places of every token, including those in whole units."""

    def knows(self, asset: str) -> bool:
        """Whether ``asset`` is a currency, a commodity's unit, or the chain's token or series."""
        return asset in self.series or decimal_places_of(asset, self.decimals, default=-1) >= 0

    def name(self, asset: str) -> str:
        """The unit of a column of amounts, such as ``PKR of TB-91``."""
        name = _unit_name(asset, self.series.get(asset, ""))
        return name if self.knows(asset) else f"{name} (in minor units)".lstrip()

    def text(self, minor: int, asset: str) -> str:
        """Formats an amount of any asset, and marks one whose unit is unknown."""
        text = amount(minor, asset, self.series.get(asset, ""), self.decimals)
        return text if self.knows(asset) else f"{text.rstrip()} (in minor units)"
