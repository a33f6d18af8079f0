"""Looks up a *figure* (a named metric, such as ``value_failed``) in a run's ``Settlements``.

``Settlements`` summarises what became of the run's payments and trades. It has three kinds of
totals: ``Impact`` (what the faults cost), ``HoldUp`` (the most value that the faults kept waiting
at one moment) and ``TotalHarm`` (what went wrong for any reason). Each total is given in the home
currency, and separately for every asset that has no exchange rate to that currency.

``scenarios.tables.metrics`` declares the figures; expectations, rankings, tables and charts use
them.
"""

from collections.abc import Callable
from functools import partial
from typing import Final

from msgspec import UNSET

from chainsim.results.values.measured import Measured
from chainsim.results.values.money.totals import HoldUp, Impact, Settlements, TotalHarm
from nodes.ledger.conventions.currencies import Units

_Value = tuple[int, bool] | None
"""A value, and whether it is only a lower bound; None if it is unknown."""


def money_figure(name: str, money: Settlements, asset: str = "") -> Measured | None:
    """A figure in one asset, by default the home currency; None if it is unknown."""
    asset = asset or next(iter(valued_assets(money)), "")
    known = MONEY_FORMULAS[name](money, asset)
    if known is None:
        return None
    return Measured(name, *known, asset=asset, units=Units(money.units, money.details.decimals))


def valued_assets(money: Settlements) -> list[str]:
    """Return the assets in which totals are given, the home currency first."""
    totals: list[Impact | HoldUp | TotalHarm] = [*money.impacts, *money.hold_ups, *money.total_harm]
    return list(dict.fromkeys(total.asset for total in totals))


def _impact_field(name: str, money: Settlements, asset: str) -> _Value:
    """Return the field ``name`` of the asset's ``Impact``; None if the run didn't record it."""
    if not money.impacts or getattr(money.impacts[0], name) is UNSET:
        return None
    impact = money.impact(asset)
    return impact.figure(name), impact.is_lower_bound(name)


def _held_up_value(money: Settlements, asset: str) -> _Value:
    hold_up = money.hold_up(asset)
    return None if hold_up is None else (hold_up.value_held_up, False)


def _harm(money: Settlements, asset: str, only_urgent: bool) -> TotalHarm | None:
    harm = money.harm(asset)
    if harm and only_urgent:
        # A run without urgent payments gives None, not 0. Otherwise an expectation that limits this
        # figure would pass without having been tested.
        return harm.urgent or None
    return harm


def _unsettled_value(money: Settlements, asset: str, only_urgent: bool = False) -> _Value:
    harm = _harm(money, asset, only_urgent)
    return None if harm is None else (harm.value_unsettled, harm.at_least)


def _mean_delay(money: Settlements, asset: str, only_urgent: bool = False) -> _Value:
    harm = _harm(money, asset, only_urgent)
    if harm is None or harm.mean_delay_us is None:
        return None
    return harm.mean_delay_us, harm.delay_at_least


def _overnight_credit(money: Settlements, asset: str) -> _Value:
    harm = money.harm(asset)
    return None if harm is None else (harm.overnight_credit, bool(harm.credit_at_least))


MONEY_FORMULAS: Final[dict[str, Callable[[Settlements, str], _Value]]] = {
    "value_held_up": _held_up_value,
    "mean_delay": _mean_delay,
    "value_unsettled": _unsettled_value,
    "value_failed_or_late": partial(_impact_field, "value_failed_or_late"),
    "value_failed": partial(_impact_field, "value_failed"),
    "value_late": partial(_impact_field, "value_late"),
    "value_on_others": partial(_impact_field, "value_on_others"),
    "value_escaped": partial(_impact_field, "value_escaped"),
    "extra_liquidity": partial(_impact_field, "extra_liquidity"),
    "urgent_unsettled": partial(_unsettled_value, only_urgent=True),
    "urgent_delay": partial(_mean_delay, only_urgent=True),
    "overnight_credit": _overnight_credit,
}
