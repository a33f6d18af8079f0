"""Puts a verified proof into words: one sentence on what is proven, then details and caveats.

A proof shows a transaction or some holdings as of a block whose results the validators signed.

A sender can put any text into fields such as a reference, and the proof doesn't make that text
true. So the main ``sentence`` leaves it out, and ``details`` quotes it as unverified. A
transaction's ``proven_line`` and ``proven_reason`` are its description and its reason for refusal
without such text. Its *deal* is the queued payment, trade (``Instruction``) or bid it belongs to.
"""

from collections.abc import Iterator
from typing import Final

from chainsim.chain.proofs.checking import SignedFact
from chainsim.chain.proofs.facts import (
    UNAUTHENTICATED,
    AccountAmount,
    Fact,
    ProvenTransaction,
    TokenStatus,
)
from chainsim.chain.proofs.names import named, quoted
from chainsim.support.text.accounts import account_label
from chainsim.support.text.amounts import Units
from chainsim.support.text.foreign import sanitise_line
from chainsim.support.text.prose import join_with_and
from chainsim.support.text.quantities import format_ppm_percent, plural
from nodes.ledger.outcomes.deals import types_of
from nodes.ledger.values.codes import OK
from nodes.ledger.values.market_records import BidEntry, Instruction, Lot
from scenarios.support.short_lists import capped
from scenarios.values.units import PPM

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
"""The maximum number of holdings or balance changes that are printed."""

_STATUS: Final = {
    "QUEUED": "was still queued",
    "SETTLED": "had settled",
    "CANCELLED": "had been cancelled",
    "EXPIRED": "had expired",
    "LAPSED": "had lapsed",
    "TAKEN": "had no allotment",
}
"""A phrase for each status that a deal can have on the ledger."""
_ORDERS: Final = types_of("bid", "order")
"""The transaction types that only place a bid or an order, which may never be filled."""


def sentence(signed: SignedFact) -> str:
    """Says what is proven, as of which block, who signed, the status of the tokens, and whether a
    list is complete."""
    fact = signed.fact
    if fact.transaction is not None:
        what = _transaction_text(fact.transaction, fact)
    else:
        what = _list_capped([_holding_text(holding, fact.units) for holding in fact.holdings])
    day = f" (business day {fact.business_day})" if fact.business_day else ""
    share = f"{len(signed.signers)} of {plural(len(signed.validators), 'validator')}"
    if signed.epoch:
        share += f", after {plural(signed.epoch, 'change')} of validators or settings"
    return _escape_line_breaks(
        f"As of block {signed.height:,} of chain {signed.chain[:8]}{day}, {what}, as signed by "
        f"{join_with_and([named(id_) for id_ in signed.signers])} ({share})."
        f"{''.join(f' {text}' for text in _token_sentences(fact))}{_completeness(fact)}"
    )


def _escape_line_breaks(text: str) -> str:
    """Escapes line breaks: an id that ends with one must not look like the id without it."""
    return sanitise_line(text.replace("\n", "\\n"))


def _token_sentences(fact: Fact) -> Iterator[str]:
    """Yields a sentence on each token that is halted or has a vault, then one on the other tokens,
    and one on those whose status the proof doesn't show. Unlike the list of holdings, these
    sentences are never cut short."""
    if is_paused := any(status and status.is_paused for status in fact.tokens.values()):
        yield "The whole ledger was paused, and with it every token."
    others, silent = [], []
    for id_, status in fact.tokens.items():
        if status is None:
            silent.append(named(id_))
        elif status.is_halted or status.backing:
            yield _status_text(id_, status, fact.units)
        else:
            others.append(named(id_))
    if others:
        yield f"There was no {'separate ' if is_paused else ''}halt of {', '.join(others)}."
    # A transaction may concern a token that its proof can't name, as a refused settlement does.
    if silent or fact.transaction:
        yield f"The proof is silent on any halt or shortfall of {', '.join(silent) or 'a token'}."


def _status_text(id_: str, status: TokenStatus, units: Units) -> str:
    """Says whether a token was halted and, if it has a vault, how far it was backed."""
    text = f"{named(id_)} was {'halted' if status.is_halted else 'not halted'}"
    if status.is_paused:
        text += " separately"
    if status.stops_redemptions:
        text += ", and its redemptions were stopped"
    if (backing := status.backing) is None:
        return f"{text}."
    cover = "fully backed"
    if (missing := backing.outstanding - backing.stock) > 0:
        # The share is rounded down, so that no shortfall reads as 100 %.
        share = format_ppm_percent(backing.stock * PPM // backing.outstanding)
        cover = f"only {share} backed, with {units.text(missing, id_)} missing"
    return f"{text}. By the vault's last accepted report, of {backing.reported_on}, it was {cover}."


def _completeness(fact: Fact) -> str:
    """A sentence on whether the proven holdings are all that exist; "" for a transaction."""
    if fact.supply is not None:
        supply = fact.units.text(fact.supply, fact.holdings[0].asset)
        return f" The list of holders is complete: it adds up to the supply of {supply}."
    return " The list may be incomplete: other holdings are not ruled out." if fact.holdings else ""


def details(signed: SignedFact) -> Iterator[str]:
    """Yields the lines that follow the main sentence: the amounts that a transaction moved, a
    warning that an order may not have been filled, and the sender's unverified texts."""
    fact, transaction = signed.fact, signed.fact.transaction
    if transaction is None:
        return
    if transaction.code == OK and transaction.type in _ORDERS and transaction.deal is None:
        yield "This does not show that it was filled; prove the settlement or the holding for that."
    if transaction.deals:
        yield _escape_line_breaks(f"By its receipt, {_list_capped(list(transaction.deals))}.")
    elif transaction.code == OK and transaction.changes and transaction.deal is None:
        moves = []
        for change in transaction.changes:
            verb = "received" if change.minor > 0 else "gave"
            amount = fact.units.text(abs(change.minor), change.asset)
            moves.append(f"{_account_text(change.account, fact)} {verb} {amount}")
        yield _escape_line_breaks(f"By its receipt, {_list_capped(moves)}.")
    if transaction.id and transaction.proven_line is None:
        yield f"Not verified: the sender's request reads {quoted(transaction.line)}."
    if transaction.reason != transaction.proven_reason:
        yield f"The full reason, which may repeat the sender's words: {quoted(transaction.reason)}."
    for field, text in transaction.free_text.items():
        if text:
            yield f"Not verified: its sender wrote the {field} {quoted(text)}."


def _list_capped(items: list[str]) -> str:
    return join_with_and(capped(items, MAX_AMOUNTS, "--json lists {:,} more"))


def _holding_text(holding: AccountAmount, units: Units) -> str:
    """Describes a balance, with any parts of it that the owner couldn't use freely."""
    text = f"{holding.account} of {holding.owner} held {units.text(holding.minor, holding.asset)}"
    restricted = [
        f"{units.text(minor, holding.asset)} {partition}"
        for partition, minor in holding.partitions.items()
        if minor and partition != "free"
    ]
    remarks = [f"including {join_with_and(restricted)}"] if restricted else []
    if holding.is_frozen:
        remarks.append("the whole account was frozen")
    if holding.is_barred:
        remarks.append("its owner was barred")
    return f"{text} ({'; '.join(remarks)})" if remarks else text


def _transaction_text(transaction: ProvenTransaction, fact: Fact) -> str:
    """Describes a transaction's outcome: refused, executed, or the status of its deal."""
    name, deal = transaction.id or "an automatic action", transaction.deal
    if transaction.code in UNAUTHENTICATED:
        name = "a request"
    line = transaction.proven_line or f"of type {transaction.type}"
    what = f"{name} in block {transaction.height:,} ({line})"
    if transaction.code != OK:
        return f"the ledger had refused {what} with the reason ({transaction.proven_reason})"
    if deal is None:
        return f"the ledger had {'accepted' if transaction.type in _ORDERS else 'executed'} {what}"
    status = _STATUS.get(deal.status, "had not settled")
    if transaction.ended_height is not None:
        status = "had been paid" if deal.status == "SETTLED" else status
        status += f" in block {transaction.ended_height:,}"
    if isinstance(deal, Instruction):
        terms = f"trade of {_lot_text(deal.delivery, fact)} against {_lot_text(deal.payment, fact)}"
    elif isinstance(deal, BidEntry):
        allotted = fact.units.text(deal.allotted, transaction.asset)
        terms = f"allotment of {allotted} to" if deal.allotted else "bid for"
        terms += f" {_account_text(deal.securities_account, fact)}"
    else:
        terms = f"payment of {_lot_text(deal.lot, fact)}"
    return f"the {terms} {status}, following {what}"


def _lot_text(lot: Lot, fact: Fact) -> str:
    """Describes a lot: an amount that goes from one account to another."""
    source, target = _account_text(lot.source, fact), _account_text(lot.target, fact)
    return f"{fact.units.text(lot.amount, lot.asset)} from {source} to {target}"


def _account_text(id_: str, fact: Fact) -> str:
    owner = fact.owners[id_]
    return account_label(id_, {id_: owner}) if owner else f"{id_} (owner unknown)"
