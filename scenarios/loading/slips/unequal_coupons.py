"""Finds fixed-rate bonds whose day count makes their regular coupons unequal.

Under ACT/365, a half-year of 181 days pays less than one of 184. Some markets do pay such coupons.
Others, like Canada and Japan, pay equal ones, and count days only for accrued interest. So the user
must say which is meant.
"""

from collections.abc import Iterator
from typing import Final

from nodes.ledger.instruments.periods import periods
from nodes.ledger.instruments.presets import PRESETS, conventions
from nodes.ledger.values.records import Series
from scenarios.loading.checking.phase import Valid
from scenarios.loading.slips.slip import Slip
from scenarios.syntax.raw import Raw, steps_with_paths, table_at, tables_with_paths

ACTUAL_DAYS: Final = ("ACT/365", "ACT/360")


def unequal_coupon_slips(valid: Valid) -> Iterator[Slip]:
    """Find the series with such a day count that don't state ``equal_coupons``."""
    paths = dict(_doubted_day_counts(valid.read.document))
    if not paths:
        return  # A large genesis takes long to build.
    for id_, definition in valid.context.definitions().items():
        if id_ in paths and _has_unequal_coupons(definition.series):
            yield Slip(
                (paths[id_],),
                f"under {conventions(definition.series).day_count}, each coupon of {id_} depends "
                "on the days in its period; set terms.equal_coupons = true for equal coupons, as "
                "in Canada and Japan, or false to confirm unequal ones",
            )


def _doubted_day_counts(document: Raw) -> Iterator[tuple[str, str]]:
    """Yield (id, path of the day count) for the series that state ``terms.day_count``, but not
    ``terms.equal_coupons``."""
    defined = list(tables_with_paths(table_at(document, "genesis"), "series", "genesis."))
    for path, step in steps_with_paths(document):
        if step.get("tx") == "SERIES_DEFINE":
            defined.append((f"{path}.body", table_at(step, "body")))
    for path, series in defined:
        terms = table_at(series, "terms")
        if "day_count" in terms and "equal_coupons" not in terms:
            yield str(series.get("id")), f"{path}.terms.day_count"


def _has_unequal_coupons(series: Series) -> bool:
    """Whether a series' fixed coupons are unequal, although its instrument's usually are equal."""
    terms, preset = conventions(series), PRESETS[series.instrument].conventions
    if preset.day_count in ACTUAL_DAYS or terms.coupon_type != "fixed":
        return False
    return terms.day_count in ACTUAL_DAYS and any(
        period.coupon_years(terms.day_count, equal_coupons=True)
        != period.coupon_years(terms.day_count, equal_coupons=False)
        for period in periods(series)
    )
