"""``offer``: the issuer sells a series to retail investors at a fixed price, or buys it back."""

from __future__ import annotations

import datetime
from collections.abc import Iterator
from decimal import Decimal
from typing import Annotated, Literal

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.records import MAX_AMOUNT, Account, Series
from scenarios.errors import ScenarioError, unknown
from scenarios.genesis_spec import PartyId
from scenarios.syntax.conversion import whole
from scenarios.units import Duration, Money, Time, UnitError, parse_amount, ten_thousandths
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.days import Days


class Offer(Workload, frozen=True, kw_only=True, tag="offer"):
    """Opens a fixed-price offer, sends one order for each account, closes it and settles it.

    Orders are spread evenly over the middle half of the time from ``start`` to ``close``. The offer
    settles on the first business day after ``close``, as opened by the ``days`` workload.
    """

    series: str
    """The series of genesis that is sold or bought back."""
    amount: Money
    """The face value on offer, in the currency of the series."""
    price: Decimal = Decimal(100)
    """The clean price per 100 of face value."""
    buyback: bool = False
    """Whether the issuer buys: the orders are then tenders, and what it buys is cancelled."""
    accounts: Annotated[tuple[str, ...], msgspec.Meta(min_length=1)]
    """The accounts that order, each for cash and securities. A crowd stands for all its own."""
    min_order: Money | None = None
    """The smallest face value of an order; sizes are drawn uniformly. Left out: one unit."""
    max_order: Money | None = None
    """The largest face value of an order. Left out: ``min_order``."""
    sent_by: Literal["owner", "custodian"] = "owner"
    """The signer of an order: the investor, from a client of its own, or its exchange."""
    deposit: Money | None = None
    """Cash that ``minter`` creates in each account, in the first quarter of the order period."""
    minter: PartyId | None = None
    """The authorised issuer of the deposits. Left out: the central bank."""
    start: Time = 2_000_000
    """When the offer opens."""
    close: Time
    """When the offer closes."""
    settle_after: Duration = 2_000_000
    """From the beginning of the settlement day to the first OFFER_SETTLE."""
    page: Annotated[int, msgspec.Meta(ge=1, le=10**6)] = 500
    """The number of orders that one OFFER_SETTLE takes. As many are sent as the orders need."""
    page_interval: Duration = 200_000
    """The time from one OFFER_SETTLE to the next."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        series, sbp = self._series(context), context.sender("sbp")
        settlement, accounts = self._settlement(context), self._accounts(context)
        assert series is not None, "checked by problems"
        assert settlement is not None, "checked by problems"
        opening = tx.OfferOpen(
            id=f"offer-{context.index}",
            amount=tx.Money(series.id, parse_amount(self.amount).minor),
            price_e4=ten_thousandths(self.price),
            settlement_date=settlement[1],
            buyback=self.buyback,
        )
        issuer = next(it.owner for it in context.genesis.accounts if it.id == series.issuer_account)
        yield Submission.of(self.start, issuer, opening, sbp)
        quarter_us = (self.close - self.start) // 4
        if self.deposit is not None:
            deposit = parse_amount(self.deposit)
            for index, account in enumerate(accounts):
                mint = tx.CashMint(
                    account=account.id, amount=tx.Money(deposit.asset, deposit.minor)
                )
                at_us = self.start + quarter_us * index // (2 * len(accounts))
                yield Submission.of(at_us, self.minter or sbp, mint)
        stream, (low, high) = context.stream("orders"), self._units(series)
        for index, account in enumerate(accounts):
            order = (tx.Tender if self.buyback else tx.Subscribe)(
                offer=opening.id,
                amount=tx.Money(series.id, stream.between(low, high) * series.denomination),
                cash_account=account.id,
                securities_account=account.id,
            )
            at_us = self.start + quarter_us + 2 * quarter_us * index // len(accounts)
            custodian = account.custodian if self.sent_by == "custodian" else ""
            yield Submission.of(at_us, custodian or account.owner, order)
        yield Submission.of(self.close, sbp, tx.OfferClose(offer=opening.id))
        paying = tx.OfferSettle(offer=opening.id, limit=self.page)
        for at_us in self._pages(settlement[0], len(accounts)):
            # Refused orders leave surplus pages, which get E_DUP.
            yield Submission.of(at_us, sbp, paying, task=f"OFFER_SETTLE {opening.id}")

    def buyers(self, context: Context, series: str) -> Iterator[str]:
        if self.series == series and not self.buyback and whole(self.accounts):
            yield from (account.id for account in self._accounts(context))

    def _series(self, context: Context) -> Series | None:
        return next((it for it in context.genesis.series if it.id == self.series), None)

    def _accounts(self, context: Context) -> list[Account]:
        """The genesis accounts that place orders, each listed by its id or its batch's prefix."""
        names = set(self.accounts)
        return [it for it in context.genesis.accounts if it.id in names or _crowd(it.id) in names]

    def _units(self, series: Series) -> tuple[int, int]:
        """The smallest and largest order, in units of the denomination."""
        unit = series.denomination
        low = parse_amount(self.min_order).minor // unit if self.min_order else 1
        return low, parse_amount(self.max_order).minor // unit if self.max_order else low

    def _settlement(self, context: Context) -> tuple[int, datetime.date] | None:
        """The beginning and the date of the settlement day; None if the run doesn't open it."""
        days = next((other for other in context.workloads if isinstance(other, Days)), None)
        for index, (at_us, day) in enumerate(context.days(days.start) if days else ()):
            if at_us > self.close and days is not None:
                return (at_us, day) if days.count is None or index < days.count else None
        return None

    def _pages(self, day_us: int, orders: int) -> list[int]:
        """The send time of each OFFER_SETTLE, which settles up to ``page`` orders."""
        count = -(-orders // self.page)
        return [day_us + self.settle_after + page * self.page_interval for page in range(count)]

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        genesis = context.genesis
        yield from context.role_problems("mof", "sbp")
        yield from unknown("series", "series", self.series, [it.id for it in genesis.series])
        yield from unknown("minter", "party", self.minter, [it.id for it in genesis.parties])
        crowds = {_crowd(it.id) for it in genesis.accounts} - {""}
        known = crowds.union(it.id for it in genesis.accounts if not _crowd(it.id))
        accounts = self._accounts(context)
        for index, name in enumerate(self.accounts):
            if name not in known and all(it.id != name for it in accounts):
                yield from unknown(f"accounts[{index}]", "account or crowd", name, sorted(known))
        if self.minter is not None and self.deposit is None:
            yield ScenarioError("minter", "has nothing to mint: add deposit")
        try:
            if not 0 < ten_thousandths(self.price) <= 10**9:
                raise UnitError("wanted a price above zero, per 100 of face value")
        except UnitError as error:
            yield ScenarioError("price", str(error))
        if series := self._series(context):
            yield from self._amount_problems(series)
        yield from self._time_problems(context, series, len(accounts))

    def _amount_problems(self, series: Series) -> Iterator[ScenarioError]:
        for name in ("amount", "min_order", "max_order", "deposit"):
            if (text := getattr(self, name)) is None:
                continue
            amount, is_face = parse_amount(text), name != "deposit"
            if amount.asset != series.currency and not (is_face and amount.asset == series.id):
                yield ScenarioError(name, f"wanted an amount in {series.currency}")
            elif not 0 < amount.minor <= MAX_AMOUNT:
                yield ScenarioError(name, f"wanted from 1 to {MAX_AMOUNT:,} minor units")
            elif is_face and amount.minor % series.denomination:
                yield ScenarioError(name, f"wanted a multiple of the denomination of {series.id}")
            elif is_face and amount.minor > parse_amount(self.amount).minor:
                yield ScenarioError(name, "wanted at most the amount on offer")
        low, high = self._units(series)
        if low > high:
            yield ScenarioError("max_order", "wanted at least min_order")

    def _time_problems(
        self, context: Context, series: Series | None, orders: int
    ) -> Iterator[ScenarioError]:
        settlement = self._settlement(context)
        if self.start >= self.close:
            yield ScenarioError("close", "wanted a time later than start")
        elif settlement is None:
            yield ScenarioError("close", "no days workload opens a later day on which to settle")
        elif self.start <= min(it.start for it in context.workloads if isinstance(it, Days)):
            yield ScenarioError("start", "the offer would open before the first business day")
        elif series and not series.issue_date <= settlement[1] < series.maturity_date:
            life = f"from {series.issue_date} until before {series.maturity_date}"
            yield ScenarioError("close", f"the offer would settle on {settlement[1]}, not {life}")
        elif max(self._pages(settlement[0], orders), default=0) >= context.duration_us:
            yield ScenarioError("page", "the last page would come after the end of the run")


def _crowd(account: str) -> str:
    """The part of an account id before a final "/NUMBER"; empty if there is no such suffix."""
    prefix, _, number = account.rpartition("/")
    return prefix if number.isdigit() else ""
