"""As the primary, orders the transactions in its batches as it likes."""

import msgspec

from consensus.messages import Batch
from nodes.byzantine.forging.own_proposals import OwnProposals
from nodes.byzantine.sampling import Drawn, Sampling


class ReorderTransactions(OwnProposals):
    """Transactions of ``clients`` and of the types in ``transactions`` come first; all others
    follow in reverse order, which also reverses the requests of a single client.

    Rule 30 lets each execute once, in any order inside the window. The ledger limits the benefit of
    reordering, by sealed bids and price priority.
    """

    NAME = "reorder-transactions"
    DEED = "reordered transactions on purpose"
    OPTIONS = ("clients", "transactions")
    SAMPLING = Sampling(Drawn.SOMETIMES)
    REORDERS = True
    STOPPED_BY = (30,)  # the numbered PBFT rules that defend against it
    AS_PRIMARY = True
    STEADY = True
    IDLE = "it led, and reordering changed none of its batches"

    def proposed(self, batch: Batch) -> Batch:
        options = self.attacker.options
        # Without either option ``is_target`` selects all requests, but here none comes first.
        named = bool(options.clients or options.transactions)
        first = [r for r in batch.requests if named and self.is_target(r)]
        rest = [r for r in batch.requests if not (named and self.is_target(r))]
        return msgspec.structs.replace(batch, requests=(*first, *reversed(rest)))
