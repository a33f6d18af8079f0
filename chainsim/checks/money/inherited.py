"""Loads the opening state of a recovered chain into the *books*, the audit's own ledger model.

After a recovery, a new chain starts from the last state of the old one, its *predecessor*. The
audit trusts that state like any genesis, and checks only what happens afterwards.

The ledger's state maps tuples such as ``("freeze", account, asset)`` to records; the kinds of key
are listed in ``nodes.ledger.store.kinds``. Each private function translates the records of one
subject into the audit's own types.
"""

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
    Earned,
    Numbering,
    Offer,
    Orders,
    Placed,
    QueuedPayment,
    Trade,
)
from chainsim.checks.money.rates import full_rate_e4
from nodes.ledger.transactions import Bid, Leg, Money, OfferOpen, PaymentQueue
from nodes.ledger.values.records import Order, Stopped

LIVE: Final = ("PROPOSED", "ACCEPTED", "MATCHED")
"""The statuses of a trade that has not ended."""

Entries = defaultdict[str, dict[tuple[str, ...], Any]]
"""The inherited state: for each kind of entry, its values by the rest of their key."""


def load_inherited_state(books: Books, values: Mapping[tuple[str, ...], Any]) -> None:
    """Load the ledger state inherited from a predecessor chain into the new ``books``."""
    assert books.genesis.predecessor
    entries: Entries = defaultdict(dict)
    for key in sorted(values):
        entries[key[0]][key[1:]] = values[key]
    books.now_us = books.genesis.predecessor.time_us
    for load in (_load_calendar, _parties, _securities, _coupons, _trades, _load_auctions, _offers):
        load(books, entries)


def _freeze_orders_dict(orders: tuple[Order, ...]) -> Orders:
    """Freeze orders as a dict: (authority, order reference) -> frozen amount."""
    return {(order.by, order.order): order.amount for order in orders}


def _leg_of_lot(lot: Any) -> Leg:
    return Leg(lot.source, lot.target, Money(lot.asset, lot.amount))


def _cum_coupon_of(books: Books, deal: Any) -> Cum:
    """The first coupon that the buyer gets ("cum coupon") in a stored trade, auction or offer."""
    series = books.securities[deal.series].terms
    first = deal.first_coupon or books.cum(series, deal.settlement_date).first
    return Cum(first, binds=bool(deal.first_coupon))


def _load_calendar(books: Books, entries: Entries) -> None:
    """Load the rules version, the business day, holidays, pauses, exchange rates and prices."""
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
        rate_e4 = full_rate_e4(fix.rate_e4, fix.exact_rate)
        books.fixings[books.rate_name(fix.currency or ""), fix.date] = rate_e4
    for fix in entries["price"].values():
        books.fixings[fix.metal, fix.date] = fix.price_e4
        books.dollar_prices[fix.metal, fix.date] = fix.usd_price_e4 or 0
    for (series,), fix in entries["debt-price"].items():
        books.debt_fixings[series] = astuple(fix)
    books.latest_fixing.update(sorted(books.fixings))


def _parties(books: Books, entries: Entries) -> None:
    """Load the parties' request numbers, replaced keys, credentials, transfer limits, freezes."""
    for (id_,) in entries["numbers"]:
        books.numbering[id_].restarted = True
    for (id_, key), window in entries["old-key"].items():
        books.old_numbering[id_, bytes.fromhex(key)] = Numbering(restarted=window != id_)
    for (sender, reference), first in entries["reference"].items():
        books.references[sender, reference] = (first.code, first.height, first.index)
    books.approved.update(digest for (digest,) in entries["approved"])
    books.barred.update(id_ for (id_,) in entries["barred"])
    books.voting_keys.update(key for (key,) in entries["validator-key"])
    for removals in entries["removals"].values():
        books.revoked.update(removals.validators)
    for (subject, topic, scope), stored in entries["claim"].items():
        books.claims[subject, topic, scope] = list(stored.claims)
    for (owner, series), window in entries["window"].items():
        books.windows[owner, series] = (window.start, window.sent)
    for (account, asset), freeze in entries["freeze"].items():
        books.orders[account, asset] = _freeze_orders_dict(freeze.orders)
    for (account, currency), entry in entries["frozen-coupons"].items():
        coupons = [Earned(coupon.key, coupon.amount, coupon.earned_by) for coupon in entry.coupons]
        books.earned[account, currency] = coupons
    for (kind, id_), freeze in entries["frozen"].items():
        target = (id_, "") if kind == "account" else ("", id_)
        books.full_freezes[target] = set(_freeze_orders_dict(freeze.orders))
    for (id_,), minter in entries["minter"].items():
        books.minters[id_] = dict(minter.limits)


def _securities(books: Books, entries: Entries) -> None:
    """Load each series' status, lock-ups, vault stock and supply, and the credit against it."""
    for (id_,) in entries["redeemed"]:
        books.securities[id_].redeemed = True
    for (id_,), halt in entries["halted"].items():
        books.securities[id_].halted = True
        books.securities[id_].redemptions_stopped = bool(halt.stops_redemptions)
    # The ledger's counts of holders are not loaded, because the audit counts them itself.
    for (owner, id_), locks in entries["locks"].items():
        books.securities[id_].holding_periods[owner] = dict(locks.lots)
    for (id_,), stock in entries["attestation"].items():
        security = books.securities[id_]
        security.vault, security.attested = stock.vault, stock.date
        security.metal = stock.fine_units
        security.bars, security.shortfall = stock.bars, stock.shortfall or 0
        security.withdrawn, security.counted_us = stock.redeemed or 0, stock.counted_us or 0
    books.bars.update((serial, series) for (serial,), series in entries["bar"].items())
    books.backs.update((asset, series) for (asset,), series in entries["backs"].items())
    books.discounts.update(
        {(account, asset): amount for (account, asset), amount in entries["discount"].items()}
    )
    for (id_,), collateral in entries["collateral"].items():
        books.collateral[id_] = (collateral.value_e4, collateral.haircut_e4)
    for (bank, currency), debt in entries["debt"].items():
        books.debts[bank, currency] = debt
    for (asset,), supply in entries["supply"].items():
        books.ever_issued[asset] = supply.issued
    for (account, asset), balance in entries["balance"].items():
        if balance.locked_cents:
            # ``rounding`` is what the ledger has added to reach whole cents, in 10^-18 cents.
            cents = balance.locked_cents - Fraction(balance.rounding, 10**18)
            books.cents[account, asset] = cents
            books.programme_cents += cents
    books.opening_cents = terms.cents_up(books.programme_cents)


def _coupons(books: Books, entries: Entries) -> None:
    """Load the coupons that are due or paid, and each account's holding on their record dates."""
    # First record, from the present balances, each unpaid coupon whose record date has passed.
    # Where the ledger saved a holding for that date, the third loop puts it in place.
    for (id_,), upcoming in entries["upcoming"].items():
        security = books.securities[id_]
        for number in range(upcoming.number, len(terms.periods(security.terms))):
            day = terms.record_day(security.terms, number, books.closed)
            if books.today is None or day >= books.today:
                break
            coupon_books.record(books, security, number, day, with_claims=False)
    for stored in entries["coupon"].values():
        paid = DueCoupon(stored.number, stored.record_date, {}, {}, SortedDict())
        coupon = books.securities[stored.series].coupons.setdefault(stored.number, paid)
        coupon.declared, coupon.last, coupon.is_over = True, stored.last, stored.paid_on is not None
    for (id_, coupon_number, account), recorded in entries["recorded"].items():
        if due := books.securities[id_].coupons.get(int(coupon_number)):
            note = entries["income"].get((id_, coupon_number, account))
            due.held[account], due.claims[account] = recorded.quantity, note.claims if note else 0
            due.orders[account] = _freeze_orders_dict(note.orders if note else ())
    for security in books.securities.values():
        security.coupons = dict(sorted(security.coupons.items()))
        for coupon in security.coupons.values():
            coupon.is_inherited = True


def _trades(books: Books, entries: Entries) -> None:
    """Load the open trades and the queued payments, in the order in which they were queued."""
    books.trade_ids.update(id_ for (id_,) in entries["dvp"])
    live = [stored for stored in entries["dvp"].values() if stored.status in LIVE]
    for stored in live:
        has_coupons = stored.settlement_date and stored.series in books.securities
        trade = Trade(
            id=stored.id,
            series=stored.series,
            proposer=stored.proposer,
            counterparty=stored.counterparty,
            delivery=_leg_of_lot(stored.delivery),
            payment=_leg_of_lot(stored.payment),
            deadline_us=stored.clock_us,
            due=stored.settlement_date or None,
            accepted=stored.status == "ACCEPTED",
            face=stored.delivery.amount,
            cum=_cum_coupon_of(books, stored) if has_coupons else None,
            accepted_on=stored.matched_on or books.today,
        )
        books.open_trade(trade)
    matched = (stored for stored in live if stored.arrival)
    for stored in sorted(matched, key=lambda stored: stored.arrival):
        books.match_trade(books.trades[stored.id], stored.arrival.time_us, stored.matched_on)
    for (id_,), stored in entries["market-claims"].items():
        books.trades[id_].claims = {claim.number: claim.amount for claim in stored.claims}
        books.claiming[id_] = books.trades[id_]
    books.payment_ids.update(id_ for (id_,) in entries["payment"])
    queued = (stored for stored in entries["payment"].values() if stored.status == "QUEUED")
    for stored in sorted(queued, key=lambda stored: stored.arrival):
        leg = _leg_of_lot(stored.lot)
        order = PaymentQueue(
            source=leg.source,
            target=leg.target,
            amount=leg.amount,
            deadline_us=stored.deadline_us,
            urgent=stored.urgent,
        )
        payment = QueuedPayment(stored.payer, order, stored.arrival.time_us, stored.clock_us)
        books.queue_payment(stored.id, payment)
    for key, count in entries["queue"].items():
        if key:  # the empty key holds the totals of all parties
            books.entered[key[0]] = count.entered
            books.count_waiting(key[0], count.waiting)


def _load_auctions(books: Books, entries: Entries) -> None:
    for stored in entries["auction"].values():
        security = books.securities[stored.series]
        ex_coupons, fixings = astuple(stored.basis) if stored.basis else (0, ())
        series = security.terms
        if series.terms and series.terms.fixings:
            series = replace(series, terms=replace(series.terms, fixings=fixings))
        closes_us = stored.closes_at_us
        books.auctions[stored.id] = Auction(
            security=security,
            target=stored.target,
            day=stored.date,
            due=stored.settlement_date,
            closes_us=None if closes_us is None else closes_us - (stored.stopped_us or 0),
            by_rate=stored.by_rate,
            pricer=terms.Pricer(
                series, stored.settlement_date, ex_coupons, exact=bool(stored.first_coupon)
            ),
            opened=series,
            cum=_cum_coupon_of(books, stored),
            status=stored.status.lower(),
            cutoff_e4=stored.cutoff_e4,
            amount=stored.amount,
            average_e4=stored.ncb_price_e4,
        )
    for (id_, dealer, reference), digest in entries["commitment"].items():
        books.auctions[id_].commitments[dealer, int(reference)] = bytes.fromhex(digest)
    for (id_, _), stored in entries["bid"].items():
        bid = Bid(
            auction=id_,
            reference=stored.reference,
            amount=stored.amount,
            cash_account=stored.cash_account,
            securities_account=stored.securities_account,
            price_e4=stored.price_e4,
            rate_e4=stored.rate_e4,
        )
        # A higher price is a better bid, and so is a lower rate.
        worth = stored.price_e4 if stored.rate_e4 is None else -stored.rate_e4
        entry = BookEntry(
            stored.number, stored.dealer, stored.investor, bid, worth, stored.allotted
        )
        books.auctions[id_].entries[stored.dealer, stored.reference] = entry


def _offers(books: Books, entries: Entries) -> None:
    for record in entries["offer"].values():
        opening = OfferOpen(
            id=record.id,
            amount=Money(record.series, record.size),
            price_e4=record.price_e4,
            settlement_date=record.settlement_date,
            buyback=record.buyback,
            exchanges=record.exchanges,
            minimum=record.minimum and Money(record.series, record.minimum),
            increment=record.increment and Money(record.series, record.increment),
            direct=record.direct,
        )
        books.offers[record.id] = Offer(
            terms=opening,
            security=books.securities[record.series],
            price=offers.clean_price(books, opening) + Fraction(*record.accrued_e4) / terms.PAR_E4,
            opened=books.securities[record.series].terms,
            cum=_cum_coupon_of(books, record),
            status=record.status,
            demand=record.demand,
            served=record.served,
            was_closed=record.status == "CLOSED",
            raised=set() if record.last_raised else None,
            whole=None if record.base is UNSET else record.base,
            is_closed_abroad=bool(record.foreign_ended),
        )
        if record.buyback:
            books.securities[record.series].buybacks.append(record.id)
    for (id_, account), placement in entries["placement"].items():
        offer, stored = books.offers[id_], entries["offer"][id_,]
        offer.orders[account] = Placed(*astuple(placement))
        books.offers_of[account].append(id_)
        if offer.raised is not None:
            # Scaling down an oversubscribed offer rounds some orders up. The ledger stores only the
            # rank of the last of them, but the audit needs their accounts.
            rank = stored.rank(account, placement.amount, offer.security.terms.denomination)
            if rank <= stored.last_raised:
                offer.raised.add(account)
