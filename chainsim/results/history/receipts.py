"""Iterates over the receipts of a run's chain: the ledger's result for each transaction."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from chainsim.checks.results import all_receipts
from nodes.block import Block
from nodes.ledger.values.receipts import Receipt
from scenarios.plan.probe import PROBE


class Receipts:
    """A re-iterable view of a chain's receipts, without those of *probes*: empty transactions that
    only test the network."""

    def __init__(self, chain: Sequence[Block]) -> None:
        self._chain: Final = chain

    def __iter__(self) -> Iterator[Receipt]:
        for block in self._chain:
            probes = {
                index
                for index, request in enumerate(block.batch.requests)
                if request.operation == PROBE
            }
            yield from (receipt for receipt in all_receipts(block) if receipt.index not in probes)


def receipts_of(chain: Iterable[Block]) -> Iterator[Receipt]:
    """All receipts of a chain, in the order in which they took effect."""
    for block in chain:
        yield from all_receipts(block)
