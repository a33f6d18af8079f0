"""The workload ``intraday-credit``: banks borrow cash against their bonds and bills for each day.

This module plans the transactions (*steps*) before the run. They state no amounts to borrow or
repay: the ledger lends or collects as much as it can when it executes them. They only state which
securities a bank must keep unpledged because it has to deliver them. ``Outlook`` predicts these
deliveries from the other workloads, and overdue ones are added during the run.

- The central bank announces a series' value as collateral before its first draw, and again on each
  day on which that value has changed.
- A bank *draws* (borrows) right after each ``DAY_OPEN``, before other business. It pledges the free
  bonds and bills in its genesis accounts, except those that it must deliver by that day.
- It repays at the close, or after the day's last step. A repayment first waits for all earlier
  steps, even if a fault delays them. It stops waiting one minute before the day ends.
"""

import datetime
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from decimal import Decimal
from fractions import Fraction
from functools import cached_property
from typing import Final, NamedTuple

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.calendar import next_business_day
from nodes.ledger.instruments.pricing import PER_100_E4, UNIT_E4, round_half_up
from nodes.ledger.instruments.schedule import redemption_day
from nodes.ledger.queues.payment_lines import Holding
from nodes.ledger.rules import RuleSet
from nodes.ledger.settlement.credit import MAX_RELEASES
from nodes.ledger.values.records import CENTRAL_BANK, MAX_AMOUNT, Series
from scenarios.errors import ScenarioError, unknown
from scenarios.syntax.conversion import is_fully_converted
from scenarios.tables.genesis_spec import PartyId
from scenarios.values.quotes import rounded_price_e4
from scenarios.values.units import Percent, Price, UnitError, ten_thousandths
from scenarios.verbs.planned_terms import PlannedTerms
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.days import Days
from scenarios.workload.outlook import Outlook
from scenarios.workload.script import Script
from scenarios.workload.verbs import planner_after

NO_CREDIT: Final = Decimal(100)
"""The haircut that leaves nothing to lend."""
MAX_PRICE: Final = 1_000
CUT_OFF_US: Final = 60_000_000
"""Repayments stop waiting this long before the day or the run ends (at most a tenth of the day)."""
MIN_LAST_DAY_US: Final = 10_000_000
"""A day that opens closer to the run's end gets no credit, since it might not be repaid in time."""


class IntradayCredit(Workload, frozen=True, kw_only=True, tag="intraday-credit"):
    """Banks borrow central-bank cash against their bonds and bills for each business day.

    Each day, a bank pledges all its bonds and bills, except those that it must deliver by that day.
    Once the day's payments have ended, it repays as much as it can. Banks draw at 00:00 and repay
    at the close. Any remaining debt stays secured until the next repayment.
    """

    NEEDS_DAYS = True

    haircut: Percent
    """The part of a security's value that is not lent. 100 means no credit."""
    parties: tuple[PartyId, ...] | None = None
    """The banks that borrow. Left out: all dealers."""
    prices: dict[str, Price] | None = None
    """The value of each series per 100 of face value, like ``{ TB91 = 97.5 }``; 0 makes it
    ineligible. Other series count at their current price at 00:00 each day, or at 100 before rules
    version 13."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        if self.haircut < NO_CREDIT:
            yield from _Planner(self, context).submissions()

    def rules_needed(self) -> int:
        return RuleSet.intraday_credit.since

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        if not context.genesis.rules.intraday_credit:
            needed = f"genesis.rules_version = {self.rules_needed()}"
            reason = "upgrading the rules during the run is not enough"
            yield ScenarioError("", f"intraday credit needs {needed}; {reason}")
        yield from context.role_problems(CENTRAL_BANK)
        if any(isinstance(other, IntradayCredit) for other in context.workloads[: context.index]):
            yield ScenarioError("", "only one intraday-credit workload is allowed; merge them")
        if not any(map(_opens_days, context.workloads)):
            yield ScenarioError("", 'credit needs business days; add a workload with kind = "days"')
        if all(known.series.metal for known in context.definitions().values()):
            yield ScenarioError("", "there is no bond or bill to pledge; add one to genesis.series")
        yield from _range_problems("haircut", self.haircut, 100, ten_thousandths)
        for series, price in (self.prices or {}).items():
            yield from context.series_problems("prices", series)
            yield from _range_problems(f"prices.{series}", price, MAX_PRICE, rounded_price_e4)
        for index, party in enumerate(self.parties or ()):
            yield from unknown(f"parties[{index}]", "bank", party, _banks(context))


def _banks(context: Context) -> list[str]:
    """The banks that can sign, unlike those that belong to a contract."""
    signers = (party for party in context.genesis.parties if not party.contract)
    return [party.id for party in signers if party.role == "dealer"]


def _opens_days(workload: Workload) -> bool:
    """Whether a workload opens business days."""
    if isinstance(workload, Script):
        # A script with errors gets the benefit of the doubt.
        return not is_fully_converted(workload) or any(workload.openings())
    return isinstance(workload, Days)


def _range_problems(
    path: str, value: Decimal, highest: int, in_e4: Callable[[Decimal], int]
) -> Iterator[ScenarioError]:
    try:
        if not 0 <= in_e4(value) <= ten_thousandths(highest):
            yield ScenarioError(path, f"expected a number from 0 to {highest:,}, got {value}")
    except UnitError as error:
        yield ScenarioError(path, str(error))


class _Collateral(NamedTuple):
    """An eligible holding, which its bank pledges on the days strictly between two dates."""

    bank: str
    account: str
    series: Series
    acquired: datetime.date
    redeemed: datetime.date


class _Planner:
    """Plans each day's steps: the central bank's collateral terms, the draws and the repayments."""

    def __init__(self, credit: IntradayCredit, context: Context) -> None:
        self._credit: Final = credit
        self._stated_prices: Final = credit.prices or {}
        self._context: Final = context
        self._closed: Final = context.closed()
        self._outlook: Final = Outlook(context)
        self._definitions: Final = context.definitions()
        banks = set(_banks(context)) - context.excluded_parties
        if credit.parties is not None:
            banks = set(credit.parties)
        self._owners: Final = {
            account.id: account.owner
            for account in context.genesis.accounts
            if account.owner in banks and account.verified
        }
        self._cash_accounts: Final = self._choose_cash_accounts()

    def submissions(self) -> Iterator[Submission]:
        """Yield the steps of all days, in time order."""
        eligible = list(self._eligible_collateral())
        announced_e4: dict[str, int] = {}
        # A debt can outlast its day, so a bank that has drawn once repays on every later day.
        pledged: dict[tuple[str, str], set[Holding]] = defaultdict(set)
        for day, start_us, end_us in self._days():
            today = [
                held
                for held in eligible
                if held.acquired < day < held.redeemed
                and self._definitions[held.series.id].at_us < start_us
            ]
            for series in sorted({held.series.id for held in today}):
                value_e4 = self._value_e4(series, day, start_us)
                if value_e4 != announced_e4.get(series):
                    announced_e4[series] = value_e4
                    yield self._collateral_announcement(start_us, series, value_e4)
            for held in today:
                pledged[held.bank, held.series.currency].add((held.account, held.series.id))
                yield self._draw(start_us, day, held)
            at_us, cut_off_us = self._repayment_times(start_us, end_us)
            for (bank, currency), holdings in pledged.items():
                step = Submission.of(at_us, bank, self._repayment(day, bank, currency, holdings))
                yield replace(step, ordering="day-end", cut_off_us=cut_off_us)

    def _days(self) -> Iterator[tuple[datetime.date, int, int]]:
        """Yield the date, the start and the end within the run of each day that gets credit."""
        context, openings_us = self._context, self._outlook.openings_us
        timetable = context.timetable(*openings_us.values())
        for number, (day, start_us) in enumerate(openings_us.items()):
            end_us = timetable.end_of(number)
            if min(end_us, start_us + MIN_LAST_DAY_US) <= context.duration_us:
                yield day, start_us, min(end_us, context.duration_us)

    def _eligible_collateral(self) -> Iterator[_Collateral]:
        """Yield the banks' holdings that can be pledged: no metal, and nothing priced at 0."""
        for (account, asset), acquired in sorted(self._outlook.held_after.items()):
            if account in self._owners and asset in self._definitions:
                series = self._definitions[asset].series
                if not series.metal and self._stated_prices.get(asset) != 0:
                    redeemed = redemption_day(series, self._closed)
                    yield _Collateral(self._owners[account], account, series, acquired, redeemed)

    def _choose_cash_accounts(self) -> dict[tuple[str, str], str]:
        """For each bank and currency, the account that gets the credit: the one that pays most.
        Ties go to the larger opening balance, then to ``BANK/cash``, then to the first account."""
        genesis = self._context.genesis
        paid: Counter[Holding] = Counter()
        for deliveries in self._outlook.deliveries.values():
            paid.update(deliveries)
        opening: Counter[Holding] = Counter()
        for balance in genesis.balances:
            opening[balance.account, balance.asset] += balance.amount

        def rank(holding: Holding) -> tuple[int, int, bool]:
            return paid[holding], opening[holding], holding[0].endswith("/cash")

        chosen: dict[tuple[str, str], str] = {}
        for currency in genesis.currencies:
            holdings = [(account, currency) for account in self._owners]
            for account, _ in sorted(holdings, key=rank, reverse=True):
                chosen.setdefault((self._owners[account], currency), account)
        return chosen

    @cached_property
    def _terms(self) -> PlannedTerms:
        return planner_after(self._context, len(self._context.workloads)).terms

    def _value_e4(self, series: str, day: datetime.date, start_us: int) -> int:
        """A series' value as collateral on the day that begins at ``start_us``, in ten-thousandths
        per 100 of face value. Accrued interest doesn't count."""
        if series in self._stated_prices:
            return rounded_price_e4(self._stated_prices[series])
        if not self._context.genesis.rules.market_prices:
            return PER_100_E4
        # Take the price that a sale at this time gets, so that a `fix` at 00:00 counts on its day.
        moment = self._terms.moment_of_verb(start_us)
        price_e4 = self._terms.valuation_e4(self._definitions[series].series, moment, day)
        assert price_e4 is not None, "only a commodity can lack a price"
        # An extreme yield can give a value at which the ledger would refuse the terms or the draws.
        return min(max(round_half_up(Fraction(price_e4)), 1), MAX_PRICE * UNIT_E4)

    def _collateral_announcement(self, at_us: int, series: str, value_e4: int) -> Submission:
        """The central bank's announcement of a series' value and haircut as collateral."""
        body = tx.CollateralSet(
            series=series,
            value_e4=value_e4,
            haircut_e4=ten_thousandths(self._credit.haircut),
        )
        step = Submission.of(at_us, self._context.sender(CENTRAL_BANK), body)
        return replace(step, ordering="day-terms")

    def _draw(self, at_us: int, day: datetime.date, held: _Collateral) -> Submission:
        body = tx.CreditDraw(
            cash_account=self._cash_accounts[held.bank, held.series.currency],
            securities_account=held.account,
            series=held.series.id,
            keep=self._face_due_for_delivery(day, held.account, held.series.id),
        )
        return replace(Submission.of(at_us, held.bank, body), ordering="day-start")

    def _repayment_times(self, start_us: int, end_us: int) -> tuple[int, int]:
        """Return the planned time of a day's repayments, and the time at which they stop waiting
        for earlier steps. They are planned after the day's last step of any kind, because a waiting
        repayment would delay every step behind it."""
        times_us, hours = self._outlook.times_us, self._context.hours
        cut_off_us = end_us - min(CUT_OFF_US, (end_us - start_us + 9) // 10)
        business_end_us = times_us[bisect_left(times_us, end_us) - 1]
        if hours:
            business_end_us = max(business_end_us, hours.of_day_at(start_us)[1])
        return min(business_end_us, cut_off_us), cut_off_us

    def _repayment(
        self, day: datetime.date, bank: str, currency: str, pledged: set[Holding]
    ) -> tx.CreditRepay:
        """A bank's repayment. It first releases the securities that are due on the next day."""
        next_day = next_business_day(day, self._closed)
        first = [
            tx.Release(account, tx.Money(series, face))
            for account, series in sorted(pledged)
            if (face := self._face_due_for_delivery(next_day, account, series))
        ]
        return tx.CreditRepay(
            cash_account=self._cash_accounts[bank, currency],
            currency=currency,
            first=tuple(first[:MAX_RELEASES]),
        )

    def _face_due_for_delivery(self, day: datetime.date, account: str, series: str) -> int:
        """The face value that an account must keep unpledged, to deliver it by ``day``. Securities
        that it expects to receive are not deducted, since they may come late or never."""
        return min(self._outlook.deliveries[day][account, series], MAX_AMOUNT)
