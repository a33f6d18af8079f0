"""Reads from a run's chain what became of each planned transaction, and how balances changed.

A planned transaction is a *step*. Some steps open a *deal*: a trade or queued payment that ends
later. A deal's *fate* is to be settled, cancelled or expired. The module ``pairs`` compares the
``Outcomes`` of a run with those of the same run without faults, to show what the faults changed.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from chainsim.checks.results import all_receipts, transaction_body_of
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from consensus.messages import Request
from nodes.block import Block
from nodes.ledger import transactions as tx
from nodes.ledger.values import receipts
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Posting, Receipt
from nodes.ledger.values.records import BalanceKey

FATES: Final = {
    **dict.fromkeys(
        ("DVP_CANCEL", "PAYMENT_CANCEL", *tx.types_with_trait("cancels trades")), "cancelled"
    ),
    receipts.DVP_SETTLE: "settled",
    receipts.PAYMENT_SETTLE: "settled",
    receipts.DVP_EXPIRE: "expired",
    receipts.PAYMENT_EXPIRE: "expired",
}
"""The receipt types that end a trade or a queued payment."""
NEVER: Final = 1 << 62
"""A time or position later than any real one."""

Deal = tuple[str, str]
"""("dvp" or "payment", its id on the ledger)."""


class LedgerTime(NamedTuple):
    """A block's timestamp, which is from its leader's clock, and the true time of its proposal."""

    time_us: int = 0
    proposed_us: int = 0


class StepOutcome(NamedTuple):
    """The result of a planned step or of a deal; the default value means that there was none."""

    code: str = ""
    postings: tuple[Posting, ...] = ()
    position: int = NEVER
    """The position of the outcome's receipt in the chain."""
    at_us: int = 0
    by_ledger: bool = False
    """Whether the ledger ended the deal by itself."""
    ledger_time: LedgerTime = LedgerTime()
    detail: str = ""
    height: int | None = None
    """The block of the outcome's receipt."""

    @property
    def succeeded(self) -> bool:
        return self.code in (OK, "settled")

    def amounts(self) -> dict[str, int]:
        """The minor units of each asset that the postings moved. An amount that only passed
        through a balance counts once."""
        net = Counter[BalanceKey]()
        for posting in self.postings:
            net[posting.account, posting.asset, posting.partition] += posting.delta
        received, given = Counter[str](), Counter[str]()
        for (_, asset, _), delta in net.items():
            side = received if delta > 0 else given
            side[asset] += abs(delta)
        # An issue has no giver, and a redemption no receiver.
        return dict(sorted((received | given).items()))


class Outcomes:
    """The outcomes of all steps and deals of one run."""

    def __init__(self, requests: Requests, chain: Iterable[Block]) -> None:
        self.requests: Final = requests
        self.moved: Final = Counter[BalanceKey]()
        """The sum of all postings, by account, asset and partition."""
        self.foreign: Final[list[tuple[Request, Receipt]]] = []
        """The successful requests that no workload plans, each with its receipt."""
        self._steps: Final[dict[bytes, StepOutcome]] = {}
        self._deals: Final[dict[bytes, Deal]] = {}
        """The trades and queued payments, keyed by the digest of the request that opened each."""
        self._bodies: Final[dict[Deal, tx.Body | None]] = {}
        self._fates: Final[dict[Deal, StepOutcome]] = {}
        self._position = 0
        self._time = LedgerTime()
        rows = {row.digest: row for row in requests.rows if row.plan and row.plan.fault is None}
        self._clean_up: Final = {row.digest for row in requests.rows if row.cleans_up is not None}
        """The digests of the requests that undo the remains of a failed multi-step action. They are
        only a consequence of that failure, and so are not reported as differences."""
        for block in chain:
            self._record_block(block, rows)

    def of_step(self, row: RequestRow | None) -> StepOutcome:
        return self._steps.get(row.digest, _NONE) if row else _NONE

    def of_deal(self, row: RequestRow | None) -> StepOutcome:
        """The final outcome of the trade or queued payment that a step opened."""
        deal = row and self._deals.get(row.digest)
        return self._fates.get(deal, _NONE) if deal else _NONE

    def _record_block(self, block: Block, rows: Mapping[bytes, RequestRow]) -> None:
        """Record the outcomes in one block; ``rows`` has the planned requests by digest."""
        requests = block.batch.requests
        known = [
            row.batch for request in requests if (row := rows.get(request.digest)) and row.batch
        ]
        at_us = max((batch.executed_us or 0 for batch in known), default=block.header.time_us)
        if block.header.time_us > self._time.time_us:
            proposed_us = max((batch.proposed_us or at_us for batch in known), default=at_us)
            self._time = LedgerTime(block.header.time_us, proposed_us)
        for receipt in all_receipts(block):
            self._position += 1
            for posting in receipt.postings:
                self.moved[posting.account, posting.asset, posting.partition] += posting.delta
            outcome = StepOutcome(
                receipt.code,
                receipt.postings,
                self._position,
                at_us,
                ledger_time=self._time,
                detail=receipt.detail,
                height=block.header.height,
            )
            request = None if receipt.index == receipts.SYSTEM_INDEX else requests[receipt.index]
            if receipt.code == OK and receipt.type in FATES:
                self._end_deals(receipt, request, outcome)
            if request is None or request.digest in self._clean_up:
                continue
            if request.digest in rows:
                self._note_step(request, receipt, outcome)
            elif receipt.code == OK and request.digest not in self.requests.probes:
                self.foreign.append((request, receipt))

    def _note_step(self, request: Request, receipt: Receipt, outcome: StepOutcome) -> None:
        """Records a step's outcome; a repeated request replaces it only if it succeeds."""
        if receipt.code == OK or request.digest not in self._steps:
            self._steps[request.digest] = outcome
        if receipt.code == OK and receipt.type in ("DVP_PROPOSE", "PAYMENT_QUEUE"):
            body = transaction_body_of(request)
            deal = "payment", dict(receipt.data).get("payment", "")
            if isinstance(body, tx.DvpPropose):
                deal = "dvp", body.id
            self._deals[request.digest], self._bodies[deal] = deal, body

    def _end_deals(self, receipt: Receipt, request: Request | None, outcome: StepOutcome) -> None:
        """Record the outcome of each deal that a receipt ends. Queued payments settle in net
        amounts, so each is given the postings that it would have had on its own."""
        # A receipt's data are (name, value) pairs, among them a ``Deal`` for each that it ends.
        deals, body = receipt.data, request and transaction_body_of(request)
        if isinstance(body, tx.DvpSettle | tx.DvpCancel):
            deals = (("dvp", body.id),)
        for deal in deals:
            if deal in self._bodies:
                postings = () if request else receipt.postings
                order = self._bodies[deal]
                if receipt.type == receipts.PAYMENT_SETTLE and isinstance(order, tx.PaymentQueue):
                    sides = (
                        (order.source, -order.amount.amount),
                        (order.target, order.amount.amount),
                    )
                    postings = tuple(
                        Posting(account, order.amount.asset, "free", delta)
                        for account, delta in sides
                    )
                self._fates[deal] = outcome._replace(
                    code=FATES[receipt.type], postings=postings, by_ledger=request is None
                )


_NONE: Final = StepOutcome()
