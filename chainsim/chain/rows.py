"""Converts blocks and balances to the rows of ``chain.sqlite``, for writing and verification.

A *receipt* is the ledger's result of a request, with the *postings* that change balances. A *system
receipt* records something that the ledger did by itself. ``schema`` names the columns.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final

import msgspec

from chainsim.chain.schema import Row
from consensus.messages import Request
from nodes.block import Block
from nodes.ledger.request_checks.references import shown_code
from nodes.ledger.transactions import decode
from nodes.ledger.values.contract_records import data_by_name
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import BalanceKey

_MAX_INTEGER: Final = 2**63 - 1


def block_rows(block: Block) -> dict[str, list[Row]]:
    """The rows of a block in each of the ``BLOCK_TABLES``, in their order."""
    return {
        "transactions": _transaction_rows(block),
        "receipts": _receipt_rows(block),
        "postings": _posting_rows(block),
        "votes": _vote_rows(block),
        "blocks": [_header_row(block)],
    }


def all_receipts(block: Block) -> tuple[Receipt, ...]:
    """A block's request receipts, then its system receipts, as in its receipts' Merkle tree."""
    return block.receipts + block.system_receipts


def apply_postings(balances: dict[BalanceKey, int], receipts: Iterable[Receipt]) -> None:
    """Adds the postings of ``receipts`` to ``balances``."""
    for receipt in receipts:
        for posting in receipt.postings:
            key = posting.account, posting.asset, posting.partition
            balances[key] = balances.get(key, 0) + posting.delta


def balance_rows(opening: Mapping[BalanceKey, int], final: Mapping[BalanceKey, int]) -> list[Row]:
    """The rows of the ``final`` balances. ``opening`` has the balances at genesis."""
    listed = {key: amount for key, amount in final.items() if amount}
    funded = {account for account, _, _ in listed}
    # An emptied account keeps rows of zero, so that importing these balances empties it too.
    listed.update((key, 0) for key in opening if key[0] not in funded)
    return [(*key, amount) for key, amount in sorted(listed.items())]


def _header_row(block: Block) -> Row:
    header = block.header
    return (
        header.height,
        header.hash.hex(),
        header.parent.hex(),
        storable_int(header.time_us),
        header.epoch,
        block.certificate.view,
        len(block.batch.requests),
        header.batch_digest.hex(),
        header.transactions_root.hex(),
        header.receipts_root.hex(),
        header.state_root.hex(),
        block.reply_root.hex(),
    )


def _posting_rows(block: Block) -> list[Row]:
    height = block.header.height
    return [
        (height, position, posting.account, posting.asset, posting.partition, posting.delta)
        for position, receipt in enumerate(all_receipts(block))
        for posting in receipt.postings
    ]


def _vote_rows(block: Block) -> list[Row]:
    votes = {vote.sender: vote for vote in block.certificate.votes}
    return [
        (block.header.height, vote.view, sender, vote.digest.hex(), vote.signature.hex())
        for sender, vote in sorted(votes.items())
    ]


def _transaction_rows(block: Block) -> list[Row]:
    types = dict(enumerate(receipt.type for receipt in block.receipts))
    return [
        (
            block.header.height,
            position,
            request.digest.hex(),
            request.sender,
            storable_int(request.number),
            types.get(position, ""),
            _operation_as_json(request.operation),
            ",".join(_cosigners(request)),
        )
        for position, request in enumerate(block.batch.requests)
    ]


def _receipt_rows(block: Block) -> list[Row]:
    return [
        (
            block.header.height,
            position,
            receipt.client,
            storable_int(receipt.number),
            receipt.type,
            shown_code(receipt.code, receipt.detail),
            receipt.detail,
            _json(receipt.minted),
            _json(data_by_name(receipt.data)),
        )
        for position, receipt in enumerate(all_receipts(block))
    ]


def storable_int(value: int) -> int | str:
    """Converts integers beyond 64 bits, which a Byzantine client may send, to text."""
    return value if -_MAX_INTEGER <= value <= _MAX_INTEGER else str(value)


def _json(value: Any) -> str:
    return msgspec.json.encode(value).decode()


def _cosigners(request: Request) -> list[str]:
    transaction = decode(request.operation)
    approvers = transaction.approvers if transaction else ()
    return list(
        dict.fromkeys([*(signature.party for signature in request.cosignatures), *approvers])
    )


def _operation_as_json(operation: bytes) -> str:
    """The operation as JSON, or as a quoted hex string if it isn't valid MessagePack."""
    try:
        return _json(msgspec.msgpack.decode(operation))
    except msgspec.MsgspecError, UnicodeDecodeError, TypeError, ValueError, RecursionError:
        return _json(operation.hex())
