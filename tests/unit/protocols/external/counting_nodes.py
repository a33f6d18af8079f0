"""Nodes that count their starts, with and without an invariant.

The determinism check imports a class in a new process, which takes far longer for a test module.
"""

from collections.abc import Sequence
from typing import Any

from chainsim import Node


class Counting(Node):
    """Counts its starts."""

    fault_model = "byzantine"
    signers = ()

    def on_boot(self, records: list[Any]) -> None:
        self.starts = len(records) + 1
        self.store("start")
        self.on_timer("tick")

    def on_timer(self, name: str) -> None:
        self.set_timer(name, 400_000)


class StartsOnce(Counting):
    @classmethod
    def invariant(cls, nodes: Sequence[Counting]) -> None:
        for node in nodes:
            assert node.starts == 1, f"{node.id} has {{restarted}}"
