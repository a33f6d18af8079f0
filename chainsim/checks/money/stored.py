"""Compares a ledger's final state with the audit's independent model of it (the *books*).

This part of the check ``registers`` finds facts that the ledger failed to record, even if no later
transaction depended on them. The state is a mapping of *entries*, whose keys begin with their kind,
as in ``("account", "bank-a/cash")``.

The two sides store data differently, so both are reduced to comparable *facts*. ``FACTS`` does so
for the ledger's entries. The ``_expected_…`` functions yield (key, fact) from the books. A falsy
fact means that the entry must not exist; hence expressions such as ``issued and (issued, ...)``.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from itertools import chain
from operator import attrgetter
from typing import Any, Final

from msgspec import UNSET
from msgspec.structs import astuple

from chainsim.checks.money import terms
from chainsim.checks.money.books import FOREIGN, Books
from chainsim.checks.money.entries import Auction, Security
from chainsim.checks.money.programme_cap import miscount_problems
from chainsim.checks.money.rates import full_rate_e4
from nodes.ledger.values.contract_records import serial_key
from nodes.ledger.values.records import Stopped

type Key = tuple[str, ...]

_PRESENCE: Final = (
    "barred",
    "bid-reference",
    "commitment",
    "lei",
    "numbers",
    "old-key",
    "paused",
    "redeemed",
    "regulations",
    "title",
    "validator-key",
    "approved",
)
"""The kinds of entry of which only the existence is compared."""
_BID_FIELDS: Final = (
    "reference",
    "amount",
    "price_e4",
    "rate_e4",
    "cash_account",
    "securities_account",
)
FACTS: Final[dict[str, Callable[[Any], object]]] = {
    **dict.fromkeys(_PRESENCE, lambda value: True),
    **dict.fromkeys(
        ("account", "backs", "bar", "discount", "isin", "key", "party", "rules-version", "series"),
        lambda value: value,
    ),
    "asset": attrgetter("value"),
    "attestation": lambda stock: (
        (stock.vault, stock.date, stock.fine_units),
        (stock.shortfall or 0, stock.redeemed or 0, stock.counted_us or 0),
    ),
    "auction": lambda auction: (
        auction.status.lower(),
        auction.bids,
        auction.cutoff_e4,
        auction.amount,
    ),
    "bid": attrgetter("dealer", "investor", "allotted", *_BID_FIELDS),
    "claim": lambda entry: list(entry.claims),
    "collateral": astuple,
    "configuration": lambda config: {seat.id: seat.public_key.hex() for seat in config.members},
    "coupon": lambda coupon: (coupon.last, coupon.paid_on is not None),
    "day": attrgetter("date"),
    "debt": int,
    "debt-price": astuple,
    "declared": lambda declared: declared,
    "dvp": lambda trade: (
        (trade.status, trade.clock_us, trade.delivery.amount, trade.payment.amount)
        if trade.status in ("PROPOSED", "ACCEPTED", "MATCHED")
        else "ended"
    ),
    "freeze": lambda freeze: [((order.by, order.order), order.amount) for order in freeze.orders],
    "frozen": lambda freeze: sorted((order.by, order.order) for order in freeze.orders),
    "frozen-coupons": lambda entry: [(it.key, it.amount, it.earned_by) for it in entry.coupons],
    "fx": lambda fix: full_rate_e4(fix.rate_e4, fix.exact_rate),
    "day-opened": int,
    "hold": lambda held: held,
    "holidays": attrgetter("dates"),
    "live-offer": str,
    "locks": lambda locks: dict(locks.lots),
    "market-claims": lambda entry: {claim.number: claim.amount for claim in entry.claims},
    "minter": lambda minter: dict(minter.limits),
    "non-competitive": int,
    "offer": lambda offer: (
        offer.status,
        offer.demand,
        offer.served,
        _offer_limit_base(offer),
        bool(offer.foreign_ended),
    ),
    "placement": astuple,
    "halted": lambda halt: "with redemptions" if halt.stops_redemptions else "trading",
    "payable": astuple,
    "payment": lambda payment: (
        (payment.status, payment.clock_us, bool(payment.urgent))
        if payment.status == "QUEUED"
        else "ended"
    ),
    "queue": attrgetter("entered", "waiting"),
    "queue-share": int,
    "price": attrgetter("price_e4"),
    "reference": attrgetter("code", "height", "index"),
    "stopped": lambda stopped: None if stopped == Stopped() else stopped,
    "supply": lambda supply: (
        (supply.issued, supply.issued - supply.redeemed) if supply.issued else None
    ),
    "tally": astuple,
    "upcoming": attrgetter("record_date"),
    "window": attrgetter("start", "sent"),
}
"""For each kind of entry, a function that extracts the compared facts from the stored value."""

EXEMPT: Final = {
    "balance": "The check conservation compares each partition with the postings.",
    "contract-row": "Only its contract knows its meaning; the check contracts executes that again.",
    "owed": "A contract's debt moves nothing; the table of settlements follows its receipts.",
    "serial": "It only numbers holds and debts.",
    "programme": "Older rules round it in their own way, so its check allows them a tolerance.",
    "recorded": "The ledger chooses when to save a holding; entitlements judges what it pays.",
    "income": "It is saved with a recorded holding; entitlements judges what it pays.",
    "removals": "The check authority judges each removal, and each block that omits one.",
    "committee": "It only serves to verify evidence, which the consensus protocol defines.",
    "flagged": "It only refuses repeated evidence; authority judges whom a receipt flags.",
}
"""The kinds of entry that are not compared here, each with the reason. ``conservation``,
``entitlements`` and ``authority`` are the names of other checks."""


def _offer_limit_base(offer: Any) -> int | None:
    """The total against which a closed offer measures percentage limits on holders; else None."""
    return offer.base if offer.status == "CLOSED" and offer.base is not UNSET else None


def state_differences(books: Books, entries: Mapping[Key, Any]) -> Iterator[str]:
    """Describe each entry of a ledger's stored state that differs from the audit's ``books``."""
    stored = {key: FACTS[key[0]](value) for key, value in entries.items() if key[0] in FACTS}
    for key in [key for key in stored if key[0] == "asset"]:
        stored[key] = stored[key], entries[key].currency or books.genesis.currency
    # The expected facts are streamed, to save memory. At first every stored key is presumed
    # ``wrong``, with None as its expected fact. A matching fact then removes the key.
    wrong: dict[Key, object] = dict.fromkeys(stored)
    for key, fact in chain(
        _expected_parties(books), _expected_securities(books, entries), _expected_market(books)
    ):
        if fact:
            if stored.get(key) == fact:
                wrong.pop(key, None)
            else:
                wrong[key] = fact
    for key in sorted(key for key, fact in wrong.items() if stored.get(key) != fact):
        actual, expected = (
            stored.get(key, "nothing"),
            "nothing" if wrong[key] is None else wrong[key],
        )
        raw = "" if key[0] in _PRESENCE else " (raw records: amounts are in minor units)"
        yield f"stores {actual} as {' '.join(key)}, but the chain gives {expected}{raw}"
    counted = entries[("programme",)].locked_cents if ("programme",) in entries else 0
    yield from miscount_problems(books, counted)


def _expected_parties(books: Books) -> Iterator[tuple[Key, object]]:
    for party in books.parties.values():
        yield ("party", party.id), party
        yield ("key", party.public_key.hex()), party.id
    yield from ((("account", id_), account) for id_, account in books.accounts.items())
    yield from ((("reference", *key), first) for key, first in books.references.items())
    yield from ((("lei", lei), True) for lei in books.leis if lei)
    yield from ((("barred", id_), True) for id_ in books.barred)
    yield from ((("numbers", id_), numbers.restarted) for id_, numbers in books.numbering.items())
    yield from ((("old-key", id_, key.hex()), True) for id_, key in books.old_numbering)
    yield from ((("approved", digest), True) for digest in books.approved)
    yield from ((("validator-key", key), True) for key in books.voting_keys)
    yield from ((("claim", *key), claims) for key, claims in books.claims.items())
    yield from ((("window", *key), window) for key, window in books.windows.items())
    yield from ((("freeze", *key), list(orders.items())) for key, orders in books.orders.items())
    for key, coupons in books.earned.items():
        yield ("frozen-coupons", *key), [astuple(earned) for earned in coupons if earned.amount]
    for (id_, owner), orders in books.full_freezes.items():
        yield ("frozen", "account" if id_ else "party", id_ or owner), sorted(orders)


def _expected_securities(books: Books, entries: Mapping[Key, Any]) -> Iterator[tuple[Key, object]]:
    for id_, security in books.securities.items():
        yield ("series", id_), security.terms
        yield ("isin", security.terms.isin), security.terms.isin and id_
        # The next coupon's number is taken on trust, since a wrong one would show in the payments.
        if coupon := entries.get(("upcoming", id_)):
            yield ("upcoming", id_), terms.record_day(security.terms, coupon.number, books.closed)
        for number, due in security.coupons.items():
            yield ("coupon", id_, str(number)), due.declared and (due.last, due.is_over)
        yield ("redeemed", id_), security.redeemed
        yield from _expected_payments(books, security)
        if census := security.census:
            yield ("tally", id_), (census.home, census.abroad, census.investors)
        for owner, periods in security.holding_periods.items():
            yield ("locks", owner, id_), periods
        reported = (security.shortfall, security.withdrawn, security.counted_us)
        yield (
            ("attestation", id_),
            security.vault and ((security.vault, security.attested, security.metal), reported),
        )
        if security.halted:
            yield ("halted", id_), "with redemptions" if security.redemptions_stopped else "trading"
    for asset, issued in books.ever_issued.items():
        yield ("supply", asset), issued and (issued, books.supply[asset])
    for id_, value in books.asset_values.items():
        yield ("asset", id_), (value, books.asset_currencies[id_])
    yield from ((("backs", asset), id_) for asset, id_ in books.backs.items())
    yield from ((("discount", *key), amount) for key, amount in books.discounts.items())
    yield from ((("collateral", id_), rates) for id_, rates in books.collateral.items())
    yield from ((("debt", *key), debt) for key, debt in books.debts.items())
    yield from ((("title", title), True) for title in books.titles)
    yield from ((("bar", serial), series) for serial, series in books.bars.items())


def _expected_payments(books: Books, security: Security) -> Iterator[tuple[Key, object]]:
    """The payments that a series' contract has declared, and how far they are paid."""
    id_, unpaid = security.terms.id, tuple(security.unpaid)
    for number, declared in security.declared.items():
        yield ("declared", id_, serial_key(number)), declared
    income = security.incomes.get(unpaid[0].coupon_number) if unpaid else None
    running = income or books.redeeming.get(id_)
    count = len(security.declared)
    yield ("payable", id_), count and (count, unpaid, running.last if running else "")


def _expected_market(books: Books) -> Iterator[tuple[Key, object]]:
    yield from ((("day-opened", str(day)), at_us) for day, at_us in books.day_openings.items())
    for holding, holds in books.holds.items():
        yield from ((("hold", *holding, serial_key(n)), held) for n, held in holds.items())
    yield ("day",), books.today
    yield ("configuration",), books.members
    yield ("holidays",), tuple(sorted(books.closed.holidays.difference(books.genesis.holidays)))
    yield ("rules-version",), books.rules.version_in_state and books.rules_version
    yield ("paused",), books.paused_since_us is not None
    stopped = Stopped(books.paused_total_us, books.paused_since_us)
    if books.policies.deadlines_while_paused == "stop" and stopped != Stopped():
        yield ("stopped",), stopped
    yield ("regulations",), books.regulated
    for (metal, day), value in books.fixings.items():
        key = ("price", metal) if metal else ("fx",)
        if metal.startswith(FOREIGN):
            key = ("fx", metal.removeprefix(FOREIGN))
        yield (*key, day.isoformat()), value
        if books.latest_fixing[metal] == day:
            yield key, value
    yield from ((("debt-price", id_), fixing) for id_, fixing in books.debt_fixings.items())
    yield from ((("dvp", id_), "ended") for id_ in books.trade_ids.difference(books.trades))
    for id_, trade in books.trades.items():
        unreserved = "MATCHED" if id_ in books.matched else "PROPOSED"
        status = "ACCEPTED" if trade.accepted else unreserved
        yield ("dvp", id_), (status, trade.deadline_us, *(leg.amount.amount for leg in trade.legs))
        yield ("market-claims", id_), trade.claims
    yield from ((("minter", id_), limits) for id_, limits in books.minters.items())
    for id_, offer in books.offers.items():
        base = offer.whole if offer.status == "CLOSED" else None
        yield (
            ("offer", id_),
            (offer.status, offer.demand, offer.served, base, offer.is_closed_abroad),
        )
        yield ("live-offer", id_), offer.status != "SETTLED" and offer.security.terms.id
        yield from ((("placement", id_, at), astuple(order)) for at, order in offer.orders.items())
    for id_ in books.payment_ids:
        if payment := books.payments.get(id_):
            yield ("payment", id_), ("QUEUED", payment.deadline_us, bool(payment.order.urgent))
        else:
            yield ("payment", id_), "ended"
    for id_, entered in books.entered.items():
        yield ("queue", id_), (entered, books.waiting[id_])
    yield ("queue",), books.entered and (books.entered.total(), books.waiting.total())
    if books.rules.queue_shares:
        yield from ((("queue-share", id_), share) for id_, share in books.customers_waiting.items())
    for id_, auction in books.auctions.items():
        yield (
            ("auction", id_),
            (auction.status, len(auction.entries), auction.cutoff_e4, auction.amount),
        )
        for kind, bids in (("bid-reference", auction.entries), ("commitment", auction.commitments)):
            yield from (((kind, id_, dealer, str(number)), True) for dealer, number in bids)
        yield from _expected_bids(id_, auction)


def _expected_bids(id_: str, auction: Auction) -> Iterator[tuple[Key, object]]:
    entries = auction.entries.values()
    for entry in entries:
        signed = attrgetter(*_BID_FIELDS)(entry.bid)
        facts = (entry.dealer, entry.investor, entry.allotted, *signed)
        yield ("bid", id_, f"{entry.number:06d}"), facts
    # A bid without ``worth`` names no price, and so is non-competitive.
    investors = Counter(entry.investor for entry in entries if entry.worth is None)
    for investor, count in investors.items():
        yield ("non-competitive", id_, investor), count
