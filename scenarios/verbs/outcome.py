"""Decides from its receipts whether a scenario's action succeeded, and what a failure left behind.

A *verb* is one action in a scenario, which may take several transactions: a sale is proposed,
accepted and settled. A *receipt* is the ledger's result of one of them. If a verb fails half-way,
its *clean-up* transactions try to undo it, and what stays on the ledger is its *remainder*. An
auction or offer can settle successfully and yet leave out one buyer, whose delivery then *lapses*.
"""

from collections.abc import Container, Sequence
from enum import Enum, auto
from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from nodes.ledger.issuance.offer_settlement import lapse_codes
from nodes.ledger.outcomes.deals import ENDINGS, step_of, types_of
from nodes.ledger.request_checks.references import first_result
from nodes.ledger.transactions import Body, ValidatorUpdate, decode_body
from nodes.ledger.values.codes import E_AMOUNT, E_DEADLINE, E_DUP, E_LATE, E_PAUSED, E_STATE, OK
from nodes.ledger.values.receipts import Receipt
from scenarios.verbs.register import REGISTERED_TYPES
from scenarios.verbs.spec import Leftover, PlannedVerb, Purchase, Seat, Verb

MAY_LAPSE: Final = types_of("auction", "offer", effect="settles")
"""The transaction types that succeed even if they deliver nothing to some buyers."""
_SALE_TYPES: Final = types_of("trade", "auction", "bid", "offer", "order")
_DEAL_ENDED: Final = (E_DEADLINE, E_LATE, E_STATE)
"""The codes with which the ledger refuses a step because its trade, auction or offer is over."""
QueueFate = Literal["settled", "cancelled", "expired", "waiting"]
_QUEUE_CODES: Final = {"cancelled": E_STATE, "expired": E_DEADLINE, "waiting": ""}
"""The code of a verb whose queued deal has not settled."""


class Remainder(Enum):
    """The part of an unfinished verb that stays on the ledger."""

    PROPOSED_TRADE = auto()
    RESERVED_TRADE = auto()
    UNSETTLED_AUCTION = auto()
    OPEN_OFFER = auto()
    RESERVED_ORDER = auto()


_LEAVES: Final = {
    ("trade", "opens"): Remainder.PROPOSED_TRADE,
    ("trade", "advances"): Remainder.RESERVED_TRADE,
    ("auction", "opens"): Remainder.UNSETTLED_AUCTION,
    ("offer", "opens"): Remainder.OPEN_OFFER,
    ("order", "opens"): Remainder.RESERVED_ORDER,
}
"""(kind of deal, effect of a successful transaction) -> what that leaves on the ledger."""


class Stop(msgspec.Struct, frozen=True):
    """Where and why a verb was given up without a refusal by the ledger. For example, its deadline
    passed, its reference (idempotency key) was in use, or its party was never registered."""

    position: int
    """The index, among the verb's transactions, of the one that was given up."""
    code: str


class VerbOutcome(msgspec.Struct, frozen=True):
    """The outcome of a verb."""

    code: str
    """OK if the business happened, or else the reason; empty if there is none yet."""
    position: int
    """The index, among the verb's transactions, of the one that decided the outcome."""
    receipt: Receipt | None = None
    """The receipt of that transaction, if it decided. Its own code is OK if a delivery lapsed."""
    remainder: Remainder | None = None
    awaits_unpause: bool = False
    """Whether the remainder is cleaned up once the ledger's pause ends."""
    seat: Seat | None = None
    """The effect of ``admit``, ``expel`` or ``revoke`` on the party's place in the validator set;
    None until that, or a ``configure``, is in force."""
    delivered: int | None = None
    """The minor units that the buyer got, if it had to share an issue with other orders."""
    leftovers: tuple[Leftover, ...] = ()
    """The holdings that a ``move`` (a change of custodian) has left in the old accounts."""
    changes: tuple[Body, ...] = ()
    """The changes of parties and licences that a failed verb has made. Nothing can undo them."""
    is_given_up: bool = False
    """Whether a sale was refused and then reached its deadline. ``code`` is that of the refusal,
    but a scenario may also expect E_DEADLINE."""
    fate: QueueFate | None = None
    """What became of a deal that the verb has queued; None if that was not looked up."""

    @property
    def ok(self) -> bool:
        return self.code == OK

    @property
    def detail(self) -> str:
        """The ledger's explanation of a refusal; for a duplicate, that of the original."""
        if self.receipt is None:
            return ""
        return (first_result(self.receipt.detail) or self.receipt).detail


def judge(
    receipts: Sequence[Receipt | None],
    clean_up: Sequence[Receipt] = (),
    stop: Stop | None = None,
    skipped: Container[int] = (),
    purchase: Purchase | None = None,
) -> VerbOutcome:
    """Determine a verb's outcome, which its first unsuccessful transaction decides.

    ``receipts`` has one entry for each transaction, None if it has no result. ``skipped`` are the
    positions of those that turned out to be unnecessary. An issue of debt succeeds only if the
    buyer has received the whole ``purchase``.
    """
    position, code = len(receipts) - 1, OK
    for index, receipt in enumerate(receipts):
        if index in skipped:
            continue
        position = index
        if (code := _effective_code(receipt, purchase)) != OK:
            break
    last = receipts[-1]
    if last and last.type == "PRICE_FIX" and code == OK:
        code = last.code  # A fixing that prepares nothing is the verb's business, and must succeed.
    if last and last.code == E_DUP and (first := first_result(last.detail)):
        code = first.code  # The verb was sent before under this reference; use that result.
    if code == OK:
        return VerbOutcome(OK, position, receipts[position])
    remainder = _remainder([*filter(None, receipts), *clean_up])
    is_paused = bool(remainder and clean_up and clean_up[-1].code == E_PAUSED)
    # If the verb was given up, that decides, even if a result arrived later. The exception is an
    # earlier refusal, which can happen in a `move`, because its customers proceed independently.
    if stop and not (code and position < stop.position):
        refused = receipts[stop.position]
        if stop.code == E_DEADLINE and refused and refuses_sale(refused.type, refused.code):
            return VerbOutcome(
                refused.code, stop.position, refused, remainder, is_paused, is_given_up=True
            )
        return VerbOutcome(stop.code, stop.position, None, remainder, is_paused)
    decisive = receipts[position]
    outcome = VerbOutcome(code, position, decisive, remainder, is_paused)
    if code == E_AMOUNT and purchase and decisive and decisive.code == OK:
        return replace(outcome, delivered=_delivered_amount(decisive, purchase))
    return outcome


def with_seat(outcome: VerbOutcome, verb: Verb, seat: Seat | None) -> VerbOutcome:
    """Complete the outcome of a verb that ends an epoch. Its receipt only promises the
    change; ``seat`` says what came of it. "unused" means that the new validator never caught up."""
    if not outcome.ok:  # A failed verb keeps its code.
        return replace(outcome, seat=seat)
    if seat == "unused":
        return VerbOutcome(E_DEADLINE, outcome.position, seat=seat)
    if seat == "lost" and verb.admit:
        return VerbOutcome(E_STATE, outcome.position, seat=seat)
    if seat is None and verb.ends_epoch:  # The change is not yet in force.
        return replace(outcome, code="")
    return replace(outcome, seat=seat)


def with_fate(outcome: VerbOutcome, fate: QueueFate) -> VerbOutcome:
    """Complete the outcome of a verb that has queued a payment or a trade. Its receipt only says
    that the deal has entered the queue, and ``fate`` says how it has left it, if it has."""
    if fate == "settled":
        return replace(outcome, fate=fate)
    return VerbOutcome(_QUEUE_CODES[fate], outcome.position, fate=fate)


def with_partial_changes(
    outcome: VerbOutcome,
    verb: Verb,
    receipts: Sequence[Receipt | None],
    operations: Sequence[bytes],
) -> VerbOutcome:
    """Add to a failed verb's outcome the changes of parties and licences that it did make.
    ``operations`` are its encoded transactions. A ``move`` reports ``leftovers`` instead."""
    if outcome.code in ("", OK) or verb.move:
        return outcome
    changes = []
    for receipt, operation in zip(receipts, operations, strict=False):
        if receipt is None or receipt.code != OK or receipt.type not in REGISTERED_TYPES:
            continue
        body = decode_body(operation)
        if body is not None and not isinstance(body, ValidatorUpdate):  # ``seat`` reports those.
            changes.append(body)
    return replace(outcome, changes=tuple(changes))


def is_harmless_refusal(type_: str, code: str, verb: PlannedVerb | None = None) -> bool:
    """Whether a verb goes on despite this refusal. That is so if an issue tried to fix a
    commodity's price for a day that has one already or is over; it then uses the latest price.
    Likewise, it uses the vault's later count if that has overtaken its own attestation."""
    if verb and verb.spec.fix:
        return False
    return (type_, code) in (("PRICE_FIX", E_DUP), ("PRICE_FIX", E_LATE), ("VAULT_ATTEST", E_LATE))


def refuses_sale(type_: str, code: str) -> bool:
    """Whether a step of a sale was refused although its trade, auction or offer was still open."""
    return type_ in _SALE_TYPES and code.startswith("E_") and code not in _DEAL_ENDED


def shows_trade_ended(type_: str, code: str) -> bool:
    """Whether a refusal shows that a trade has expired, or that an authority has cancelled it."""
    step = step_of(type_)
    return step.kind == "trade" and step.effect != "opens" and code in (E_DEADLINE, E_STATE)


def _effective_code(receipt: Receipt | None, purchase: Purchase | None) -> str:
    """A receipt's code as it counts for the verb; empty if there is no result yet. A successful
    settlement counts as a failure if it didn't deliver the whole ``purchase``."""
    if receipt is None:
        return ""
    if receipt.code != OK or receipt.type not in MAY_LAPSE or purchase is None:
        return OK if is_harmless_refusal(receipt.type, receipt.code) else receipt.code
    if _delivered_amount(receipt, purchase) == purchase.amount:
        return OK
    lapses = lapse_codes(receipt.data)
    # Look up both accounts, because the securities account may have paid in the other's place.
    if lapsed := lapses.get(purchase.cash_account) or lapses.get(purchase.securities_account):
        return lapsed
    if receipt.minted:  # The buyer's firm has sent other orders, so all were scaled down.
        return E_AMOUNT
    # Otherwise use the code that the receipt notes for a bid, if any.
    return next((code for name, code in receipt.data if name.startswith("bid.")), "")


def _delivered_amount(settlement: Receipt, purchase: Purchase) -> int:
    holding = purchase.securities_account, purchase.series
    postings = settlement.postings
    return sum(posting.delta for posting in postings if (posting.account, posting.asset) == holding)


def _remainder(receipts: Sequence[Receipt]) -> Remainder | None:
    """What the successful transactions among ``receipts`` have left unfinished on the ledger."""
    remainder = None
    for receipt in receipts:
        if shows_trade_ended(receipt.type, receipt.code):
            return None
        if receipt.code == OK:
            kind, effect, _ = step_of(receipt.type)
            remainder = None if effect in ENDINGS else _LEAVES.get((kind, effect), remainder)
    return remainder
