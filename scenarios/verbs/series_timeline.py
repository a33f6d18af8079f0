"""Applies the planned events of one series in order of time, for ``planned_terms``.

A *series* is one bond, bill or commodity token, and its *quote* is its price or yield as stated on
one day. An event is a workload's transaction, or a *verb* (a one-line action, such as ``fix``). The
ledger's ``CurrentPrices`` decides what it does to the terms and the quote, as it does for reports.
"""

from bisect import bisect_right, insort
from collections.abc import Iterable, Iterator
from contextlib import suppress
from fractions import Fraction
from operator import attrgetter
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.pricing import round_half_up
from nodes.ledger.instruments.quotes import PriceE4, PriceQuote, price_on
from nodes.ledger.issuance.offers import MAX_DEBT_PRICE_E4
from nodes.ledger.outcomes.current_prices import CurrentPrices, priced_name
from nodes.ledger.request_checks.access import access_row_for
from nodes.ledger.servicing.coupons import check_rate_fixing
from nodes.ledger.values.codes import Refused
from nodes.ledger.values.records import Series
from scenarios.values.units import is_price_change
from scenarios.verbs.planned_rates import Moment, PlannedRates
from scenarios.verbs.prices import in_e4, price_fixing, stated_price_e4
from scenarios.verbs.spec import Verb, VerbError
from scenarios.verbs.surroundings import PricingStep, Surroundings

_MOMENT: Final = attrgetter("moment")


class Event(NamedTuple):
    """A verb or a workload's transaction that may change the terms or the price of a series."""

    moment: Moment
    series: Series
    cause: Verb | PricingStep


class Standing(NamedTuple):
    """A series from a moment on."""

    moment: Moment
    series: Series | None = None
    """The series with its terms; None before its first event."""
    quote: PriceQuote | None = None
    """None until an event sets one, because the series of one commodity, which share a timeline,
    may start with different prices."""
    is_fixed: bool = False
    """Whether the verb ``fix`` has priced the series, which overrides the daily fixings."""
    has_fixing: bool = False
    """Whether any fixing has priced the series: that of a verb, a script or another workload."""


class SeriesTimeline:
    """The events of one price. Each is evaluated once, when a question first needs it; only an
    event that is added before an evaluated one makes the evaluation begin again."""

    def __init__(self, surroundings: Surroundings, rates: PlannedRates) -> None:
        self._surroundings: Final = surroundings
        self._rates: Final = rates
        self._events: list[Event] = []
        self._standings: Final[list[Standing]] = []
        """The result of each event that has been evaluated."""

    def add(self, event: Event) -> None:
        insort(self._events, event, key=_MOMENT)
        self.note_change(event.moment)

    def extend(self, events: Iterable[Event]) -> None:
        """Add many events, in any order."""
        self._events = sorted((*self._events, *events), key=_MOMENT)
        self._standings.clear()

    def note_change(self, moment: Moment) -> None:
        """Take account of a new price or rate at ``moment``, on which later events may depend."""
        if self._standings and self._standings[-1].moment > moment:
            self._standings.clear()

    def forget_drafts(self) -> None:
        self._events = [event for event in self._events if not event.moment.is_drafted]
        self._standings.clear()

    def at(self, moment: Moment) -> Standing:
        """The result of all events up to and including ``moment``."""
        count = bisect_right(self._events, moment, key=_MOMENT)
        while len(self._standings) < count:
            self._evaluate_next()
        return self._standings[count - 1] if count else Standing(moment)

    def _evaluate_next(self) -> None:
        moment, defined, cause = self._events[len(self._standings)]
        if not self._standings:
            self._prices = opening_prices(self._surroundings)
        before = self._standings[-1] if self._standings else Standing(moment)
        quote, is_fixed, has_fixing = before.quote, before.is_fixed, before.has_fixing
        prices, series = self._prices, self._prices.series[defined.id]
        prices.today = self._surroundings.date_at(moment.sent_us)
        current = quote or prices.opening_quote(series.id)
        if current and current.usd_price_e4 and (per_usd := self._rates.per_usd(moment)):
            prices.note(tx.FxFixing.of(prices.today, per_usd))
        bodies: list[tx.Body] = []
        if isinstance(cause, Verb):
            with suppress(VerbError):  # The error is reported when the verb is planned.
                bodies = list(self._bodies_of_verb(cause, series, moment))
                is_fixed = is_fixed or bool(cause.fix)
        elif cause.takes_current_price:
            bodies = list(self._opening_at_current_price(cause.body, series))
        elif not (is_fixed and cause.is_daily) and self._may_succeed(cause):
            bodies = [cause.body]
        for body in bodies:
            if prices.note(body) == priced_name(series):
                quote = prices.quote(series.id)
                has_fixing = has_fixing or isinstance(body, tx.PriceFixing)
        in_force = prices.series[series.id]
        self._standings.append(Standing(moment, in_force, quote, is_fixed, has_fixing))

    def _may_succeed(self, step: PricingStep) -> bool:
        """Whether the ledger can accept a transaction. A step that accepts any result may be
        wrong."""
        body, prices = step.body, self._prices
        if isinstance(body, tx.PriceFixing):
            return self._surroundings.takes_fixing(step.at_us, step.sender, body.date)
        role = self._surroundings.genesis.roles.get(step.sender)
        if role and access_row_for(tx.TYPES[type(body)], role) is None:
            return False
        if isinstance(body, tx.RateFixing):
            series = prices.series.get(body.series)
            try:
                check_rate_fixing(series, body, prices.closed, lambda: prices.today)
            except Refused:
                return False
        return True

    def _opening_at_current_price(self, opening: tx.Body, series: Series) -> Iterator[tx.Body]:
        """Yield an offer's opening with the current price, unless the series has none."""
        assert isinstance(opening, tx.OfferOpen)
        if quote := self._prices.quote(series.id):
            price_e4 = price_on(series, quote, opening.settlement_date, self._prices.closed)
            yield replace(opening, price_e4=offer_price_e4(series, price_e4))

    def _bodies_of_verb(self, verb: Verb, series: Series, moment: Moment) -> Iterator[tx.Body]:
        """Yield transactions that change a series as a ``fix`` or an ``issue`` does."""
        day = self._prices.today
        if verb.fix or series.metal:
            current = self._prices.quote(series.id)
            yield stated_fixing(self._surroundings, self._rates, verb, series, moment, current)
        elif verb.rate is not None:
            rate_e4 = in_e4(verb.rate, "rate", -100, 100)
            yield tx.AuctionOpen(id="", series=series.id, target=1, settlement_days=0)
            yield tx.AuctionClose(auction="", cutoff_e4=rate_e4, amount=1)
        elif verb.price is not None:
            current_e4 = self._prices.price_e4(series.id) if is_price_change(verb.price) else None
            price_e4, face = stated_price_e4(verb.price, series, current_e4), tx.Money(series.id, 1)
            yield tx.OfferOpen(id="", amount=face, price_e4=price_e4, settlement_date=day)
            yield tx.OfferSettle(offer="")


def offer_price_e4(series: Series, price_e4: PriceE4) -> int:
    """The nearest price that an offer can state. An extreme yield can give one out of range."""
    rounded_e4 = max(1, round_half_up(Fraction(price_e4)))
    return rounded_e4 if series.metal else min(rounded_e4, MAX_DEBT_PRICE_E4)


def stated_fixing(
    surroundings: Surroundings,
    rates: PlannedRates,
    verb: Verb,
    series: Series,
    moment: Moment,
    current: PriceQuote | None,
) -> tx.PriceFixing:
    """The fixing of the price that a verb states, when the series' quote is ``current``."""
    day, may_be_in_dollars = surroundings.date_at(moment.sent_us), isinstance(verb.price, str)
    per_usd = rates.per_usd(moment) if series.metal and may_be_in_dollars else None
    fixing = price_fixing(verb, series, day, surroundings.days.closed, current, per_usd)
    if surroundings.genesis.rules.market_prices:
        return fixing
    return replace(fixing, usd_price_e4=UNSET)  # Older rules know only the home price.


def opening_prices(surroundings: Surroundings) -> CurrentPrices:
    """The terms and prices before the plan's first transaction, of all series that it defines."""
    prices = CurrentPrices(surroundings.genesis, surroundings.prices)
    prices.closed = surroundings.days.closed
    prices.series.update((series.id, series) for series in surroundings.series)
    return prices
