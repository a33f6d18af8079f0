"""The workload ``dvp``: random trades of a security against cash, by delivery versus payment."""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.pricing import PER_100_E4
from nodes.ledger.values.records import MAX_AMOUNT, Series
from scenarios.errors import ScenarioError
from scenarios.support.rng import Stream
from scenarios.tables.genesis_spec import PartyId
from scenarios.values.derived_ids import account_id, fitted_id
from scenarios.values.quotes import rounded_price_e4
from scenarios.values.units import Duration, Price, UnitError
from scenarios.verbs.planned_rates import Moment
from scenarios.verbs.planned_terms import no_price_message
from scenarios.verbs.price_day import with_price_day
from scenarios.workload.base import Context, Ordering, Submission
from scenarios.workload.steady import Steady
from scenarios.workload.trades import SPREAD
from scenarios.workload.verbs import planner_after, surroundings_of

_USUAL_STEP_US: Final = 2_000_000
"""The time that is allowed for a step to become final."""
_USUAL_LOWEST_E4: Final = 940_000
_USUAL_HIGHEST_E4: Final = 980_000
"""The bounds of the price that a workload omits, before rules version 13."""


class Dvp(Steady, frozen=True, kw_only=True, tag="dvp"):
    """Random trades at a steady rate, each in three steps: proposal, acceptance, settlement.

    Seller, buyer, size and price are random. Each party trades through ``PARTY/bonds`` and
    ``PARTY/cash``. With ``cancel_one_in = 5``, every fifth trade is cancelled instead of settled.
    """

    NEEDS_DAYS = False

    series: str
    """The security that is traded."""
    between: tuple[PartyId, ...]
    """The parties that trade with each other; at least two."""
    securities: str = "bonds"
    """Each party's securities account: ``"bonds"`` means ``PARTY/bonds``."""
    cash: str = "cash"
    """Each party's cash account: ``"cash"`` means ``PARTY/cash``."""
    units: int = 10
    """The largest trade, in units of the denomination."""
    lowest: Price | None = None
    """The lowest price per 100. Left out: 0.5 % below the current
    price with accrued interest, or 94 before rules version 13."""
    highest: Price | None = None
    """The highest price. Left out: 0.5 % above the current one, or 98 before rules version 13."""
    step: Duration = _USUAL_STEP_US
    """The time from proposal to acceptance, and from there to settlement."""
    deadline: Duration = 60_000_000
    """The time from a trade's proposal to its expiry."""
    cancel_one_in: int = 0
    """Cancel every nth trade instead of settling it; 0: none."""
    queue: bool | None = None
    """Whether trades wait in the ledger's queue until they are funded. The buyer then sends
    DVP_MATCH instead of DVP_ACCEPT, but sends neither for a trade that will be cancelled."""

    @property
    def each(self) -> int:
        """The number of transactions in each trade."""
        return 2 if self.queue else 3

    @property
    def lasts_us(self) -> int:
        return self.each * self.step

    @property
    def last_step_us(self) -> int:
        return (self.each - 1) * self.step

    def submissions(self, context: Context) -> Iterator[Submission]:
        steps = sorted(self._steps(context), key=lambda item: item.at_us)
        yield from (item for item in steps if item.at_us < context.duration_us)

    def _may_begin(self, at_us: int, context: Context) -> bool:
        """Whether a trade may begin at ``at_us``. Without an earlier ``stop``, which is the user's
        choice, it must be able to finish within the run."""
        if self.stop < context.duration_us:
            return True
        return at_us + self.last_step_us + max(self.step, _USUAL_STEP_US) < context.duration_us

    def _steps(self, context: Context) -> Iterator[Submission]:
        stream = context.stream("dvp")
        series = context.definitions()[self.series].series
        surroundings, terms = surroundings_of(context), None
        if self._takes_current_price(context):
            terms = planner_after(context, len(context.workloads)).terms
        for count, at_us in enumerate(self.arrival_times(context), 1):
            # A trade that the end of the run cuts short would look like a failure.
            if not self._may_begin(at_us, context):
                return
            first = stream.below(len(self.between))
            # Any party but the seller.
            second = (first + 1 + stream.below(len(self.between) - 1)) % len(self.between)
            seller, buyer = self.between[first], self.between[second]
            name = fitted_id(self.series, f"/{context.index}/{count}")
            face = series.denomination * (1 + stream.below(self.units))
            if terms is None:
                cash = self._cash_within_bounds(series, face, stream)
            else:
                # The price is for the day of the acceptance, which decides who gets a coupon.
                price_day = surroundings.date_at(at_us + self.step)
                price_e4 = terms.price_e4(series, Moment.at(at_us), price_day)
                if price_e4 is None:  # A series trades only once it has a price.
                    continue
                cost = terms.cost(series, Moment.at(at_us), face, price_e4, price_day)
                cash = self._cash_near(cost, face, stream)
            proposal = self._proposal(name, seller, buyer, face, cash, at_us)
            proposal, day = with_price_day(surroundings, proposal, at_us + self.step)
            yield replace(Submission.of(at_us, seller, proposal), priced_on=day)
            cancelled = self.cancel_one_in and count % self.cancel_one_in == 0
            if self.queue:
                answer = tx.DvpCancel(id=name) if cancelled else tx.DvpMatch(id=name)
                yield Submission.of(at_us + self.step, buyer, answer)
                continue
            yield Submission.of(at_us + self.step, buyer, tx.DvpAccept(id=name))
            end: tx.AnyBody = tx.DvpCancel(id=name) if cancelled else tx.DvpSettle(id=name)
            yield Submission.of(at_us + 2 * self.step, buyer, end)

    def _takes_current_price(self, context: Context) -> bool:
        return context.genesis.rules.market_prices and None in (self.lowest, self.highest)

    def _bounds_e4(self) -> tuple[int, int]:
        """The bounds of a price that doesn't follow the current one. Raises ``UnitError``."""
        low = _USUAL_LOWEST_E4 if self.lowest is None else rounded_price_e4(self.lowest)
        high = _USUAL_HIGHEST_E4 if self.highest is None else rounded_price_e4(self.highest)
        return low, high

    def _cash_within_bounds(self, series: Series, face: int, stream: Stream) -> tx.Money:
        low, high = self._bounds_e4()
        paid = face * (low + stream.below(high - low + 1)) // PER_100_E4
        return tx.Money(series.currency, max(paid, 1))

    def _cash_near(self, cost: tx.Money, face: int, stream: Stream) -> tx.Money:
        """Draws the cash for ``face``, which has ``cost`` at the current price. A stated bound
        holds even if the current price is beyond it."""
        low, high = cost.amount - cost.amount // SPREAD, cost.amount + cost.amount // SPREAD
        if self.lowest is not None:
            low = face * rounded_price_e4(self.lowest) // PER_100_E4
            high = max(low, high)
        if self.highest is not None:
            high = face * rounded_price_e4(self.highest) // PER_100_E4
            low = min(low, high)
        return tx.Money(cost.asset, min(max(stream.between(low, high), 1), MAX_AMOUNT))

    def _proposal(
        self, name: str, seller: str, buyer: str, face: int, cash: tx.Money, at_us: int
    ) -> tx.DvpPropose:
        return tx.DvpPropose(
            id=name,
            counterparty=buyer,
            delivery=tx.Leg(
                account_id(seller, self.securities),
                account_id(buyer, self.securities),
                tx.Money(self.series, face),
            ),
            payment=tx.Leg(
                account_id(buyer, self.cash),
                account_id(seller, self.cash),
                cash,
            ),
            deadline_us=at_us + self.deadline,
        )

    def ordering(self, context: Context) -> Ordering:
        return "overlapping"

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        yield from context.series_problems("series", self.series, self.start)
        yield from self.period_problems(context)
        if self.start < context.duration_us and not self._may_begin(self.start, context):
            problem = "no trade can finish before the end of the run; lower step, or raise duration"
            yield ScenarioError("step", problem, only_new_runs=True)
        if len(self.between) < 2:
            yield ScenarioError("between", "expected at least two parties")
        for index, party in enumerate(self.between):
            if party in self.between[:index]:
                yield ScenarioError(f"between[{index}]", f'"{party}" appears twice')
            yield from context.account_problems(
                f"between[{index}]", party, cash=self.cash, securities=self.securities
            )
        if self.units < 1:
            yield ScenarioError("units", "expected a number of at least 1")
        if self.cancel_one_in < 0:
            yield ScenarioError("cancel_one_in", "expected a number of 0 or more")
        yield from self._price_problems(context)

    def _price_problems(self, context: Context) -> Iterator[ScenarioError]:
        try:
            low, high = self._bounds_e4()
        except UnitError as error:
            yield ScenarioError("lowest", str(error))
            return
        is_current = self._takes_current_price(context)
        if min(low, high) <= 0 or (low > high and not is_current):
            yield ScenarioError("highest", "`lowest` must be above zero and no more than `highest`")
        series = context.series(self.series)
        if is_current and series and (series.metal or series.contract):
            terms = planner_after(context, len(context.workloads)).terms
            if terms.price_e4(series, Moment.at(context.duration_us), series.issue_date) is None:
                problem = f"{series.id} has no price; give the series a `price`"
                if series.contract:
                    fields = "" if series.metal else "`lowest` and `highest`"
                    problem = no_price_message(series, fields)
                yield ScenarioError("series", problem)
