"""Recognises rules that only a later release knows, so that a node stops before it executes them.

The ledger's rules have a version, which the transaction RULES_UPGRADE raises. To notice an upgrade
that it can't follow, an old release must be able to decode it. So no release may change the
encoding of that transaction, or of the version in the state.
"""

from typing import Annotated, Final, Literal

import msgspec

from consensus.encoding import encode
from nodes.ledger.store.kinds import RULES_VERSION
from nodes.ledger.transactions import RulesUpgrade, Transaction
from nodes.ledger.versions import LATEST_RULES
from nodes.state_tree import StateTree
from nodes.wal import decode_or_none


class UnknownRules(Exception):
    """The chain has rules that this release can't execute. The ledger is left unchanged."""

    def __init__(self, height: int, version: int) -> None:
        super().__init__(
            f"at block {height} the chain has version {version} of the ledger's rules, but this "
            f"release supports only versions up to {LATEST_RULES}. Install a release of chainsim "
            f"that supports version {version}, and run the command again; the folder is intact"
        )


class _LaterUpgrade(msgspec.Struct, forbid_unknown_fields=True):
    type: Literal["RULES_UPGRADE"]
    version: Annotated[int, msgspec.Meta(gt=LATEST_RULES)]


class _LaterTransaction(Transaction, frozen=True):
    body: _LaterUpgrade  # type: ignore[assignment]


_UPGRADES: Final = msgspec.msgpack.Decoder(_LaterTransaction)


def decode_later_upgrade(operation: bytes) -> Transaction | None:
    """Decode a RULES_UPGRADE to a version above ``LATEST_RULES``; None for any other operation."""
    if (upgrade := decode_or_none(operation, _UPGRADES)) is None:
        return None
    return Transaction(
        RulesUpgrade(version=upgrade.body.version), *msgspec.structs.astuple(upgrade)[1:]
    )


def check_rules_known(height: int, entries: StateTree) -> None:
    """Raise ``UnknownRules`` if the state after block ``height`` is under later rules."""
    stored = entries.get(encode(RULES_VERSION))
    if stored is not None and (version := msgspec.msgpack.decode(stored)) > LATEST_RULES:
        raise UnknownRules(height, version)
