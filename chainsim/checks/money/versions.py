"""The audit's own table of what each version of the ledger's rules changes.

The audit replays a chain against an independent model of the ledger, to find wrong balances. A
chain can upgrade its rules, so the model needs to know the version in force. ``AuditRules`` has a
flag for each change of behaviour, and ``readable`` refuses transactions that are too new. Both are
written from nodes/ledger/README.md and share no code with the ledger, so a bug there shows up here.
"""

from datetime import date
from functools import cache
from typing import Final

from chainsim.checks.money.census import has_limits
from nodes.ledger.conventions.terms import Tax, Terms
from nodes.ledger.transactions import (
    AuctionClose,
    AuctionOpen,
    Bid,
    BidReveal,
    Body,
    FxFixing,
    OfferOpen,
    PaymentQueue,
    PriceFixing,
    RulesUpgrade,
    SeriesDefine,
    SeriesHalt,
    Transaction,
    VaultAttest,
    decode,
)
from nodes.ledger.versions import (
    RULES_V1,
    RULES_V2,
    RULES_V3,
    RULES_V4,
    RULES_V6,
    RULES_V7,
    RULES_V8,
    RULES_V9,
    RULES_V10,
    RULES_V11,
    RULES_V12,
    RULES_V13,
    RULES_V14,
)

MAX_PRICE_E4: Final = 10**9
"""The highest price, scaled by 10,000, in an offer of debt; before version 3, in any offer."""


class AuditRules:
    """The behaviour of one version of the rules, as flags. The ledger's ``RuleSet`` has flags of
    the same names, and explains each."""

    def __init__(self, version: int) -> None:
        self.version_in_state: Final = version >= RULES_V2
        self.any_currency: Final = version >= RULES_V2
        self.custom_terms: Final = version >= RULES_V2
        self.travel_rule_by_value: Final = version >= RULES_V2
        self.cutoff_is_accepted_bid: Final = version >= RULES_V2
        self.recorded_rental_stays: Final = version >= RULES_V2
        self.late_market_claims: Final = version >= RULES_V2
        self.seizures_move_claims: Final = version >= RULES_V2

        self.currency_exchange: Final = version >= RULES_V3
        self.metal_offers: Final = version >= RULES_V3
        self.banks_subscribe: Final = version >= RULES_V3
        self.largest_remainders: Final = version >= RULES_V3
        self.suspended_orders_settle: Final = version >= RULES_V3
        self.fine_pro_rata: Final = version >= RULES_V3
        self.exact_simple_yields: Final = version >= RULES_V3
        self.coupons_fixed_at_deal: Final = version >= RULES_V3
        self.reusable_assets: Final = version >= RULES_V3
        # The audit's own flag: it counts an unfair result as a violation.
        self.strict_outcomes: Final = version >= RULES_V3

        self.ministry_accounts: Final = version >= RULES_V4

        self.joint_admission: Final = version >= RULES_V8
        self.independent_claims: Final = version >= RULES_V8
        self.queue_shares: Final = version >= RULES_V8

        self.exchanges_subscribe: Final = version >= RULES_V9
        self.protected_names: Final = version >= RULES_V9

        self.vault_reports: Final = version >= RULES_V11

        self.seizures_execute_freezes: Final = version >= RULES_V12
        self.known_subjects: Final = version >= RULES_V12
        self.leader_stays: Final = version >= RULES_V12
        self.small_sets_grow: Final = version >= RULES_V12

        self.lifting_frees_all: Final = version >= RULES_V13
        self.strong_keys: Final = version >= RULES_V13
        self.draws_cover_debt: Final = version >= RULES_V13
        self.market_prices: Final = version >= RULES_V13

        self.one_payment_path: Final = version >= RULES_V14
        self.debts_carry_claims: Final = version >= RULES_V14
        self.holders_precede_holds: Final = version >= RULES_V14
        self.moves_end_holds: Final = version >= RULES_V14
        self.cap_rounded_once: Final = version >= RULES_V14
        self.abroad_as_settled: Final = version >= RULES_V14
        self.governed_series: Final = version >= RULES_V14


rules_of: Final = cache(AuditRules)


def readable(operation: bytes, rules_version: int) -> Transaction | None:
    """Decode an operation's transaction; None if it is malformed or too new for ``rules_version``.
    A rules upgrade must name a newer version, so it is exempt unless it has a ``reference``."""
    transaction = decode(operation)
    if transaction is None or _min_rules_version(transaction) <= rules_version:
        return transaction
    is_upgrade = isinstance(transaction.body, RulesUpgrade) and not transaction.reference
    return transaction if is_upgrade else None


def _min_rules_version(transaction: Transaction) -> int:
    """The first version that has the transaction's type and every field that it sets."""
    has_extras = (
        isinstance(transaction.units, tuple) or transaction.reference or transaction.approvals
    )
    body = transaction.body
    return max(body.SINCE, RULES_V2 if has_extras else RULES_V1, _version_of_fields(body))


def _version_of_fields(body: Body) -> int:
    """The first version that accepts the fields which ``body`` sets. The newest cases come first.

    A pattern such as ``urgent=bool()`` matches if that optional field is set at all.
    """
    match body:
        case RulesUpgrade():
            return body.version
        case FxFixing(exact_rate=str()):
            return RULES_V14
        case PriceFixing(series=str()) | PriceFixing(usd_price_e4=int()):
            return RULES_V13
        case VaultAttest(redeemed=int()) | SeriesHalt(redemptions=str()):
            return RULES_V12
        case SeriesDefine() if has_limits(body.rules):
            return RULES_V10
        case OfferOpen(direct=bool()) | SeriesDefine(unit=str()):
            return RULES_V9
        case PaymentQueue(urgent=bool()):
            return RULES_V7
        case (
            Bid(rate_e4=int(quote)) | BidReveal(rate_e4=int(quote)) | AuctionClose(cutoff_e4=quote)
        ) if quote < 0:
            return RULES_V7
        case SeriesDefine(
            terms=Terms(equal_coupons=bool())
            | Terms(last_period_yield=str())
            | Terms(first_coupon_date=date())
        ):
            return RULES_V6
        case SeriesDefine(terms=Terms(tax=Tax(holders=tuple()))):
            return RULES_V4
        case SeriesDefine(terms=Terms(tax=Tax())) | AuctionOpen(settlement_days=int()):
            return RULES_V3
        case OfferOpen() if body.minimum or body.increment or body.price_e4 > MAX_PRICE_E4:
            return RULES_V3
        case SeriesDefine(terms=Terms()) | SeriesDefine(instrument="bond" | "bill"):
            return RULES_V2
        case FxFixing(currency=str()):
            return RULES_V2
    return RULES_V1
