"""Describes a transaction, field by field, to a person who is asked to co-sign it.

The text comes from the decoded transaction and the signer's own copy of the genesis, so the sender
can't supply a misleading description. A *series* is an issued asset, such as a bond or a gold
token. *Minor units* are an asset's smallest units, such as cents.
"""

import datetime
from collections.abc import Iterator
from decimal import Decimal
from typing import Any, Final

import msgspec

from chainsim.processes.deployed.folder import Folder
from chainsim.support.text.amounts import amount, genesis_units
from chainsim.support.text.settings import setting_texts
from consensus.settings import Settings
from nodes.ledger.conventions.currencies import PLAIN_UNITS
from nodes.ledger.transactions import Money, SeriesDefine, Transaction
from nodes.ledger.values.records import LIMITS

AMOUNTS: Final = frozenset(
    {"amount", "denomination", "target", "minimum", "increment"}
    | {"max_balance", "supply_limit", "window_limit", "fine_units"}
)
"""Fields in which a whole number is a quantity of the transaction's series, in minor units."""


def transaction_rows(folder: Folder, transaction: Transaction) -> list[tuple[str, str]]:
    """Returns (label, text) rows for the type and each field with a value, including defaults."""
    body = transaction.body
    rows = [("transaction", f"{transaction.type}: {(body.__doc__ or '').splitlines()[0]}")]
    rows += [(f"  {name}", text) for name, text in _rows(folder, transaction, "", body)]
    if transaction.expiry_height:
        rows.append(("last block", str(transaction.expiry_height)))
    return rows


def block_time(folder: Folder, time_us: int) -> str:
    """Formats a block time, which counts from the deployment, as a date and time in UTC."""
    try:
        time = folder.settings.began + datetime.timedelta(microseconds=time_us)
        return f"{time.astimezone(datetime.UTC):%Y-%m-%d %H:%M:%S} UTC"
    except OverflowError:
        return "after the year 9999"


def escape_control_chars(text: str) -> str:
    """Escapes control characters, so that another party's text can't forge or hide a line."""
    return text if text.isprintable() else repr(text)


def _rows(
    folder: Folder, transaction: Transaction, path: str, value: Any
) -> Iterator[tuple[str, str]]:
    """Yields the (label, text) rows of the field at the dotted ``path``, and of its parts."""
    # A suffix gives the unit: ``_e4`` is a number times 10,000, and ``_us`` a time in microseconds.
    label = path.removesuffix("_e4").removesuffix("_us")
    if isinstance(value, Money):
        yield label, _format_quantity(folder, value.amount, value.asset)
    elif isinstance(value, Settings):  # its times are durations, not block times
        for name, text in setting_texts(value).items():
            yield name, escape_control_chars(text)
    elif isinstance(value, msgspec.Struct):
        for name, item in msgspec.structs.asdict(value).items():
            yield from _rows(folder, transaction, f"{path}.{name}".lstrip("."), item)
    elif isinstance(value, tuple):
        for index, item in enumerate(value):
            yield from _rows(folder, transaction, f"{label}[{index}]{path[len(label) :]}", item)
    elif isinstance(value, bool):
        yield label, "yes" if value else "no"
    elif value is None and path in LIMITS:  # None removes a limit on who may hold the series
        yield label, "lifted"
    elif value == 0 and path.startswith("rules.") and path.removeprefix("rules.") not in LIMITS:
        yield label, "no limit"
    elif isinstance(value, bytes):
        yield label, value.hex()
    elif isinstance(value, int) and path.endswith("_e4"):
        yield label, f"{Decimal(value).scaleb(-4):f}"
    elif isinstance(value, int) and path.endswith("_us"):
        yield label, block_time(folder, value)
    elif isinstance(value, int) and path.rpartition(".")[2] in AMOUNTS:
        yield label, _format_quantity(folder, value, _unit(folder, transaction))
    elif value not in (None, msgspec.UNSET, ""):
        yield label, escape_control_chars(str(value))


def _unit(folder: Folder, transaction: Transaction) -> str:
    """Returns the currency or series of the transaction's amounts that state no unit."""
    body = transaction.body
    if isinstance(body, SeriesDefine):
        return body.id if body.metal else body.currency
    series = getattr(body, "series", "") or getattr(body, "scope", "")
    if any(known.id == series for known in folder.spec.genesis.series):
        return series
    return next(iter(transaction.units or ()), series or "the series")


def _format_quantity(folder: Folder, minor: int, asset: str) -> str:
    """Formats ``minor`` units of an asset. For an unknown asset, it shows both likely meanings."""
    units = genesis_units(folder.spec.genesis)
    if units.knows(asset):
        return units.text(minor, asset)
    face, quantity = Decimal(minor).scaleb(-2), amount(minor, PLAIN_UNITS)
    return (
        f"{minor:,} minor units of {escape_control_chars(asset)}, which the genesis doesn't define "
        f"({face:,f} in a currency with two decimals, {quantity} of a commodity)"
    )
