"""Follows the state of a running chain, which may have any number of trades or contracts' rows.

Copying such a state for each frame would take time in proportion to its size. The mirror instead
compares the ledger's hash tree with the one that it saw last, which finds the changed entries
without visiting the others. That also works across a rewind, or from one validator to another.
"""

from collections import defaultdict
from typing import Final

from chainsim.chain.browse.contract_contents import KINDS, ContentsIndex
from chainsim.chain.state import LedgerState
from chainsim.support.text.subjects import Subjects
from nodes.ledger.execution import Ledger
from nodes.ledger.genesis import Genesis
from nodes.ledger.store.kinds import Key, decode_entry
from nodes.state_tree import StateTree


class StateMirror:
    """A copy of a ledger's state, with the contracts' rows, holds and debts in ``contents``."""

    def __init__(self, genesis: Genesis) -> None:
        self.contents: Final = ContentsIndex(genesis)
        self._others: Final[dict[str, dict[Key, object]]] = defaultdict(dict)
        """All other entries, by their kind."""
        self._tree = StateTree()

    def follow(self, ledger: Ledger, subjects: Subjects) -> LedgerState:
        """Catches up with a ledger. The result lacks the ``contents``, and is valid until the next
        call."""
        tree, _ = ledger.trees
        for change in self._tree.changes_to(tree):
            key, value = decode_entry(*change)
            if key[0] in KINDS:
                self.contents.put(key, value, subjects)
            elif value is None:
                del self._others[key[0]][key]
            else:
                self._others[key[0]][key] = value
        self._tree = tree
        return LedgerState(ledger.genesis, ledger.height, self._others.__getitem__)
