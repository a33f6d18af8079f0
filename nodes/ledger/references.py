"""Idempotency keys: a sender's reference names one transaction for as long as the ledger lasts.

The first transaction with a reference executes, and the state keeps its result, also a refusal.
Every later one is refused with E_DUP. If it has the same content, the detail repeats that result.
"""

from __future__ import annotations

import re
from typing import Final

import msgspec

from consensus.encoding import digest_of, encode
from nodes.ledger.codes import E_DUP, Refused
from nodes.ledger.context import BlockScope
from nodes.ledger.kinds import REFERENCE
from nodes.ledger.receipts import Receipt
from nodes.ledger.records import Referenced
from nodes.ledger.transactions import Transaction

CONFLICT: Final = "the reference belongs to another transaction"
REPEAT: Final = "REPEAT"
"""The code under which summaries and exports show a repetition; no hashed receipt has it."""
_REPEAT: Final = re.compile(
    r"repeats request (\d+) in block (\d+) at index (\d+) of chain ([0-9a-f]{64}): (\w+) (.*)",
    re.DOTALL,
)


def content_of(transaction: Transaction) -> bytes:
    """The digest of what a transaction does: its body and units, but not its expiry."""
    return digest_of("referenced", encode(transaction.body), transaction.units or ())


def check(block: BlockScope, sender: str, transaction: Transaction) -> None:
    """Refuse a transaction whose reference the sender has used before."""
    first = block.get((REFERENCE, sender, str(transaction.reference)))
    if first is None:
        return
    if first.content != content_of(transaction):
        raise Refused(E_DUP, CONFLICT)
    place = f"block {first.height} at index {first.index} of chain {first.chain.hex()}"
    raise Refused(E_DUP, f"repeats request {first.number} in {place}: {first.code} {first.detail}")


def record(block: BlockScope, transaction: Transaction, receipt: Receipt) -> None:
    """Keep the result of the first transaction with a reference."""
    key = (REFERENCE, receipt.client, str(transaction.reference))
    if block.get(key) is None:
        block.changes[key] = Referenced(
            content=content_of(transaction),
            chain=block.genesis.hash,
            number=receipt.number,
            height=receipt.height,
            index=receipt.index,
            code=receipt.code,
            detail=receipt.detail,
        )


def shown_code(code: str, detail: str) -> str:
    """``REPEAT`` for a receipt that only repeats an earlier result, otherwise its own code."""
    return REPEAT if code == E_DUP and _REPEAT.fullmatch(detail) else code


def repeated(transaction: Transaction, code: str, detail: str) -> Referenced | None:
    """The first result, if ``code`` and ``detail`` say that ``transaction`` was a repetition."""
    found = _REPEAT.fullmatch(detail)
    if found is None or code != E_DUP or transaction.reference is msgspec.UNSET:
        return None
    return Referenced(
        content=content_of(transaction),
        chain=bytes.fromhex(found[4]),
        number=int(found[1]),
        height=int(found[2]),
        index=int(found[3]),
        code=found[5],
        detail=found[6],
    )
