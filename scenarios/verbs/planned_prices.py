"""Predicts, while a scenario is planned, which price each token will have at a given time.

``CurrentPrices`` decides what a price is after a sequence of transactions. This module builds that
sequence from the plan: from *workloads* (generators of transactions, such as scripts or auctions)
and from *verbs* (one-line actions such as ``fix`` or ``issue``). It assumes that they succeed,
unless the scenario expects a refusal.

A *series* is one bond, bill or commodity token, and a *quote* is its price or yield as stated on
one day. Before version 13 of the ledger's rules, plans used only the series' own price and the
fixings of commodities. Stored runs must keep those prices, so ``fixings`` still predicts them.
"""

import datetime
from bisect import bisect_right, insort
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from fractions import Fraction
from operator import attrgetter, itemgetter
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.pricing import round_half_up
from nodes.ledger.instruments.quotes import PriceE4, PriceQuote, price_on
from nodes.ledger.issuance.offers import MAX_DEBT_PRICE_E4
from nodes.ledger.outcomes.current_prices import CurrentPrices, priced_name
from nodes.ledger.values.codes import OK
from nodes.ledger.values.records import Series
from scenarios.values.units import is_price_change
from scenarios.verbs.fixings import Fixings
from scenarios.verbs.names import Names
from scenarios.verbs.parts import authority
from scenarios.verbs.planned_rates import Moment, PlannedRates
from scenarios.verbs.prices import (
    commodity_fixing,
    in_e4,
    price_fixing,
    stated_price_e4,
    stated_rate_e4,
)
from scenarios.verbs.spec import ANY_CODE, Verb, VerbError
from scenarios.verbs.surroundings import PricingStep, Surroundings


class _Event(NamedTuple):
    """A verb or a workload's transaction that may change the price of a series."""

    moment: Moment
    series: Series
    cause: Verb | PricingStep


class _Standing(NamedTuple):
    """A series' quote from a moment on."""

    moment: Moment
    quote: PriceQuote | None
    is_fixed: bool
    """Whether the verb ``fix`` has priced the series, which overrides the daily fixings."""


class _Timeline:
    """The events of one price, which are evaluated only as far as a question needs."""

    def __init__(self, surroundings: Surroundings, rates: PlannedRates) -> None:
        self._surroundings: Final = surroundings
        self._rates: Final = rates
        self._events: list[_Event] = []
        self._standings: list[_Standing] = []
        """The result of each event that has been evaluated. Its quote is None until an event sets
        one, because the series of one commodity may start with different prices."""

    def add(self, event: _Event) -> None:
        insort(self._events, event, key=attrgetter("moment"))
        self.note_change(event.moment)

    def note_change(self, moment: Moment) -> None:
        """Take account of a new price or rate at ``moment``, on which later events may depend."""
        if self._standings and self._standings[-1].moment > moment:
            self._standings.clear()

    def forget_foreseen(self) -> None:
        self._events = [event for event in self._events if not event.moment.is_foreseen]
        self._standings.clear()

    def at(self, moment: Moment) -> _Standing:
        """The result of all events up to and including ``moment``."""
        count = bisect_right(self._events, moment, key=itemgetter(0))
        while len(self._standings) < count:
            self._evaluate_next()
        return self._standings[count - 1] if count else _Standing(moment, None, is_fixed=False)

    def _evaluate_next(self) -> None:
        moment, series, cause = self._events[len(self._standings)]
        if self._standings:
            _, quote, is_fixed = self._standings[-1]
        else:
            quote, is_fixed, self._prices = None, False, _opening_prices(self._surroundings)
        self._prices.today = self._surroundings.date_at(moment.sent_us)
        current = quote or self._prices.opening_quote(series.id)
        if current and current.usd_price_e4 and (rate_e4 := self._rates.per_usd_e4(moment)):
            self._prices.note(tx.FxFixing(date=self._prices.today, rate_e4=rate_e4))
        bodies: list[tx.Body] = []
        if isinstance(cause, Verb):
            with suppress(VerbError):  # The error is reported when the verb is planned.
                bodies = list(self._pricing_bodies(cause, series, moment))
                is_fixed = is_fixed or bool(cause.fix)
        elif cause.takes_current_price:
            bodies = list(self._opening_at_current_price(cause.body, series))
        elif not (is_fixed and cause.is_daily):
            bodies = [cause.body]
        for body in bodies:
            if self._prices.note(body) == priced_name(series):
                quote = self._prices.quote(series.id)
        self._standings.append(_Standing(moment, quote, is_fixed))

    def _opening_at_current_price(self, opening: tx.Body, series: Series) -> Iterator[tx.Body]:
        """Yield an offer's opening with the current price, unless the series has none."""
        assert isinstance(opening, tx.OfferOpen)
        if quote := self._prices.quote(series.id):
            price_e4 = price_on(series, quote, opening.settlement_date, self._prices.closed)
            yield replace(opening, price_e4=offer_price_e4(series, price_e4))

    def _pricing_bodies(self, verb: Verb, series: Series, moment: Moment) -> Iterator[tx.Body]:
        """Yield transactions that change a price as a ``fix`` or an ``issue`` does."""
        day = self._prices.today
        if verb.fix or series.metal:
            current = self._prices.quote(series.id)
            yield _fixing(self._surroundings, self._rates, verb, series, moment, current)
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


def _fixing(
    surroundings: Surroundings,
    rates: PlannedRates,
    verb: Verb,
    series: Series,
    moment: Moment,
    current: PriceQuote | None,
) -> tx.PriceFixing:
    """The fixing of the price that a verb states, when the series' quote is ``current``."""
    day, may_be_in_dollars = surroundings.date_at(moment.sent_us), isinstance(verb.price, str)
    rate_e4 = rates.per_usd_e4(moment) if series.metal and may_be_in_dollars else None
    fixing = price_fixing(verb, series, day, surroundings.days.closed, current, rate_e4)
    if surroundings.genesis.rules.market_prices:
        return fixing
    return replace(fixing, usd_price_e4=UNSET)  # Older rules know only the home price.


def _opening_prices(surroundings: Surroundings) -> CurrentPrices:
    prices = CurrentPrices(surroundings.genesis, surroundings.prices)
    prices.closed = surroundings.days.closed
    prices.series.update((series.id, series) for series in surroundings.series)
    return prices


class PlannedPrices:
    """The prices that follow from the workloads, and from the verbs that are known so far."""

    def __init__(self, surroundings: Surroundings, names: Names) -> None:
        self._surroundings: Final = surroundings
        self._names: Final = names
        self.fixings: Final = Fixings(surroundings, names)
        """The prices under rules before version 13."""
        self._opening: Final = _opening_prices(surroundings)
        self._rates: Final = PlannedRates(surroundings)
        self._timelines: Final = defaultdict[str, _Timeline](
            lambda: _Timeline(surroundings, self._rates)
        )
        """The events of each price, by ``priced_name``."""
        self._with_workloads: Final[set[str]] = set()
        """The timelines that have the workloads' events, which are costly to collect."""
        self._prices_e4: Final[dict[tuple[str, PriceQuote, datetime.date], PriceE4]] = {}

    def note(self, verb: Verb, at_us: int, *, is_foreseen: bool = False) -> None:
        """Take account of a verb that begins at ``at_us``. Raises ``VerbError``."""
        is_quoted = (verb.price, verb.yield_, verb.rate, verb.per_usd) != (None,) * 4
        if not (is_quoted and (verb.fix or verb.issue) and self._surroundings.days.has_days):
            return
        names = self._names
        if verb.fix and names.roles.get(authority(names, verb)) != "sbp":
            return  # The ledger takes fixings only from the central bank.
        series = names.series.get(verb.fix or names.money(verb.subject, "issue").asset)
        # An issue fixes a commodity's price first, so that price stands even if the issue fails.
        is_minted = verb.issue and series and series.metal
        if verb.expect_code not in (None, "", OK, ANY_CODE) and not is_minted:
            return
        moment = self._moment_of_verb(at_us)._replace(is_foreseen=is_foreseen)
        if series is not None:
            self._timelines[priced_name(series)].add(_Event(moment, series, verb))
        elif verb.fix == self._surroundings.genesis.currency and verb.per_usd:
            self._rates.note(moment, stated_rate_e4(verb.per_usd))
            for timeline in self._timelines.values():
                timeline.note_change(moment)

    def fixing(self, verb: Verb, series: Series, at_us: int) -> tx.PriceFixing:
        """The fixing of the price that a verb which begins at ``at_us`` states. Raises
        ``VerbError``."""
        moment = self._moment_of_verb(at_us)
        current = None
        if is_price_change(verb.price):
            if series.metal:
                self.require_rate(series, at_us)
            current = self._quote(series, moment)
        return _fixing(self._surroundings, self._rates, verb, series, moment, current)

    def require_rate(self, series: Series, at_us: int) -> None:
        """Raise ``VerbError`` if a verb that begins at ``at_us`` finds a commodity only with its
        opening price in US dollars, and no rate to convert that."""
        if self._opening.opening_quote(series.id) and not self.repeated_by_verb(series, at_us):
            home = self._surroundings.genesis.currency
            problem = f"{series.id} is priced in USD, but {home} has no rate against USD yet"
            raise VerbError("price", f"{problem}; first fix its `per_usd`")

    def repeated_by_verb(self, series: Series, at_us: int) -> tx.PriceFixing | None:
        """The fixing with which a verb that begins at ``at_us`` would repeat a commodity's current
        price; None if the commodity has none."""
        return self._repeated_fixing(series, self._moment_of_verb(at_us))

    def repeated_at(self, series: Series, at_us: int) -> tx.PriceFixing | None:
        """The same for a workload's transaction, which doesn't wait for the day's fixings."""
        return self._repeated_fixing(series, Moment(at_us, at_us))

    def _repeated_fixing(self, series: Series, moment: Moment) -> tx.PriceFixing | None:
        quote, day = self._quote(series, moment), self._surroundings.date_at(moment.sent_us)
        return commodity_fixing(series, day, quote) if quote else None

    def foresee(self, workloads: Iterable[Iterable[Verb]]) -> None:
        """Take account of the verbs of ``workloads``, in place of those of an earlier call.

        Workloads are planned one after another, but run at the same time. So before a workload is
        planned, the caller passes those that follow it, whose prices it may need.
        """
        workloads = list(workloads)
        self.fixings.foresee(workloads)
        self._rates.forget_foreseen()
        for timeline in self._timelines.values():
            timeline.forget_foreseen()
        references = set()
        for verbs in workloads:
            at_us = self._surroundings.ready_us(0)
            for verb in verbs:
                if verb.at is not None:  # A verb without a time follows the one above it.
                    at_us = verb.at
                # A verb that repeats a reference sends nothing.
                if not verb.reference or (verb.by, verb.reference) not in references:
                    references.add((verb.by, verb.reference))
                    with suppress(VerbError):  # reported when the verb is planned
                        self.note(verb, at_us, is_foreseen=True)
                at_us = max(at_us, self._surroundings.settlement_us(verb.settle_at, at_us))

    def for_verb(self, series: Series, at_us: int, day: datetime.date) -> PriceE4 | None:
        """The price that a verb which begins at ``at_us`` finds for delivery on ``day``; None for a
        commodity that has no price."""
        return self._price_e4(series, self._moment_of_verb(at_us), day)

    def at(self, series: Series, at_us: int, day: datetime.date) -> PriceE4 | None:
        """The same for a workload's transaction, which doesn't wait for the day's fixings."""
        return self._price_e4(series, Moment(at_us, at_us), day)

    def is_fixed(self, series: Series, at_us: int) -> bool:
        """Whether the verb ``fix`` has priced a series by a time."""
        timeline = self._timelines.get(priced_name(series))
        return timeline is not None and timeline.at(Moment(at_us, at_us)).is_fixed

    def follows_market(self, series: Series, at_us: int) -> bool:
        """Whether a series has its current price at a time, and not that of the older rules."""
        return self._surroundings.genesis.rules.market_prices or self.is_fixed(series, at_us)

    def _moment_of_verb(self, at_us: int) -> Moment:
        return Moment(self._surroundings.after_fixings_us(at_us), at_us)

    def _quote(self, series: Series, moment: Moment) -> PriceQuote | None:
        """A series' quote at ``moment``, at the exchange rate of that moment."""
        if not self.follows_market(series, moment.sent_us):
            price_e4 = self.fixings.usual_e4(series, moment.due_us)
            day = self._surroundings.date_at(moment.sent_us)
            return None if price_e4 is None else PriceQuote(day, price_e4)
        quote = self._timeline(series).at(moment).quote or self._opening.opening_quote(series.id)
        if quote and quote.usd_price_e4:
            return quote.at_rate(self._rates.per_usd_e4(moment))
        return quote

    def _price_e4(self, series: Series, moment: Moment, day: datetime.date) -> PriceE4 | None:
        if not self.follows_market(series, moment.sent_us):
            return self.fixings.usual_e4(series, moment.due_us)
        quote = self._quote(series, moment)
        if quote is None:
            return None
        key = series.id, quote, day
        if key not in self._prices_e4:
            self._prices_e4[key] = price_on(series, quote, day, self._opening.closed)
        return self._prices_e4[key]

    def _timeline(self, series: Series) -> _Timeline:
        """The events of a series' price, including those of workloads."""
        name, takes_fixing = priced_name(series), self._surroundings.takes_fixing
        timeline = self._timelines[name]
        if name not in self._with_workloads:
            self._with_workloads.add(name)
            for step in self._surroundings.pricing_steps(series):
                at_us, sender, body = step.at_us, step.sender, step.body
                if not isinstance(body, tx.PriceFixing) or takes_fixing(at_us, sender, body.date):
                    timeline.add(_Event(Moment(at_us, at_us), series, step))
        return timeline
