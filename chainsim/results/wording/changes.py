"""Formats the differences from the run without faults, for the terminal and the report."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from chainsim.results.values.changes import Cause, ChangedReceipt, Changes, Cost, Kind
from chainsim.support.text.amounts import amount
from chainsim.support.text.names import NODES_NAMED, names
from chainsim.support.text.prose import first_few, listed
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
}
_CAUSES: Final[dict[Kind, str]] = {
    "deadline": "{type} of {party} missed a deadline",
    "absent": "{party} {was} absent",
    "race": "{type} of {party} raced with other steps",
    "unfinished": "{type} of {party} is unfinished",
    "fault": "a fault's own transaction, {type} of {party}",
    "unknown": "unknown",
    "outage": "the network was out",
    "clock": "the clock of the leader {party} was wrong",
    "slow": "the network was slow",
    "reordered": "the leader {party} reordered transactions",
}
_IN_OUTAGE: Final[dict[Kind, str]] = {
    "deadline": "a deadline passed in an outage",
    "race": "steps raced after an outage",
    "unfinished": "{type} of {party} is unfinished because of an outage",
}
"""The clauses for causes whose root is an outage; they blame no sender."""


def cause(found: Cause) -> str:
    """A cause as a clause: ``bank-a was absent``. Different causes can have the same clause."""
    return brief_cause(found) + outage_of(found)


def outage_of(found: Cause) -> str:
    """The end of a cause's clause, which describes its outage; empty if it has none."""
    return f" ({found.outage})" if found.outage else ""


def brief_cause(found: Cause) -> str:
    """A cause as a clause, without the description of its outage."""
    clause = "{censor} censored {party}" if found.censor else _CAUSES[found.kind]
    if found.is_faked:
        clause = "{type} of {party} was falsely confirmed and never executed"
    if found.entry_nodes and not found.censor:
        clause = "{party} {was} absent while the {entry}"
    if found.outage and found.kind == "absent":
        clause += ", and then the network was out"
    elif found.outage:
        clause = _IN_OUTAGE.get(found.kind, clause)
    parties = list(found.parties)
    return clause.format(
        type=found.type,
        party=names(parties) if len(parties) > NODES_NAMED else listed(parties),
        was="were" if len(parties) > 1 else "was",
        censor="a coalition" if found.by_coalition else found.censor,
        entry=entry_failure(dict(found.entry_nodes or ())),
    )


def entry_failure(states: Mapping[str, str], *, is_present: bool = False) -> str:
    """Describe failed entry nodes, given the state of each: ``entry node (v2) was down``."""
    noun, verb = ("nodes", "were") if len(states) > 1 else ("node", "was")
    if is_present:
        verb = "are" if len(states) > 1 else "is"
    how = " or ".join(dict.fromkeys(states.values()))
    return f"entry {noun} ({listed(first_few(states))}) {verb} {how}"


def money(changes: Changes, minor: int, asset: str) -> str:
    """Formats an amount of cash or of a series that occurs in ``changes``."""
    return amount(minor, asset, changes.units.get(asset, ""), changes.decimals)


def headline(changes: Changes) -> str:
    """The numbers of balances and receipts that differ, with the kinds of their causes."""
    if not changes.balance_count and not changes.receipt_count:
        return "no balance and no receipt differs from the run without faults"
    balances, receipts = plural(changes.balance_count, "balance"), changes.receipt_count
    labels = dict(KINDS)
    absences = [it.cause for it in changes.receipts if it.cause.kind == "absent"]
    if censored := sum(bool(it.censor) for it in absences):
        is_all = censored == changes.by_cause["absent"]
        labels["absent"] = "censorship" if is_all else "a censored or absent party"
    kinds = ", ".join(f"{count:,} from {labels[kind]}" for kind, count in changes.by_cause.items())
    counts = f"{balances} and {plural(receipts, 'receipt')} differ from the run without faults"
    return f"{counts} ({kinds})" if kinds else counts


def results(receipt: ChangedReceipt) -> tuple[str, str]:
    """The results of a step with and without faults."""
    if receipt.disturbed == receipt.undisturbed:
        return f"{receipt.disturbed}, other amounts", receipt.undisturbed
    return receipt.disturbed or "not executed", receipt.undisturbed or "not executed"


def difference(changes: Changes, effect: Cost) -> str:
    """A difference in final holdings: ``5.00 EUR more`` or ``5.00 EUR less of B31``."""
    unit, direction = changes.units.get(effect.asset), "more" if effect.difference > 0 else "less"
    size = spoken(abs(effect.difference), unit or effect.asset, decimals=changes.decimals)
    return f"{size} {direction} of {effect.asset}" if unit else f"{size} {direction}"


def cost(changes: Changes, found: Cost) -> str:
    """Describe the faults' effect on a party, without its name: ``ends with 5.00 EUR less``."""
    parts = []
    if found.difference:
        parts.append(f"ends with {difference(changes, found)}")
    if found.delayed:
        unit = changes.units.get(found.asset, "")
        received = spoken(found.delayed, found.asset, unit, changes.decimals)
        delay = long_duration(found.longest_delay_us)
        parts.append(f"received {received} up to {delay} later")
    return ", and ".join(parts)
