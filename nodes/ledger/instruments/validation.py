"""Validation of the terms of a series.

A receipt quotes the first error, so the wording and order of the errors of rules version 1 must
never change.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from nodes.ledger.currencies import PKR
from nodes.ledger.identifiers import valid_isin
from nodes.ledger.instruments.bonds import MAX_COUPON_E4, coupon_dates
from nodes.ledger.instruments.periods import YEAR, runs_whole_years, states_stub
from nodes.ledger.instruments.presets import PRESETS, conventions
from nodes.ledger.records import MAX_AMOUNT, OPEN_ENDED, Series
from nodes.ledger.rules import RuleSet
from nodes.ledger.terms import MAX_HOLDER_RATES
from nodes.ledger.versions import LATEST_RULES

EARLIEST_YEAR: Final = 1900
LATEST_YEAR: Final = 2200
"""Series dates are limited to this range of years, so that date arithmetic cannot overflow."""

MAX_WEEKS: Final = 52
MAX_WHOLE_YEARS: Final = 50
MAX_YEARS: Final = 100
"""The longest tenors allowed: for whole weeks, for whole years, and for any other series."""
MAX_COUPONS: Final = 999


def term_problems(series: Series, rules_version: int = LATEST_RULES) -> list[str]:
    """All errors in the terms of ``series``. Rules version 1 allows no custom conventions."""
    preset, rules = PRESETS[series.instrument], RuleSet(rules_version)
    if not rules.custom_terms and (series.terms or preset.tenor == "any"):
        return ["terms: these need rules version 2, as do the instruments bond and bill"]
    if series.tax and not rules.withholding_tax:
        return ["terms.tax: this needs rules version 3"]
    if series.holder_rates and not rules.holder_rates:
        return ["terms.tax.holders: this needs rules version 4"]
    if series.terms and not rules.coupon_terms and (stated := series.terms.coupon_terms()):
        return [f"terms.{name}: this needs rules version 6" for name in stated]
    for field, day in (("issue_date", series.issue_date), ("maturity_date", series.maturity_date)):
        if not EARLIEST_YEAR <= day.year <= LATEST_YEAR:
            return [f"{field}: the year must be from {EARLIEST_YEAR} to {LATEST_YEAR}"]
    if series.issue_date >= series.maturity_date:
        return ["maturity_date: must be after issue_date"]
    first = conventions(series).first_coupon_date
    if first and not series.issue_date < first <= series.maturity_date:
        return ["first_coupon_date: must be after issue_date, and not after maturity_date"]
    if preset.backing == "metal":
        found = list(_metal_problems(series))
    else:
        found = list(_tenor_problems(series))
        if not rules.custom_terms and series.denomination != preset.denomination:
            found.append(f"denomination: of a {preset.noun} it is {preset.denomination}")
        elif not 0 < series.denomination <= MAX_AMOUNT:
            found.append(f"denomination: must be above 0 and at most {MAX_AMOUNT} minor units")
        found += _coupon_problems(series)
        found += _convention_problems(series)
    if preset.backing == "underlying" and not series.underlying:
        found.append(f"underlying: a {preset.noun} is backed by an asset")
    if series.isin and not valid_isin(series.isin):
        found.append("isin: the check digit is wrong")
    found += rule_problems(series)
    found += [
        f"{other.backing}: only a {name} has one"
        for name, other in PRESETS.items()
        if other.backing not in ("", preset.backing) and getattr(series, other.backing)
    ]
    if not rules.any_currency and series.currency != PKR:
        found.append(f"currency: securities are in {PKR}")
    return found


def rule_problems(series: Series) -> list[str]:
    """The errors in the compliance rules of ``series``."""
    rules = series.rules
    found = [
        f"rules.{name}: must not be negative"
        for name in ("max_balance", "supply_limit", "window_days", "window_limit")
        if getattr(rules, name) < 0
    ]
    if bool(rules.window_days) != bool(rules.window_limit):
        found.append("rules.window_days: goes with window_limit")
    return found


def _metal_problems(series: Series) -> Iterator[str]:
    if series.maturity_date != OPEN_ENDED:
        yield f"maturity_date: metal has none (leave it out, or write {OPEN_ENDED})"
    if series.denomination != 1:
        yield "denomination: of a commodity it is 1, 0.001 fine ounce"
    if series.coupon_e4:
        yield "coupon_e4: metal pays none"
    if not series.metal:
        yield "metal: which one?"
    if series.terms:
        yield "terms: metal has none"


def _tenor_problems(series: Series) -> Iterator[str]:
    preset = PRESETS[series.instrument]
    years = series.maturity_date.year - series.issue_date.year
    weeks, rest = divmod((series.maturity_date - series.issue_date).days, 7)
    if preset.tenor == "any" or states_stub(series):
        if years > MAX_YEARS or len(coupon_dates(series)) > MAX_COUPONS:
            yield f"maturity_date: at most {MAX_YEARS} years and {MAX_COUPONS} coupons after issue"
    elif preset.tenor == "weeks":
        if rest or weeks > MAX_WEEKS:
            yield f"maturity_date: a {preset.noun} runs whole weeks, from 1 to {MAX_WEEKS}"
    elif years > MAX_WHOLE_YEARS or not runs_whole_years(series):
        yield f"maturity_date: a {preset.noun} runs whole years, from 1 to {MAX_WHOLE_YEARS}"


def _coupon_problems(series: Series) -> Iterator[str]:
    terms, preset = conventions(series), PRESETS[series.instrument]
    if preset.conventions.coupon_type == "zero":
        if series.coupon_e4 or terms.coupon_type != "zero":
            yield f"coupon_e4: a {preset.noun} has none"
    elif terms.coupon_type == "zero":
        if series.coupon_e4:
            yield "coupon_e4: a zero-coupon series has none"
    elif terms.fixings or (terms.coupon_type, terms.bids) == ("fixed", "coupon"):
        if not 0 <= series.coupon_e4 <= MAX_COUPON_E4:
            yield f"coupon_e4: must be from 0 to {MAX_COUPON_E4}"
    elif not 0 < series.coupon_e4 <= MAX_COUPON_E4:
        yield f"coupon_e4: must be above 0 and at most {MAX_COUPON_E4}"


def _convention_problems(series: Series) -> Iterator[str]:
    terms = conventions(series)
    if terms.coupon_type != "floating" and (terms.spread_e4 or terms.fixings):
        yield 'terms.coupon_type: a spread and fixings need "floating"'
    elif terms.fixings:
        numbers = [0, *(fixing.number for fixing in terms.fixings), len(coupon_dates(series)) + 1]
        if any(earlier >= later for earlier, later in pairwise(numbers)):
            yield f"terms.fixings: numbers must ascend, from 1 to {numbers[-1] - 1}"
    if terms.yield_basis != "compound":
        if terms.coupon_type != "zero":
            yield f"terms.yield_basis: {terms.yield_basis} is for series without coupons"
        if (terms.yield_day_count or terms.day_count) not in YEAR:
            yield f"terms.day_count: ACT/ACT-ICMA can't be used with {terms.yield_basis} yields"
        if terms.last_period_yield == "simple":
            yield 'terms.last_period_yield: this needs yield_basis = "compound"'
    if terms.coupon_type == "zero" and terms.equal_coupons:
        yield "terms.equal_coupons: the series has no coupons"
    if terms.coupon_type == "zero" and terms.first_coupon_date:
        yield "first_coupon_date: the series has no coupons"
    is_unset = terms.coupon_type == "fixed" and not series.coupon_e4
    if is_unset and (terms.bids, terms.pricing) == ("coupon", "multiple"):
        yield "terms.pricing: bids that set the coupon all pay par, so it must be uniform"
    countries = [it.country for it in series.tax.countries] if series.tax else []
    if len(set(countries)) < len(countries):
        yield "terms.tax.countries: a country is listed twice"
    if len({it.party for it in series.holder_rates}) < len(series.holder_rates):
        yield "terms.tax.holders: a party is listed twice"
    if len(series.holder_rates) > MAX_HOLDER_RATES:
        yield f"terms.tax.holders: at most {MAX_HOLDER_RATES} can be listed"
