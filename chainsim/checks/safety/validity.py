"""Every executed request is signed by its sender, and an honest sender really submitted it.

Its co-signatures verify, and it is within the size limits (rules 3 and 32). Without Byzantine
validators, a block's time is never earlier than the submission of its requests by more than the
allowed clock drift.
"""

from collections import defaultdict

from chainsim.checks.base import Text
from chainsim.checks.context import CheckContext
from chainsim.checks.results import ENVELOPE_CODES, BlockProperty, Numbers
from chainsim.checks.safety.profiles import safety_profile_of
from chainsim.trace.records import Executed, Inserted, Reached, Record, Submitted
from consensus.declaring.external import INVALID_DECISION
from consensus.limits import request_is_bounded
from consensus.messages import CoSignature, Request
from consensus.types import Digest
from nodes.block import Block


class Validity(BlockProperty):
    """Checks that ordered requests verify, and take effect only if their client signed them.

    Consensus may order a request that is signed with another party's key (PBFT rule 3). The ledger
    must then refuse it before looking at its content, with one of the ``ENVELOPE_CODES``.
    """

    name = "validity"
    phrase = "the ledger carried out a transaction that no user had requested"
    doubts_ownership = True
    subscribes = (Submitted, Inserted, Reached)
    names = (INVALID_DECISION,)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._submitted: dict[Digest, int] = {}
        """The submission times of the requests that have not taken effect yet."""
        self._effective: defaultdict[str, Numbers] = defaultdict(Numbers)
        """Client -> the numbers of its requests that took effect."""
        self._honest_parties = context.roster.parties
        self._requests = 0
        self._has_rules = safety_profile_of(context).vets_requests
        """Whether the protocol, like PBFT, must check co-signatures, sizes and block times."""

    def on_record(self, record: Record) -> None:
        if isinstance(record, Submitted | Inserted):
            self._submitted.setdefault(record.digest, record.at_us)
        elif isinstance(record, Reached) and record.node in self.context.honest:
            # An external protocol has decided a value that was never submitted (INVALID_DECISION).
            self.fail_at(record, record.cause, "invented")

    def on_block(self, record: Executed, block: Block) -> None:
        codes = {(receipt.client, receipt.number): receipt.code for receipt in block.receipts}
        for request in block.batch.requests:
            self._requests += 1
            who = f"request {request.number} of {request.sender}"
            if not self._authentic(request):
                self.fail_at(record, Text("{} isn't signed by its key", who), "forged")
            elif self._has_rules and not request_is_bounded(request):
                self.fail_at(record, Text("{} exceeds the size limits", who), "oversized")
            elif codes.get((request.sender, request.number)) in ENVELOPE_CODES:
                continue
            elif request.digest in self._submitted:
                if self._is_backdated(block, self._submitted.pop(request.digest)):
                    what = Text("{} was submitted after its block's time", who)
                    self.fail_at(record, what, "backdated")
                self._effective[request.sender].add(request.number)
            elif (
                request.sender in self._honest_parties
                and request.number not in self._effective[request.sender]
            ):
                self.fail_at(record, Text("{} was never submitted", who), "invented")

    def _authentic(self, request: Request) -> bool:
        verify, payload = self.context.verifier.verify, request.signing_bytes
        signed: list[Request | CoSignature] = [request]
        if self._has_rules:
            signed += request.cosignatures
        is_signed = all(verify(signer.public_key, payload, signer.signature) for signer in signed)
        return is_signed and request.chain == self.context.chain

    def _is_backdated(self, block: Block, submitted_us: int) -> bool:
        """Whether a block's time is earlier than an honest proposer's clock could have shown."""
        context = self.context
        if (
            not (self._has_rules and context.lossless)
            or block.header.epoch != context.committee.epoch
        ):
            return False
        is_early = block.header.time_us < submitted_us - context.parameters.clock_drift_us
        return is_early and context.honest.issuperset(context.committee.ids)

    def empty(self) -> str:
        return "" if self._requests else "no request was executed"

    def held(self) -> str:
        return f"{self._requests:,} executed requests are authentic and were submitted"
