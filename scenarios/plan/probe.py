"""The *probe*: an empty transaction with which the central bank tests that the network is serving,
before it closes an auction or an offer."""

from typing import Final

from nodes.block import Block
from nodes.ledger.transactions import Noop, Transaction
from nodes.ledger.values.receipts import Receipt

PROBE_EXPIRY: Final = 2**53 - 1
"""An expiry height that no chain reaches. It tells a probe from a user's NOOP in a stored chain."""
PROBE: Final = Transaction(Noop(), expiry_height=PROBE_EXPIRY).encode()
"""The encoded probe. Versions 1 and 2 of the ledger's rules refuse it with E_SCHEMA, but any answer
shows that the network is serving."""


def user_receipts(block: Block) -> list[Receipt]:
    """The receipts of a block's requests, except those of probes."""
    executed = zip(block.batch.requests, block.receipts, strict=False)
    return [receipt for request, receipt in executed if request.operation != PROBE]
