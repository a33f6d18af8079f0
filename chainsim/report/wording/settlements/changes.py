"""Formats the differences between a run and the same run without faults, for terminal and report.

``Changes`` lists the final balances and the *receipts* (the ledger's results of transactions) that
differ, each with its cause. A ``Cost`` is the effect on one party in one asset.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from chainsim.results.values.changes import (
    ChangedReceipt,
    Changes,
    Cost,
    Gain,
    Kind,
    SmallerPayment,
)
from chainsim.support.text.amounts import amount
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, plural
from chainsim.support.text.scales import spoken

KINDS: Final[dict[Kind, str]] = {
    "deadline": "a missed deadline",
    "absent": "an absent party",
    "race": "a race between steps",
    "unfinished": "an unfinished step",
    "fault": "a fault's own transaction",
    "unknown": "an unknown cause",
    "outage": "an outage",
    "clock": "a leader's clock",
    "slow": "a slow network",
    "reordered": "a leader's reordering",
    "move": "a move",
}
"""The phrase for each kind of cause. A *move* is an investor's change of custodian."""


def money(changes: Changes, minor: int, asset: str) -> str:
    """Formats an amount, in minor units, of a currency or security that occurs in ``changes``."""
    return amount(minor, asset, changes.units.get(asset, ""), changes.decimals)


def changes_headline(changes: Changes) -> str:
    """The numbers of balances and receipts that differ, with the kinds of their causes."""
    if not changes.balance_count and not changes.receipt_count:
        return "no balance and no receipt differs from the run without faults"
    balances, receipts = plural(changes.balance_count, "balance"), changes.receipt_count
    labels = dict(KINDS)
    absences = [receipt.cause for receipt in changes.receipts if receipt.cause.kind == "absent"]
    # A party also counts as absent if a leader censored it.
    if censored := sum(bool(cause.censor) for cause in absences):
        is_all = censored == changes.by_cause["absent"]
        labels["absent"] = "censorship" if is_all else "a censored or absent party"
    kinds = ", ".join(f"{count:,} from {labels[kind]}" for kind, count in changes.by_cause.items())
    counts = f"{balances} and {plural(receipts, 'receipt')} differ from the run without faults"
    return f"{counts} ({kinds})" if kinds else counts


def gains_phrase(changes: Changes, name: Callable[[str], str] = str) -> str:
    """Names the party that gained most and the one that lost most, or says why that is unknown.
    The phrase is empty if nobody gained or lost."""
    gains = changes.gains or ()
    winners = [gain for gain in gains if gain.amount > 0]
    losers = [gain for gain in reversed(gains) if gain.amount < 0]
    named = winners[:1] + losers[:1]
    if not named:
        return gains_caveat(changes, name) if changes.has_unknown_gains else ""
    phrase = " and ".join(f"{name(gain.party)} {_with_offset(changes, gain)}" for gain in named)
    phrase = f"against the run without faults, {phrase}"
    if others := {gain.party for gain in gains} - {gain.party for gain in named}:
        phrase += f"; {plural(len(others), 'other holder')} gained or lost too"
    return "; ".join(filter(None, (phrase, gains_caveat(changes, name))))


def _with_offset(changes: Changes, gain: Gain) -> str:
    """A gain with the same party's loss in an asset without a price, or the reverse. Otherwise a
    buyer that missed a purchase would seem to have won its price."""
    words = gained(changes, gain, spoken)
    for other in changes.gains or ():
        if other.party == gain.party and other.amount * gain.amount < 0:
            return f"{words} (but {gained(changes, other, spoken)})"
    return words


def gains_caveat(changes: Changes, name: Callable[[str], str] = str) -> str:
    """Says how the gains treat what is still unpaid; empty if that makes no difference."""
    doubts = []
    if contracts := changes.unvalued_contracts:
        result = "some debts are left out" if changes.gains else "net gains are unknown"
        where = join_with_and(first_few(contracts))
        reason = f"the collateral of an open debt in {where} may have changed hands"
        doubts.append(f"{result}, as {reason}")
    if changes.paid_less:
        doubts.append(_paid_less_phrase(changes, changes.paid_less, name))
    if doubts:
        return "; ".join(doubts)
    return "open debts and missed payments count in full" if changes.counts_unpaid else ""


def _paid_less_phrase(
    changes: Changes, payments: Sequence[SmallerPayment], name: Callable[[str], str]
) -> str:
    """Gives the largest amount that a party didn't pay through a contract, and may still owe."""
    first = payments[0]
    less = f"{money(changes, first.amount, first.asset)} less"
    what = f"{first.contract} minted {less}"
    if first.party:
        what = f"{name(first.party)} paid or promised {less} through {first.contract}"
    where = join_with_and(first_few(list(dict.fromkeys(each.contract for each in payments))))
    return (
        f"{what} than without the faults; that may still be owed, "
        f"so net gains leave out the one-way payments of {where}"
    )


def gained(changes: Changes, gain: Gain, format_amount: Callable[..., str] = amount) -> str:
    """A gain or a loss, without the party's name: ``lost 5.00 EUR``."""
    verb = "gained" if gain.amount > 0 else "lost"
    unit = changes.units.get(gain.asset, "")
    return f"{verb} {format_amount(abs(gain.amount), gain.asset, unit, changes.decimals)}"


def results(changes: Changes, receipt: ChangedReceipt) -> tuple[str, str]:
    """Returns a step's result with the faults, and its result without them. Each has a line for
    each amount that the step moved."""

    def result(code: str, amounts: Mapping[str, int]) -> str:
        moved = (money(changes, minor, asset) for asset, minor in amounts.items())
        return "\n".join((code or "not executed", *moved))

    disturbed = result(receipt.disturbed, receipt.disturbed_amounts)
    undisturbed = result(receipt.undisturbed, receipt.undisturbed_amounts)
    if disturbed == undisturbed:  # The totals are equal, or an older release didn't store them.
        disturbed += "\nother amounts by account"
    return disturbed, undisturbed


def difference(changes: Changes, effect: Cost) -> str:
    """A difference in final holdings: ``5.00 EUR more`` or ``5.00 EUR less of B31``."""
    unit, direction = changes.units.get(effect.asset), "more" if effect.difference > 0 else "less"
    size = spoken(abs(effect.difference), unit or effect.asset, decimals=changes.decimals)
    return f"{size} {direction} of {effect.asset}" if unit else f"{size} {direction}"


def cost(changes: Changes, effect: Cost) -> str:
    """Describe the faults' effect on a party, without its name: ``ends with 5.00 EUR less``."""
    parts = []
    if effect.difference:
        parts.append(f"ends with {difference(changes, effect)}")
    if effect.delayed:
        unit = changes.units.get(effect.asset, "")
        received = spoken(effect.delayed, effect.asset, unit, changes.decimals)
        delay = long_duration(effect.longest_delay_us)
        parts.append(f"received {received} up to {delay} later")
    return ", and ".join(parts)
