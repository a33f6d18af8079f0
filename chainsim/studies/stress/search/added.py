"""Turns the search of each market into the outages that a stress test adds to its grid."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.simulation.scheduler import gc_disabled
from chainsim.studies.planning.variation import Point, RunRow
from chainsim.studies.stress.journal import Journal, Searched
from chainsim.studies.stress.outages.grid import OutageGrid, latest_start_us
from chainsim.studies.stress.outages.planned import PlannedOutage, Target
from chainsim.studies.stress.outages.variants import Variants
from chainsim.studies.stress.ranking import HELD_UP, MAX_ASSETS, Ranking
from chainsim.studies.stress.screening.rows import Screening, Screenings
from chainsim.studies.stress.search.worst import Finalists, Pick, finalists
from chainsim.studies.stress.selection import by_target, quoted
from scenarios.faults import Fault
from scenarios.tables.metrics import MONEY_FIGURES


class OutageSearch:
    """Finds the worst starts of one test."""

    def __init__(
        self,
        grid: OutageGrid,
        variants: Variants,
        screenings: Screenings,
        journal: Journal | None,
        jobs: int,
        report: Callable[[int], None],
    ) -> None:
        """``report`` is called regularly, with the number of targets that are newly searched."""
        self._grid: Final = grid
        self._variants: Final = variants
        self._screenings: Final = screenings
        self._journal: Final = journal
        self._jobs: Final = jobs
        self._report: Final = report
        self._figure: Final = variants.figure if variants.figure in MONEY_FIGURES else HELD_UP
        self.sketched = 0
        """The number of starts that were tried under the first setting."""
        self.beyond_budget: Final = set[tuple[Point, Target]]()
        """The targets that have starts which the search could not afford, each with its remedy."""

    def added(self, outages: Sequence[PlannedOutage], seed: int) -> list[PlannedOutage]:
        """The worst outages of the targets among these ``outages``, which are all of one day. Each
        setting gets the worst starts of all settings, so that a verdict covers them."""
        settings: dict[Point, dict[Target, PlannedOutage]] = {}
        for outage in outages:
            settings.setdefault(outage.remedy, {}).setdefault(outage.target, outage)
        picks: dict[Pick, None] = {}
        for remedy, examples in settings.items():
            searched = self._searched(examples, seed)
            picks.update(dict.fromkeys(searched.picks))
            self.beyond_budget.update((remedy, target) for target in searched.beyond_budget)
            if remedy == outages[0].remedy:
                self.sketched += searched.sketched
        added = []
        for examples in settings.values():
            for target, start_us in picks:
                if target in examples and (moved := self._grid.moved(examples[target], start_us)):
                    added.append(moved)
        known = set(outages)
        distinct = dict.fromkeys(outage for outage in added if outage not in known)
        return [replace(outage, is_added=True) for outage in distinct]

    def _searched(self, examples: Mapping[Target, PlannedOutage], seed: int) -> Searched:
        first = next(iter(examples.values()))
        key = first.settings, seed, tuple(examples)
        if self._journal and (searched := self._journal.searched(*key)):
            self._report(len(examples))
            return searched
        scenarios = self._variants.scenarios
        faults = {target: scenarios[each.point()].faults[0] for target, each in examples.items()}
        scenario = replace(scenarios[first.point()], seed=seed)
        screening = self._screenings.of(scenario, first.settings)
        with gc_disabled():
            found = finalists(
                screening,
                faults,
                self._figure or HELD_UP,
                latest_start_us(scenario.duration, self._grid.length_us),
                self._jobs,
                lambda: self._report(0),
                lambda: self._report(1),
            )
        picks = dict.fromkeys(found.chosen)
        beyond_budget = dict.fromkeys(found.beyond_budget)
        if found.to_screen:
            winners, racing = self._screen(screening, faults, found)
            picks.update(dict.fromkeys(winners))
            # An unreliable estimate doesn't rule a start out, so it still counts as untried.
            beyond_budget.update(dict.fromkeys(pick[0] for pick in racing if pick not in picks))
        searched = Searched(*key, tuple(picks), found.tried, tuple(beyond_budget))
        if self._journal:
            self._journal.add_search(searched)
        return searched

    def _screen(
        self, screening: Screening, faults: Mapping[Target, Fault], found: Finalists
    ) -> tuple[list[Pick], list[Pick]]:
        """Screen the finalists. Return the winners, and all that could meet an order. The winners
        are the worst and the largest failure of each target, and those that would be quoted."""
        market, picks = screening.setup.scenario, found.to_screen
        tasks = {}
        outages = {}
        for number, (target, start_us) in enumerate(picks):
            point: Point = (str(number),)  # these rows are never shown, so they need no overrides
            tasks[number] = replace(market, faults=(replace(faults[target], at=start_us),)), point
            outages[point] = PlannedOutage(target=target)
        reliable: dict[int, RunRow] = {}
        racing: dict[int, RunRow] = {}

        def searched() -> int:
            # The targets are screened together, so their progress is that of the rows.
            return found.unsketched * (len(reliable) + len(racing)) // len(tasks)

        def keep(rows: dict[int, RunRow], number: int, row: RunRow) -> None:
            before = searched()
            rows[number] = row
            self._report(searched() - before)

        with Forks[RunRow](self._jobs, lambda: self._report(0)) as forks:
            screening.screen(tasks, forks, partial(keep, reliable), partial(keep, racing))
        pick_of = {point: picks[number] for number, (_, point) in tasks.items()}
        winners: list[Pick] = []
        # The starts that could meet an order are too many to run in full. They compete only with
        # each other, so that an estimate which is too high displaces no reliable one.
        for rows in filter(None, (reliable, racing)):
            ordered = [rows[number] for number in sorted(rows)]
            ranking = Ranking(self._figure or HELD_UP, ordered, outages=outages)
            winners += (pick_of[row.point] for row in _worst_rows(ranking, found.rivals))
        return winners, [picks[number] for number in sorted(racing)]


def _worst_rows(ranking: Ranking, rivals: Mapping[Target, int]) -> Iterator[RunRow]:
    """Yield the rows that win a search. A target keeps its worst row, or that many ``rivals``."""
    for asset in ranking.assets[:MAX_ASSETS]:
        winners: list[RunRow | None] = []
        for own in by_target(ranking, ranking.orders[asset]):
            count = rivals.get(ranking.outage(own[0]).target, 1)
            winners += (row for row in own[:count] if ranking.value(row, asset))
            winners.append(quoted(ranking, own, asset).failure)
        winners += quoted(ranking, ranking.rows, asset)
        yield from filter(None, winners)
