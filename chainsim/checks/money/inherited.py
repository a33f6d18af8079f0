"""Opens the books of a successor chain from the state that it inherits.

That state is taken as given, like any genesis. Its history is judged with the predecessor's traces.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from fractions import Fraction
from typing import Any, Final

from msgspec import UNSET
from msgspec.structs import astuple, replace
from sortedcontainers import SortedDict

from chainsim.checks.money import coupon_books, offers, terms
from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import (
    Auction,
    BookEntry,
    Cum,
    DueCoupon,
    Numbering,
    Offer,
    Orders,
    Placed,
    QueuedPayment,
    Trade,
)
from nodes.ledger.transactions import Bid, Leg, Money, OfferOpen, PaymentQueue
from nodes.ledger.values.records import Order, Stopped

LIVE: Final = ("PROPOSED", "ACCEPTED", "MATCHED")

Entries = defaultdict[str, dict[tuple[str, ...], Any]]
"""The inherited state: for each kind of entry, its values by the rest of their key."""


def inherit(books: Books, values: Mapping[tuple[str, ...], Any]) -> None:
    """Load the ledger state inherited from a predecessor chain into the new ``books``."""
    assert books.genesis.predecessor
    entries: Entries = defaultdict(dict)
    for key in sorted(values):
        entries[key[0]][key[1:]] = values[key]
    books.now_us = books.genesis.predecessor.time_us
    for part in (_calendar, _parties, _securities, _coupons, _trades, _auctions, _offers):
        part(books, entries)


def _orders(orders: tuple[Order, ...]) -> Orders:
    return {(order.by, order.order): order.amount for order in orders}


def _leg(lot: Any) -> Leg:
    return Leg(lot.source, lot.target, Money(lot.asset, lot.amount))


def _cum(books: Books, deal: Any) -> Cum:
    series = books.securities[deal.series].terms
    first = deal.first_coupon or books.cum(series, deal.settlement_date).first
    return Cum(first, binds=bool(deal.first_coupon))


def _calendar(books: Books, entries: Entries) -> None:
    books.rules_version = entries["rules-version"].get((), books.rules_version)
    books.regulated = bool(entries["regulations"])
    for day in entries["day"].values():
        books.today = day.date
    for added in entries["holidays"].values():
        books.closed = books.closed.union(added.dates)
    stopped: Stopped = entries["stopped"].get((), Stopped())
    books.paused_total_us = stopped.total_us
    if entries["paused"]:
        books.paused_since_us = books.now_us if stopped.since_us is None else stopped.since_us
    for fix in entries["fx"].values():
        books.fixings[books.rate_name(fix.currency or ""), fix.date] = fix.rate_e4
    for fix in entries["price"].values():
        books.fixings[fix.metal, fix.date] = fix.price_e4
    books.latest_fixing.update(sorted(books.fixings))


def _parties(books: Books, entries: Entries) -> None:
    for (id_,) in entries["numbers"]:
        books.numbering[id_].restarted = True
    for (id_, key), window in entries["old-key"].items():
        books.old_numbering[id_, bytes.fromhex(key)] = Numbering(restarted=window != id_)
    for (sender, reference), first in entries["reference"].items():
        books.references[sender, reference] = (first.code, first.height, first.index)
    books.approved.update(digest for (digest,) in entries["approved"])
    books.barred.update(id_ for (id_,) in entries["barred"])
    books.voting_keys.update(key for (key,) in entries["validator-key"])
    books.revoked.update(id_ for it in entries["removals"].values() for id_ in it.validators)
    for (subject, topic, scope), it in entries["claim"].items():
        books.claims[subject, topic, scope] = list(it.claims)
    for (owner, series), it in entries["window"].items():
        books.windows[owner, series] = (it.start, it.sent)
    for (account, asset), it in entries["freeze"].items():
        books.orders[account, asset] = _orders(it.orders)
    for (kind, id_), it in entries["frozen"].items():
        books.full_freezes[(id_, "") if kind == "account" else ("", id_)] = set(_orders(it.orders))
    for (id_,), it in entries["minter"].items():
        books.minters[id_] = dict(it.limits)


def _securities(books: Books, entries: Entries) -> None:
    for (id_,) in entries["redeemed"]:
        books.securities[id_].redeemed = True
    for (id_,) in entries["halted"]:
        books.securities[id_].halted = True
    # The counts of holders are not inherited: the books take their own census of the balances.
    for (owner, id_), locks in entries["locks"].items():
        books.securities[id_].holding_periods[owner] = dict(locks.lots)
    for (id_,), it in entries["attestation"].items():
        security = books.securities[id_]
        security.vault, security.attested, security.metal = it.vault, it.date, it.fine_units
        security.bars, security.shortfall = it.bars, it.shortfall or 0
        security.withdrawn, security.counted_us = it.redeemed or 0, it.counted_us or 0
    books.bars.update((serial, series) for (serial,), series in entries["bar"].items())
    books.backs.update((asset, series) for (asset,), series in entries["backs"].items())
    books.discounts.update({(at, asset): it for (at, asset), it in entries["discount"].items()})
    for (id_,), collateral in entries["collateral"].items():
        books.collateral[id_] = (collateral.value_e4, collateral.haircut_e4)
    for (bank, currency), debt in entries["debt"].items():
        books.debts[bank, currency] = debt
    for (asset,), supply in entries["supply"].items():
        books.ever_issued[asset] = supply.issued
    for (account, asset), balance in entries["balance"].items():
        if balance.locked_cents:
            books.cents[account, asset] = Fraction(balance.locked_cents)
            books.programme_cents += balance.locked_cents
            books.opening_cents += balance.locked_cents


def _coupons(books: Books, entries: Entries) -> None:
    """Load the state of coupons from a predecessor chain's entries into ``books``."""
    for (id_,), upcoming in entries["upcoming"].items():
        security = books.securities[id_]
        for number in range(upcoming.number, len(terms.periods(security.terms))):
            day = terms.record_day(security.terms, number, books.closed)
            if books.today is None or day >= books.today:
                break
            coupon_books.record(books, security, number, day, with_claims=False)
    for it in entries["coupon"].values():
        paid = DueCoupon(it.number, it.record_date, {}, {}, SortedDict())
        coupon = books.securities[it.series].coupons.setdefault(it.number, paid)
        coupon.declared, coupon.last, coupon.is_over = True, it.last, it.paid_on is not None
    for (id_, place, account), recorded in entries["recorded"].items():
        if due := books.securities[id_].coupons.get(int(place)):
            note = entries["income"].get((id_, place, account))
            due.held[account], due.claims[account] = recorded.quantity, note.claims if note else 0
            due.orders[account] = _orders(note.orders if note else ())
    for security in books.securities.values():
        security.coupons = dict(sorted(security.coupons.items()))


def _trades(books: Books, entries: Entries) -> None:
    books.trade_ids.update(id_ for (id_,) in entries["dvp"])
    for it in (it for it in entries["dvp"].values() if it.status in LIVE):
        trade = Trade(
            id=it.id,
            series=it.series,
            proposer=it.proposer,
            counterparty=it.counterparty,
            delivery=_leg(it.delivery),
            payment=_leg(it.payment),
            deadline_us=it.clock_us,
            due=it.settlement_date or None,
            accepted=it.status == "ACCEPTED",
            face=it.delivery.amount,
            cum=_cum(books, it) if it.settlement_date and it.series in books.securities else None,
            accepted_on=it.matched_on or books.today,
        )
        books.open_trade(trade)
    matched = (it for it in entries["dvp"].values() if it.status in LIVE and it.arrival)
    for it in sorted(matched, key=lambda it: it.arrival):
        books.match_trade(books.trades[it.id], it.arrival.time_us, it.matched_on)
    for (id_,), it in entries["market-claims"].items():
        books.trades[id_].claims = {claim.number: claim.amount for claim in it.claims}
        books.claiming[id_] = books.trades[id_]
    books.payment_ids.update(id_ for (id_,) in entries["payment"])
    queued = (it for it in entries["payment"].values() if it.status == "QUEUED")
    for it in sorted(queued, key=lambda it: it.arrival):
        leg = _leg(it.lot)
        order = PaymentQueue(
            source=leg.source,
            target=leg.target,
            amount=leg.amount,
            deadline_us=it.deadline_us,
            urgent=it.urgent,
        )
        books.queue_payment(it.id, QueuedPayment(it.payer, order, it.arrival.time_us, it.clock_us))
    for key, count in entries["queue"].items():
        if key:
            books.entered[key[0]] = count.entered
            books.count_waiting(key[0], count.waiting)


def _auctions(books: Books, entries: Entries) -> None:
    for it in entries["auction"].values():
        security = books.securities[it.series]
        ex_coupons, fixings = astuple(it.basis) if it.basis else (0, ())
        series = security.terms
        if series.terms and series.terms.fixings:
            series = replace(series, terms=replace(series.terms, fixings=fixings))
        books.auctions[it.id] = Auction(
            security=security,
            target=it.target,
            day=it.date,
            due=it.settlement_date,
            closes_us=None if it.closes_at_us is None else it.closes_at_us - (it.stopped_us or 0),
            by_rate=it.by_rate,
            pricer=terms.Pricer(
                series, it.settlement_date, ex_coupons, exact=bool(it.first_coupon)
            ),
            opened=series,
            cum=_cum(books, it),
            status=it.status.lower(),
            cutoff_e4=it.cutoff_e4,
            amount=it.amount,
            average_e4=it.ncb_price_e4,
        )
    for (id_, dealer, reference), digest in entries["commitment"].items():
        books.auctions[id_].commitments[dealer, int(reference)] = bytes.fromhex(digest)
    for (id_, _), it in entries["bid"].items():
        bid = Bid(
            auction=id_,
            reference=it.reference,
            amount=it.amount,
            cash_account=it.cash_account,
            securities_account=it.securities_account,
            price_e4=it.price_e4,
            rate_e4=it.rate_e4,
        )
        worth = it.price_e4 if it.rate_e4 is None else -it.rate_e4
        entry = BookEntry(it.number, it.dealer, it.investor, bid, worth, it.allotted)
        books.auctions[id_].entries[it.dealer, it.reference] = entry


def _offers(books: Books, entries: Entries) -> None:
    for it in entries["offer"].values():
        opening = OfferOpen(
            id=it.id,
            amount=Money(it.series, it.size),
            price_e4=it.price_e4,
            settlement_date=it.settlement_date,
            buyback=it.buyback,
            exchanges=it.exchanges,
            minimum=it.minimum and Money(it.series, it.minimum),
            increment=it.increment and Money(it.series, it.increment),
            direct=it.direct,
        )
        books.offers[it.id] = Offer(
            terms=opening,
            security=books.securities[it.series],
            price=offers.clean_price(books, opening) + Fraction(*it.accrued_e4) / terms.PAR_E4,
            opened=books.securities[it.series].terms,
            cum=_cum(books, it),
            status=it.status,
            demand=it.demand,
            served=it.served,
            was_closed=it.status == "CLOSED",
            raised=set() if it.last_raised else None,
            whole=None if it.base is UNSET else it.base,
        )
        if it.buyback:
            books.securities[it.series].buybacks.append(it.id)
    for (id_, account), it in entries["placement"].items():
        offer, stored = books.offers[id_], entries["offer"][id_,]
        offer.orders[account] = Placed(*astuple(it))
        books.offers_of[account].append(id_)
        if offer.raised is not None:
            rank = stored.rank(account, it.amount, offer.security.terms.denomination)
            offer.raised.update([account] if rank <= stored.last_raised else [])
