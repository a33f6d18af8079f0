"""Resolves the parties that a light observer watches to their accounts.

A *light observer* is a node that keeps no ledger, and asks for proofs about chosen accounts.
"""

from collections.abc import Iterable
from typing import NamedTuple

from nodes.ledger.genesis import Genesis
from nodes.ledger.transactions import AccountOpen, decode_body
from scenarios.workload import Submission


class WatchList(NamedTuple):
    """The accounts and parties whose receipts a light observer requests."""

    names: tuple[str, ...]
    parties: frozenset[str]
    """The names that are no account, and so have no balance."""


def watch_list(watch: tuple[str, ...], genesis: Genesis, plan: Iterable[Submission]) -> WatchList:
    """Adds the accounts that each watched party owns at genesis, or that ``plan`` opens for it."""
    owners = {account.id: account.owner for account in genesis.accounts}
    for submission in plan:
        body = decode_body(submission.operation) if submission.type == "ACCOUNT_OPEN" else None
        if isinstance(body, AccountOpen):
            owners.setdefault(body.id, body.owner)
    owned = [id_ for id_, owner in owners.items() if owner in watch and id_ not in watch]
    return WatchList((*watch, *owned), frozenset(watch).difference(owners))
