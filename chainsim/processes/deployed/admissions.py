"""Derives from the traces of real validators which of them refused each other's connections.

A real node accepts a connection only from a validator or a listed observer that holds its current
key. ``chainsim collect``, which checks a deployed network afterwards, must know about such
refusals. It tells the checks that these links were cut, so that they expect no progress or vote
over them.

A ``History`` is one node's trace. Its ``access`` is the latest entry that states the keys that the
node holds, and the observers that it admits.
"""

from collections.abc import Sequence
from itertools import permutations
from typing import Final

from chainsim.processes.deployed.history import History
from chainsim.processes.journal import Access
from chainsim.trace.epochs import Epochs
from chainsim.trace.records import Executed, Hindered, NodeChanged, Record
from consensus.types import Committee, NodeId


class Admissions:
    """Tracks the validator set and each node's ``Access``, to tell which links are refused."""

    def __init__(self, committee: Committee, validators: Sequence[History]) -> None:
        self._epochs: Final = Epochs(committee)
        self._histories: Final = {history.node: history for history in validators}
        self._access: Final[dict[NodeId, Access | None]] = {}
        """The ``Access`` of each validator that has run; None if its trace states none."""
        self._cut: tuple[tuple[NodeId, NodeId], ...] = ()

    def after(self, record: Record) -> Hindered | None:
        """Process ``record``. If it changes the set of refused links, return a ``Hindered``: the
        record with which the simulator tells the checks about impaired links."""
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
        """Whether the record's validator has started or stopped, or has a new ``Access``."""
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
        # The valid key is the latest that the peer had as a validator, or else its key as an
        # observer.
        keys = [committee.public_key(peer) for committee in committees if peer in committee]
        valid_key = keys[-1] if keys else listed[peer]
        return peer_access is None or valid_key in peer_access.keys
