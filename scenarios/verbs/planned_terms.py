"""The one view from which a plan takes the terms, the price and the rate that are in force.

A *series* is one bond, bill or commodity token. Its *terms* change when a floating coupon is fixed
or an auction sets the coupon, and its *quote* (its price or yield as stated on one day) with each
fixing or issue. Such events come from *workloads* (generators of transactions, such as scripts or
auctions) and from *verbs* (one-line actions such as ``fix`` or ``issue``). The view assumes that
they succeed, unless the scenario expects a refusal, and ``series_timeline`` applies them.

A deal has the terms of the moment at which it is agreed, even if it settles later. The calendar has
all holidays from the start, since the ledger adds none that would move a past record date.

A *governed* series names a contract, whose code may change what the series is worth. A plan can't
know how, so a deal in such a series has no price by default until a fixing has set one.

Before version 13 of the ledger's rules, plans used only the series' own price and the fixings of
commodities. Stored runs must keep those prices, so ``fixings`` still predicts them.
"""

import datetime
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from typing import Final, NamedTuple

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.quotes import PriceE4, PriceQuote, cost_of, price_on
from nodes.ledger.outcomes.current_prices import has_open_terms, priced_name
from nodes.ledger.values.codes import OK
from nodes.ledger.values.records import CENTRAL_BANK, Series
from scenarios.values.quotes import rounded_e4
from scenarios.values.units import UnitError, is_price_change
from scenarios.verbs.fixings import Fixings
from scenarios.verbs.names import Names
from scenarios.verbs.parts import authority
from scenarios.verbs.planned_rates import Moment, PlannedRates
from scenarios.verbs.prices import commodity_fixing, stated_rate
from scenarios.verbs.series_timeline import Event, SeriesTimeline, opening_prices, stated_fixing
from scenarios.verbs.spec import ANY_CODE, Verb, VerbError
from scenarios.verbs.surroundings import Surroundings


class DueVerb(NamedTuple):
    """A verb, and the time at which it begins."""

    verb: Verb
    at_us: int


def sets_quote(verb: Verb) -> bool:
    """Whether a verb would set a price, a coupon or an exchange rate."""
    is_quoted = (verb.price, verb.yield_, verb.rate, verb.per_usd) != (None,) * 4
    return is_quoted and bool(verb.fix or verb.issue)


def no_price_message(series: Series, fields: str) -> str:
    """The error for a deal in a governed series that has had no fixing. ``fields`` names those with
    which the deal can state its price, if it has any."""
    problem = f"the contract {series.contract} governs {series.id}, so its price is unknown"
    fixing = f'first set one with a step {{ fix = "{series.id}", price = PRICE }}'
    return f"{problem}; state {fields}, or {fixing}" if fields else f"{problem}; {fixing}"


class PlannedTerms:
    """The terms, prices and rates that follow from the workloads and the known verbs.

    Each question names a series as it was defined, and a ``Moment``: ``Moment.at`` for a workload's
    transaction, or ``moment_of_verb``.
    """

    def __init__(self, surroundings: Surroundings, names: Names) -> None:
        self._surroundings: Final = surroundings
        self._names: Final = names
        self.fixings: Final = Fixings(surroundings, names)
        """The prices under rules before version 13."""
        self._opening: Final = opening_prices(surroundings)
        self._rates: Final = PlannedRates(surroundings)
        self._timelines: Final = defaultdict[str, SeriesTimeline](
            lambda: SeriesTimeline(surroundings, self._rates)
        )
        """The events of each price, by ``priced_name``."""
        self._with_workloads: Final[set[str]] = set()
        """The timelines that have the workloads' events, which are costly to collect."""
        self._prices_e4: Final[dict[tuple[Series, PriceQuote, datetime.date], PriceE4]] = {}

    # What is in force

    def moment_of_verb(self, at_us: int) -> Moment:
        """The moment of a verb that begins at ``at_us``, and waits for its day's fixings."""
        return Moment(self._surroundings.after_fixings_us(at_us), at_us)

    def in_force(self, series: Series, moment: Moment) -> Series:
        """A series with the terms that it has at ``moment``."""
        if not has_open_terms(series):  # This spares the evaluation of its prices.
            return series
        return self._timeline(series).at(moment).series or series

    def price_e4(self, series: Series, moment: Moment, day: datetime.date) -> PriceE4 | None:
        """The price of a deal that states none, for delivery on ``day``. It is None for a
        commodity that has no price, and for a governed series before its first fixing."""
        if series.contract and not self._timeline(series).at(moment).has_fixing:
            return None
        return self.valuation_e4(series, moment, day)

    def valuation_e4(self, series: Series, moment: Moment, day: datetime.date) -> PriceE4 | None:
        """The current price on ``day``, as reports have it; None for a commodity without one."""
        if not self.follows_market(series, moment.sent_us):
            return self.fixings.usual_e4(series, moment.due_us)
        quote = self.quote(series, moment)
        if quote is None:
            return None
        key = self.in_force(series, moment), quote, day
        if key not in self._prices_e4:
            self._prices_e4[key] = price_on(*key, self._opening.closed)
        return self._prices_e4[key]

    def cost(
        self, series: Series, moment: Moment, quantity: int, price_e4: PriceE4, day: datetime.date
    ) -> tx.Money:
        """The cash for a quantity that is delivered on ``day``, with accrued interest."""
        genesis, in_force = self._surroundings.genesis, self.in_force(series, moment)
        return tx.Money(*cost_of(genesis, self._opening.closed, in_force, quantity, price_e4, day))

    def fixing(self, verb: Verb, series: Series, moment: Moment) -> tx.PriceFixing:
        """The fixing of the price that a verb states. Raises ``VerbError``."""
        current = None
        if is_price_change(verb.price):
            if series.metal:
                self.require_rate(series, moment)
            current = self.quote(series, moment)
        in_force = self.in_force(series, moment)
        return stated_fixing(self._surroundings, self._rates, verb, in_force, moment, current)

    def repeated_fixing(self, series: Series, moment: Moment) -> tx.PriceFixing | None:
        """The fixing that would repeat a commodity's current price; None if it has none."""
        quote, day = self.quote(series, moment), self._surroundings.date_at(moment.sent_us)
        return commodity_fixing(series, day, quote) if quote else None

    def require_rate(self, series: Series, moment: Moment) -> None:
        """Raise ``VerbError`` if a commodity has only its opening price in US dollars, and no rate
        to convert that."""
        if self._opening.opening_quote(series.id) and not self.quote(series, moment):
            home = self._surroundings.genesis.currency
            problem = f"{series.id} is priced in USD, but {home} has no rate against USD yet"
            raise VerbError("price", f"{problem}; first fix its `per_usd`")

    def is_fixed(self, series: Series, at_us: int) -> bool:
        """Whether the verb ``fix`` has priced a series by a time."""
        timeline = self._timelines.get(priced_name(series))
        return timeline is not None and timeline.at(Moment.at(at_us)).is_fixed

    def follows_market(self, series: Series, at_us: int) -> bool:
        """Whether a series has its current price at a time, and not that of the older rules."""
        return self._surroundings.genesis.rules.market_prices or self.is_fixed(series, at_us)

    def quote(self, series: Series, moment: Moment) -> PriceQuote | None:
        """A series' quote at ``moment``, at the exchange rate of that moment."""
        if not self.follows_market(series, moment.sent_us):
            price_e4 = self.fixings.usual_e4(series, moment.due_us)
            day = self._surroundings.date_at(moment.sent_us)
            return None if price_e4 is None else PriceQuote(day, price_e4)
        quote = self._timeline(series).at(moment).quote or self._opening.opening_quote(series.id)
        if quote and quote.usd_price_e4:
            return quote.at_rate(self._rates.per_usd(moment))
        return quote

    # The events

    def _timeline(self, series: Series) -> SeriesTimeline:
        """The events of a series, including those of workloads."""
        name = priced_name(series)
        timeline = self._timelines[name]
        if name not in self._with_workloads:
            self._with_workloads.add(name)
            steps = self._surroundings.pricing_steps(series)
            timeline.extend(Event(Moment.at(step.at_us), series, step) for step in steps)
        return timeline

    def note(self, due: DueVerb, *, is_drafted: bool = False) -> None:
        """Take account of a verb that ``sets_quote``. Raises ``VerbError``."""
        verb, names, surroundings = due.verb, self._names, self._surroundings
        if not surroundings.days.has_days:
            return
        if verb.fix and names.roles.get(authority(names, verb)) != CENTRAL_BANK:
            return  # The ledger takes fixings only from the central bank.
        series = names.series.get(verb.fix or names.money(verb.subject, "issue").asset)
        # An issue fixes a commodity's price first, so that price stands even if the issue fails.
        minted = series.metal if verb.issue and series else ""
        if verb.expect_code not in (None, "", OK, ANY_CODE) and not minted:
            return
        moment = self.moment_of_verb(due.at_us)._replace(is_drafted=is_drafted)
        if series is not None:
            self._timelines[priced_name(series)].add(Event(moment, series, verb))
        elif verb.fix == surroundings.genesis.currency and verb.per_usd:
            self._rates.note(moment, stated_rate(verb.per_usd))
            for timeline in self._timelines.values():
                timeline.note_change(moment)
        if is_drafted and minted and verb.price is not None and not isinstance(verb.price, str):
            due_us = max(due.at_us, surroundings.first_issue_us)
            self.fixings.note(minted, due_us, rounded_e4(verb.price), is_drafted=True)

    def replace_drafts(self, drafts: Iterable[DueVerb]) -> None:
        """Take account of verbs that are still to be planned, in place of an earlier call's."""
        self.fixings.forget_drafts()
        self._rates.forget_drafts()
        for timeline in self._timelines.values():
            timeline.forget_drafts()
        for due in drafts:
            with suppress(VerbError, UnitError):  # The error is reported when the verb is planned.
                self.note(due, is_drafted=True)
