"""Formats the *holder limits* of a series (one issue of a security) for reports.

These limits restrict who may hold the series: for example, the share that is held abroad, the
number of investors, or the days for which a buyer must hold it. The texts say how much of a limit
is used, why it is exceeded, and how a transaction changes it.
"""

from decimal import Decimal
from typing import Any, Final

from chainsim.support.text.prose import join_with_and
from chainsim.support.text.quantities import plural
from nodes.ledger import transactions as tx
from nodes.ledger.limit_use import (
    ExcessReason,
    HolderLimit,
    stated_limit,
)
from nodes.ledger.values.records import LIMITS, LIMITS_BY_NAME, LimitName

LABELS: Final = {limit.name: limit.noun for limit in LIMITS.values()}
_REASONS: Final[dict[ExcessReason, str]] = {
    "opening-balances": "the opening balances",
    # The chain doesn't show whether a purchase came just before the order that lowered the limit,
    # so the text doesn't blame that order.
    "lowered-limit": "holdings from before the limit took effect",
    "seizure": "a seizure",
    "buy-back": "a buy-back",
    "redemption": "a redemption",
    "incomplete-sale": "allotments that did not settle",
}


def figure(name: LimitName, value: Decimal) -> str:
    """Formats a value in the unit of the limit ``name``: ``12.5 %``, ``200`` or ``7 days``."""
    unit = LIMITS_BY_NAME[name].unit
    if unit == "days":
        return plural(int(value), "day")
    number = f"{value.normalize():,f}"
    return f"{number} %" if unit == "percent" else number


def format_limit_usage(limit: HolderLimit[Any]) -> str:
    """Formats how much of a limit is used: ``28 % of 30 %`` or ``2 of 200``. For a holding period,
    which has no usage, it gives the limit alone."""
    stated = figure(limit.name, limit.limit)
    if limit.is_above and limit.used is not None and limit.used <= limit.limit:
        # In runs that were stored by releases up to 0.16.0, rounding can hide the excess.
        return f"over {stated} of {stated}"
    return stated if limit.used is None else f"{figure(limit.name, limit.used)} of {stated}"


def excess(limit: HolderLimit[Any]) -> str:
    """Returns a clause that says that a series exceeds the limit, and why."""
    text = f"{limit.series} is above its limit ({LABELS[limit.name]}: {format_limit_usage(limit)})"
    if not limit.reasons:
        return f"{text}, for an unknown reason"
    return f"{text}, because of {join_with_and([_REASONS[reason] for reason in limit.reasons])}"


def describe_limit_changes(body: tx.SeriesRestrict) -> str:
    """Lists the limits that a transaction sets or lifts: ``max_abroad 20 %, hold_days none``."""
    changes = []
    for field, value in body.changes.items():
        name = LIMITS[field].name
        if value is None:
            changes.append(f"{name} none")
        else:
            unit = " %" if LIMITS[field].unit == "percent" else ""
            changes.append(f"{name} {stated_limit(field, value):,f}{unit}")
    return ", ".join(changes)
