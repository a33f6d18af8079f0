"""Runs a stress test with ``--screen``: all rows on the market alone, then the worst in full."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from chainsim.planning.variation import Row, measure, screened_row
from chainsim.runs.baseline import SHARED, undisturbed
from chainsim.runs.build import build, run_undisturbed
from chainsim.simulation.scheduler import gc_disabled
from chainsim.stopping import checkpoint
from chainsim.stress_testing.outages.variants import MINUTE_US, Variants, market_settings
from chainsim.stress_testing.ranking import Ranking
from chainsim.stress_testing.runs import Runs
from chainsim.stress_testing.screening.estimates import Undisturbed
from chainsim.stress_testing.screening.forks import Forks
from chainsim.stress_testing.screening.market import Market
from chainsim.stress_testing.screening.probe import Probe
from chainsim.stress_testing.screening.refusals import light_pace, require_screenable
from chainsim.stress_testing.screening.schedule import Schedule

CONFIRMED: Final = 3
"""The number of worst rows that must be full runs."""
CONFIRMING: Final = (
    "All rows are screened. The scenario without faults and the worst rows now run in full, which "
    "may take as long again. Ctrl-C prints the ranking so far."
)
NEW_VALIDATORS: Final = (
    "The ledger changes its validators during the run, which screening can't follow. "
    "These outages run in full."
)


class ScreenedRuns(Runs):
    """The runs of a stress test, of which only the worst include consensus."""

    def __init__(
        self, variants: Variants, seeds: int, say: Callable[[str], None] = lambda _text: None
    ) -> None:
        """``say`` announces the full runs. Raises ``Refused`` if screening can't rank these."""
        require_screenable(variants.figure, variants.scenarios.values())
        super().__init__(variants, seeds)
        self._say: Final = say
        self._figure: Final = variants.figure or ""
        self._confirmations = min(CONFIRMED, self.total)
        """The number of full runs that are known to be needed."""

    @property
    def is_complete(self) -> bool:
        return super().is_complete and not self._unconfirmed()

    def run(
        self, jobs: int, progress: Callable[[int, int], None] = lambda _done, _total: None
    ) -> None:
        def report(_progress: object = None) -> None:
            checkpoint()
            progress(len(self._finished) + self._confirmed(), self.total + self._confirmations)

        try:
            with Forks[Row](jobs, report) as forks:
                self.screen(forks)
                if self._unconfirmed():
                    self._say(CONFIRMING)
                while wanted := self._unconfirmed():
                    self._confirmations = self._confirmed() + len(wanted)
                    self._confirm(wanted, forks, report)
        finally:
            SHARED.forget()

    def screen(self, forks: Forks[Row]) -> None:
        """Run every row on the market alone."""
        for indexes in self._by_baseline():
            with gc_disabled():
                is_screened = self._screen_market(indexes, forks)
            if not is_screened:
                self._say(NEW_VALIDATORS)
                self._confirm(indexes, forks, checkpoint)
        forks.wait()

    def _screen_market(self, indexes: Sequence[int], forks: Forks[Row]) -> bool:
        """Run the rows that differ only in their faults, each from the start of its first one.
        Return False if they can't be screened."""
        setup = build(undisturbed(self._tasks[indexes[0]][0]))
        probe = Probe(setup)
        pace = light_pace(setup, probe.health())
        baseline, market = Undisturbed(setup, pace), Market(setup, pace)
        if baseline.changes_validators:
            setup.discard()
            return False

        def start_us(index: int) -> int:
            return min((fault.at or 0 for fault in self._tasks[index][0].faults), default=0)

        def screen(index: int, schedule: Schedule) -> Row:
            scenario, point = self._tasks[index]
            halt_us = schedule.longest_halt_us(scenario.duration)
            return screened_row(point, scenario.seed, baseline.estimate(market, schedule), halt_us)

        for index in sorted(indexes, key=start_us):
            market.run(start_us(index))
            schedule = probe.schedule(self._tasks[index][0].faults)
            forks.start(partial(screen, index, schedule), partial(self._keep, index))
        setup.discard()
        return True

    def _confirm(
        self, indexes: Sequence[int], forks: Forks[Row], report: Callable[[object], None]
    ) -> None:
        for index in indexes:
            scenario, point = self._tasks[index]
            SHARED.result_of(undisturbed(scenario), partial(run_undisturbed, progress=report))
            forks.start(partial(measure, scenario, point), partial(self._keep, index))
        forks.wait()

    def _keep(self, index: int, row: Row) -> None:
        screened = self._finished.get(index)
        self._finished[index] = replace(row, estimate=screened.money) if screened else row

    def _confirmed(self) -> int:
        return sum(row.estimate is not None for row in self._finished.values())

    def _unconfirmed(self) -> list[int]:
        """The screened rows that the outputs would lead with: in each asset, the worst ones, the
        one in which most fails, and the worst under each setting of the market. The longest halt
        of the network decides the recovery objectives, however little money it costs."""
        ranking, worst = Ranking(self._figure, self.rows), list[Row]()
        for asset in ranking.assets:
            order = ranking.worst_seeds(asset)
            failed = [row.money.amount(asset, "value_failed") or 0 for row in order]
            worst += (*order[:CONFIRMED], order[failed.index(max(failed))])
            worst += {market_settings(row.point): row for row in reversed(order)}.values()
        longest = max(ranking.orders[ranking.assets[0]], key=lambda row: row.halt_us)
        # A full run's halt is a little shorter or longer than its estimate. Without a tolerance,
        # the same halt would be confirmed at each of its starts.
        known_us = max((row.halt_us for row in self.rows if not row.is_screened), default=0)
        if longest.halt_us and (not self._confirmed() or longest.halt_us > known_us + MINUTE_US):
            worst.append(longest)
        wanted = [row for row in worst if row.is_screened]
        groups = self._by_baseline()
        return [index for group in groups for index in group if self._finished[index] in wanted]
