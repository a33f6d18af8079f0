"""Reads what verified receipts and a verified state say about a proof's claim.

Owners and units come from the genesis or from that state. A proof carries exactly the entries
that this module looks up, so looking up others needs a new version of the format.
"""

from __future__ import annotations

import datetime
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from chainsim.proofs.file import Claim
from chainsim.text.amounts import Units, unit_of
from chainsim.text.transactions import Subjects, refusal_line, system_line, transaction_line
from consensus.messages import Request
from nodes.ledger import deals, kinds
from nodes.ledger import transactions as tx
from nodes.ledger.codes import OK
from nodes.ledger.genesis import Genesis
from nodes.ledger.market_records import BidEntry, Instruction, Payment
from nodes.ledger.receipts import Receipt
from nodes.ledger.records import NO_BALANCE, PARTITIONS

Lookup = Callable[[kinds.Key], Any]
"""Returns the value of a key in the verified state, or None if the state has no such entry."""

_QUEUEING: Final = deals.types_of("payment", effect="opens")


class Unproven(Exception):
    """A proof is readable, but does not prove its claim."""


class Executed(NamedTuple):
    """A verified receipt with its request, which a system receipt lacks."""

    receipt: Receipt
    request: Request | None


class Amount(msgspec.Struct, frozen=True):
    """An account's balance of an asset, or a change of it, in minor units."""

    account: str
    asset: str
    minor: int
    owner: str | None = None
    partitions: dict[str, int] = {}
    is_frozen: bool = False
    """Whether an order freezes the whole account or its owner, which no partition shows."""
    is_barred: bool = False


class ProvenTransaction(msgspec.Struct, frozen=True, kw_only=True):
    """A transaction, or an action of the ledger itself, whose ``id`` is empty."""

    id: str
    reference: str | None
    height: int
    type: str
    asset: str
    line: str
    code: str
    reason: str
    changes: tuple[Amount, ...]
    """The net postings of its own receipt."""
    deal: Payment | Instruction | BidEntry | None
    """The queued payment, trade or bid that it belongs to, as of the checkpoint."""
    ended_height: int | None
    """The block in which the payment that it queued left the queue."""


class Fact(msgspec.Struct, frozen=True):
    """A proven transaction or proven holdings, as of a checkpoint."""

    transaction: ProvenTransaction | None
    holdings: tuple[Amount, ...]
    business_day: datetime.date | None
    units: Units


def _decoded(executed: Executed) -> tx.Transaction | None:
    transaction = tx.decode(executed.request.operation) if executed.request else None
    # The chain's rules may have been too old to read the operation.
    return transaction if transaction and transaction.type == executed.receipt.type else None


def deal_key(executed: Executed) -> kinds.Key | None:
    """The state's key of the queued payment, trade or bid that an accepted receipt belongs to."""
    receipt, transaction = executed.receipt, _decoded(executed)
    if receipt.code != OK:
        return None
    return deals.state_key(
        receipt.type, dict(receipt.data), transaction.body if transaction else None
    )


def ends_payment(later: Receipt, queued: Executed) -> bool:
    """Whether ``later`` takes the payment that ``queued`` entered out of the queue."""
    if (
        queued.receipt.type not in _QUEUEING
        or deals.step_of(later.type).effect not in deals.ENDINGS
    ):
        return False
    key = deal_key(queued)
    return key is not None and key == deal_key(Executed(later, None))


class _ProvenSubjects(Subjects):
    """The subjects of the genesis, and later ones as far as they were looked up in the state."""

    def __init__(self, genesis: Genesis, lookup: Lookup) -> None:
        first = Subjects.of(genesis)
        super().__init__(first.units, first.owners)
        self._known_assets: Final = {"", *genesis.currencies, *first.units.series}
        self._lookup: Final = lookup

    def add_account(self, id_: object) -> None:
        is_new = isinstance(id_, str) and id_ not in self.owners
        if is_new and (account := self._lookup((kinds.ACCOUNT, str(id_)))):
            self.owners[account.id] = account.owner

    def add_asset(self, id_: str) -> None:
        if id_ not in self._known_assets and (series := self._lookup((kinds.SERIES, id_))):
            self._series[id_] = unit_of(series)

    def add_body(self, body: tx.Body) -> None:
        id_ = getattr(body, "auction", "")
        if id_ and (auction := self._lookup((kinds.AUCTION, id_))):
            self._auctioned[id_] = auction.series
        self.add_asset(self.asset_of(body))
        legs = (body.delivery, body.payment) if isinstance(body, tx.DvpPropose) else ()
        for part in (body, *legs):
            for field in ("source", "target", "securities_account"):
                self.add_account(getattr(part, field, None))


def read_fact(claim: Claim, receipts: Sequence[Executed], genesis: Genesis, lookup: Lookup) -> Fact:
    """Raises ``Unproven`` if the receipts are not those that the claim needs."""
    first = receipts[0].receipt.digest if receipts else None
    if claim.receipt != first or bool(receipts) == bool(claim.holdings):
        raise Unproven("its content is not what it claims to prove")
    subjects = _ProvenSubjects(genesis, lookup)
    holdings = []
    # A holding that is claimed twice must not read as twice the amount.
    for account, asset in sorted(set(claim.holdings)):
        subjects.add_account(account)
        subjects.add_asset(asset)
        balance = lookup((kinds.BALANCE, account, asset)) or NO_BALANCE
        parts = dict(zip(PARTITIONS, balance.parts, strict=True))
        owner = subjects.owners.get(account)
        scopes = ("account", account), ("party", owner or "")
        is_frozen = any(lookup((kinds.FROZEN, *scope)) is not None for scope in scopes)
        is_barred = lookup((kinds.BARRED, owner or "")) is not None
        holdings.append(Amount(account, asset, balance.total, owner, parts, is_frozen, is_barred))
    transaction = _transaction(receipts, subjects, lookup) if receipts else None
    day = lookup(kinds.DAY)
    return Fact(transaction, tuple(holdings), day.date if day else None, subjects.units)


def _transaction(
    receipts: Sequence[Executed], subjects: _ProvenSubjects, lookup: Lookup
) -> ProvenTransaction:
    own, *later = receipts
    receipt, sent, key = own.receipt, _decoded(own), deal_key(own)
    body = sent.body if sent else None
    if body is not None:
        subjects.add_body(body)
    # Only the state can show that a payment still waits: a receipt of its end could be withheld.
    deal = lookup(key) if key else None
    if isinstance(deal, Instruction):
        for leg in deal.legs:
            subjects.add_asset(leg.asset)
    end = next((each.receipt for each in later if ends_payment(each.receipt, own)), None)
    if receipt.type in _QUEUEING and deal and deal.status in deals.ENDED and end is None:
        raise Unproven("it lacks the receipt with which the payment left the queue")
    moved: Counter[tuple[str, str]] = Counter()
    for posting in receipt.postings:
        subjects.add_asset(posting.asset)
        moved[posting.account, posting.asset] += posting.delta
    if own.request is None:
        line = system_line(receipt.type, dict(receipt.data), subjects)
    else:
        line = transaction_line(receipt.client, body, subjects, is_accepted=receipt.code == OK)
    return ProvenTransaction(
        id=f"{receipt.client}#{receipt.number}" if own.request else "",
        reference=sent.reference if sent and sent.reference else None,
        height=receipt.height,
        type=receipt.type,
        asset=subjects.asset_of(body),
        line=line,
        code=receipt.code,
        reason=refusal_line(receipt.code, receipt.detail, body, subjects),
        changes=tuple(Amount(*holding, delta) for holding, delta in moved.items() if delta),
        deal=deal,
        ended_height=end.height if end else None,
    )
