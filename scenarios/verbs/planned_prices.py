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
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from operator import attrgetter, itemgetter
from typing import Final, NamedTuple

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.quotes import PriceE4, PriceQuote, price_on
from nodes.ledger.outcomes.current_prices import CurrentPrices, priced_name
from nodes.ledger.values.codes import OK
from nodes.ledger.values.records import Series
from scenarios.values.units import is_price_change
from scenarios.verbs.fixings import Fixings
from scenarios.verbs.names import Names
from scenarios.verbs.parts import authority
from scenarios.verbs.planned_rates import Moment, PlannedRates
from scenarios.verbs.prices import in_e4, price_fixing, stated_price_e4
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
        index = bisect_right(self._events, event.moment, key=attrgetter("moment"))
        self._events.insert(index, event)
        if index < len(self._standings):
            self._standings.clear()  # Later events may depend on the price that this one leaves.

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
        bodies: list[tx.Body] = []
        if isinstance(cause, Verb):
            with suppress(VerbError):  # The error is reported when the verb is planned.
                verb = self._rates.in_home_currency(cause, moment)
                bodies = list(self._pricing_bodies(verb, series))
                is_fixed = is_fixed or bool(cause.fix)
        elif not (is_fixed and cause.is_daily):
            bodies = [cause.body]
        for body in bodies:
            if self._prices.note(body) == priced_name(series):
                quote = self._prices.quote(series.id)
        self._standings.append(_Standing(moment, quote, is_fixed))

    def _pricing_bodies(self, verb: Verb, series: Series) -> Iterator[tx.Body]:
        """Yield transactions that change a price as a ``fix`` or an ``issue`` does."""
        day = self._prices.today
        current_e4 = self._prices.price_e4(series.id) if is_price_change(verb.price) else None
        if verb.fix or series.metal:
            yield price_fixing(verb, series, day, self._prices.closed, current_e4)
        elif verb.rate is not None:
            rate_e4 = in_e4(verb.rate, "rate", -100, 100)
            yield tx.AuctionOpen(id="", series=series.id, target=1, settlement_days=0)
            yield tx.AuctionClose(auction="", cutoff_e4=rate_e4, amount=1)
        elif verb.price is not None:
            price_e4, face = stated_price_e4(verb.price, series, current_e4), tx.Money(series.id, 1)
            yield tx.OfferOpen(id="", amount=face, price_e4=price_e4, settlement_date=day)
            yield tx.OfferSettle(offer="")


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
            self._rates.note(moment, verb.per_usd)

    def in_home_currency(self, verb: Verb, at_us: int) -> Verb:
        """A verb that begins at ``at_us``, with any dollar price converted. Raises
        ``VerbError``."""
        return self._rates.in_home_currency(verb, self._moment_of_verb(at_us))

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

    def _price_e4(self, series: Series, moment: Moment, day: datetime.date) -> PriceE4 | None:
        if not self.follows_market(series, moment.sent_us):
            return self.fixings.usual_e4(series, moment.due_us)
        quote = self._timeline(series).at(moment).quote or self._opening.opening_quote(series.id)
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
                at_us, sender, body, _ = step
                if not isinstance(body, tx.PriceFixing) or takes_fixing(at_us, sender, body.date):
                    timeline.add(_Event(Moment(at_us, at_us), series, step))
        return timeline
