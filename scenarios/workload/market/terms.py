"""Generates random terms of new series, mostly backdated to pay or mature within the run.

A *series* is a bond, bill or commodity that the ``market`` workload defines to fuzz the ledger.
``pib`` and ``mtb`` are Pakistan's bonds and treasury bills, with fixed conventions; ``bond`` and
``bill`` state their own. Rates with ``_e4`` are in ten-thousandths of a percent.

``cycle`` is a cursor in the plan of transactions that is being generated. Its ``send`` adds a
transaction of the ministry (``mof``) or the central bank (``sbp``), and its ``wrong`` sometimes
adds invalid ones. A value that ``pick`` lists twice is twice as likely.
"""

from collections.abc import Callable
from datetime import date, timedelta
from typing import Final, get_args

import msgspec
from msgspec import UNSET
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.conventions import terms as terms_
from nodes.ledger.conventions.calendar import add_months
from nodes.ledger.conventions.currencies import UNIT_PLURALS
from nodes.ledger.conventions.identifiers import is_valid_isin
from nodes.ledger.instruments.bonds import MAX_COUPON_E4, coupon_dates
from nodes.ledger.instruments.registry import INSTRUMENTS
from nodes.ledger.instruments.validation import MAX_WEEKS, MAX_WHOLE_YEARS, MAX_YEARS
from nodes.ledger.issuance.series import series_from_body
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import OPEN_ENDED, Rules, Series, StateInstrument
from scenarios.support.rng import Stream
from scenarios.workload.market import taxes
from scenarios.workload.market.cycle import Cycle
from scenarios.workload.market.plan import UNKNOWN, Plan

Terms = Callable[[Cycle, tx.SeriesDefine, date], tx.SeriesDefine]
"""A function that completes a new series' terms so that it pays on the given date."""

SHARES_E4: Final = (0, 50_000, 100_000, 200_000, 250_000, 333_333, 500_000, 1_000_000)
"""Percentages for limits on holdings. Most are simple, so that small trades hit a limit exactly."""
LIMIT_VALUES: Final = {
    "max_abroad_e4": SHARES_E4,
    "max_share_e4": SHARES_E4,
    "max_investors": (0, 1, 1, 2),
    "hold_days": (1, 1, 2, 3),
}
"""The values that are drawn for each limit on a series' holders. The counts are small, so that a
run with few investors and days reaches them."""


def _bond(cycle: Cycle, terms: tx.SeriesDefine, payday: date) -> tx.SeriesDefine:
    """A three-year bond that pays a coupon on ``payday``, and often matures then."""
    maturity = add_months(payday, cycle.plan.pick(0, 0, 6, 24))
    return replace(
        terms,
        issue_date=add_months(maturity, -36),
        maturity_date=maturity,
        coupon_e4=cycle.plan.stream.between(50_000, 150_000),
    )


def _bill(cycle: Cycle, terms: tx.SeriesDefine, payday: date) -> tx.SeriesDefine:
    """A bill that matures on ``payday``, and is already issued."""
    weeks = max(cycle.plan.pick(12, 26), (payday - cycle.today).days // 7 + 1)
    return replace(terms, issue_date=payday - timedelta(weeks=weeks), maturity_date=payday)


def _sukuk(cycle: Cycle, terms: tx.SeriesDefine, payday: date) -> tx.SeriesDefine:
    """An Islamic bond. The asset that backs it is registered first."""
    plan, participants = cycle.plan, cycle.plan.participants
    value = cycle.cash(terms.denomination * plan.pick(10, 1_000, 1_000, 1_000))
    asset = tx.AssetRegister(id=plan.name("asset"), title=plan.name("title"), value=value)
    cycle.send(participants.mof, asset, participants.sbp)
    other = replace(asset, id=plan.name("asset"))
    # Invalid registrations: a taken id, a taken title, and a value in another currency.
    wrong = [
        replace(asset, title=other.id),
        other,
        replace(other, title=other.id, value=replace(value, asset="USD")),
    ]
    cycle.wrong(participants.mof, wrong, participants.sbp)
    terms = replace(_bond(cycle, terms, payday), underlying=asset.id)
    return plan.pick(terms, replace(terms, coupon_e4=0))


def _draw_conventions(cycle: Cycle) -> terms_.Terms:
    """Choose random rounding, business-day and auction conventions, valid for bonds and bills."""
    plan = cycle.plan
    return terms_.Terms(
        business_day=plan.pick(None, *get_args(terms_.BusinessDay)),
        rounding=plan.pick(*get_args(terms_.Rounding)),
        bids=plan.pick("price", "yield"),
        pricing=plan.pick(*get_args(terms_.Pricing)),
        price_decimals=plan.pick(None, 2, 4),
    )


def _generic(cycle: Cycle, terms: tx.SeriesDefine, conventions: terms_.Terms) -> tx.SeriesDefine:
    """Gives a series its own conventions, and a random currency and denomination."""
    plan = cycle.plan
    currency = plan.pick(terms.currency, plan.stream.pick(plan.genesis.currencies))
    return replace(
        terms, terms=conventions, currency=currency, denomination=plan.pick(100, 700, 500_000)
    )


def _any_bill(cycle: Cycle, terms: tx.SeriesDefine, payday: date) -> tx.SeriesDefine:
    """A bill with random conventions."""
    plan = cycle.plan
    conventions = replace(
        _draw_conventions(cycle),
        yield_basis=plan.pick(*get_args(terms_.YieldBasis)),
        day_count=plan.pick(None, *get_args(terms_.DayCount)[1:]),
    )
    terms = _bill(cycle, terms, payday + timedelta(days=plan.pick(0, 0, 1, 90)))
    return _generic(cycle, terms, conventions)


def _any_bond(cycle: Cycle, terms: tx.SeriesDefine, payday: date) -> tx.SeriesDefine:
    """A bond with random conventions, and a fixed, floating, zero or auctioned coupon."""
    plan = cycle.plan
    conventions = replace(
        _draw_conventions(cycle),
        frequency=plan.pick(*get_args(terms_.Frequency)),
        day_count=plan.pick(None, *get_args(terms_.DayCount)),
        yield_day_count=plan.pick(None, None, plan.pick(*get_args(terms_.DayCount))),
        stub=plan.pick(*get_args(terms_.Stub)),
        month_end=plan.one_in(2),
        record_days=plan.pick(1, 1, 2, 3, 7),
        round_per_unit=plan.one_in(3),
    )
    terms = _bond(cycle, terms, payday + timedelta(days=plan.pick(0, 0, 1, 2)))
    # Shift the maturity or the issue, so that the last or the first coupon period is irregular.
    stub = timedelta(days=plan.pick(0, plan.stream.below(40)))
    if conventions.stub in ("short-last", "long-last"):
        terms = replace(terms, maturity_date=terms.maturity_date + stub)
    else:
        terms = replace(terms, issue_date=add_months(payday, -plan.pick(2, 12)) + stub // 2)
    match plan.pick("fixed", "floating", "floating", "zero", "coupon"):
        case "floating":
            fixings = plan.pick(None, (terms_.Fixing(1, 60_000),))
            spread_e4 = plan.pick(None, 7_500, -2_500)
            conventions = replace(
                conventions, coupon_type="floating", spread_e4=spread_e4, fixings=fixings
            )
        case "zero":
            terms = replace(terms, coupon_e4=0)
        case "coupon":
            terms, conventions = (
                replace(terms, coupon_e4=0),
                replace(conventions, bids="coupon", pricing=None),
            )
    return _generic(cycle, terms, conventions)


def _with_coupon_terms(terms: tx.SeriesDefine) -> tx.SeriesDefine:
    """Randomly add the coupon terms that came with version 6 of the ledger's rules.

    They are drawn from a separate random stream, seeded by the ISIN, so that a seed gives the same
    remaining transactions with and without these terms.
    """
    stream, dates = Stream(0, f"market/terms/{terms.isin}"), coupon_dates(series_from_body(terms))
    if not terms.terms or not dates:
        return terms
    first = max(dates[0], stream.pick(dates[:2]) - timedelta(days=stream.pick((0, 1))))
    conventions = replace(
        terms.terms,
        equal_coupons=stream.pick((UNSET, False, True, True)),
        last_period_yield=stream.pick((UNSET, *get_args(terms_.LastPeriodYield))),
        first_coupon_date=first if stream.below(2) else UNSET,
    )
    return replace(terms, terms=conventions)


def _fix_rates(cycle: Cycle, series: Series) -> None:
    """Publish the rate of a floating-rate bond for up to two coupons, from the current one on."""
    plan, sbp = cycle.plan, cycle.plan.participants.sbp
    current = sum(day <= cycle.today for day in coupon_dates(series)) + 1
    for number in range(current, current + plan.pick(0, 1, 1, 2)):
        cycle.wait(plan.pick(0, 0, 8))
        rate_e4 = plan.pick(-10_000, plan.stream.between(20_000, 150_000), 73_125)
        fixing = tx.RateFixing(series=series.id, number=number, rate_e4=rate_e4)
        cycle.send(sbp, fixing)
        wrong_coupons = [replace(fixing, number=n) for n in (max(1, number - 1), number + 3, 999)]
        wrong_series = [replace(fixing, series=item.id) for item in plan.genesis.series[:1]]
        cycle.wrong(sbp, [fixing, *wrong_coupons, *wrong_series])


def _commodity(cycle: Cycle, terms: tx.SeriesDefine, payday: date) -> tx.SeriesDefine:
    """A token backed by a new metal, perhaps with a random unit. It pays nothing on ``payday``."""
    plan = cycle.plan
    terms = replace(terms, metal=plan.name("metal"), sealed=False)
    if not plan.genesis.rules.commodity_units or plan.one_in(3):
        return terms
    terms = replace(terms, unit=plan.pick(*UNIT_PLURALS))
    if plan.one_in(4):  # two series of one commodity, perhaps in different units
        sibling = replace(terms, id=plan.name("commodity").upper())
        if cycle.misses():  # at random, make the definition invalid on purpose
            sibling = replace(sibling, unit=plan.pick(msgspec.UNSET, *UNIT_PLURALS))
        cycle.send(plan.participants.mof, sibling, plan.participants.sbp)
    return terms


TERMS: Final[dict[StateInstrument, Terms]] = {
    "pib": _bond,
    "mtb": _bill,
    "sukuk": _sukuk,
    "commodity": _commodity,
    "bond": _any_bond,
    "bill": _any_bill,
}
"""The generator of terms for each instrument."""


def define_random_series(cycle: Cycle, instrument: StateInstrument) -> Series:
    """Plan the definition of a random new series, and of any asset backing it; return it."""
    plan, participants = cycle.plan, cycle.plan.participants
    unit = INSTRUMENTS[instrument].DENOMINATION
    common = tx.SeriesDefine(
        id=plan.name(instrument).upper(),
        instrument=instrument,
        issue_date=cycle.today,
        denomination=unit,
        issuer_account=participants.treasury,
        currency=plan.genesis.currency,
        isin=_isin(cycle),
        rules=_draw_transfer_rules(cycle, unit),
        sealed=plan.one_in(4),
    )
    terms = TERMS[instrument](cycle, common, plan.date_of(cycle.day + plan.pick(3, 4)))
    if terms.maturity_date != OPEN_ENDED and plan.one_in(4):  # issued around its first auction
        issue = plan.date_of(cycle.day + plan.pick(1, 1, 2))
        terms = replace(terms, issue_date=issue, maturity_date=_after(terms, issue, 1))
    if RuleSet(plan.genesis.rules_version).coupon_terms:
        terms = _with_coupon_terms(terms)
    if not terms.metal and plan.allows(RuleSet.withholding_tax) and plan.one_in(3):
        terms = replace(terms, terms=replace(terms.terms or terms_.Terms(), tax=taxes.draw(cycle)))
    cycle.send(participants.mof, terms, participants.sbp)
    cycle.wrong(participants.mof, _wrong_terms(cycle, terms), participants.sbp)
    series = series_from_body(terms)
    if terms.terms and terms.terms.coupon_type == "floating":
        _fix_rates(cycle.branch(), series)
    return series


def _after(terms: tx.SeriesDefine, day: date, periods: int) -> date:
    """The date ``periods`` weeks after ``day`` for a treasury bill, or years for other series."""
    if terms.instrument == "mtb":
        return day + timedelta(weeks=periods)
    return add_months(day, 12 * periods)


def _isin(cycle: Cycle) -> str:
    """A random ISIN with a valid check digit."""
    body = f"PK{cycle.plan.stream.below(10**9):09d}"
    return next(isin for digit in range(10) if is_valid_isin(isin := f"{body}{digit}"))


def draw_limits(plan: Plan) -> dict[str, int]:
    """Draw limits on holders, as field name -> value. Usually only one is drawn, because with
    several the strictest would refuse a transfer before the others were tested."""
    names = plan.stream.sample(list(LIMIT_VALUES), plan.pick(1, 1, 1, 2, 4))
    return {name: plan.stream.pick(LIMIT_VALUES[name]) for name in names}


def _draw_transfer_rules(cycle: Cycle, unit: int) -> Rules:
    """Draws the restrictions on transfers of a new series; mostly there are none."""
    # Ledger versions without such limits use no random number here, so old seeds give the same run.
    if cycle.plan.genesis.rules.holder_limits and cycle.plan.one_in(4):
        return replace(Rules(), **draw_limits(cycle.plan))
    limit = unit * cycle.plan.stream.between(2, 8)
    restricted = (
        Rules(max_balance=limit),
        Rules(supply_limit=limit),
        Rules(window_days=1, window_limit=limit),
        Rules(countries=("PK",)),
        Rules(approval=True),
    )
    return cycle.plan.stream.pick(restricted) if cycle.plan.one_in(3) else Rules()


def _wrong_terms(cycle: Cycle, terms: tx.SeriesDefine) -> list[tx.SeriesDefine]:
    """Variants of a definition, each with one field that is invalid or at its limit."""
    plan = cycle.plan
    other = replace(terms, id=plan.name("series").upper(), isin="")
    longest = MAX_WEEKS if terms.instrument == "mtb" else MAX_WHOLE_YEARS
    if terms.terms:
        longest = MAX_YEARS
    tenor = plan.pick(1, longest, longest, longest + 1)
    taken = plan.pick(terms.id, *plan.genesis.currencies[:1])
    return [
        replace(other, id=taken),
        replace(other, isin=plan.pick(terms.isin, *(s.isin for s in plan.genesis.series[:1]))),
        replace(other, maturity_date=_after(terms, terms.issue_date, tenor)),
        replace(other, coupon_e4=plan.pick(0, MAX_COUPON_E4, MAX_COUPON_E4 + 1)),
        replace(other, isin=plan.pick(terms.isin[:-1], terms.isin[:-1] + "X", "PK0000000000")),
        replace(other, currency=plan.pick(UNKNOWN, plan.genesis.currencies[-1])),
        replace(other, issuer_account=plan.trader().cash),
        replace(other, denomination=terms.denomination + 1),
        replace(other, maturity_date=plan.pick(terms.issue_date, date.max, date(2100, 1, 1))),
        replace(other, underlying=plan.pick("", UNKNOWN, terms.underlying)),
        replace(other, metal="" if terms.metal else UNKNOWN),
        replace(other, rules=plan.pick(Rules(window_days=1), Rules(max_balance=-1))),
        replace(other, terms=terms_.Terms(coupon_type=plan.pick(*get_args(terms_.CouponType)))),
        replace(other, terms=terms_.Terms(yield_basis="discount", spread_e4=plan.pick(None, 1))),
        replace(other, coupon_e4=0, terms=terms_.Terms(bids="coupon", pricing="multiple")),
    ]
