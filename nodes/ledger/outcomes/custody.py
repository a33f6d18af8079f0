"""Sums what each bank and exchange keeps for investors, for reports, and recognises *moves*.

A move is an investor's transfer of its holdings to a new custodian. A holding counts at the
custodian of its account, even if its owner has changed custodians since. A firm's own accounts
don't count. Holdings are *stranded* if they are at an exchange whose licence is not in force.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from hashlib import sha256

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.settlement.restraint import MOVE_ORDER
from nodes.ledger.values.records import EXCHANGE, Account, Party


# ``A`` is the type in which an output gives amounts.
class Custody[A](msgspec.Struct, frozen=True, kw_only=True):
    """The investors' holdings at one firm."""

    custodian: str
    """The firm's id."""
    licence: str | None
    """The state of its licence; None unless the firm is an exchange."""
    customers: int
    """The number of investors that hold anything there."""
    holdings: tuple[A, ...]
    """The total of each asset, including frozen and reserved parts."""
    is_stranded: bool
    """Whether there are holdings, and the licence is not in force."""


def custodian_of(account: Account, parties: Mapping[str, Party]) -> str:
    """The firm that keeps an investor's account; empty for the account of another party."""
    owner = parties[account.owner]
    if owner.role != "investor":
        return ""
    return account.custodian or owner.custodian


def is_stranded(account: Account, parties: Mapping[str, Party]) -> bool:
    """Whether an investor's account is at an exchange whose licence is not in force."""
    firm = parties.get(custodian_of(account, parties))
    return firm is not None and firm.role == EXCHANGE and firm.licence not in (None, "LICENSED")


def custody_by_firm[A](
    parties: Mapping[str, Party],
    accounts: Mapping[str, Account],
    balances: Iterable[tuple[str, str, int]],
    amount: Callable[[int, str], A],
) -> tuple[Custody[A], ...]:
    """The custody of every exchange, and of each other firm that keeps anything, in order of id.
    ``balances`` are (account, asset, minor units), and ``amount`` takes minor units and asset."""
    customers: dict[str, set[str]] = defaultdict(set)
    totals: dict[str, Counter[str]] = defaultdict(Counter)
    for id_, asset, minor in balances:
        account = accounts.get(id_)  # A broken ledger may post to an account that nobody opened.
        if minor and account and (custodian := custodian_of(account, parties)):
            customers[custodian].add(account.owner)
            totals[custodian][asset] += minor
    licences = {id_: party.licence for id_, party in parties.items() if party.role == EXCHANGE}
    return tuple(
        Custody(
            custodian=id_,
            licence=licences.get(id_),
            customers=len(customers[id_]),
            holdings=tuple(amount(minor, asset) for asset, minor in sorted(totals[id_].items())),
            is_stranded=bool(totals[id_]) and licences.get(id_) not in (None, "LICENSED"),
        )
        for id_ in sorted({*licences, *totals})
    )


def move_hash(investor: str, target: str) -> bytes:
    """The travel-rule hash that marks a transfer to the account ``target`` as a part of a move."""
    return sha256(f"{investor} moves to {target}".encode(errors="surrogatepass")).digest()


def is_move(body: tx.Body | None, owner_of: Callable[[str], str | None]) -> bool:
    """Whether a transaction is marked as a part of an investor's move to a new custodian. Any
    sender can imitate the mark, so it counts only between accounts of one owner."""
    if isinstance(body, tx.ForcedTransfer):
        is_marked = body.order == MOVE_ORDER
    elif isinstance(body, tx.Transfer) and body.travel_hash:
        is_marked = body.travel_hash == move_hash(owner_of(body.source) or "", body.target)
    else:
        return False
    return is_marked and owner_of(body.source) == owner_of(body.target) is not None
