"""Turns the verified parts of a proof into a ``Fact``: what a transaction did, or who holds what.

A proof is a file with receipts and entries of the ledger's state at a checkpoint. ``checking.py``
has already verified them, and this module interprets them. A *deal* is a queued payment, a trade
(``Instruction``) or a bid. A *line* is a sentence on what a transaction does. A sender can write
anything into a request, so the *proven* line uses only names that the ledger has checked.

A proof carries exactly the state entries that this module looks up. A new call of ``lookup`` would
therefore invalidate existing proofs. It needs a new version of the file format, or else must use
``optional``, the lookup that tolerates a missing entry.
"""

import datetime
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import asdict, replace

from chainsim.chain.proofs.file import VERSION, Claim
from chainsim.chain.proofs.names import ACCOUNT_FIELDS, FREE_FIELDS, is_id, named, text_fields
from chainsim.support.text.amounts import Units, unit_of
from chainsim.support.text.calls import arguments_text
from chainsim.support.text.deals import deal_line
from chainsim.support.text.refusals import refusal
from chainsim.support.text.subjects import Subjects
from chainsim.support.text.transactions import (
    SYSTEM_LINES,
    refusal_line,
    system_line,
    transaction_line,
)
from consensus.messages import Request
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.outcomes import deals
from nodes.ledger.outcomes.settled_deals import contract_deals
from nodes.ledger.request_checks.references import shown_code
from nodes.ledger.store import kinds
from nodes.ledger.values.codes import E_CHAIN, E_SIG, OK
from nodes.ledger.values.contract_records import RESULT, data_by_name
from nodes.ledger.values.market_records import BidEntry, Instruction, Payment
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import NO_BALANCE, PARTITIONS, Supply

Lookup = Callable[[kinds.Key], Any]
"""Returns the value of a key in the verified state, or None if the state has no such entry."""

UNAUTHENTICATED: Final = (E_CHAIN, E_SIG)
"""The codes of requests that anyone could have sent under any name."""
_QUEUEING: Final = deals.types_of("payment", effect="opens")
"""The types of transaction that put a payment into the ledger's queue."""


class Unproven(Exception):
    """A proof is readable, but does not prove its claim."""


class Executed(NamedTuple):
    """A verified receipt with its request. The request is None if the ledger acted by itself."""

    receipt: Receipt
    request: Request | None


class AccountAmount(msgspec.Struct, frozen=True):
    """An account's balance of an asset, or a change of it, in minor units."""

    account: str
    asset: str
    minor: int
    owner: str | None = None
    partitions: dict[str, int] = {}
    """The balance's free, reserved, frozen and pledged parts."""
    is_frozen: bool = False
    """Whether the whole account or its owner is frozen. That leaves the parts unchanged."""
    is_barred: bool = False


class ProvenBacking(msgspec.Struct, frozen=True):
    """A vault's stock against its commodity's tokens, in minor units."""

    stock: int
    outstanding: int
    reported_on: datetime.date
    """The business day of the vault's last report that the ledger accepted."""


class TokenStatus(msgspec.Struct, frozen=True):
    """A token's halt and backing, as of the checkpoint."""

    is_halted: bool
    is_paused: bool
    """Whether the whole ledger is paused, which stops the token as well."""
    backing: ProvenBacking | None = None
    """None if no vault has reported a stock, as for all debt."""
    stops_redemptions: bool = False
    """Whether the halt also keeps holders from redeeming at the vault."""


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
    changes: tuple[AccountAmount, ...]
    """The net change of each balance in the transaction's own receipt."""
    deal: Payment | Instruction | BidEntry | None
    """The queued payment, trade or bid that it belongs to, as of the checkpoint."""
    ended_height: int | None
    """If the transaction queued a payment: the block in which that payment left the queue."""
    proven_line: str | None
    """``line`` without free text; None if it needs a name that is not proven."""
    proven_reason: str
    """``reason`` without the ledger's detail, which may repeat the sender's words."""
    free_text: dict[str, str]
    """The sender's free texts, which the ledger did not check, by field."""
    deals: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """Set if the transaction is a call in which a contract paid or traded: a line on each deal."""


class Fact(msgspec.Struct, frozen=True):
    """A proven transaction or proven holdings, as of a checkpoint."""

    transaction: ProvenTransaction | None
    """The proven transaction, if any. Its fields ``id``, ``asset``, ``line``, ``reason``,
    ``reference`` and ``free_text`` may contain a sender's own words; ``proven_line`` (which may be
    None) and ``proven_reason`` never do."""
    holdings: tuple[AccountAmount, ...]
    """The proven balances, in minor units."""
    business_day: datetime.date | None
    """The ledger's business day at the checkpoint."""
    units: Units
    """The units with which the amounts are formatted."""
    supply: int | None
    """The supply of the holdings' asset, which they add up to; None if they may be incomplete."""
    owners: dict[str, str | None]
    """The owners of a transaction's accounts; None where the proof doesn't show one."""
    tokens: dict[str, TokenStatus | None]
    """The status of each token that is held or dealt in: `is_halted`, `is_paused` (the whole
    ledger) and, for a commodity, `stops_redemptions` and `backing`: the vault's `stock`, the tokens
    `outstanding` and the day `reported_on`. None where the proof is silent."""


def _decode_transaction(executed: Executed) -> tx.Transaction | None:
    """The transaction in a receipt's request; None if there is none, or it is unreadable."""
    transaction = tx.decode(executed.request.operation) if executed.request else None
    # The chain's rules may have been too old to read the operation.
    return transaction if transaction and transaction.type == executed.receipt.type else None


def deal_key(executed: Executed) -> kinds.Key | None:
    """The state's key of the queued payment, trade or bid that an accepted receipt belongs to."""
    receipt, transaction = executed.receipt, _decode_transaction(executed)
    if receipt.code != OK:
        return None
    return deals.state_key(
        receipt.type, dict(receipt.data), transaction.body if transaction else None
    )


def ends_payment(later: Receipt, queued: Executed) -> bool:
    """Whether receipt ``later`` removes from the queue the payment that ``queued`` put there."""
    if (
        queued.receipt.type not in _QUEUEING
        or deals.step_of(later.type).effect not in deals.ENDINGS
    ):
        return False
    key = deal_key(queued)
    return key is not None and key == deal_key(Executed(later, None))


class _ProvenSubjects(Subjects):
    """The owners of accounts and the units of assets, as far as the genesis or the proven state
    shows them. ``lookup`` raises for an entry that the proof lacks, and ``optional`` doesn't."""

    def __init__(self, genesis: Genesis, lookup: Lookup, optional: Lookup) -> None:
        first = Subjects.of(genesis)
        super().__init__(first.units, first.owners, first.home)
        self.assets: Final = {*genesis.currencies, *first.units.series}
        self.mentioned: Final[dict[str, str | None]] = {}
        """Account -> its owner, or None, for each account that the fact mentions."""
        self._parties: Final = genesis.roles
        self._lookup: Final = lookup
        self._optional: Final = optional

    def mention(self, *accounts: str) -> None:
        """Notes the owners of ``accounts``, as far as the proof shows them."""
        for id_ in accounts:
            if id_ not in self.owners and (account := self._optional((kinds.ACCOUNT, id_))):
                self.owners[id_] = account.owner
            self.mentioned[id_] = self.owners.get(id_)

    def can_name(self, field: str, text: str, *, is_accepted: bool) -> bool:
        """Whether a field's text may appear in a verified sentence."""
        if field in ACCOUNT_FIELDS:
            return is_id(text) and is_id(self.owners.get(text, ""))
        if field == "asset":
            return is_id(text) and text in self.assets
        # The ledger has checked the ids of an accepted request, but a refused one can invent them.
        known = {"series": self.assets, "auction": self._auctioned}
        return is_id(text) and (is_accepted or text in known.get(field, self._parties))

    def add_account(self, id_: object) -> None:
        is_new = isinstance(id_, str) and id_ not in self.owners
        if is_new and (account := self._lookup((kinds.ACCOUNT, str(id_)))):
            self.owners[account.id] = account.owner

    def add_asset(self, id_: str) -> None:
        if id_ and id_ not in self.assets and (series := self._lookup((kinds.SERIES, id_))):
            self._series[id_] = unit_of(series)
            self.assets.add(id_)

    def add_body(self, body: tx.Body) -> None:
        """Looks up the auction, the asset and the accounts that a transaction names."""
        id_ = getattr(body, "auction", "")
        if id_ and (auction := self._lookup((kinds.AUCTION, id_))):
            self._auctioned[id_] = auction.series
        self.add_asset(self.asset_of(body))
        legs = (body.delivery, body.payment) if isinstance(body, tx.DvpPropose) else ()
        for part in (body, *legs):
            for field in ("source", "target", "securities_account"):
                self.add_account(getattr(part, field, None))


def read_fact(
    claim: Claim,
    receipts: Sequence[Executed],
    genesis: Genesis,
    lookup: Lookup,
    optional: Lookup,
    version: int = VERSION,
) -> Fact:
    """Reads the fact that ``claim`` is about. ``optional`` looks up entries that a proof may lack.
    Raises ``Unproven`` if the receipts and the state don't support the claim."""
    first = receipts[0].receipt.digest if receipts else None
    # A proof is about either a receipt or holdings, and never both.
    if claim.receipt != first or bool(receipts) == bool(claim.holdings):
        raise Unproven("its content is not what it claims to prove")
    subjects = _ProvenSubjects(genesis, lookup, optional)
    # A holding that is claimed twice must not read as twice the amount.
    holdings = tuple(_holding(*pair, subjects, lookup) for pair in sorted(set(claim.holdings)))
    supply = None if claim.asset is None else _proven_supply(claim.asset, holdings, lookup)
    transaction = _proven_transaction(receipts, subjects, lookup) if receipts else None
    assets = _assets_of(transaction) if transaction else {holding.asset for holding in holdings}
    has_status = version >= 2 and transaction is None
    tokens = {
        id_: _token_status(id_, lookup) if has_status else None
        for id_ in sorted(assets & subjects.assets)
        if id_ not in genesis.currencies
    }
    day = lookup(kinds.DAY)
    date = day.date if day else None
    return Fact(transaction, holdings, date, subjects.units, supply, subjects.mentioned, tokens)


def _assets_of(transaction: ProvenTransaction) -> set[str]:
    """The assets that a transaction names or moves, and those of its trade."""
    legs = transaction.deal.legs if isinstance(transaction.deal, Instruction) else ()
    moved = {change.asset for change in transaction.changes}
    return {transaction.asset, *moved, *(leg.asset for leg in legs)}


def _holding(account: str, asset: str, subjects: _ProvenSubjects, lookup: Lookup) -> AccountAmount:
    """Reads an account's balance of an asset, and whether it is frozen or its owner is barred."""
    subjects.add_account(account)
    subjects.add_asset(asset)
    # A proof of absence exists for any invented name, and would show that name with a zero balance.
    if account not in subjects.owners or asset not in subjects.assets:
        raise Unproven("it names an account or an asset that did not exist at its block")
    balance = lookup((kinds.BALANCE, account, asset)) or NO_BALANCE
    parts = dict(zip(PARTITIONS, balance.parts, strict=True))
    owner = subjects.owners[account]
    scopes = ("account", account), ("party", owner)
    is_frozen = any(lookup((kinds.FROZEN, *scope)) is not None for scope in scopes)
    is_barred = lookup((kinds.BARRED, owner)) is not None
    return AccountAmount(account, asset, balance.total, owner, parts, is_frozen, is_barred)


def _token_status(token: str, lookup: Lookup) -> TokenStatus:
    """Reads a token's halt and backing. The proof must cover each entry that is looked up, if need
    be by proving its absence. So a prover can't hide a halt or a vault by omitting its entry."""
    halt, pause, backing = lookup((kinds.HALTED, token)), lookup(kinds.PAUSED), None
    if report := lookup((kinds.ATTESTATION, token)):
        supply = lookup((kinds.SUPPLY, token)) or Supply()
        backing = ProvenBacking(report.fine_units, supply.issued - supply.redeemed, report.date)
    stops_redemptions = bool(halt and halt.stops_redemptions)
    return TokenStatus(halt is not None, pause is not None, backing, stops_redemptions)


def _proven_supply(asset: str, holdings: Sequence[AccountAmount], lookup: Lookup) -> int:
    """The supply of an asset; raises ``Unproven`` unless the holdings add up to it. No balance is
    negative, so that sum proves that there is no other holder."""
    supply = lookup((kinds.SUPPLY, asset)) or Supply()
    held = sum(holding.minor for holding in holdings)
    held_assets = {holding.asset for holding in holdings}
    if held_assets != {asset} or held != supply.issued - supply.redeemed:
        raise Unproven(f"its holdings don't add up to the supply of {named(asset)}")
    return held


def _proven_transaction(
    receipts: Sequence[Executed], subjects: _ProvenSubjects, lookup: Lookup
) -> ProvenTransaction:
    """Describes the transaction of the first receipt; a later one may end its queued payment."""
    main, *later = receipts
    receipt, sent, key = main.receipt, _decode_transaction(main), deal_key(main)
    body = sent.body if sent else None
    if body is not None:
        subjects.add_body(body)
    # Take the status from the state, because a prover could omit the receipt that ended a deal.
    deal = lookup(key) if key else None
    if isinstance(deal, Instruction):
        for leg in deal.legs:
            subjects.add_asset(leg.asset)
            subjects.mention(leg.source, leg.target)
    elif isinstance(deal, Payment):
        subjects.mention(deal.lot.source, deal.lot.target)
    elif isinstance(deal, BidEntry):
        subjects.mention(deal.securities_account)
    end = next((other.receipt for other in later if ends_payment(other.receipt, main)), None)
    if receipt.type in _QUEUEING and deal and deal.status in deals.ENDED and end is None:
        raise Unproven("it lacks the receipt with which the payment left the queue")
    moved: Counter[tuple[str, str]] = Counter()
    for posting in receipt.postings:
        subjects.add_asset(posting.asset)
        subjects.mention(posting.account)
        moved[posting.account, posting.asset] += posting.delta
    # Set the sender's free texts apart, and build the proven line from a body without them.
    free_text = dict(text_fields({field: getattr(body, field, "") for field in FREE_FIELDS}))
    bare = replace(body, **dict.fromkeys(free_text, "")) if body else None
    proven_line = _proven_line(main, bare, subjects)
    if "arguments" in free_text:
        free_text["arguments"] = arguments_text(free_text["arguments"], subjects.units)
    data = data_by_name(receipt.data)
    # A proof has neither the day nor the terms, which the clean price of a bond needs.
    made = contract_deals(data)
    deal_lines = tuple(deal_line(each, None, receipt.client, subjects) for each in made)
    if sent and sent.reference:
        free_text["reference"] = sent.reference
    code = shown_code(receipt.code, receipt.detail)
    return ProvenTransaction(
        id=f"{receipt.client}#{receipt.number}" if main.request else "",
        reference=sent.reference if sent and sent.reference else None,
        height=receipt.height,
        type=receipt.type,
        asset=subjects.asset_of(body),
        line=_receipt_line(main, body, subjects, data.get(RESULT, "")),
        code=receipt.code,
        reason=refusal_line(receipt.code, receipt.detail, body, subjects),
        changes=tuple(AccountAmount(*holding, delta) for holding, delta in moved.items() if delta),
        deal=deal,
        ended_height=end.height if end else None,
        proven_line=proven_line,
        proven_reason="" if code == OK else refusal(code, ""),
        free_text=free_text,
        deals=deal_lines or msgspec.UNSET,
    )


def _receipt_line(
    main: Executed, body: tx.Body | None, subjects: Subjects, result: str = ""
) -> str:
    receipt = main.receipt
    if main.request is None:
        return system_line(receipt.type, dict(receipt.data), subjects)
    return transaction_line(
        receipt.client, body, subjects, is_accepted=receipt.code == OK, result=result
    )


def _proven_line(main: Executed, body: tx.Body | None, subjects: _ProvenSubjects) -> str | None:
    """Return the receipt's line, or None if it would contain a name that is not proven."""
    receipt = main.receipt
    if receipt.code in UNAUTHENTICATED:
        return None
    template = "" if main.request else SYSTEM_LINES.get(receipt.type, "")
    if main.request and receipt.type in tx.BODIES:
        template = tx.BODIES[receipt.type].LINE
    fields = asdict(body) if body else dict(receipt.data)
    used = {field: value for field, value in fields.items() if "{" + field in template}
    texts = list(text_fields({**used, "sender": receipt.client, "asset": subjects.asset_of(body)}))
    subjects.mention(*(text for field, text in texts if field in ACCOUNT_FIELDS))
    if all(subjects.can_name(*pair, is_accepted=receipt.code == OK) for pair in texts):
        return _receipt_line(main, body, subjects)
    return None
