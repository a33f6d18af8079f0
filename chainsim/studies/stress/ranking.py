"""Ranks the runs of a stress test or of ``run --vary`` by a figure, such as failed value; worst
first.

Each run (*row*) takes one *target*, such as a city or a bank, down from some *start* time. Starts
come from a regular *grid*, or from a *search* for the most harmful ones. A *remedy* is one
combination of the other varied settings.

A *screened* row is a quick estimate from the market alone, which a full run may later *confirm*.
A *hold-up* is the most value that waits at one moment because of the outage.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from copy import copy
from datetime import datetime
from typing import Final, NamedTuple

from chainsim.report.wording.variants.settings import Settings
from chainsim.studies.planning.variation import Point, RunRow
from chainsim.studies.stress.outages.planned import PlannedOutage, Target, read_outage
from chainsim.studies.stress.outages.untried import Gap
from chainsim.support.text.names import node_display_name
from scenarios.market.node_groups import OWNER
from scenarios.tables.metrics import METRICS

BY_MONEY: Final = "value_failed_or_late"
BY_WAIT: Final = "longest_wait"
"""The default figures of a stress test, with assets and without."""
MAX_ASSETS: Final = 4
"""If no exchange rate connects the assets, at most this many get their own findings and tables."""
HELD_UP: Final = "value_held_up"
DELAY: Final = "mean_delay"
# The figures that decide between runs with equal values, in the order in which they are applied.
HARM_TIE_BREAKERS: Final = (BY_MONEY, "value_failed")
MINOR_TIE_BREAKERS: Final = (HELD_UP, "value_on_others", "extra_liquidity")
TIE_BREAKERS: Final = ("time_down", "longest_wait")


class Place(NamedTuple):
    """A run's rank, counted from 1, when runs are sorted by their harm in ``asset``. ``asset`` is
    empty unless the figure is an amount of money."""

    rank: int
    asset: str
    row: RunRow


class Background(NamedTuple):
    """The facts about a test that its rows don't show."""

    sketched: int = 0
    """The number of start times that the search tried for the first combination of settings."""
    has_equal_seeds: bool = False
    """Whether several seeds all make the same payments and trades, as when they replay a log."""
    dishonest: Mapping[Point, int] = {}
    """The number of dishonest validators that the ledger tolerates, by remedy."""
    is_provisional: bool = False
    """Whether all rows are screened, and full runs are about to confirm the worst."""
    beyond_budget: Collection[tuple[Point, Target]] = ()
    """The (remedy, target) pairs for which the search ran out of budget before its last start."""
    has_own_checks: bool = False
    """Whether a scenario has ``expect.checks``, which only full runs apply."""


class Ranking:
    """The runs, sorted by a figure.

    Amounts in assets without an exchange rate can't be compared, so ``orders`` has one sorted list
    for each such asset.
    """

    def __init__(
        self,
        figure: str,
        rows: Sequence[RunRow],
        fixed_faults: int = 0,
        *,
        is_complete: bool = True,
        asks_screening: bool = False,
        settings: Settings | None = None,
        untried: Mapping[Gap, datetime] | None = None,
        outages: Mapping[Point, PlannedOutage] | None = None,
        background: Background | None = None,
    ) -> None:
        self.figure: Final = figure
        self.rows: Final = rows
        """The runs in the order of the user's values."""
        self.is_complete: Final = is_complete
        """False after an interruption, when the worst run may be missing."""
        self.settings: Final = settings or Settings()
        """The wording of the varied settings."""
        self.untried: Final = untried or {}
        """The harmful timings that no run has tried, each with a start time that would try it."""
        self.outages: Final = outages or {}
        self.background: Final = background or Background()
        self.node_label: Callable[[str], str] = node_display_name
        self.is_screened: Final = any(row.is_screened or row.estimate is not None for row in rows)
        self.asks_screening: Final = asks_screening or self.is_screened
        """Whether screening was requested. If so, exports mark each row as screened or full."""
        self.fixed_faults: Final = fixed_faults
        """The number of faults that all runs have besides the varied ones."""
        self.metric: Final = METRICS[figure]
        self.is_money: Final = self.metric.per_asset
        known = dict.fromkeys(asset for row in rows for asset in row.money.assets)
        harmed = [
            asset for asset in known if self.is_money and any(self.value(r, asset) for r in rows)
        ]
        self.assets: Final = harmed or (list(known)[:1] if self.is_money and known else [""])
        """The assets in which the figure is above zero in any run, or else the first. If the figure
        isn't one of money, this is one empty name."""
        self.orders: Final = {asset: self._sort_worst_first(rows, asset) for asset in self.assets}

    def with_names(self, validators: Collection[str] = ()) -> Ranking:
        """A copy that labels targets with full names, for which a table of runs has no room."""

        def label(selector: str) -> str:
            name = self.settings.node(selector.removeprefix(OWNER))
            return f"{name}'s validator" if selector in validators else name

        named = copy(self)
        named.node_label = label
        return named

    def outage(self, row: RunRow) -> PlannedOutage:
        """The target, the start and the settings of a run."""
        return self.outages.get(row.settings) or read_outage(row.settings)

    def value(self, row: RunRow, asset: str) -> int | None:
        """A run's figure; None if it is unknown."""
        return row.value(self.figure, asset)

    def is_lower_bound(self, row: RunRow, asset: str) -> bool:
        """Whether a run's cost may be higher than its ``value``."""
        figure = row.figure(self.figure, asset)
        return figure is not None and figure.at_least

    def is_beyond_budget(self, row: RunRow) -> bool:
        """Whether a run's target may do more harm from a start that the search left out."""
        outage = self.outage(row)
        return (outage.remedy, outage.target) in self.background.beyond_budget

    def _sort_worst_first(self, rows: Sequence[RunRow], asset: str) -> list[RunRow]:
        return sorted(rows, key=lambda row: list(self.badness(row, asset)), reverse=True)

    def badness(self, row: RunRow, asset: str) -> Iterator[int]:
        """Yield the ranking's figure and then the tie-breakers, so that higher is worse."""
        value = self.value(row, asset)
        yield value is not None
        if self.figure == HELD_UP:
            # Compare hold-ups that last first. A mere leader change can hold up the day's largest
            # payment for a few seconds, and should not rank as the worst.
            yield row.money.lasting_hold_up(asset)
        yield -(value or 0) if self.metric.lower_is_worse else value or 0
        if self.figure == HELD_UP and value:
            # The amount ignores duration, so break ties by the mean delay. Small differences must
            # not decide. So a confirmed run uses its estimate, like the screened runs that it is
            # compared with. And the delay is rounded to seconds, or else a few milliseconds could
            # rank an outage of two banks above that of the one bank which causes all the harm.
            yield round((row.estimate or row.money).amount(asset, DELAY) or 0, -6)
        if self.is_money:
            yield row.money.impact(asset).still_open
            yield from (row.money.amount(asset, name) or 0 for name in HARM_TIE_BREAKERS)
            yield row.money.lasting_hold_up(asset)
            yield from (row.money.amount(asset, name) or 0 for name in MINOR_TIE_BREAKERS)
        # Among equally harmful runs, prefer a start that the search added. A start from the grid
        # may do harm only because its outage happens to end exactly at a deadline. The search picks
        # the latest start that still blocks a transaction, so its outage has the most time to
        # spare.
        yield self.outages[row.settings].is_added if row.settings in self.outages else False
        yield from (row.metrics.get(name, 0) for name in TIE_BREAKERS)

    def worst_seeds(self, asset: str) -> list[RunRow]:
        """The worst run of each combination of settings, in the order of one asset."""
        worst_by_point: dict[Point, RunRow] = {}
        for row in self.orders[asset]:
            worst_by_point.setdefault(row.settings, row)
        return list(worst_by_point.values())

    def places(self) -> list[Place]:
        """Lists every run once, at its best rank in any asset in which it does harm. Harmless runs
        come last."""
        places = [
            Place(rank, asset, row)
            for asset, order in self.orders.items()
            for rank, row in enumerate(order, 1)
            if asset == self.assets[0] or self.value(row, asset)
        ]
        places.sort(
            key=lambda place: (self.is_money and not self.value(place.row, place.asset), place.rank)
        )
        best: dict[tuple[Point, int], Place] = {}
        for place in places:
            best.setdefault((place.row.settings, place.row.seed), place)
        return list(best.values())
