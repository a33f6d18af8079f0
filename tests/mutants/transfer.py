"""Mutants of state transfer (rule 22)."""

from contextlib import AbstractContextManager

from chainsim.simulation.patching import swapped
from nodes import tree_pieces
from nodes.ledger.values.replies import ReplyTable
from nodes.state_tree import StateTree

Patch = AbstractContextManager[None]


def replies_left_behind() -> Patch:
    """A validator that installs a fetched state keeps its old reply table."""

    def install(self: ReplyTable, tree: StateTree) -> None:
        """Nothing changes."""

    return swapped((ReplyTable, "install", install))


def pieces_believed() -> Patch:
    """Any well-formed state piece is accepted without checking its hash."""
    return swapped((tree_pieces, "is_expected_hash", lambda found, wanted: True))
