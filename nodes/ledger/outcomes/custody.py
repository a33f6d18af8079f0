"""Sums what each bank and exchange keeps for investors.

A holding counts at the custodian of its account, even if its owner has moved on. A firm's own
accounts are no custody.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import Generic, TypeVar

import msgspec

from nodes.ledger.values.records import Account, Party

A = TypeVar("A")


class Custody(msgspec.Struct, Generic[A], frozen=True, kw_only=True):
    """The investors' holdings at one firm. ``A`` is the type in which an output gives amounts."""

    custodian: str
    licence: str | None
    """None unless the firm is an exchange."""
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


def custody_of(
    parties: Mapping[str, Party],
    balances: Iterable[tuple[Account, str, int]],
    amount: Callable[[int, str], A],
) -> tuple[Custody[A], ...]:
    """The custody of every exchange, and of each other firm that keeps anything, in order of id.
    ``balances`` are (account, asset, minor units), and ``amount`` takes minor units and asset."""
    customers: dict[str, set[str]] = defaultdict(set)
    totals: dict[str, Counter[str]] = defaultdict(Counter)
    for account, asset, minor in balances:
        if minor and (custodian := custodian_of(account, parties)):
            customers[custodian].add(account.owner)
            totals[custodian][asset] += minor
    licences = {id_: party.licence for id_, party in parties.items() if party.role == "vasp"}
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
