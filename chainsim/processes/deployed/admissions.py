"""Derives from the traces of real validators which of them refused each other's connections.

``chainsim collect`` uses this when it checks a deployed network afterwards. A node whose key is not
in force, or that is neither a validator nor a listed observer, reaches no other node. The checks
are told that its links are cut, so they expect no progress or vote from it.

A ``History`` is one node's trace, and ``Access`` its latest entry with the node's keys and
observers.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import permutations
from typing import Final

from chainsim.processes.deployed.history import History
from chainsim.processes.journal import Access
from chainsim.trace.epochs import Epochs
from chainsim.trace.records import Executed, Hindered, NodeChanged, Record
from consensus.types import Committee, NodeId


class Admissions:
    """Follows the validator set, and each node's keys and observers."""

    def __init__(self, committee: Committee, validators: Sequence[History]) -> None:
        self._epochs: Final = Epochs(committee)
        self._histories: Final = {history.node: history for history in validators}
        self._access: Final[dict[NodeId, Access | None]] = {}
        self._cut: tuple[tuple[NodeId, NodeId], ...] = ()

    def after(self, record: Record) -> Hindered | None:
        """Processes ``record``; returns a record of the refused links if they have changed."""
        # Only the ledger's own (system) receipts change the validator set.
        if isinstance(record, Executed) and record.block and record.block.system_receipts:
            self._epochs.learn(record.block)
        elif self._changes_access(record):
            self._access[record.node] = self._histories[record.node].access
        else:
            return None
        links = permutations(self._access, 2)
        cut = tuple((a, b) for a, b in links if not (self._admits(a, b) and self._admits(b, a)))
        if cut == self._cut:
            return None
        self._cut = cut
        # The record says that these links are cut, and that nothing else is impaired.
        return Hindered(record.at_us, "", (), cut, 0, 0, cut)

    def _changes_access(self, record: Record) -> bool:
        """Whether the record's validator starts or stops, or has read other observers."""
        history = self._histories.get(record.node)
        if history is None:
            return False
        has_new_access = history.access is not self._access.get(record.node)
        return isinstance(record, NodeChanged) or has_new_access

    def is_refused(self, node: NodeId) -> bool:
        """Whether ``node`` is refused by all other nodes that have run."""
        others = self._access.keys() - {node}
        return bool(others) and not any(self._admits(other, node) for other in others)

    def _admits(self, node: NodeId, peer: NodeId) -> bool:
        """Whether ``node`` accepts ``peer``: it must be listed, and hold its current key."""
        node_access, peer_access = self._access[node], self._access[peer]
        committees = self._epochs.all()
        listed = (
            self._histories[node].folder.peers if node_access is None else node_access.observers
        )
        if peer not in committees[-1] and peer not in listed:
            return False
        # The valid key is the peer's latest as a member, or else the listed one.
        keys = [committee.public_key(peer) for committee in committees if peer in committee]
        valid_key = keys[-1] if keys else listed[peer]
        return peer_access is None or valid_key in peer_access.keys
