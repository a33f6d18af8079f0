"""Patches that each disable a ledger rule, and the market scenarios that must then fail."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from datetime import date
from fractions import Fraction
from typing import Any

from msgspec.structs import replace

from chainsim.simulation.patching import swapped
from nodes.ledger import request_execution
from nodes.ledger.compliance import claims
from nodes.ledger.compliance import conditions as compliance
from nodes.ledger.context import TxContext
from nodes.ledger.governance import evidence, validators
from nodes.ledger.instruments import bonds
from nodes.ledger.issuance import auction_book, auction_outcome, commodity, sealed_bids, series
from nodes.ledger.servicing import coupons, redemption
from nodes.ledger.settlement import dvp as settlement
from nodes.ledger.settlement import entitlement, restraint
from nodes.ledger.store.kinds import PROGRAMME
from nodes.ledger.transactions import AuctionAllot, CouponPay, ForcedTransfer, Redeem
from nodes.ledger.values.cap_parts import PARTS_PER_CENT, cents_and_rounding
from nodes.ledger.values.records import Order, Programme
from tests.mutants.money import paid_again

Patch = AbstractContextManager[None]


def _handler(type_name: str, rule: Any) -> Patch:
    return swapped((request_execution, "HANDLERS", {**request_execution.HANDLERS, type_name: rule}))


def forgetful_pages() -> Patch:
    """Every page of coupon payments restarts at the first account."""

    def pay(act: TxContext, body: CouponPay) -> None:
        key = coupons.coupon_key(body.series, body.number)
        coupon = act.get(key)
        if coupon is not None:
            act.put(key, replace(coupon, last=""))
        coupons.pay(act, body)

    return _handler("COUPON_PAY", pay)


def coupons_never_over() -> Patch:
    """Once paid, a coupon can be paid again."""

    def finish(act: TxContext, income: Any, coupon: Any) -> Any:
        act.note("days_late", 0)
        return replace(coupon, last="", paid=0)

    return swapped((coupons, "_finish_coupon", finish))


def redeemed_on_the_books_only() -> Patch:
    """Redemption burns the securities without paying their holders."""
    return swapped((redemption, "credit", lambda *_: ()))


def redeemed_twice() -> Patch:
    """The ledger forgets that a series is redeemed."""

    def redeem(act: TxContext, body: Redeem) -> None:
        redemption.redeem(act, body)
        act.put(("redeemed", body.series), None)

    return _handler("REDEEM", redeem)


def licences_ignored_at_settlement() -> Patch:
    return swapped((settlement, "exchange_of", lambda act, account: None))


def no_cap() -> Patch:
    """The programme cap is tracked but never enforced."""

    def count(act: TxContext, parts: int) -> None:
        used = act.get(PROGRAMME) or Programme()
        act.put(PROGRAMME, Programme(*cents_and_rounding(used.cap_parts + parts)))

    return swapped((auction_outcome, "count_against_cap", count))


def locked_rounded_down() -> Patch:
    """An issue takes less of the programme than it is worth."""

    def floor(face: int, rate_e4: int, *_: object) -> int:
        return face * 10_000 // rate_e4 * PARTS_PER_CENT

    return swapped((auction_outcome, "debt_cap_parts", floor))


def rates_not_ranked() -> Patch:
    """The highest rental rate wins."""
    return swapped((auction_book, "worth", lambda bid: bid.rate_e4 or bid.price_e4))


def freezes_do_nothing() -> Patch:
    return _handler("FREEZE", lambda act, body: None)


def attestations_never_age() -> Patch:
    return swapped((commodity, "business_days_before", lambda *_: date(1900, 1, 1)))


def revoked_validators_stay() -> Patch:
    return swapped((validators, "queue_removal", lambda act, id_: False))


def removed_at_four() -> Patch:
    return swapped((validators, "FEWEST", 3))


def anything_revealed() -> Patch:
    """A revealed bid is not compared with its commitment."""

    def reveal(act: TxContext, body: Any) -> None:
        sealed_bids.enter_bid(act, sealed_bids.for_bids(act, body.auction, sealed=True), body)

    return _handler("BID_REVEAL", reveal)


def assets_back_many() -> Patch:
    """One federal asset may back several sukuk."""
    return swapped((series, "encumber_backing_asset", lambda act, new: None))


def any_allotment() -> Patch:
    """The State Bank's allotment is accepted without recomputation."""

    def allot(act: TxContext, body: AuctionAllot) -> None:
        auction = auction_outcome.auction_in_state(act, body.auction, "CLOSED")
        for bid in auction_outcome.bids_of(act, auction):
            for item in body.allotments:
                if (item.dealer, item.reference) == (bid.dealer, bid.reference):
                    settled = replace(bid, allotted=item.amount, status="ALLOTTED")
                    act.put(auction_outcome.bid_key(auction, bid.number), settled)
        act.put(("auction", auction.id), replace(auction, status="ALLOTTED"))

    return _handler("AUCTION_ALLOT", allot)


def rounded_down() -> Patch:
    def floor(value: Fraction) -> int:
        return value.numerator // value.denominator

    return swapped((entitlement, "round_half_up", floor), (bonds, "ROUNDINGS", {"half-up": floor}))


def claims_never_expire() -> Patch:
    return swapped((claims, "_lapsed", lambda act, claim: False))


def approvals_last() -> Patch:
    return swapped((compliance, "consume_approval", lambda *_: None))


def identities_never_go() -> Patch:
    return swapped((claims, "_is_registrar_of", lambda act, subject: False))


def no_travel_rule() -> Patch:
    return swapped((compliance, "exchange_of", lambda act, account: None))


def frozen_goes_first() -> Patch:
    """A forced transfer takes frozen holdings before free ones."""

    def force(act: TxContext, body: ForcedTransfer) -> None:
        asset, left = body.amount.asset, body.amount.amount
        for order in restraint.orders_on(act, body.source, asset):
            part = min(order.amount, left)
            restraint.adjust_freeze(act, body.source, asset, Order(order.by, order.order, -part))
            act.move(asset, part, (body.source, "frozen"), (body.target, "free"))
            left -= part
        act.move(asset, left, (body.source, "free"), (body.target, "free"))

    return _handler("FORCED_TRANSFER", force)


def frozen_earns_free_cash() -> Patch:
    return swapped((entitlement.Income, "frozen", lambda *_: (0, ())))


def claims_forgotten() -> Patch:
    """The seller of a late-settling trade keeps the coupon."""
    return swapped((settlement, "pass_claims_to_buyer", lambda act, instruction: None))


def late_issues_lose() -> Patch:
    """Securities issued late do not earn the coupon recorded meanwhile."""
    return swapped((auction_outcome, "credit_missed_coupons", lambda *_: None))


def pauses_do_nothing() -> Patch:
    return _handler("PAUSE", lambda act, body: None)


def anything_proves() -> Patch:
    """Evidence is accepted without verification."""

    def take(act: TxContext, body: Any) -> None:
        act.put(("flagged", "somebody", body.misbehaviour[:4].hex()), None)

    return _handler("EVIDENCE", take)


def evidence_always_rejected() -> Patch:
    """All evidence is rejected."""

    def take(act: TxContext, body: Any) -> None:
        raise evidence.Refused("E_EVIDENCE", "never")

    return _handler("EVIDENCE", take)


def trades_shelter() -> Patch:
    """Orders cannot seize assets that a trade reserves."""

    def never(act: TxContext, account: str, asset: str, wanted: int) -> None:
        raise restraint.Refused("E_AMOUNT", "reserved")

    return swapped((restraint, "release_for_order", never))


def freezes_of_all_do_nothing() -> Patch:
    return swapped((compliance, "check_not_frozen", lambda *_: None))


def bars_do_nothing() -> Patch:
    return _handler("PARTY_BAR", lambda act, body: None)


GUARDS: dict[str, tuple[tuple[Callable[[], Patch], str], ...]] = {
    "coupon-day-partition": ((coupons_never_over, "coupons"),),
    "revoked-mid-settlement": (
        (licences_ignored_at_settlement, "receipts DVP_SETTLE OK"),
        (removed_at_four, "authority"),
    ),
    "central-bank-down-at-maturity": (
        (redeemed_on_the_books_only, "conservation"),
        (redeemed_twice, "receipts REDEEM OK"),
    ),
    "cap-race": ((no_cap, "programme-cap"),),
    "freeze-races-transfer": ((freezes_do_nothing, "metric transactions_failed"),),
    "crash-while-paying-10000": (
        (forgetful_pages, "coupons"),
        (paid_again, "balance crowd/10000"),
    ),
    "stale-vault-attestation": (
        (attestations_never_age, "receipts COMMODITY_MINT E_STALE_ATTEST"),
    ),
    "deciding-seat-revoked": ((revoked_validators_stay, "receipts EPOCH_END OK"),),
    "sealed-sukuk-auction": (
        (anything_revealed, "receipts BID_REVEAL E_REVEAL"),
        (assets_back_many, "securities"),
        (any_allotment, "balance bank-b/bonds"),
        (rounded_down, "balance exchange-b/bonds"),
    ),
    "accredited-holders-only": (
        (claims_never_expire, "pay 1,000,000 PKR PIB-3Y-11JUN2022 from exchange-a to bank-b"),
        (approvals_last, "balance bank-b/bonds"),
        (identities_never_go, "pay 1 PKR from exchange-a to bank-b"),
        (no_travel_rule, "balance exchange-b/cash"),
    ),
    "court-order": (
        (frozen_goes_first, "unfreeze client-1 amount 2,000,000 PKR PIB-5Y-05MAR2024"),
        (frozen_earns_free_cash, "balance client-1/main (frozen)"),
        (pauses_do_nothing, "pay 1 PKR from exchange-b to bank-b"),
    ),
    "paused-over-record-date": (
        (frozen_earns_free_cash, "entitlements"),
        (claims_forgotten, "entitlements"),
        (late_issues_lose, "balance bank-a/bonds"),
    ),
    "orders-reach-everything": (
        (trades_shelter, "freeze client-1 amount 50,000,000 PKR PIB-5Y-05MAR2024"),
        (freezes_of_all_do_nothing, "restraints"),
        (bars_do_nothing, "restraints"),
    ),
    "evidence-on-record": (
        (anything_proves, "receipts EVIDENCE E_EVIDENCE"),
        (evidence_always_rejected, "receipts EVIDENCE OK"),
    ),
}
"""Scenario -> (patch, the check or expectation that must fail)."""

SLOW = (paid_again, forgetful_pages)
"""Patches that only the acceptance tests apply at full size, with ten thousand payments."""
