"""Describes the extension of the business day that a run used or would have needed.

An extension keeps the ledger open after its regular close. It *saves* the settlements that were
outstanding at the close and settle in the added time.
"""

from chainsim.results.values.money.extension import Extension
from chainsim.support.text.quantities import long_duration, plural
from scenarios.values.units import MINUTE_US


def describe(extension: Extension, failed: int = 0) -> str:
    """A clause such as "the day was extended by 31 min", without a capital or a full stop.
    ``failed`` is the number of failed settlements, less those that fail without faults too."""
    if extension.kind == "used":
        return _used_extension_clause(extension)
    if not extension.used_us:
        return _needed_extension_clause(extension, failed)
    link = "; " if extension.kind == "impossible" and extension.settled else ", but "
    return f"{_used_extension_clause(extension)}{link}{_needed_extension_clause(extension, failed)}"


def _used_extension_clause(extension: Extension) -> str:
    length = _format_duration(min(_ceil_to_minute_us(extension.used_us), extension.allowed_us))
    if extension.days > 1:
        return f"{extension.days:,} days were extended by up to {length}"
    return f"the day was extended by {length}"


def _needed_extension_clause(extension: Extension, failed: int) -> str:
    length = _format_duration(_ceil_to_minute_us(extension.settled_within_us))
    if extension.kind == "needed" and failed:
        return f"an extension of {length} would have saved only late settlements, not failed ones"
    if extension.kind == "needed":
        return f"an extension of {length} would have been needed"
    if extension.kind == "unknown":
        # A longer run need not tell more: the chain may have stopped for good.
        return "no extension up to the end of the run would have saved all that missed the close"
    if extension.settled:
        saved = plural(extension.settled, "settlement")
        return f"an extension of {length} would have saved {saved}, but none saves the rest"
    return "no extension up to midnight would have saved what was outstanding at the close"


def _ceil_to_minute_us(us: int) -> int:
    """Rounds up to whole minutes, so that a scenario that allows the reported time has enough."""
    return -(-us // MINUTE_US) * MINUTE_US


def _format_duration(us: int) -> str:
    minutes, rest_us = divmod(us, MINUTE_US)
    return long_duration(us) if rest_us or minutes >= 60 else f"{minutes} min"
