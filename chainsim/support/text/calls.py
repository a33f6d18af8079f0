"""Words the arguments, results and rows of users' contracts, which the ledger keeps as JSON.

No contract's code is at hand, so amounts, holds and debts are recognised by their fields. The JSON
may come from any sender, and need not be valid.
"""

import datetime
import json
import re
from contextlib import suppress
from decimal import Decimal
from typing import Final

import msgspec

from chainsim.support.text.amounts import Units
from nodes.ledger.conventions.currencies import decimal_places_of
from scenarios.values.units import show_duration

_WORD: Final = re.compile(r"[\w./+#:-]+")
_NUMBER: Final = re.compile(r"-?[0-9]{1,40}(\.[0-9]{1,60})?(E[+-][0-9]{1,2})?")
"""Matches the text of a ``Decimal`` that is short enough to write out."""
_MICROSECOND: Final = datetime.timedelta(microseconds=1)


def arguments_text(arguments: str, units: Units) -> str:
    """A call's arguments, as in ``face=3,000,000.00 USD of BOND, price=100.2``."""
    with suppress(msgspec.DecodeError, RecursionError):
        return _fields_text(msgspec.json.decode(arguments, type=dict[str, object]), units)
    return _quoted(arguments) if arguments else "..."


def result_text(result: str, units: Units) -> str:
    """The value that a call returned, from its JSON."""
    with suppress(msgspec.DecodeError, RecursionError):
        return value_text(msgspec.json.decode(result), units)
    return _quoted(result)


def value_text(value: object, units: Units) -> str:
    """A value that was decoded from a contract's JSON, in words."""
    match value:
        case {"amount": str(amount), "asset": str(asset), **others} if (
            not others and _NUMBER.fullmatch(amount) and units.knows(asset)
        ):
            return _money_text(Decimal(amount), asset, units)
        case {"number": int(number), "owner": _, "account": _, "asset": _, **others} if not others:
            return f"hold {number}"
        case {"number": int(number), "debtor": _, "creditor": _, "asset": _, **others} if (
            not others
        ):
            return f"debt {number}"
        case dict():
            return f"({_fields_text(value, units)})"
        case list() | tuple():
            return f"[{', '.join(value_text(item, units) for item in value)}]"
        case str():
            return _string_text(value)
        case None | bool():
            return str(value).lower()
    return str(value)


def _fields_text(fields: dict[str, object], units: Units) -> str:
    return ", ".join(f"{_word(name)}={value_text(value, units)}" for name, value in fields.items())


def _money_text(amount: Decimal, asset: str, units: Units) -> str:
    """An amount with the decimals of its asset, or with its own if it is not rounded yet."""
    minor = amount.scaleb(decimal_places_of(units.series.get(asset, asset), units.decimals))
    if minor == int(minor):
        return units.text(int(minor), asset)
    return f"{amount:,f} {units.name(asset)}"


def _string_text(text: str) -> str:
    """JSON has decimals, dates and durations as strings. Only the last need rewording."""
    if text.startswith("P") and text.endswith(("S", "D")):  # ISO 8601, such as PT10S
        with suppress(msgspec.ValidationError):
            us = msgspec.convert(text, datetime.timedelta) // _MICROSECOND
            # A block's time has all six decimals, which are hard to read as microseconds.
            return f"{Decimal(us).scaleb(-6).normalize():f}s" if us % 1000 else show_duration(us)
    return _word(text)


def _word(text: str) -> str:
    """Quotes a text of several words, so that it can't pass for a part of the sentence."""
    return text if _WORD.fullmatch(text) else _quoted(text)


def _quoted(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)
