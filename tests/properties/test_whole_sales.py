"""Drawn auctions and offers count against the cap, and lapse under ``max_abroad``, as plain
calculations in fractions say. The money checks raise no alarm."""

from collections import Counter, defaultdict
from fractions import Fraction
from math import ceil

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.cases import sized
from tests.reach import must_reach, reached
from tests.unit.ledger.sales import ABROAD, LOT, RATE_E4, Purchases, SalesDesk

pytestmark = pytest.mark.slow

DEALERS = ("dealer-1", "dealer-2")
BUYERS = ("ali", *DEALERS, "exchange-a", "sara")
LOTS = st.integers(1, 9)
BIDS = st.lists(st.tuples(st.sampled_from(DEALERS), LOTS), min_size=1, max_size=5)
ORDERS = st.dictionaries(st.sampled_from(BUYERS), LOTS, min_size=1).map(lambda d: sorted(d.items()))
PAGES = st.sampled_from((None, 1, 2))
# Most draws repeat a rate that gives thirds of a cent, so that totals are often whole.
RATES_E4 = st.sampled_from((RATE_E4, RATE_E4, 2_100_000)) | st.integers(10_000, 300_000_000)


class ExactValues:
    """Each owner's lots, and their value in US cents at the rates of their issues."""

    def __init__(self) -> None:
        self.lots = Counter[str]()
        self.cents = defaultdict[str, Fraction](Fraction)

    def issue(self, purchases: Purchases, rate_e4: int) -> None:
        for owner, lots in purchases:
            self.add(owner, lots, Fraction(lots * LOT * 10_000, rate_e4))

    def add(self, owner: str, lots: int, cents: Fraction) -> None:
        self.lots[owner] += lots
        self.cents[owner] += cents

    def take(self, owner: str, lots: int) -> Fraction:
        cents = self.cents[owner] * lots / self.lots[owner]
        self.add(owner, -lots, -cents)
        return cents


@must_reach(whole=1, freed=2)
@settings(max_examples=sized(20, 500))
@given(ORDERS, st.data())
def test_the_use_of_the_cap_is_the_exact_value_rounded_up_once(opening, data) -> None:
    desk, exact = SalesDesk(opening), ExactValues()
    exact.issue(opening, RATE_E4)
    for _ in range(6):
        holders = sorted(+exact.lots)
        kinds = ("transfer", "buy-back", "auction", "offer") if holders else ("auction", "offer")
        kind = data.draw(st.sampled_from(kinds))
        if kind == "auction":
            bids, rate_e4 = data.draw(BIDS), data.draw(RATES_E4)
            assert desk.auction(bids, rate_e4=rate_e4).code == "OK"
            exact.issue(bids, rate_e4)
        elif kind == "offer":
            orders, rate_e4 = data.draw(ORDERS), data.draw(RATES_E4)
            desk.settle_offer(desk.close_offer(orders, rate_e4), data.draw(PAGES))
            exact.issue(orders, rate_e4)
        else:
            seller = data.draw(st.sampled_from(holders))
            lots = data.draw(st.integers(1, exact.lots[seller]))
            cents = exact.take(seller, lots)
            if kind == "buy-back":
                desk.settle_offer(desk.close_offer([(seller, lots)], buyback=True))
                reached("freed")
            else:
                buyer = data.draw(st.sampled_from([id_ for id_ in BUYERS if id_ != seller]))
                desk.transfer(seller, buyer, lots)
                exact.add(buyer, lots, cents)
        total = sum(exact.cents.values())
        assert desk.used_cents == ceil(total)
        if total and total == ceil(total):
            reached("whole")
    assert desk.violations() == {}


def expected_lots(opening: Purchases, ranked: Purchases, failing: set[str], limit: Fraction):
    """Each owner's lots after a sale, by the rule as the manual states it."""

    def abroad(purchases: Purchases) -> int:
        return sum(lots for owner, lots in purchases if owner in ABROAD)

    def total(purchases: Purchases) -> int:
        return sum(lots for _, lots in purchases)

    kept = [*opening, *(it for it in ranked if it[0] not in ABROAD and it[0] not in failing)]
    foreign: list[tuple[str, int]] = []
    for purchase in ranked:
        fits = abroad([*opening, *foreign, purchase]) <= limit * total([*opening, *ranked])
        if purchase[0] in ABROAD and purchase[0] not in failing and fits:
            foreign.append(purchase)
    while foreign and abroad(kept + foreign) > limit * total(kept + foreign):
        foreign.pop()
        reached("lapsed")
    if foreign:
        reached("settled")
    lots = Counter[str]()
    for owner, bought in kept + foreign:
        lots[owner] += bought
    return lots


@must_reach(lapsed=2, settled=2)
@settings(max_examples=sized(60, 2_000))
@given(
    opening=st.just(()) | ORDERS,
    sale=st.tuples(st.just("auction"), BIDS) | st.tuples(st.just("offer"), ORDERS),
    failing=st.sets(st.sampled_from(("dealer-1", "exchange-a", "sara", "ali"))),
    percent=st.sampled_from((50, 30, 60, 75, 0, 100)),
    page=PAGES,
)
def test_foreign_allotments_lapse_until_what_settles_is_within_the_limit(
    opening, sale, failing, percent, page
) -> None:
    desk = SalesDesk(opening, max_abroad_e4=percent * 10_000)
    kind, ranked = sale
    if kind == "auction":
        assert desk.auction(ranked, sorted(failing)).code == "OK"
    else:
        offer = desk.close_offer(ranked)
        desk.freeze(sorted(failing))
        desk.settle_offer(offer, page)
    expected = expected_lots(opening, ranked, failing, Fraction(percent, 100))
    assert Counter({owner: desk.lots(owner) for owner in BUYERS}) == expected
    assert desk.violations() == {}
