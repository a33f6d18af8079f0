"""A chain with short epochs, and the validators' votes on it."""

from typing import Any

from msgspec.structs import replace

from nodes.ledger.values.receipts import Receipt
from tests.unit.ledger.support import GENESIS, Desk

QUICK = replace(GENESIS, checkpoint_interval=2, window=4)
"""A change ordered in block 1 takes effect after block 4."""


def ask(desk: Desk, change: str, validator: str, signed: int = 4, **more: Any) -> Receipt:
    """Send a VALIDATOR_UPDATE signed by the first ``signed`` validators."""
    fields = {"change": change, "validator": validator} | more
    return desk.do(
        "node-1", "VALIDATOR_UPDATE", *[f"node-{n}" for n in range(2, signed + 1)], **fields
    )
