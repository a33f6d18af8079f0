"""Words a proven fact, and the limits of a proof."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.proofs.checking import SignedFact
from chainsim.proofs.facts import Amount, ProvenTransaction
from chainsim.text.amounts import Units
from chainsim.text.foreign import one_line
from chainsim.text.prose import listed
from chainsim.text.quantities import plural
from nodes.ledger.codes import OK
from nodes.ledger.deals import types_of
from nodes.ledger.market_records import BidEntry, Instruction, Lot

DEMONSTRATION: Final = (
    "A proof from a simulated or --real run is only a demonstration: its keys derive from the seed."
)
ORIGIN_UNKNOWN: Final = (
    "A genesis doesn't show where its keys come from. Those of chainsim deploy are secret. If it "
    "comes from chainsim run, they derive from the seed, and the proof is only a demonstration."
)
DISCLOSURE: Final = "The genesis reveals all opening balances."
ASSUMPTION: Final = (
    "A proof says nothing of later blocks. It holds unless a third or more of a validator set, "
    "present or past, cheated or leaked their keys."
)
MAX_AMOUNTS: Final = 12
"""The number of holdings or postings that are printed."""

_STATUS: Final = {
    "QUEUED": "was still queued",
    "SETTLED": "had settled",
    "CANCELLED": "had been cancelled",
    "EXPIRED": "had expired",
    "LAPSED": "had lapsed",
    "TAKEN": "had no allotment",
}
_ORDERS: Final = types_of("bid", "order")


def sentence(signed: SignedFact) -> str:
    """One sentence that says what is proven, as of which block, and who signed."""
    fact = signed.fact
    if fact.transaction is not None:
        what = _transaction(fact.transaction, fact.units)
    else:
        what = _cut([_holding(holding, fact.units) for holding in fact.holdings])
    day = f" (business day {fact.business_day})" if fact.business_day else ""
    share = f"{len(signed.signers)} of {plural(len(signed.validators), 'validator')}"
    if signed.epoch:
        share += f", after {plural(signed.epoch, 'change')} of the validator set"
    return one_line(
        f"As of block {signed.height:,} of chain {signed.chain[:8]}{day}, {what}, as signed by "
        f"{listed(list(signed.signers))} ({share})."
    )


def details(signed: SignedFact) -> Iterator[str]:
    """Yields what a transaction moved, or that its acceptance is not its settlement."""
    transaction, units = signed.fact.transaction, signed.fact.units
    if transaction is None or transaction.code != OK:
        return
    if transaction.type in _ORDERS and transaction.deal is None:
        yield "This does not show that it was filled; prove the settlement or the holding for that."
    if transaction.changes and transaction.deal is None:
        moves = []
        for change in transaction.changes:
            verb = "received" if change.minor > 0 else "gave"
            moves.append(f"{change.account} {verb} {units.text(abs(change.minor), change.asset)}")
        yield f"By its receipt, {_cut(moves)}."


def _cut(items: list[str]) -> str:
    if len(items) > MAX_AMOUNTS:
        items = [*items[:MAX_AMOUNTS], f"--json lists {len(items) - MAX_AMOUNTS:,} more"]
    return listed(items)


def _holding(holding: Amount, units: Units) -> str:
    if holding.owner is None:
        return f"there was no account {holding.account}"
    text = f"{holding.account} of {holding.owner} held {units.text(holding.minor, holding.asset)}"
    bound = [
        f"{units.text(minor, holding.asset)} {partition}"
        for partition, minor in holding.partitions.items()
        if minor and partition != "free"
    ]
    remarks = [f"including {listed(bound)}"] if bound else []
    if holding.is_frozen:
        remarks.append("the whole account was frozen")
    if holding.is_barred:
        remarks.append("its owner was barred")
    return f"{text} ({'; '.join(remarks)})" if remarks else text


def _transaction(transaction: ProvenTransaction, units: Units) -> str:
    name, deal = transaction.id or "an automatic action", transaction.deal
    reference = f", reference {transaction.reference}" if transaction.reference else ""
    # The verdict comes first, because a sender chooses some of the words in its line.
    what = f"{name} in block {transaction.height:,} ({transaction.line}{reference})"
    if transaction.code != OK:
        return f"the ledger had refused {what} with the reason ({transaction.reason})"
    if deal is None:
        return f"the ledger had {'accepted' if transaction.type in _ORDERS else 'executed'} {what}"
    status = _STATUS.get(deal.status, "had not settled")
    if transaction.ended_height is not None:
        status = "had been paid" if deal.status == "SETTLED" else status
        status += f" in block {transaction.ended_height:,}"
    if isinstance(deal, Instruction):
        terms = f"trade of {_lot(deal.delivery, units)} against {_lot(deal.payment, units)}"
    elif isinstance(deal, BidEntry):
        allotted = units.text(deal.allotted, transaction.asset)
        terms = f"allotment of {allotted} to" if deal.allotted else "bid for"
        terms += f" {deal.securities_account}"
    else:
        terms = f"payment of {_lot(deal.lot, units)}"
    return f"the {terms} {status}, following {what}"


def _lot(lot: Lot, units: Units) -> str:
    return f"{units.text(lot.amount, lot.asset)} from {lot.source} to {lot.target}"
