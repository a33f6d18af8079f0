"""Lists the issues of securities and metal that a scenario plans, with the fixings before each.

It walks through the workloads' planned transactions in time order, as they would run without
faults. This lets the loader check an issue before any run. A *fixing* is the day's official
exchange rate or metal price.
"""

from collections.abc import Iterator
from datetime import date
from typing import Final, NamedTuple

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import OK
from scenarios.workload.auction import Auction
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.commodity import Commodity
from scenarios.workload.coupons import Coupons
from scenarios.workload.days import Days
from scenarios.workload.offer import Offer
from scenarios.workload.onboarding import Onboarding
from scenarios.workload.prices import Prices
from scenarios.workload.script import Script
from scenarios.workload.verbs import Verbs

_DAILY: Final = ("DAY_OPEN", "FX_FIX", "PRICE_FIX")
"""The transaction types that the workloads ``days`` and ``prices`` send."""
FOLLOWED: Final = (*_DAILY, "AUCTION_", "OFFER_", "COMMODITY_MINT")
"""The prefixes of the transaction types that decide what is issued, and at which rates."""


class Issue(NamedTuple):
    """A planned issue of securities or metal."""

    workload: int
    series: str
    day: date
    fixed_on: dict[str, date]
    """The date of the latest fixing, by currency or metal."""


def outline(context: Context, types: tuple[str, ...] = FOLLOWED) -> Iterator[tuple[int, tx.Body]]:
    """Yield (workload's index, transaction body) for the planned steps that should succeed, in time
    order. Only transactions whose type begins with one of ``types`` are included."""
    steps = (
        (step, index)
        for index, workload in enumerate(context.workloads)
        for step in _steps(workload, replace(context, index=index), types)
        if step.type.startswith(types) and step.expect_code in ("", OK)
    )
    for step, index in sorted(
        steps, key=lambda entry: (entry[0].at_us, entry[0].type != "DAY_OPEN")
    ):
        if step.at_us < context.duration_us and (transaction := tx.decode(step.operation)):
            yield index, transaction.body


def issues_in_plan(context: Context) -> Iterator[Issue]:
    """Yield the planned issues in time order."""
    home, today = context.genesis.currency, None
    fixes = sorted(context.genesis.fx_fixes, key=lambda fix: fix.date)
    fixed = {fix.currency or home: fix.date for fix in fixes}
    auctions, offers = dict[str, str](), dict[str, str]()  # the series of each, by its id
    for index, body in outline(context):
        issued = None
        match body:
            case tx.DayOpen():
                today = body.date
            case tx.FxFixing() if body.date == today:
                fixed[body.currency or home] = body.date
            case tx.PriceFixing(metal=str(metal)) if body.date == today:
                fixed[metal] = body.date
            case tx.AuctionOpen():
                auctions[body.id] = body.series
            case tx.OfferOpen(buyback=False):
                offers[body.id] = body.amount.asset
            case tx.OfferClose(cancel=True):
                offers.pop(body.offer, None)
            case tx.AuctionSettle():
                issued = auctions.pop(body.auction, None)
            case tx.OfferSettle():
                # An offer may settle in several transactions, and each of them needs a rate.
                issued = offers.get(body.offer)
            case tx.CommodityMint():
                issued = body.series
        if issued and today:
            yield Issue(index, issued, today, dict(fixed))


def _steps(workload: Workload, context: Context, types: tuple[str, ...]) -> Iterator[Submission]:
    """Yield a workload's submissions without its orders and payments, which can be millions."""
    if isinstance(workload, Offer):
        yield from workload.outline(context)
    elif isinstance(workload, Script):
        followed = tuple(step for step in workload.steps if step.tx.startswith(types))
        yield from replace(workload, steps=followed).submissions(context)
    elif isinstance(workload, Onboarding):
        if "PARTY_REGISTER" in types:
            yield from workload.submissions(context)
    elif isinstance(workload, Days | Prices):
        # Years of daily prices take seconds to plan, and most callers ask for other types.
        if any(name.startswith(types) for name in _DAILY):
            yield from workload.submissions(context)
    elif isinstance(workload, Auction | Commodity | Coupons | Verbs):
        yield from workload.submissions(context)
