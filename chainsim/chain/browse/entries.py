"""Builds the lists of transactions that ``chainsim show`` prints.

An *entry* is one row of such a list: an id, an outcome, and a *line*, which is a sentence on what
the transaction does. Entries come from the chain's receipts, and from the clients' records of
requests that are *unordered*, that is, in no block. A receipt without a digest belongs to an action
of the ledger itself. The codes in ``ENVELOPE`` refuse a request before its content is read.
"""

from collections import Counter
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from chainsim.chain import lookup
from chainsim.chain.browse.outcomes import Outcomes, Stage, deal_of
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.values import Outcome, ShownEntry
from chainsim.chain.lookup import ReceiptRow, RequestRow
from chainsim.support.text.transactions import refusal_line, system_line, transaction_line
from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.custody import is_move
from nodes.ledger.outcomes.deals import step_of, types_of
from nodes.ledger.outcomes.settled_deals import contract_deals
from nodes.ledger.values.codes import ENVELOPE, OK
from nodes.ledger.values.contract_records import RESULT

FAILED: Final = ("refused", "expired", "cancelled", "lapsed")
UNSETTLED: Final = (*FAILED, "waiting", "unfilled", "unordered", "unknown")
QUEUEING: Final = tx.types_with_trait("queues")
"""The types of payment that wait in the ledger's queue if the payer lacks the cash."""
_PAYMENTS: Final = (*types_of("transfer"), *types_of("payment", effect="opens"))
TYPE_LISTS: Final[dict[str, tuple[str, ...]]] = {
    **{name.lower(): (name,) for name in tx.BODIES},
    **dict.fromkeys(("payments", "transfers"), _PAYMENTS),
    "queued": tuple(QUEUEING),
    "trades": types_of("trade", effect="opens"),
    "bids": types_of("bid", effect="opens"),
}
"""The types of transaction in each list that has a name."""
_DEALS_OF_CALLS: Final = {"payments": "transfer", "transfers": "transfer", "trades": "trade"}
"""The lists that also have a contract's call, if it made a deal of this kind."""
_NUMBERED_ROW: Final = "log+"
"""The workload ``log`` replays a user's file of payments. If a row's reference is no valid id, the
row gets a number with this prefix instead."""
_REASONS: Final[dict[Outcome, str]] = {
    "expired": "it had not settled by its deadline",
    "unfilled": "it was allotted nothing",
    "waiting": "it has not settled by the last block",
    "unknown": "it may have ended in a block that this copy lacks",
}
_UNORDERED: Final = {
    "open": "its client still waited for a result at the end",
    "never-sent": "its client never sent it",
    "held": "it still waited for an earlier step at the end",
    "no-result": "its client dropped or forgot it",
    "executed": "a validator executed it in another block",
    "final": "its client nevertheless accepted a result",
}
"""The description of a request in no block, by its outcome in the table ``requests``."""


def id_of(receipt: ReceiptRow) -> str:
    """The id under which a receipt is shown: ``SENDER#NUMBER``, or else ``HEIGHT.POSITION``."""
    # A request refused with an ``ENVELOPE`` code, such as a forged one, doesn't use up its number.
    # So ``SENDER#NUMBER`` would not be unique.
    if receipt.digest is None or receipt.code in ENVELOPE:
        return f"{receipt.height}.{receipt.position}"
    return f"{receipt.sender}#{receipt.number}"


def references_of(receipt: ReceiptRow) -> tuple[str, ...]:
    """The sender's reference, and the id of any payment, trade, sale or official order."""
    stated = receipt.transaction and receipt.transaction.reference
    names = stated, deal_of(receipt)[1], getattr(receipt.body, "order", "")
    return tuple(dict.fromkeys(name for name in names if isinstance(name, str) and name))


def total_wait_us(entry: ShownEntry) -> int:
    """The wait for a result plus the time in the ledger's queue; the list ``slowest`` ranks by
    it."""
    return (entry.wait_us or 0) + (entry.queued_us or 0)


class Entries:
    """The entries of one chain."""

    def __init__(self, source: Source) -> None:
        self.source: Final = source
        self.outcomes: Final = Outcomes(source)

    def line(self, receipt: ReceiptRow) -> str:
        subjects, is_accepted = self.source.subjects, receipt.code == OK
        if receipt.digest is None:
            return system_line(receipt.type, receipt.data, subjects)
        result = receipt.data.get(RESULT, "") if isinstance(receipt.body, tx.ContractCall) else ""
        return transaction_line(
            receipt.sender, receipt.body, subjects, is_accepted=is_accepted, result=result
        )

    def of(self, receipt: ReceiptRow, *, has_line: bool = True) -> ShownEntry:
        """The entry of a receipt, with the outcome that it had by the last block."""
        stages = self.outcomes.stages(receipt)
        end = stages[-1]
        request = self.request(receipt)
        queued_us = None
        if receipt.type in QUEUEING and "queued_us" in end.receipt.data:
            queued_us = int(end.receipt.data["queued_us"])
        elif receipt.type in QUEUEING and end.outcome == "waiting":
            queued_us = max(0, self.source.end_us - receipt.time_us)
        return ShownEntry(
            id=id_of(receipt),
            sender=receipt.sender,
            type=receipt.type,
            line=self.line(receipt) if has_line else "",
            outcome=end.outcome,
            code=receipt.code,
            reason=self._outcome_reason(receipt, stages),
            hash=receipt.digest,
            height=receipt.height,
            position=receipt.position,
            time_us=receipt.time_us,
            wait_us=request.wait_us if request else None,
            queued_us=queued_us,
        )

    def log_reference(self, receipt: ReceiptRow) -> str:
        """The reference that a transaction has in the user's log file that the run replayed, or "".

        The table of those references is not signed, unlike the chain. So it is ignored if the
        transaction has a reference of its own, other than a generated row number.
        """
        if not all(name.startswith(_NUMBERED_ROW) for name in references_of(receipt)):
            return ""
        return self.source.log_references.get((receipt.height, receipt.position), "")

    def request(self, receipt: ReceiptRow) -> RequestRow | None:
        """The client's record of a transaction. None if there is no record, or if this receipt is
        only the refusal of a duplicate, and the record belongs to the original."""
        request = self.source.request_of.get(receipt.digest)
        if request and receipt.code in ENVELOPE and request.code not in ("", receipt.code):
            return None
        return request

    def _outcome_reason(self, receipt: ReceiptRow, stages: list[Stage]) -> str:
        """Explains a transaction's outcome; "" if there is nothing to explain."""
        subjects, end = self.source.subjects, stages[-1]
        if receipt.code != OK:
            return refusal_line(receipt.code, receipt.detail, receipt.body, subjects)
        if end.code:
            return refusal_line(end.code, end.detail, None, subjects)
        if end.outcome == "cancelled":
            is_offer = step_of(end.receipt.type).kind == "offer"
            return "the offer was cancelled" if is_offer else self.line(end.receipt)
        reason = _REASONS.get(end.outcome, "")
        # A bid or an order may be filled only in part, and its line shows only what it asked for.
        if allotment := self.outcomes.allotment(stages):
            allotted = f"it was allotted {subjects.units.text(*allotment)}"
            return f"{allotted}, but {reason}" if reason else allotted
        return reason

    @cached_property
    def unordered(self) -> dict[str, RequestRow]:
        """The requests that are in no stored block, by the id under which they are shown."""
        ordered = {digest for (digest,) in self.source.database.rows("transactions", ["digest"])}
        requests: dict[str, RequestRow] = {}
        unsent: Counter[str] = Counter()
        for request in self.source.requests:
            if request.digest in ordered:
                continue
            name = f"{request.party}#{request.number}"
            if not request.digest:  # a request gets its number when it is sent
                unsent[request.party] += 1
                name = f"{request.party}#unsent-{unsent[request.party]}"
            elif name in requests:  # a client that lost its disk used the number again
                name = request.digest[:16]
            requests[name] = request
        return requests

    def of_unordered(self, name: str) -> ShownEntry:
        """The entry of the request that has this name in ``unordered``."""
        request, subjects = self.unordered[name], self.source.subjects
        # A request's content is stored only in its block. But for a payment, the client's record
        # has the payee and the amount, from which a line can be built.
        line = f"{request.party} requests {request.type or 'a transaction'}"
        is_own_payment = request.type in _PAYMENTS
        if is_own_payment and request.payee and request.asset and request.payment_minor:
            money = tx.Money(request.asset, int(request.payment_minor))
            body = tx.Transfer(source="", target=request.payee, amount=money)
            line = transaction_line(request.party, body, subjects, is_accepted=False)
        reason = f"it is in no block of this chain; {_UNORDERED.get(request.outcome, '')}"
        reason += ", says an unsigned record"
        return ShownEntry(
            id=name,
            sender=request.party,
            type=request.type,
            line=line,
            outcome="unknown" if self.source.missing_blocks else "unordered",
            reason=f"{reason} ({request.code})" if request.code else reason,
            hash=request.digest or None,
            wait_us=request.wait_us,
        )

    @cached_property
    def _ordered(self) -> dict[tuple[int | None, int | None], ReceiptRow]:
        """The receipts of all transactions, by (height, position)."""
        # Every hash begins with the empty prefix.
        receipts = lookup.receipts_by_hash(self.source.database, "")
        return {(receipt.height, receipt.position): receipt for receipt in receipts}

    @cached_property
    def all(self) -> list[ShownEntry]:
        """Every transaction in the order of the chain, then the requests that are in no block.
        Lines are costly, so ``with_line`` adds them only to the entries that are selected."""
        entries = [self.of(receipt, has_line=False) for receipt in self._ordered.values()]
        return [*entries, *map(self.of_unordered, self.unordered)]

    def is_listed(self, entry: ShownEntry, name: str) -> bool:
        """Whether an entry belongs to the list ``name`` of ``TYPE_LISTS``."""
        if name in _DEALS_OF_CALLS and step_of(entry.type).kind == "call" and entry.height:
            deals = contract_deals(self._ordered[entry.height, entry.position].data)
            return any(deal.kind == _DEALS_OF_CALLS[name] for deal in deals)
        if entry.type not in TYPE_LISTS[name]:
            return False
        if name != "payments" or entry.height is None:
            return True
        # An investor's move to another custodian is a transfer, but no payment.
        receipt = self._ordered[entry.height, entry.position]
        return not is_move(receipt.body, self.source.subjects.owners.get)

    def with_line(self, entry: ShownEntry) -> ShownEntry:
        """The entry with its line filled in; the entries of ``all`` lack theirs."""
        if entry.line:
            return entry
        return replace(entry, line=self.line(self._ordered[entry.height, entry.position]))

    def sent_by(self, party: str) -> list[ShownEntry]:
        receipts = lookup.receipts(self.source.database, sender=party)
        names = [name for name, request in self.unordered.items() if request.party == party]
        return [*map(self.of, receipts), *map(self.of_unordered, names)]

    def slowest(self) -> list[ShownEntry]:
        """The transactions with a known wait, the longest first."""
        return sorted(filter(total_wait_us, self.all), key=total_wait_us, reverse=True)
