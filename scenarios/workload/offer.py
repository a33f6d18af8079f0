"""``offer``: the issuer sells a series to investors or banks at a fixed price, or buys it back.

A *series* is one issue of a bond, bill or tokenised commodity. The role ``sbp`` is the central
bank, and ``mof`` the ministry of finance. Amounts are in minor units (cents), and ``_e4`` marks
ten-thousandths. A *crowd* is a group of generated investors with numbered accounts.
"""

import datetime
from collections.abc import Iterator
from typing import Annotated, Final, Literal

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import commodity_unit
from nodes.ledger.instruments.pricing import PER_100_E4
from nodes.ledger.issuance.offers import MAX_DEBT_PRICE_E4
from nodes.ledger.outcomes.current_prices import priced_name
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import CENTRAL_BANK, MAX_AMOUNT, MINISTRY, Account, Series
from scenarios.calendar.opening_hours import placed, total_us
from scenarios.errors import ScenarioError, unknown
from scenarios.syntax.conversion import is_fully_converted
from scenarios.tables.genesis_spec import PartyId
from scenarios.values.money import parse_amount
from scenarios.values.quotes import rounded_price_e4
from scenarios.values.units import Duration, Money, Price, Time, UnitError
from scenarios.verbs.planned_rates import Moment
from scenarios.verbs.planned_terms import no_price_message
from scenarios.verbs.surroundings import PricingStep
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.days import Days
from scenarios.workload.verbs import planner_after

_MAX_METAL_PRICE_E4: Final = 10**14


class Offer(Workload, frozen=True, kw_only=True, tag="offer"):
    """Opens a fixed-price offer, sends one order for each account, closes it and settles it.

    Orders are spread evenly from 25 % to 75 % of the time between ``start`` and ``close``. The
    offer settles on the first business day after ``close``; a ``days`` workload must open that day.

    A sale of metal needs a vault's attestation and a recent price, which a ``commodity`` workload
    sends.

    To add a chosen order, send SUBSCRIBE (or TENDER in a buy-back) from a script while the offer is
    open. The offer of ``workload[2]`` has the id ``offer-2``. The investor needs cash, and must not
    be among ``accounts``.
    """

    NEEDS_DAYS = True

    series: str
    """The security or commodity that is sold or bought back."""
    amount: Money
    """The face value on offer, in the currency of the series, or like ``"1.000 GOLD"``."""
    price: Price | None = None
    """The clean price per 100 of face value; for a commodity, the price of its unit. Left out: the
    current price at ``start``, or 100 for debt before rules version 13."""
    buyback: bool = False
    """Whether the issuer buys the series back. Holders then send TENDER, and the securities that
    the issuer buys are cancelled."""
    accounts: Annotated[tuple[str, ...], msgspec.Meta(min_length=1)]
    """The accounts that place orders. Each account holds both the cash and the securities. An id
    from ``genesis.crowds`` selects all accounts of that crowd."""
    minimum: Money | None = None
    """The smallest order that the ledger accepts. Left out: one increment."""
    increment: Money | None = None
    """An order is ``minimum`` plus a multiple of this amount. Left out: the denomination."""
    min_order: Money | None = None
    """The smallest order that the workload sends. Sizes are drawn uniformly from ``min_order`` to
    ``max_order``. Left out: the smallest order that the ledger accepts."""
    max_order: Money | None = None
    """The largest order that the workload sends. Left out: ``min_order``."""
    sent_by: Literal["owner", "custodian"] = "owner"
    """The sender of each order: the investor (``"owner"``), or the investor's exchange or bank
    (``"custodian"``)."""
    deposit: Money | None = None
    """Cash that ``minter`` creates in each account, after ``start`` and before the first order."""
    minter: PartyId | None = None
    """The authorised issuer of the deposits. Left out: the central bank."""
    start: Time = 2_000_000
    """When the offer opens."""
    close: Time
    """When the offer closes."""
    settle_after: Duration = 2_000_000
    """The time from the beginning of the settlement day to the first OFFER_SETTLE."""
    page: Annotated[int, msgspec.Meta(ge=1, le=10**6)] = 500
    """The number of orders that one OFFER_SETTLE settles. The last one settles all that
    remain."""
    page_interval: Duration = 200_000
    """The time from one OFFER_SETTLE to the next."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        price_e4 = self._price_e4(context)
        assert price_e4 is not None, "checked by problems"
        return self._steps(context, price_e4)

    def _stated_price_e4(self) -> int:
        return PER_100_E4 if self.price is None else rounded_price_e4(self.price)

    def _takes_current_price(self, context: Context) -> bool:
        return self.price is None and context.genesis.rules.market_prices

    def _price_e4(self, context: Context) -> int | None:
        """The offer's price; None if it states none, and its series has none at ``start``."""
        from scenarios.verbs.series_timeline import offer_price_e4

        if not self._takes_current_price(context):
            return self._stated_price_e4()
        series, settlement = context.series(self.series), self._settlement(context)
        assert series is not None, "checked by problems"
        assert settlement is not None, "checked by problems"
        terms = planner_after(context, len(context.workloads)).terms
        current_e4 = terms.price_e4(series, Moment.at(self.start), settlement[1])
        return None if current_e4 is None else offer_price_e4(series, current_e4)

    def _steps(self, context: Context, price_e4: int) -> Iterator[Submission]:
        series, sbp = context.series(self.series), context.sender(CENTRAL_BANK)
        settlement, accounts = self._settlement(context), self._accounts(context)
        assert series is not None, "checked by problems"
        assert settlement is not None, "checked by problems"
        opening = tx.OfferOpen(
            id=f"offer-{context.index}",
            amount=tx.Money(series.id, parse_amount(self.amount).minor),
            price_e4=price_e4,
            settlement_date=settlement[1],
            buyback=self.buyback,
            minimum=_optional_money(series, self.minimum),
            increment=_optional_money(series, self.increment),
        )
        owners = (
            account.owner
            for account in context.genesis.accounts
            if account.id == series.issuer_account
        )
        issuer = next(owners, context.sender(MINISTRY))
        yield Submission.of(self.start, issuer, opening, sbp)
        # Deposits and orders are sent only while the market is open, if it opens at all before the
        # close. `placed` turns offsets within those periods into virtual times.
        opened = context.hours or context.real_weeks
        periods = list(opened.periods(self.start, self.close)) if opened else []
        periods = periods or [(self.start, self.close)]
        quarter_us, count = total_us(periods) // 4, len(accounts)
        # The deposits are spread over the first eighth of that time.
        if self.deposit is not None:
            deposit = parse_amount(self.deposit)
            times_us = placed((quarter_us * n // (2 * count) for n in range(count)), periods)
            for at_us, account in zip(times_us, accounts, strict=True):
                mint = tx.CashMint(
                    account=account.id, amount=tx.Money(deposit.asset, deposit.minor)
                )
                yield Submission.of(at_us, self.minter or sbp, mint)
        # The orders are spread over its second and third quarter.
        stream, sizes = context.stream("orders"), self._sizes(series)
        times_us = placed((quarter_us + 2 * quarter_us * n // count for n in range(count)), periods)
        for at_us, account in zip(times_us, accounts, strict=True):
            order_type = tx.Tender if self.buyback else tx.Subscribe
            order = order_type(
                offer=opening.id,
                amount=tx.Money(series.id, stream.pick(sizes)),
                cash_account=account.id,
                securities_account=account.id,
            )
            custodian = account.custodian if self.sent_by == "custodian" else ""
            yield Submission.of(at_us, custodian or account.owner, order)
        yield Submission.of(self.close, sbp, tx.OfferClose(offer=opening.id))
        pages_us = self._page_times_us(settlement[0], len(accounts))
        for page, at_us in enumerate(pages_us, 1):
            # Scripts can add orders, so the last page has no limit.
            limit = self.page if page < len(pages_us) else None
            paying = tx.OfferSettle(offer=opening.id, limit=limit)
            # If orders were refused, the last pages are needless; the ledger rejects them (E_DUP).
            yield Submission.of(at_us, sbp, paying, task=f"OFFER_SETTLE {opening.id}")

    def outline(self, context: Context) -> Iterator[Submission]:
        """Yield only the offer's opening and its first OFFER_SETTLE. The current price depends on
        this outline, so an offer that states no price has 100 here."""
        yield next(self._steps(context, self._stated_price_e4()))
        if settlement := self._settlement(context):
            paying = tx.OfferSettle(offer=f"offer-{context.index}", limit=self.page)
            yield Submission.of(
                settlement[0] + self.settle_after, context.sender(CENTRAL_BANK), paying
            )

    def pricing_steps(self, context: Context, series: Series) -> Iterator[PricingStep]:
        offered = context.series(self.series) if is_fully_converted(self) else None
        if offered is None or priced_name(offered) != priced_name(series):
            return
        if any(self._field_problems(context)):
            return
        for step in self.outline(context):
            if transaction := tx.decode(step.operation):
                is_unpriced = step.type == "OFFER_OPEN" and self._takes_current_price(context)
                body = transaction.body
                yield PricingStep(step.at_us, step.party, body, takes_current_price=is_unpriced)

    def buyers(self, context: Context, series: str) -> Iterator[str]:
        if self.series == series and not self.buyback and is_fully_converted(self.accounts):
            yield from (account.id for account in self._accounts(context))

    def _accounts(self, context: Context) -> list[Account]:
        """The accounts that place orders; ``accounts`` names each by its id or by its crowd."""
        names = set(self.accounts)
        return [
            account
            for account in context.genesis.accounts
            if account.id in names or _crowd(account.id) in names
        ]

    def _sizes(self, series: Series) -> range:
        """The sizes from ``min_order`` to ``max_order`` that the offer accepts, in minor units."""
        step = _minor(self.increment) or series.denomination
        smallest = _minor(self.minimum) or step
        low = _minor(self.min_order) or smallest
        # Round `low` up to the minimum plus whole increments.
        first = max(smallest, low + (smallest - low) % step)
        return range(first, (_minor(self.max_order) or low) + 1, step)

    def _settlement(self, context: Context) -> tuple[int, datetime.date] | None:
        """The beginning and the date of the settlement day; None if the run doesn't open it."""
        days = next((other for other in context.workloads if isinstance(other, Days)), None)
        for index, (at_us, day) in enumerate(context.days(days.start) if days else ()):
            if at_us > self.close and days is not None:
                return (at_us, day) if days.count is None or index < days.count else None
        return None

    def _page_times_us(self, day_us: int, orders: int) -> list[int]:
        """The send time of each OFFER_SETTLE, which settles up to ``page`` orders."""
        count = -(-orders // self.page)  # rounded up
        return [day_us + self.settle_after + page * self.page_interval for page in range(count)]

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        errors = list(self._field_problems(context))
        yield from errors
        series = context.series(self.series)
        may_lack_price = not errors and series and (series.metal or series.contract)
        if series and may_lack_price and self._price_e4(context) is None:
            problem = f"{series.id} has no price at `start`; state one"
            if series.contract:
                problem = no_price_message(series, "`price`")
            yield ScenarioError("price", problem)

    def _field_problems(self, context: Context) -> Iterator[ScenarioError]:
        """The problems that show without the current price, which depends on valid offers."""
        genesis = context.genesis
        yield from context.role_problems(MINISTRY, CENTRAL_BANK)
        yield from context.series_problems("series", self.series, self.start)
        series = context.series(self.series)
        metal = f"an offer of {series.metal}" if series and series.metal else None
        yield from context.version_problems(RuleSet.metal_offers, series=metal)
        yield from context.version_problems(
            RuleSet.order_sizes, minimum=self.minimum, increment=self.increment
        )
        yield from unknown("minter", "party", self.minter, [party.id for party in genesis.parties])
        crowds = {_crowd(account.id) for account in genesis.accounts} - {""}
        known = crowds.union(account.id for account in genesis.accounts if not _crowd(account.id))
        accounts = self._accounts(context)
        for index, name in enumerate(self.accounts):
            if name not in known and all(account.id != name for account in accounts):
                yield from unknown(f"accounts[{index}]", "account or crowd", name, sorted(known))
        if self.minter is not None and self.deposit is None:
            yield ScenarioError("minter", "the minter has nothing to mint: add `deposit`")
        try:
            highest_e4 = _MAX_METAL_PRICE_E4 if metal else MAX_DEBT_PRICE_E4
            # A commodity has a current price only under newer rules, and in the home currency.
            is_at_home = series is not None and series.currency == genesis.currency
            must_state = metal and not (genesis.rules.market_prices and is_at_home)
            if not 0 < self._stated_price_e4() <= highest_e4 or (must_state and self.price is None):
                unit = commodity_unit(series.metal, series.unit) if series else ""
                per = unit.removesuffix("s") or "100 of face value"
                raise UnitError(f"expected a price above zero, per {per}")
        except UnitError as error:
            yield ScenarioError("price", str(error))
        # Order sizes are checked only if all amounts are valid.
        if series:
            yield from [*self._amount_problems(series)] or self._size_problems(series)
        yield from self._time_problems(context, series, len(accounts))

    def _amount_problems(self, series: Series) -> Iterator[ScenarioError]:
        for name in ("amount", "minimum", "increment", "min_order", "max_order", "deposit"):
            if (text := getattr(self, name)) is None:
                continue
            amount, is_face = parse_amount(text), name != "deposit"
            unit = series.id if is_face and series.metal else series.currency
            if amount.asset != unit and not (is_face and amount.asset == series.id):
                yield ScenarioError(name, f"expected an amount in {unit}")
            elif not 0 < amount.minor <= MAX_AMOUNT:
                yield ScenarioError(name, f"expected from 1 to {MAX_AMOUNT:,} minor units")
            elif is_face and amount.minor % series.denomination:
                yield ScenarioError(name, f"expected a multiple of the denomination of {series.id}")
            elif is_face and amount.minor > parse_amount(self.amount).minor:
                yield ScenarioError(name, "expected at most the amount on offer")

    def _size_problems(self, series: Series) -> Iterator[ScenarioError]:
        if self.max_order and _minor(self.max_order) < _minor(self.min_order):
            yield ScenarioError("max_order", "max_order must be at least min_order")
        elif not self._sizes(series):
            message = "the limits allow no order of the minimum plus whole increments"
            yield ScenarioError("max_order" if self.max_order else "min_order", message)

    def _time_problems(
        self, context: Context, series: Series | None, orders: int
    ) -> Iterator[ScenarioError]:
        settlement = self._settlement(context)
        if self.start >= self.close:
            yield ScenarioError("close", "expected a time later than `start`")
        elif settlement is None:
            yield ScenarioError(
                "close", "the offer settles on a later day; add a days workload to open it"
            )
        elif self.start <= min(load.start for load in context.workloads if isinstance(load, Days)):
            yield ScenarioError("start", "the offer would open before the first business day")
        elif series and not series.issue_date <= settlement[1] < series.maturity_date:
            life = f"from {series.issue_date} until before {series.maturity_date}"
            yield ScenarioError("close", f"the offer would settle on {settlement[1]}, not {life}")
        elif max(self._page_times_us(settlement[0], orders), default=0) >= context.duration_us:
            yield ScenarioError("page", "the last page would come after the end of the run")


def _minor(amount: str | None) -> int:
    """An optional amount in minor units; 0 if it is left out."""
    return parse_amount(amount).minor if amount else 0


def _optional_money(series: Series, amount: str | None) -> tx.Money | msgspec.UnsetType:
    """Convert an optional amount of a series to a transaction's field."""
    return tx.Money(series.id, _minor(amount)) if amount else msgspec.UNSET


def _crowd(account: str) -> str:
    """The crowd of an account: its id without a final "/NUMBER"; empty if it has no such suffix."""
    prefix, _, number = account.rpartition("/")
    return prefix if number.isdigit() else ""
