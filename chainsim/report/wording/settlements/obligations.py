"""Formats obligations for the summary, the HTML report and the dashboard.

An ``Obligation`` is one payment or delivery that was due, such as a coupon to one holder, with its
outcome. A ``Total`` adds up those with the same subject and outcome; most functions take either.
The argument ``owed`` has all obligations of the run, and the decimals of their currencies.
"""

from collections.abc import Iterator
from functools import partial
from typing import Final

from msgspec import UNSET

from chainsim.results.values.money.obligations import (
    DECLARED_PREFIX,
    Delayed,
    Limit,
    Obligation,
    Obligations,
    Total,
)
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.changes import cause
from chainsim.results.wording.settlements import LABELS
from chainsim.support.text.amounts import amount
from chainsim.support.text.moments import Clock
from chainsim.support.text.quantities import long_duration, plural, seconds
from chainsim.support.text.scales import spoken
from nodes.ledger.conventions.currencies import COMMODITY_UNITS
from scenarios.values.units import CLOCK_DAY_US

MAX_NAMED: Final = 3
"""The number of totals that a sentence names for each outcome; the rest are counted."""


_ISSUERS: Final = ("coupon", "redemption")
"""The kinds of obligation that an issuer owes; they are listed from their payment day on."""
_KINDS_WITHOUT_ID: Final = ("transfer", "mint", "burn", "seizure")
"""The kinds of obligation that are named only by their kind and series (the security)."""

LIMITS: Final[dict[Limit, str]] = {
    "programme": "the programme's cap",
    "series": "the supply limit of the series",
    "minter": "the minter's limit",
    "queue": "the limit of the ledger's queue",
}
"""The phrase for each limit at which the ledger can refuse a settlement."""


def money(
    owed: Obligations,
    item: Obligation | Total,
    part: Delayed | None = None,
    *,
    is_exact: bool = True,
) -> str:
    """Format an obligation's amount with its currency: ``1,000.00 PKR``. With ``part``, format only
    that delayed part of a total. Without ``is_exact``, large amounts are rounded."""
    minor = (part or item).amount
    show = amount if is_exact else spoken
    if not item.currency:  # securities or a commodity, free of payment
        quantity = (part or item).quantity
        return item.series if quantity is UNSET else show(quantity, "", item.unit, owed.decimals)
    if minor is None:
        return f"unknown {item.currency}"
    return show(minor, item.currency, decimals=owed.decimals)


def amounts(owed: Obligations, item: Obligation | Total, *, is_exact: bool = True) -> list[str]:
    """Format an obligation's gross amount, any tax and net amount, and what it pays for."""
    words = [money(owed, item, is_exact=is_exact)]
    show = partial(amount if is_exact else spoken, decimals=owed.decimals)
    if item.tax and item.net is not None:
        words += [f"tax {show(item.tax, item.currency)}", f"net {show(item.net, item.currency)}"]
    if item.unit in COMMODITY_UNITS and item.currency:
        words.append(f"for {show(item.quantity, '', item.unit)}")
    elif is_currency_exchange(item):
        words.append(f"for {show(item.quantity, item.unit)}")
    return words


def is_currency_exchange(item: Obligation | Total) -> bool:
    """Whether an obligation is a currency exchange: a trade of one currency for another."""
    return item.kind == "trade" and item.unit == item.series


def subject(item: Obligation | Total) -> str:
    """Names what is owed, such as ``coupon 4 of PIB-5Y`` or ``3 trades in PIB-5Y``."""
    if item.kind == "coupon":
        noun = "income" if item.reference.startswith(DECLARED_PREFIX) else "coupon"
        return f"{noun} {item.reference} of {item.series}"
    if item.kind == "redemption":
        return " ".join(filter(None, ("redemption", item.reference, "of", item.series)))
    if item.kind == "payment":
        several = isinstance(item, Total) and plural(item.count, "queued payment")
        return several or f"payment {item.reference}"
    if item.kind == "auction":
        return f"unsold face value of auction {item.reference}"
    if isinstance(item, Total) and is_currency_exchange(item):
        return f"{plural(item.count, 'exchange')} of {item.series} for {item.currency}"
    if item.kind in _KINDS_WITHOUT_ID:
        name = plural(item.count, item.kind) if isinstance(item, Total) else item.kind
        return f"{name} of {item.series}" if item.series else name
    if isinstance(item, Total):
        return f"{plural(item.count, item.kind)} in {item.reference or item.series}"
    return f"trade {item.reference}" if item.kind == "trade" else f"{item.kind} in {item.reference}"


def hours(minutes: int) -> str:
    """A delay in business time: ``45 min``, ``27 h 6 min``."""
    whole, rest = divmod(minutes, 60)
    if not whole:
        return f"{rest} min"
    return f"{whole:,} h {rest} min" if rest else f"{whole:,} h"


def result(item: Obligation | Total, day_us: int = 0) -> str:
    """Describe an obligation's outcome with its delay or reason, such as ``12 h late``.

    ``day_us`` is the simulated length of a business day. Unless days are compressed, a delay of
    about a minute is given in seconds.
    """
    delay = hours(item.late_minutes)
    if isinstance(item, Obligation) and day_us == CLOCK_DAY_US and item.late_minutes == 1:
        delay = seconds(item.late_us)
    # A total's delay is its longest, hence "up to". But the unpaid coupons or redemptions in one
    # total all fell due together, and so have the same delay.
    is_uniform = item.outcome == "unpaid" and item.kind in _ISSUERS
    if isinstance(item, Total) and item.count > 1 and not is_uniform:
        delay = f"up to {delay}"
    if item.outcome == "late" and item.late_minutes:
        return f"{delay} late"
    reason = f" ({item.reason})" if isinstance(item, Obligation) and item.reason else ""
    if isinstance(item, Obligation) and item.limit:
        reason = f": refused at {LIMITS[item.limit]}{reason}"
    if item.outcome == "unpaid" and item.late_minutes:
        return f"unpaid for {delay}{reason}"
    if isinstance(item, Total) and item.outcome == "on-time":
        label = LABELS["on-time"] if item.met_deadlines else "settled"
        return f"{label}, {item.delayed.count:,} delayed" if item.delayed else label
    if isinstance(item, Obligation) and item.outcome == "on-time" and item.delay_us:
        return f"delayed {long_duration(item.delay_us)}"
    return LABELS[item.outcome] + reason


def fault_attribution(row: Obligation) -> str:
    """Says whether the faults caused an obligation's outcome; empty unless the run was compared
    with one without faults."""
    other = row.baseline  # the same obligation in the run without faults
    # The faults are not to blame if that run has the same problem. If the loss is larger with the
    # faults, that is true only "in part".
    if other and other.shares(row.outcome) and not other.is_offset(row.outcome):
        if other.is_shared:
            is_larger = bool(other.harm)
        else:  # older summaries have only the two amounts to compare
            is_larger = (row.amount or 0) > (other.value or 0) > 0
        return "in part also without the faults" if is_larger else "also without the faults"
    return f"cause: {cause(other.cause)}" if other and other.cause else ""


def delays(owed: Obligations, clock: Clock) -> Iterator[str]:
    """Yields a sentence for each of the totals with the longest delays. *Delayed* obligations
    settled later than planned, but still on their due day."""
    groups = [(total, total.delayed) for total in owed.totals if total.delayed]
    for total, delayed in sorted(groups, key=lambda pair: -pair[1].longest_us)[:MAX_NAMED]:
        is_counted = total.kind not in _ISSUERS  # ``subject`` then has the count: "3 trades"
        some = f"{delayed.count:,} of them" if is_counted else plural(delayed.count, "payment")
        yield (
            f"{subject(total)}: {some} ({money(owed, total, delayed)}) "
            f"planned for {clock.span(*delayed.planned_us)} "
            f"settled at {clock.span(*delayed.ended_us)}, "
            f"up to {long_duration(delayed.longest_us)} later"
        )


def compressed_days_note(day_us: int) -> str:
    """Returns a note that says how long a business day lasts in the simulation, if the scenario
    compresses days to less than 24 hours; otherwise empty."""
    if day_us == CLOCK_DAY_US:
        return ""
    return f"a business day lasts {seconds(day_us)} (calendar.day), which delays count as 24 h"


def still_due_phrase(summary: RunSummary) -> str:
    """A phrase on the coupons and redemptions that are due but still open; empty without any."""
    owed, today = summary.obligations, summary.clock.date(summary.virtual_time_us)
    payable = []
    for total in owed.totals:
        is_ahead = total.is_declared and today and total.due_date and total.due_date > today
        if total.outcome == "open" and total.kind in _ISSUERS and not is_ahead:
            payable.append(total)
    named = ", ".join(_describe_total(owed, total) for total in payable[:MAX_NAMED])
    return named and f"due and not yet paid: {named}"


def _describe_total(owed: Obligations, total: Total) -> str:
    facts = amounts(owed, total, is_exact=False)
    if total.due_date:
        facts.append(f"due {total.due}")
    return f"{subject(total)} ({', '.join(facts)})"
