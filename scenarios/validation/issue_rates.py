"""Warns of planned issues that the ledger will refuse for lack of an exchange rate or metal price.

The programme cap is in US dollars, so the ledger values every issue at recent fixings. This module
follows the plan's business days and fixings, as they are without faults, up to each issue.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.calendar import business_days_before
from nodes.ledger.codes import E_FX_STALE, OK
from nodes.ledger.currencies import USD
from scenarios.genesis import make_genesis
from scenarios.plan.submissions import context_of
from scenarios.schema import Scenario
from scenarios.validation.genesis import cheap_keys
from scenarios.workload.auction import Auction
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.commodity import Commodity
from scenarios.workload.days import Days
from scenarios.workload.market import Market
from scenarios.workload.offer import Offer
from scenarios.workload.script import Script

FOLLOWED: Final = ("DAY_OPEN", "FX_FIX", "PRICE_FIX", "AUCTION_", "OFFER_", "COMMODITY_MINT")
"""The prefixes of the transaction types that decide what is issued, and at which rates."""


def rate_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield a warning for the first issue of each series that lacks a recent fixing."""
    kinds = set(map(type, scenario.workload))
    if Market in kinds or kinds.isdisjoint((Auction, Offer, Commodity, Script)):
        return  # a market draws its own days and fixings
    if any(it.code == E_FX_STALE for it in scenario.expect.receipts):
        return
    keys = cheap_keys(scenario)
    context = context_of(scenario, make_genesis(scenario, keys), keys)
    home, closed, known = context.genesis.currency, context.closed(), context.definitions()
    max_age = context.genesis.policies.fx_max_age_business_days
    for index, id_, today, fixed in _issues(context):
        if id_ not in known:
            continue
        series, oldest = known[id_].series, business_days_before(today, max_age, closed)
        currency = home if series.metal else series.currency
        if currency != USD and fixed.get(currency, date.min) < oldest:
            lacking = f"rate of {currency} per {USD}"
            remedy = f"per_usd = {{ {currency} = RATE }} in the days workload"
        elif series.metal and fixed.get(series.metal, date.min) < oldest:
            lacking, remedy = f"price of {series.metal}", "a commodity workload"
        else:
            continue
        del known[id_]
        yield (
            f"workload[{index}] issues {id_} on {today}, but no {lacking} is fixed between "
            f"{oldest} and that step. The ledger needs it to count the issue against the programme "
            f"cap in {USD}, and will answer {E_FX_STALE}. Supply it in time, with {remedy}"
        )


def _issues(context: Context) -> Iterator[tuple[int, str | None, date, dict[str, date]]]:
    """Yield (workload, series, business day, latest fixing by currency or metal) for each issue."""
    home, today = context.genesis.currency, None
    fixes = sorted(context.genesis.fx_fixes, key=lambda fix: fix.date)
    fixed = {fix.currency or home: fix.date for fix in fixes}
    auctions, offers = dict[str, str](), dict[str, str]()
    steps = (
        (step, index)
        for index, workload in enumerate(context.workloads)
        for step in _steps(workload, replace(context, index=index))
        if step.type.startswith(FOLLOWED) and step.expect_code in ("", OK)
    )
    for step, index in sorted(steps, key=lambda it: (it[0].at_us, it[0].type != "DAY_OPEN")):
        transaction = tx.decode(step.operation) if step.at_us < context.duration_us else None
        match body := transaction.body if transaction else None:
            case tx.DayOpen():
                today = body.date
            case tx.FxFixing() if body.date == today:
                fixed[body.currency or home] = body.date
            case tx.PriceFixing() if body.date == today:
                fixed[body.metal] = body.date
            case tx.AuctionOpen():
                auctions[body.id] = body.series
            case tx.OfferOpen(buyback=False):
                offers[body.id] = body.amount.asset
            case tx.OfferClose(cancel=True):
                offers.pop(body.offer, None)
            case tx.AuctionSettle() if today:
                yield index, auctions.get(body.auction), today, fixed
            case tx.OfferSettle() if today:
                yield index, offers.get(body.offer), today, fixed
            case tx.CommodityMint() if today:
                yield index, body.series, today, fixed


def _steps(workload: Workload, context: Context) -> Iterator[Submission]:
    """Yield a workload's submissions without its orders and payments, which can be millions."""
    if isinstance(workload, Offer):
        yield from workload.outline(context)
    elif isinstance(workload, Script):
        followed = tuple(it for it in workload.steps if it.tx.startswith(FOLLOWED))
        yield from replace(workload, steps=followed).submissions(context)
    elif isinstance(workload, Days | Auction | Commodity):
        yield from workload.submissions(context)
