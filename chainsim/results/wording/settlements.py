"""Words the counts and amounts of settlements, as in "2 failed, 40 on time".

The results of a scenario's expectations store these texts in the run's summary.
"""

from typing import Final

from chainsim.results.values.money.obligations import (
    Obligations,
    Outcome,
)
from chainsim.results.values.money.totals import Settlements
from chainsim.support.text.amounts import amount
from chainsim.support.text.scales import spoken

LABELS: Final[dict[Outcome, str]] = {
    "unpaid": "unpaid",
    "failed": "failed",
    "unsold": "unsold",
    "late": "paid late",
    "open": "still open",
    "on-time": "on time",
    "void": "cancelled",
}


def on_time(owed: Obligations) -> str:
    """The label of the outcome ``on-time``: "on time" only if all such settlements had a
    deadline."""
    if owed.had_deadlines:
        return LABELS["on-time"]
    return "not late" if owed.count("late") else "settled"


def counts(owed: Obligations) -> str:
    """The number of obligations by outcome, worst first."""
    labels = LABELS | {"on-time": on_time(owed)}
    words = ", ".join(f"{count:,} {labels[outcome]}" for outcome, count in owed.counts.items())
    return words + (f" ({owed.delayed:,} of them delayed)" if owed.delayed else "")


def format_amount(summary: Settlements, minor: int, asset: str) -> str:
    """Format an amount of a currency or series in ``summary`` exactly."""
    return amount(minor, asset, summary.units.get(asset, ""), summary.details.decimals)


def format_rounded_amount(summary: Settlements, minor: int, asset: str) -> str:
    """Format an amount of a currency or series in ``summary``, rounded for a sentence."""
    return spoken(minor, asset, summary.units.get(asset, ""), summary.details.decimals)
