"""Every executed request is signed by its sender, and an honest sender really submitted it."""

from __future__ import annotations

from collections import defaultdict

from chainsim.checks.context import CheckContext
from chainsim.checks.results import ENVELOPE_CODES, ChainProperty, Numbers
from chainsim.trace.records import Executed, Reached, Record, Submitted
from consensus.external import INVALID_DECISION
from consensus.messages import Request
from consensus.types import Digest
from nodes.block import Block


class Validity(ChainProperty):
    """Checks that ordered requests verify, and take effect only if their client signed them.

    A request signed with another party's key may be ordered (rule 3), but must fail with an
    envelope code.
    """

    name = "validity"
    phrase = "the ledger carried out a transaction that no user had requested"
    doubts_ownership = True
    subscribes = (Submitted, Reached)
    names = (INVALID_DECISION,)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._submitted: set[Digest] = set()
        """Digests of submitted requests that have not taken effect yet."""
        self._effective: defaultdict[str, Numbers] = defaultdict(Numbers)
        """Client -> the numbers of its requests that took effect."""
        self._honest_parties = frozenset(context.clients.values())
        self._requests = 0

    def on_record(self, record: Record) -> None:
        if isinstance(record, Submitted):
            self._submitted.add(record.digest)
        elif isinstance(record, Reached) and record.node in self.context.honest:
            self.fail_at(record, record.cause, "invented")

    def on_block(self, record: Executed, block: Block) -> None:
        codes = {(receipt.client, receipt.number): receipt.code for receipt in block.receipts}
        for request in block.batch.requests:
            self._requests += 1
            who = f"request {request.number} of {request.sender}"
            if not self._authentic(request):
                self.fail_at(record, f"{who} isn't signed by its key", "forged")
            elif codes.get((request.sender, request.number)) in ENVELOPE_CODES:
                continue
            elif request.digest in self._submitted:
                self._submitted.remove(request.digest)
                self._effective[request.sender].add(request.number)
            elif (
                request.sender in self._honest_parties
                and request.number not in self._effective[request.sender]
            ):
                self.fail_at(record, f"{who} was never submitted", "invented")

    def _authentic(self, request: Request) -> bool:
        return request.chain == self.context.chain and self.context.verifier.verify(
            request.public_key, request.signing_bytes, request.signature
        )

    def empty(self) -> str:
        return "" if self._requests else "no request was executed"

    def held(self) -> str:
        return f"{self._requests} executed requests are authentic and were submitted"
