"""Says why a fault had no effect."""

from __future__ import annotations

from typing import Final

from nodes.byzantine import BEHAVIOURS, Twins
from nodes.ledger.governance.validators import IN_PROGRESS
from nodes.ledger.receipts import Receipt
from scenarios.faults.primitives import Hostile, OnLinks, Primitive

NOBODY: Final = "it hit nobody"
COVERED: Final = "covered by another fault"
NOT_ORDERED: Final = "the ledger didn't come to its order"
NOT_IN_FORCE: Final = "ordered, but not in force when the run ended"
NEVER_CAME: Final = "what it waited for never happened"
TOO_LATE: Final = "the run ended before it began"
ONE_AT_A_TIME: Final = "only one change of the validator set can be in progress"


def reason(primitive: Primitive, chances: int) -> str:
    """Explain why a fault's action had no effect, given how many opportunities it had."""
    if isinstance(primitive, Hostile):
        kind = BEHAVIOURS.get(primitive.behaviour, Twins)
        if chances:
            return kind.IDLE
        return "never led" if kind.AS_PRIMARY else "its process was down"
    if isinstance(primitive, OnLinks) and not chances:
        return OnLinks.IDLE
    return primitive.IDLE or NOT_ORDERED


def refusal(receipt: Receipt) -> str:
    """Explain why the ledger refused the request that a fault submitted."""
    detail = ONE_AT_A_TIME if receipt.detail.startswith(IN_PROGRESS) else receipt.detail
    return f"refused by the ledger: {receipt.code}" + (detail and f" ({detail})")
