"""Translates an executed block for the specification."""

from __future__ import annotations

from collections.abc import Set
from typing import Any, Final

from chainsim.checks.conformance.message_translation import votes_of
from chainsim.specification import Block, Facts, Request
from chainsim.trace.records import Executed
from nodes.ledger.receipts import EPOCH_END, VALIDATOR_REMOVAL

VALIDATOR_UPDATE: Final = "VALIDATOR_UPDATE"


def block_of(record: Executed, block: Any, facts: Facts, parties: Set[str]) -> Block:
    """What was executed; what follows from it only the first time: later ``facts`` know it.
    ``parties`` are those whose clients are honest."""
    header = block.header
    known = header.hash in facts.states
    return Block(
        header.height,
        header.parent,
        header.batch_digest,
        header.hash,
        record.state_root,
        record.reply_root,
        votes_of(block.certificate),
        block.certificate.view,
        () if known else _requests(block, facts, parties),
        not known and any(_changes_committee(r) for r in (*block.receipts, *block.system_receipts)),
        () if known else tuple(successors(block)),
    )


def successors(block: Any) -> dict[str, bytes]:
    """The members of the next epoch with their public keys, if the ledger ended one."""
    for receipt in block.system_receipts:
        if receipt.type == EPOCH_END:
            _, *members = receipt.data
            return {id_: bytes.fromhex(key) for id_, key in members}
    return {}


def _requests(block: Any, facts: Facts, parties: Set[str]) -> tuple[Request, ...]:
    return tuple(
        Request(
            request.sender,
            request.number,
            receipt.code,
            request.sender in parties,
            request.digest in facts.submitted,
        )
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False)
    )


def _changes_committee(receipt: Any) -> bool:
    """Whether it orders another committee: by request, or as a licence that was lost does."""
    return receipt.type in (VALIDATOR_UPDATE, VALIDATOR_REMOVAL) and receipt.code == "OK"
