"""Words the limits on holders: their use, the reasons for an excess, and their changes."""

from __future__ import annotations

from decimal import Decimal
from typing import Any, Final

from chainsim.support.text.prose import listed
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
    # The chain doesn't show whether a purchase overtook the order, so the limit is not blamed.
    "lowered-limit": "holdings from before the limit took effect",
    "seizure": "a seizure",
    "buy-back": "a buy-back",
    "redemption": "a redemption",
    "incomplete-sale": "allotments that did not settle",
}


def figure(name: LimitName, value: Decimal) -> str:
    """A limit or its use: ``12.5 %``, ``200`` or ``7 days``."""
    unit = LIMITS_BY_NAME[name].unit
    if unit == "days":
        return plural(int(value), "day")
    number = f"{value.normalize():,f}"
    return f"{number} %" if unit == "percent" else number


def usage(limit: HolderLimit[Any]) -> str:
    """``28 % of 30 %``, ``2 of 200``, or the length of a holding period."""
    stated = figure(limit.name, limit.limit)
    if limit.is_above and limit.used is not None and limit.used <= limit.limit:
        return f"over {stated} of {stated}"  # Up to release 0.16.0, rounding could hide an excess.
    return stated if limit.used is None else f"{figure(limit.name, limit.used)} of {stated}"


def excess(limit: HolderLimit[Any]) -> str:
    """A clause on an exceeded limit, with its reasons."""
    text = f"{limit.series} is above its limit ({LABELS[limit.name]}: {usage(limit)})"
    if not limit.reasons:
        return f"{text}, for an unknown reason"
    return f"{text}, because of {listed([_REASONS[each] for each in limit.reasons])}"


def stated_changes(body: tx.SeriesRestrict) -> str:
    """The limits that a transaction sets or lifts: ``max_abroad 20 %, hold_days none``."""
    changes = []
    for field, value in body.changes.items():
        name = LIMITS[field].name
        if value is None:
            changes.append(f"{name} none")
        else:
            unit = " %" if LIMITS[field].unit == "percent" else ""
            changes.append(f"{name} {stated_limit(field, value):,f}{unit}")
    return ", ".join(changes)
