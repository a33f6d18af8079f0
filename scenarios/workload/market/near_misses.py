"""Near misses: variants of a valid transaction with one thing wrong, for any kind of transaction.

The ``market`` workload uses them to fuzz the ledger. A ``Draft`` is a planned transaction with its
signers, and the ``Plan`` supplies the participants and the random choices. A *variation* alters a
draft, or returns None if it doesn't apply. An *obstacle* leaves the draft alone, but restricts one
of its traders, by an order of the central bank (``sbp``) or the licensor of exchanges (``pvara``).

The ledger may accept a variant, such as a payment of one cent more. No variant has a bad signature
(E_SIG), because the ledger doesn't answer those, and the client would wait for ever.
"""

from collections.abc import Callable
from datetime import date, timedelta
from typing import Any, Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.bonds import MAX_COUPON_E4
from nodes.ledger.values.records import CENTRAL_BANK, LICENSOR, MAX_AMOUNT, MAX_RATE_E4, OPEN_ENDED
from scenarios.workload.market.participants import Trader
from scenarios.workload.market.plan import UNKNOWN, Draft, Plan

Variation = Callable[[Plan, Draft], Draft | None]
Obstacle = Callable[[Plan, Trader], tuple[Draft, Draft] | None]
"""Returns the transactions that impose and lift a restriction on a trader."""

# The names of the fields that hold an account, the id of something else, or a leg of a trade.
_ACCOUNTS: Final = ("source", "target", "account", "cash_account", "securities_account")
_REFERENCES: Final = ("series", "auction", "party", "subject", "owner", "counterparty")
_LEGS: Final = ("delivery", "payment")
_REFER_BY_ID: Final = (tx.DvpAccept, tx.DvpSettle, tx.DvpCancel, tx.DvpMatch, tx.PaymentCancel)
"""The transactions whose ``id`` refers to an earlier trade or payment."""


def _with_other_sender(plan: Plan, draft: Draft, candidates: list[str]) -> Draft | None:
    """Gives a draft another sender from ``candidates``; None if there is no other."""
    others = [id_ for id_ in candidates if id_ != draft.sender]
    if not others:
        return None
    sender = plan.stream.pick(others)
    cosigners = tuple(id_ for id_ in draft.cosigners if id_ != sender)
    return replace(draft, sender=sender, cosigners=cosigners)


def _non_validators(plan: Plan) -> list[str]:
    """The parties that aren't validators. Validators' parties are kept out of the workload, so that
    their key renewals aren't disturbed."""
    parties = plan.participants.parties.values()
    return [p.id for p in parties if p.role != "validator" and p.id not in plan.genesis.committee]


def sent_by_same_role(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: another party with the sender's role sends it."""
    role = plan.participants.parties[draft.sender].role
    return _with_other_sender(plan, draft, plan.participants.of_role(role))


def sent_by_other_party(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: any other non-validator party sends it."""
    return _with_other_sender(plan, draft, _non_validators(plan))


def sent_by_affected_party(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: its counterparty, payee, custodian or co-signer sends it."""
    fields = (*_ACCOUNTS, *_REFERENCES)
    named = {getattr(draft.body, name, None) for name in fields}
    affected = list(draft.cosigners)
    for trader in plan.participants.traders:
        if named & {trader.id, trader.cash, trader.securities}:
            affected += filter(None, (trader.id, trader.custodian))
    return _with_other_sender(plan, draft, affected)


def wrong_cosigner(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: its co-signature is missing or is another party's."""
    if not draft.cosigners:
        return None
    participants = plan.participants
    peers = participants.of_role(participants.parties[draft.cosigners[0]].role)
    signers = (draft.sender, *draft.cosigners)
    others = [id_ for id_ in plan.pick([], peers, _non_validators(plan)) if id_ not in signers]
    return replace(draft, cosigners=tuple(plan.stream.sample(others, 1)))


def _vary_field(
    plan: Plan, draft: Draft, names: tuple[str, ...], type_: Any, change: Callable[[Any], Any]
) -> Draft | None:
    """Apply ``change`` to a random transaction field among ``names``; None if it has none."""
    body = draft.body
    # In the proposal of a trade, the field may also be inside one of the two legs.
    leg = plan.pick(*_LEGS) if isinstance(body, tx.DvpPropose) and plan.one_in(2) else ""
    part = getattr(body, leg) if leg else body
    candidates = [
        name
        for name in names
        if isinstance(value := getattr(part, name, None), type_) and value not in ("", OPEN_ENDED)
    ]
    if not candidates:
        return None
    name = plan.stream.pick(candidates)
    part = replace(part, **{name: change(getattr(part, name))})
    return replace(draft, body=replace(body, **{leg: part}) if leg else part)


def wrong_amount(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: its amount is one minor unit off, or far too large."""

    def change(value: tx.Money | int) -> tx.Money | int:
        if isinstance(value, int):
            return value + 1
        amount = plan.pick(value.amount + 1, max(1, value.amount - 1), value.amount * 10**6)
        return tx.Money(value.asset, min(amount, MAX_AMOUNT))

    return _vary_field(plan, draft, ("amount", "target"), tx.Money | int, change)


def zero_amount(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: its amount is zero or negative."""
    if isinstance(draft.body, tx.AuctionClose) or not plan.one_in(3):
        return None

    def change(value: tx.Money | int) -> tx.Money | int:
        if isinstance(value, int):
            return plan.pick(0, -value)
        return tx.Money(value.asset, plan.pick(0, -value.amount))

    return _vary_field(plan, draft, ("amount", "target"), tx.Money | int, change)


def extreme_quote(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a bid or auction close: its price or rate is at or just beyond a limit."""
    extreme = plan.pick(0, 1, MAX_COUPON_E4, MAX_COUPON_E4 + 1, MAX_RATE_E4)
    if not isinstance(draft.body, tx.Bid | tx.AuctionClose):
        return None
    return _vary_field(plan, draft, ("price_e4", "rate_e4", "cutoff_e4"), int, lambda _: extreme)


def wrong_asset(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: its amount is in another asset."""
    assets = (plan.genesis.currency, UNKNOWN, *(series.id for series in plan.genesis.series[:1]))

    def change(value: tx.Money) -> tx.Money:
        return replace(value, asset=plan.stream.pick([a for a in assets if a != value.asset]))

    return _vary_field(plan, draft, ("amount", "value"), tx.Money, change)


def random_stated_unit(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: label its unitless amount with a random, possibly wrong currency."""
    amounts = (getattr(draft.body, name, None) for name in ("amount", "target", "denomination"))
    if not any(isinstance(amount, int) for amount in amounts):
        return None
    return replace(draft, units=(plan.pick(*plan.genesis.currencies, UNKNOWN),))


def wrong_account(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: it names another trader's account, or an unknown one."""
    traders = [trader for trader in plan.participants.traders if trader.id != draft.sender]
    accounts = [account for trader in traders for account in (trader.cash, trader.securities)]
    account = UNKNOWN if not accounts or plan.one_in(4) else plan.stream.pick(accounts)
    return _vary_field(plan, draft, _ACCOUNTS, str, lambda _: account)


def wrong_reference(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: it names an unknown series, auction, party or trade."""
    names = ("id",) if isinstance(draft.body, _REFER_BY_ID) else _REFERENCES
    return _vary_field(plan, draft, names, str, lambda _: UNKNOWN)


def wrong_order(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: blank its reference to an authority's order."""
    return _vary_field(plan, draft, ("order",), str, lambda _: "")


def wrong_date(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: one of its dates is a day early or eight days late."""
    names = ("date", "expires", "issue_date", "maturity_date")
    return _vary_field(plan, draft, names, date, lambda day: day + timedelta(plan.pick(-1, 8)))


def expired(plan: Plan, draft: Draft) -> Draft | None:
    """Vary a transaction: it expires after block 1."""
    return replace(draft, expiry_height=1) if plan.one_in(8) else None


VARIATIONS: Final[tuple[Variation, ...]] = (
    sent_by_same_role,
    sent_by_other_party,
    sent_by_affected_party,
    wrong_cosigner,
    wrong_cosigner,
    wrong_amount,
    wrong_amount,
    zero_amount,
    extreme_quote,
    wrong_asset,
    random_stated_unit,
    wrong_account,
    wrong_reference,
    wrong_order,
    wrong_date,
    expired,
)
"""The functions that vary a transaction; one that is listed twice is chosen twice as often."""


def draw_near_miss(plan: Plan, draft: Draft) -> Draft:
    """A random variant of a transaction; the transaction itself if no variation applies."""
    variants = (vary(plan, draft) for vary in plan.stream.sample(VARIATIONS, len(VARIATIONS)))
    return next(filter(None, variants), draft)


def frozen(plan: Plan, trader: Trader) -> tuple[Draft, Draft]:
    """The transactions that freeze and unfreeze one or all of a trader's accounts."""
    authority = plan.stream.pick(plan.participants.of_role(CENTRAL_BANK, LICENSOR))
    account, order = plan.pick(trader.cash, trader.securities, ""), plan.name("order")
    party = "" if account else trader.id
    return (
        Draft(authority, tx.FreezeOrder(account=account, party=party, order=order)),
        Draft(authority, tx.UnfreezeOrder(account=account, party=party, order=order)),
    )


def barred(plan: Plan, trader: Trader) -> tuple[Draft, Draft] | None:
    """The transactions that bar and readmit a trader; None without a licensing authority."""
    pvara, order = plan.participants.pvara, plan.name("order")
    if not pvara:
        return None
    return (
        Draft(pvara, tx.PartyBar(party=trader.id, order=order)),
        Draft(pvara, tx.PartyReadmit(party=trader.id, order=order)),
    )


def suspend_and_restore(plan: Plan, trader: Trader) -> tuple[Draft, Draft] | None:
    """The transactions that suspend and restore the licence of a trader's exchange. None if the
    exchange is a validator, because a fault of the scenario may revoke that licence meanwhile."""
    pvara, exchange = plan.participants.pvara, trader.exchange
    if not pvara or not exchange or exchange in plan.genesis.committee:
        return None
    return (
        Draft(pvara, tx.LicenceSet(party=exchange, state="SUSPENDED")),
        Draft(pvara, tx.LicenceSet(party=exchange, state="LICENSED")),
    )


OBSTACLES: Final[tuple[Obstacle, ...]] = (frozen, barred, suspend_and_restore, suspend_and_restore)


def draw_restriction_pair(plan: Plan, trader: Trader) -> tuple[Draft, Draft]:
    """The transactions that impose and lift a random restriction on a trader."""
    obstacles = (draw(plan, trader) for draw in plan.stream.sample(OBSTACLES, len(OBSTACLES)))
    return next(filter(None, obstacles))
