"""The decimal places of currencies, from ISO 4217 (list one of 1 January 2026).

The table is part of the ledger's rules, since the programme cap depends on it. It is therefore not
taken from a library, and a code's entry must never change.
"""

from __future__ import annotations

from typing import Final

PKR: Final = "PKR"
"""The only currency of securities under rules version 1, and the currency of the presets."""
USD: Final = "USD"
"""The currency of the programme cap, against which all exchange rates are quoted."""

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


def minor_per_unit(currency: str) -> int:
    """The minor units in one unit of a currency: 100 for EUR, 1 for JPY and for an unknown code."""
    scale: int = 10 ** CURRENCIES.get(currency, 0)
    return scale
