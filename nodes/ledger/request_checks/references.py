"""Idempotency keys, which let a sender repeat a transaction without the risk of executing it twice.

A sender may give a transaction a *reference*, which names it for as long as the ledger lasts. The
first transaction with that reference executes, and the ledger stores its result, even if that is a
refusal. Every later one is refused with the code E_DUP. If it has the same content, its receipt's
*detail* (the explanatory text) quotes the first result.
"""

from typing import Final

import msgspec
from msgspec.structs import asdict, replace

from consensus.encoding import digest_of, encode
from consensus.types import DIGEST_SIZE
from nodes.ledger.context import BlockScope
from nodes.ledger.store.kinds import REFERENCE
from nodes.ledger.transactions import Transaction
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_DUP, Refused
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import Referenced

CONFLICT: Final = "the reference belongs to another transaction"
REPEAT: Final = "REPEAT"
"""The code that summaries and exports show for a resubmitted transaction, whose receipt has
E_DUP."""
_REPETITION: Final = (
    "repeats request {number} in block {height} at index {index} of chain {chain}: {code} {detail}"
)
"""The receipt detail of a repeated reference, with the fields of the first result."""


def content_hash(transaction: Transaction) -> bytes:
    """Hash what a transaction does: its body and the units that it states for its amounts. The
    expiry is left out, so a resubmission may have a later one."""
    return digest_of("referenced", encode(transaction.body), transaction.units or ())


def check(block: BlockScope, sender: str, transaction: Transaction) -> None:
    """Refuse with E_DUP a transaction whose idempotency key the sender has used before."""
    first = block.get((REFERENCE, sender, str(transaction.reference)))
    if first is None:
        return
    if first.content != content_hash(transaction):
        raise Refused(E_DUP, CONFLICT)
    raise Refused(E_DUP, _REPETITION.format_map(asdict(first) | {"chain": first.chain.hex()}))


def record(block: BlockScope, transaction: Transaction, receipt: Receipt) -> None:
    """Store the transaction's result under its idempotency key."""
    key = (REFERENCE, receipt.client, str(transaction.reference))
    if block.get(key) is None:
        block.changes[key] = Referenced(
            content=content_hash(transaction),
            chain=block.genesis.hash,
            number=receipt.number,
            height=receipt.height,
            index=receipt.index,
            code=receipt.code,
            detail=receipt.detail,
        )


def shown_code(code: str, detail: str) -> str:
    """The result code to display: ``REPEAT`` for a resubmitted transaction, otherwise ``code``."""
    return REPEAT if code == E_DUP and first_result(detail) else code


def repeated(transaction: Transaction, code: str, detail: str) -> Referenced | None:
    """The original result if the receipt says that ``transaction`` was resubmitted, else None."""
    first = first_result(detail)
    if first is None or code != E_DUP or transaction.reference is msgspec.UNSET:
        return None
    return replace(first, content=content_hash(transaction))


def first_result(detail: str) -> Referenced | None:
    """Parse the original result from the detail of a resubmission's receipt. Returns None for any
    other detail. The result's ``content`` is empty, since the detail lacks it."""
    if not (fields := details.parse_fields(_REPETITION, detail)):
        return None
    try:
        binary = {"content": b"", "chain": bytes.fromhex(fields["chain"])}
        first = msgspec.convert(fields | binary, Referenced, strict=False)
    except ValueError, msgspec.ValidationError:
        return None
    return first if len(first.chain) == DIGEST_SIZE else None
