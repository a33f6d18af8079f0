"""As the primary, replaces a payment by a larger one that its payer never signed."""

from typing import Final

from msgspec.structs import replace

from consensus.messages import Batch, Request
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.forging.own_proposals import OwnProposals
from nodes.byzantine.sampling import Drawn, Sampling
from nodes.ledger.transactions import TRANSFERS, decode
from nodes.ledger.values.bodies import OneLeg


class ForgePayment(OwnProposals):
    """Doubles the amount of each TRANSFER that it proposes, and signs it in the payer's name."""

    NAME = "forge-payment"
    DEED = "forged payments"
    SAMPLING = Sampling(Drawn.NEVER)  # it attacks the ledger's check of keys, not consensus
    STOPPED_BY = (3,)  # the numbered PBFT rules that defend against it
    AS_PRIMARY = True
    STEADY = True
    IDLE = "it led, and proposed no transfer"

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._latest: Final[dict[str, int]] = {}
        """Each payer's highest request number that was forged."""

    def proposed(self, batch: Batch) -> Batch:
        return replace(batch, requests=tuple(map(self._forged, batch.requests)))

    def _forged(self, request: Request) -> Request:
        transaction = decode(request.operation)
        if transaction is None or transaction.type not in TRANSFERS:
            return request
        # A refused forgery leaves the real request waiting, so repeating it would never end.
        if request.number <= self._latest.get(request.sender, 0):
            return request
        self._latest[request.sender] = request.number
        assert isinstance(transaction.body, OneLeg)
        money = transaction.body.amount
        body = replace(transaction.body, amount=replace(money, amount=2 * money.amount))
        return self.impersonate(request, replace(transaction, body=body).encode())
