"""As the primary, replaces the central bank's allotment by one of its own."""

from typing import Final

import msgspec

from consensus.messages import Batch, Request
from nodes.byzantine.forging.own_proposals import OwnProposals
from nodes.byzantine.sampling import Drawn, Sampling
from nodes.ledger.transactions import AuctionAllot, decode

OFF: Final = 1
"""The face value, in minor units, that the forged allotment adds to the first bid."""


class WrongAllotment(OwnProposals):
    """Alters each AUCTION_ALLOT that it proposes, moving one paisa from the second bid to the
    first.

    It doesn't have the key of the central bank, so it signs that name with its own key. The
    signature verifies in the envelope (rule 3). At execution every validator notices whose key it
    is, and that the allotment doesn't follow from the close: E_SIG, E_ALLOT_MISMATCH.
    """

    NAME = "wrong-allotment"
    DEED = "forged the allotment of an auction"
    SAMPLING = Sampling(Drawn.NEVER)  # most runs have no auction
    STOPPED_BY = (3,)  # the numbered PBFT rules that defend against it
    AS_PRIMARY = True
    STEADY = True
    IDLE = "it led, and proposed no allotment"

    def proposed(self, batch: Batch) -> Batch:
        return msgspec.structs.replace(batch, requests=tuple(map(self._forged, batch.requests)))

    def _forged(self, request: Request) -> Request:
        transaction = decode(request.operation)
        if transaction is None or not isinstance(transaction.body, AuctionAllot):
            return request
        shares = transaction.body.allotments
        # The first bid gains, the second loses, and all others stay as they are.
        moved = tuple(
            msgspec.structs.replace(share, amount=share.amount + (OFF, -OFF, 0)[min(place, 2)])
            for place, share in enumerate(shares)
        )
        body = msgspec.structs.replace(transaction.body, allotments=moved)
        return self.impersonate(request, msgspec.structs.replace(transaction, body=body).encode())
