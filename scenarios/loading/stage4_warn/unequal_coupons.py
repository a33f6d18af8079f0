"""Warns of fixed-rate bonds whose day count makes their regular coupons unequal.

Under ACT/365, a half-year of 181 days pays less than one of 184. Some markets do pay such coupons.
Others, like Canada and Japan, pay equal ones, and count days only for accrued interest. The warning
asks the user to say which is meant.
"""

from collections.abc import Iterator
from typing import Final

import msgspec

from nodes.ledger.instruments.periods import periods
from nodes.ledger.instruments.presets import PRESETS, conventions
from nodes.ledger.values.records import Series
from scenarios.market.genesis_merge import merged_genesis
from scenarios.schema import Scenario
from scenarios.support.short_lists import join_capped
from scenarios.workload.base import Context

ACTUAL_DAYS: Final = ("ACT/365", "ACT/360")


def unequal_coupon_warnings(scenario: Scenario, context: Context) -> Iterator[str]:
    """Yield one warning for each day count, naming the series that don't state
    ``equal_coupons``."""
    specs = merged_genesis(scenario).series
    confirmed = {spec.id for spec in specs if spec.terms and spec.terms.equal_coupons is False}
    places = {spec.id: f"genesis.series[{n}]" for n, spec in enumerate(scenario.genesis.series)}
    doubtful: dict[str, list[str]] = {}
    for id_, definition in context.definitions().items():
        if id_ not in confirmed and _needs_warning(definition.series):
            doubtful.setdefault(conventions(definition.series).day_count, []).append(id_)
    for day_count, ids in doubtful.items():
        yield (
            f"{places.get(ids[0], 'SERIES_DEFINE')}: under {day_count}, each coupon of "
            f"{join_capped(ids, 3)} depends on the days in its period; set terms.equal_coupons = "
            "true for equal coupons, as in Canada and Japan, or false to confirm unequal ones"
        )


def _needs_warning(series: Series) -> bool:
    """Whether the series' coupons are unequal although nobody has asked for that: the series
    doesn't state ``equal_coupons``, and the day count isn't the default (preset) of its
    instrument."""
    terms, preset = conventions(series), PRESETS[series.instrument].conventions
    is_stated = series.terms and series.terms.equal_coupons is not msgspec.UNSET
    if is_stated or preset.day_count in ACTUAL_DAYS or terms.coupon_type != "fixed":
        return False
    return terms.day_count in ACTUAL_DAYS and any(
        period.coupon_years(terms.day_count, equal_coupons=True)
        != period.coupon_years(terms.day_count, equal_coupons=False)
        for period in periods(series)
    )
