"""Ranks the runs of ``--vary`` by a figure, the worst first."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from copy import copy
from datetime import datetime
from typing import Final, NamedTuple

from chainsim.planning.untried import Gap
from chainsim.planning.variation import Point, Row
from chainsim.results.measured import lower_is_worse
from chainsim.results.money.summary.values import IMPACT_FIGURES
from chainsim.results.story.settings import Settings
from chainsim.text.names import shown_node

BY_MONEY: Final = "value_failed_or_late"
BY_WAIT: Final = "longest_wait"
"""The default figures of a stress test, with assets and without."""
TIE_BREAKERS: Final = ("time_down", "longest_wait")


class Place(NamedTuple):
    """A run's place in one order, from 1; ``asset`` is that of the figure if it is money."""

    rank: int
    asset: str
    row: Row


class Ranking:
    """The runs in the order of a metric, or of one of the ``IMPACT_FIGURES``.

    Amounts that no rate connects can't be compared, so each such asset has an order of its own.
    """

    def __init__(
        self,
        figure: str,
        rows: Sequence[Row],
        fixed_faults: int = 0,
        *,
        is_complete: bool = True,
        asks_screening: bool = False,
        settings: Settings | None = None,
        untried: Mapping[Gap, datetime] | None = None,
    ) -> None:
        self.figure: Final = figure
        self.rows: Final = rows
        """The runs in the order of the user's values."""
        self.is_complete: Final = is_complete
        """False after an interruption, when the worst run may be missing."""
        self.settings: Final = settings or Settings()
        """The wording of the varied settings."""
        self.untried: Final = untried or {}
        """The costly starts that none of the runs has."""
        self.node_label: Callable[[str], str] = shown_node
        self.is_screened: Final = any(it.is_screened or it.estimate is not None for it in rows)
        self.asks_screening: Final = asks_screening or self.is_screened
        """Whether exports say how each row ran, even if all had to run in full."""
        self.fixed_faults: Final = fixed_faults
        """The number of faults that all runs have besides the varied ones."""
        self.is_money: Final = figure in IMPACT_FIGURES
        known = dict.fromkeys(it.asset for row in rows for it in row.money.impacts)
        harmed = [it for it in known if self.is_money and any(self.value(r, it) for r in rows)]
        self.assets: Final = harmed or (list(known)[:1] if self.is_money and known else [""])
        """The assets in which the figure is above zero in any run, or else the first; for a
        metric, one empty name."""
        self.orders: Final = {asset: self._order(rows, asset) for asset in self.assets}

    def with_names(self) -> Ranking:
        """A copy that labels targets with full names, for which a terminal has no room."""
        named = copy(self)
        named.node_label = self.settings.node
        return named

    def value(self, row: Row, asset: str) -> int | None:
        """A run's figure; None if it is unknown."""
        if not self.is_money:
            return row.metrics.get(self.figure)
        return row.money.amount(asset, self.figure)

    def is_lower_bound(self, row: Row, asset: str) -> bool:
        """Whether a run's cost may be higher than its ``value``."""
        if not self.is_money:
            return self.figure in row.rising
        return row.money.impact(asset).is_lower_bound(self.figure)

    def _order(self, rows: Sequence[Row], asset: str) -> list[Row]:
        sign = -1 if not self.is_money and lower_is_worse(self.figure) else 1

        def badness(row: Row) -> tuple[int, ...]:
            value, impact = self.value(row, asset), row.money.impact(asset)
            money = map(impact.figure, ("still_open", BY_MONEY, "value_failed", *IMPACT_FIGURES))
            waits = (row.metrics.get(name, 0) for name in TIE_BREAKERS)
            return value is not None, sign * (value or 0), *money, *waits

        return sorted(rows, key=badness, reverse=True)

    def worst_seeds(self, asset: str) -> list[Row]:
        """The worst run of each combination of settings, in the order of one asset."""
        found: dict[Point, Row] = {}
        for row in self.orders[asset]:
            found.setdefault(row.point, row)
        return list(found.values())

    def places(self) -> list[Place]:
        """Every run once, at its highest place among the assets in which it does harm."""
        places = [
            Place(rank, asset, row)
            for asset, order in self.orders.items()
            for rank, row in enumerate(order, 1)
            if asset == self.assets[0] or self.value(row, asset)
        ]
        places.sort(key=lambda it: (self.is_money and not self.value(it.row, it.asset), it.rank))
        best: dict[tuple[Point, int], Place] = {}
        for place in places:
            best.setdefault((place.row.point, place.row.seed), place)
        return list(best.values())
