"""What a validator may wait for in its view: only for that may it blame the view's primary."""

from __future__ import annotations

from typing import Final

from chainsim.checks.context import CheckContext
from chainsim.checks.liveness.circumstances import Circumstances
from chainsim.trace.records import Executed, Reached, Refused, Signed, Submitted
from consensus.messages import NULL_DIGEST
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block
from nodes.ledger.receipts import EPOCH_END, VALIDATOR_REMOVAL
from nodes.ledger.transactions import KeyRecover, Transaction, decode
from scenarios.schema import client_id

CHANGES: Final = ("VALIDATOR_UPDATE", VALIDATOR_REMOVAL)
"""Transactions after which the primary must fill the slots up to the end of the epoch."""


class Waiting:
    """Follows requests that somebody could execute, proposals, and changes of the committee."""

    def __init__(self, context: CheckContext, circumstances: Circumstances) -> None:
        self._parties: Final = context.clients
        self._circumstances: Final = circumstances
        self._open: dict[tuple[str, int], tuple[Digest, int]] = {}
        """By (party, number) the honest clients' requests that no block holds, and since when."""
        self._hostile: dict[Digest, Signed | None] = {}
        """Requests of hostile clients, as each was first sent; None: a block holds it. The
        trace doesn't say which are valid."""
        parties = () if context.genesis is None else context.genesis.parties
        self._keys: Final = {party.id: party.public_key for party in parties}
        """The only key that a party's hostile client has."""
        self._validators: Final = context.committee.ids
        self._locked_out: dict[NodeId, bool] = {}
        """By client: whether others have replaced that key."""
        self._accepted: dict[NodeId, Sequence] = {}
        """The highest slot for which a validator accepted requests in its view."""
        self._changing = False

    def submitted(self, record: Submitted) -> None:
        """An honest client sends a request."""
        if record.node in self._parties:
            key = self._parties[record.node], record.number
            self._open[key] = record.digest, record.at_us

    def refused(self, record: Refused) -> None:
        """The ledger has forgotten the request's number, so nobody can execute it any more."""
        if record.reason == "window-passed" and record.node in self._parties:
            self._open.pop((self._parties[record.node], record.number), None)

    def sent(self, record: Signed) -> None:
        """Somebody's request leaves."""
        if record.node not in self._parties:
            self._hostile.setdefault(record.digest, record)

    def accepted(self, record: Reached) -> None:
        """A validator accepted a proposal."""
        if record.digest != NULL_DIGEST:
            highest = max(record.sequence, self._accepted.get(record.node, 0))
            self._accepted[record.node] = highest

    def view_entered(self, node: NodeId) -> None:
        """What the new view begins with is proposed in it again."""
        self._accepted.pop(node, None)

    def executed(self, record: Executed) -> None:
        """A block was executed for the first time."""
        block: Block | None = record.block
        if block is None:
            return
        for request in block.batch.requests:
            key = request.sender, request.number
            if self._open.get(key, (b"", 0))[0] == request.digest:  # not one forged in its name
                del self._open[key]
            if request.digest in self._hostile:
                self._hostile[request.digest] = None
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            if receipt.type == "KEY_RECOVER" and receipt.code == "OK":
                match decode(request.operation):
                    case Transaction(body=KeyRecover(party=party, public_key=new)):
                        client = client_id(party, self._validators)
                        self._locked_out[client] = self._keys.get(party, new) != new
        if any(receipt.type == EPOCH_END for receipt in block.system_receipts):
            self._changing = False
        for receipt in (*block.receipts, *block.system_receipts):
            if receipt.type in CHANGES and receipt.code == "OK":
                self._changing = True

    def waits(self, node: NodeId, until_us: int, *, served: bool) -> bool:
        """Whether anything that came by ``until_us`` waits for the primary of ``node``'s view.
        ``served``: that primary executes all that a hostile client may send, if it can be."""
        height = self._circumstances.heights[node]
        return (
            self._changing
            or height < self._circumstances.top
            or self._accepted.get(node, 0) > height
            or any(since_us <= until_us for _, since_us in self._open.values())
            or (not served and self._hostile_waits(until_us))
        )

    def _hostile_waits(self, until_us: int) -> bool:
        return any(
            sent is not None and sent.at_us <= until_us and not self._locked_out.get(sent.node)
            for sent in self._hostile.values()
        )
