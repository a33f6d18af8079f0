"""Keeps *weak* keys, for which anybody can sign, off the ledger from rules version 13 on.

No transaction may set such a key. One that earlier rules accepted stays registered, so that
KEY_RECOVER can replace it, but signs nothing.
"""

from typing import Final, Protocol

from consensus.crypto import is_weak_key
from nodes.ledger.context import TxContext
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.codes import E_KEY, Refused

WEAK_KEY: Final = "anybody can sign for that key"


class Versioned(Protocol):
    """A ledger, or the scope of a block or transaction."""

    @property
    def rules_version(self) -> int: ...


def is_void(scope: Versioned, public_key: bytes) -> bool:
    """Whether the rules in force count no signature of this key."""
    return is_weak_key(public_key) and RuleSet(scope.rules_version).strong_keys


def check_new_key(ctx: TxContext, public_key: bytes) -> None:
    """Refuse with E_KEY to give a party or a validator a weak key."""
    if is_void(ctx, public_key):
        raise Refused(E_KEY, WEAK_KEY)
