"""The workload ``commodity``: each day, tokens are minted against a vault's metal, and redeemed.

The vault *attests* (certifies) its bars on the ledger, and the central bank *fixes* the day's
price.
"""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from datetime import date
from decimal import Decimal
from itertools import islice
from operator import itemgetter
from typing import Annotated

import msgspec

from consensus.limits import MAX_OPERATION_BYTES
from nodes.ledger import transactions as tx
from nodes.ledger.values.records import CENTRAL_BANK, MINISTRY, Series
from scenarios.errors import ScenarioError, unknown
from scenarios.syntax.conversion import is_fully_converted
from scenarios.tables.genesis_spec import AccountId
from scenarios.values.derived_ids import fitted_id
from scenarios.values.quotes import rounded_price_e4
from scenarios.values.units import Quantity, Time, UnitError
from scenarios.verbs.planned_rates import Moment
from scenarios.verbs.register import PlannedChange
from scenarios.verbs.surroundings import PricingStep
from scenarios.workload.base import Context, Submission, Workload, size_problems
from scenarios.workload.script import Script
from scenarios.workload.verbs import planner_after

ROLES = (CENTRAL_BANK, MINISTRY, "vault")
"""The ledger roles that fix the price (central bank), mint (ministry) and attest."""

_ATTEST_US = 1_000_000
"""The time from the beginning of a day to the price fixing and the attestation."""


class Commodity(Workload, frozen=True, kw_only=True, tag="commodity"):
    """Daily minting and redemption of a commodity. The first business day begins at ``start``.

    Each day the central bank fixes the price and, except on ``silent`` days, the vault attests its
    bars, less all redemptions. Metal is minted a quarter of the way through the day, and redeemed
    halfway through. With ``calendar.hours``, these fractions refer to the opening hours. Once the
    scenario reports the vault's real stock with the verb ``attest``, the vault each day only
    confirms what remains of that stock. The verb ``fix``, or a script's PRICE_FIX, replaces this
    workload's price from then on.
    """

    NEEDS_DAYS = True

    # The value here is the default for files whose format version (``schema``) is below 6.
    start: Time = 0
    """When the first business day begins. Use the same ``start`` as in the ``days`` workload."""
    series: str
    """The id of the commodity series."""
    account: AccountId | None = None
    """The account of an exchange, dealer or investor that receives and redeems the metal.
    Left out: nothing is minted or redeemed, so that an ``offer`` can sell the metal."""
    price: Decimal
    """The price of the series' unit, such as a fine ounce, in the home currency."""
    bars: int = 4
    """The initial number of bars or other lots in the vault."""
    bar: Quantity = 400_000
    """The quantity of a bar or lot, like ``"400 oz"``. An integer counts thousandths."""
    mint: Quantity = 0
    """The quantity minted each day; above zero if there is an ``account``."""
    redeem: Quantity = 0
    """The quantity redeemed each day."""
    count: Annotated[int, msgspec.Meta(ge=1, le=10_000)] | None = None
    """The number of days. Left out: all that begin before the end of the run."""
    silent: tuple[int, ...] = ()
    """The business days on which the vault attests nothing; 0 is the first day."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        return (step for step in self._steps(context) if step.at_us < context.duration_us)

    def attested(self) -> Iterator[object]:
        yield self.series

    def fixes_price(self, context: Context, commodity: str, day: int) -> bool:
        series = context.series(self.series) if is_fully_converted(self.series) else None
        has_ended = isinstance(self.count, int) and day >= self.count
        return series is not None and series.metal == commodity and not has_ended

    def price_fixings(self, context: Context) -> Iterator[PlannedChange]:
        series = context.series(self.series) if is_fully_converted(self) else None
        if series is None:
            return
        with suppress(UnitError):  # ``problems`` reports it.
            for at_us, fixing in self._fixings(context, series.metal).items():
                yield PlannedChange(at_us + _ATTEST_US, context.sender(CENTRAL_BANK), fixing)

    def pricing_steps(self, context: Context, series: Series) -> Iterator[PricingStep]:
        if self.fixes_price(context, series.metal, 0):
            for at_us, sender, body, *_ in self.price_fixings(context):
                yield PricingStep(at_us, sender, body, is_daily=True)

    def _fixings(self, context: Context, metal: str) -> dict[int, tx.PriceFixing]:
        """This workload's fixings, by the time at which their day begins. The ledger takes one
        price a day, so a day on which a script fixes it is left out. Later days repeat that price.
        """
        banks = {party.id for party in context.genesis.parties if party.role == CENTRAL_BANK}
        scripts = (load for load in context.workloads if isinstance(load, Script))
        changes = (change for script in scripts for change in script.price_fixings(context))
        scripted = defaultdict[date, list[tuple[int, tx.PriceFixing]]](list)
        for at_us, sender, body, *_ in changes:
            if isinstance(body, tx.PriceFixing) and body.metal == metal and sender in banks:
                scripted[body.date].append((at_us, body))
        fixings = {}
        latest = tx.PriceFixing(date=date.min, metal=metal, price_e4=rounded_price_e4(self.price))
        for at_us, day in islice(context.days(self.start), self.count):
            if timely := [each for each in scripted[day] if 0 <= each[0] - at_us < context.day_us]:
                _, latest = min(timely, key=itemgetter(0))
            else:
                fixings[at_us] = msgspec.structs.replace(latest, date=day)
        return fixings

    def _steps(self, context: Context) -> Iterator[Submission]:
        genesis, hours = context.genesis, context.hours
        sbp, mof, vault = (context.sender(role) for role in ROLES)
        owner = next(
            (account.owner for account in genesis.accounts if account.id == self.account), ""
        )
        series = context.definitions()[self.series].series
        # The reports of the vault's stock and the prices that any workload of the scenario plans.
        planner = planner_after(context, len(context.workloads))
        reports, terms = planner.reports, planner.terms
        opening_stock = self._attestation(self.bars)
        fixings = self._fixings(context, series.metal)
        for number, (at_us, _) in enumerate(islice(context.days(self.start), self.count)):
            if fixing := fixings.get(at_us):
                if fixing.usd_price_e4 or terms.is_fixed(series, at_us + _ATTEST_US):
                    fixing = terms.repeated_fixing(series, Moment.at(at_us + _ATTEST_US)) or fixing
                yield Submission.of(at_us + _ATTEST_US, sbp, fixing)
            if number not in self.silent:
                # Once the scenario has reported the real stock, a new attestation would hide a
                # shortfall, so the vault only confirms that report.
                is_reported = reports.latest(self.series, at_us + _ATTEST_US) is not None
                body = tx.VaultReport(series=self.series) if is_reported else opening_stock
                statement = Submission.of(at_us + _ATTEST_US, vault, body)
                yield msgspec.structs.replace(statement, lists_opening_stock=not is_reported)
            whole_day = at_us, at_us + context.day_us
            opens_us, closes_us = hours.of_day_at(at_us + _ATTEST_US) if hours else whole_day
            if self.account:
                mint = tx.CommodityMint(series=self.series, account=self.account, amount=self.mint)
                yield Submission.of(opens_us + (closes_us - opens_us) // 4, mof, mint, sbp)
            if self.account and self.redeem:
                redeeming = tx.CommodityRedeem(
                    series=self.series, account=self.account, amount=self.redeem
                )
                yield Submission.of((opens_us + closes_us) // 2, owner, redeeming, vault)

    def _attestation(self, count: int) -> tx.VaultAttest:
        """The vault's statement that it holds ``count`` full bars."""
        serials = (fitted_id(self.series, f"-{number}") for number in range(1, count + 1))
        bars = tuple(tx.Bar(serial, self.bar) for serial in serials)
        return tx.VaultAttest(series=self.series, bars=bars)

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        yield from context.role_problems(*ROLES)
        known = [id_ for id_, defined in context.definitions().items() if defined.series.metal]
        yield from unknown("series", "commodity", self.series, known)
        if self.series in known:
            yield from context.series_problems("series", self.series, self.start + _ATTEST_US)
        accounts = [account.id for account in context.genesis.accounts]
        yield from unknown("account", "account", self.account, accounts)
        if self.account is None and (self.mint or self.redeem):
            yield ScenarioError("account", "an account is required when `mint` or `redeem` is set")
        for name in ("bars", "bar") if self.account is None else ("bars", "bar", "mint"):
            if getattr(self, name) < 1:
                yield ScenarioError(name, "expected a number of at least 1")
        if self.bar > 0:
            # More bars than a request has bytes can't fit, so there is no need to build them all.
            attestation = self._attestation(min(self.bars, MAX_OPERATION_BYTES))
            yield from size_problems("bars", attestation, "use fewer, heavier bars")
        if self.redeem < 0:
            yield ScenarioError("redeem", "expected a number of 0 or more")
        try:
            if rounded_price_e4(self.price) <= 0:
                yield ScenarioError("price", "expected a price above zero")
        except UnitError as error:
            yield ScenarioError("price", str(error))
