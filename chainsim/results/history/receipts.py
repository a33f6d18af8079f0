"""Reads the receipts of a run's chain."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from chainsim.checks.results import all_receipts
from nodes.block import Block
from nodes.ledger.values.receipts import Receipt
from scenarios.plan.probe import PROBE


class Receipts:
    """A re-iterable view of all receipts of a chain, except those of probes."""

    def __init__(self, chain: Sequence[Block]) -> None:
        self._chain: Final = chain

    def __iter__(self) -> Iterator[Receipt]:
        for block in self._chain:
            probes = {n for n, it in enumerate(block.batch.requests) if it.operation == PROBE}
            yield from (it for it in all_receipts(block) if it.index not in probes)


def receipts_of(chain: Iterable[Block]) -> Iterator[Receipt]:
    """All receipts of a chain, in the order in which they took effect."""
    for block in chain:
        yield from all_receipts(block)
