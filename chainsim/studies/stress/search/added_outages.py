"""Finds the worst time for each outage of a stress test to start, and adds it to the test.

A stress test takes down each *target* (a bank, a city, ...) at the same regular start times, its
*grid*. The worst *start* usually lies between those, so it is searched for in two stages:

- ``worst.choose_finalists`` narrows the starts down with *sketches*, rough runs of the payment
  queue.
- This module *screens* the finalists (runs the ledger without consensus), and keeps the worst.

A ``Pick`` is a (target, start). A *remedy* is one of the settings that the test compares, and each
is searched separately. A start is *racing* if its outage could coincide with an authority's order,
such as a freeze, or if the wait for a new leader could miss a deadline. Either makes the screened
estimate unreliable.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.simulation.scheduler import gc_disabled
from chainsim.studies.planning.variation import Point, RunRow, texts_of
from chainsim.studies.stress.journal import Journal, Searched
from chainsim.studies.stress.outages.grid import OutageGrid, latest_start_us
from chainsim.studies.stress.outages.planned import PlannedOutage, Target
from chainsim.studies.stress.outages.variants import Variants
from chainsim.studies.stress.ranking import HELD_UP, MAX_ASSETS, Ranking
from chainsim.studies.stress.screening.rows import Screening, Screenings
from chainsim.studies.stress.search.worst import Finalists, Pick, choose_finalists
from chainsim.studies.stress.selection import group_by_target, quoted
from scenarios.faults import Fault
from scenarios.syntax.overrides import setting_of
from scenarios.tables.metrics import ESCAPED, MONEY_FIGURES


class OutageSearch:
    """Finds the worst starts of one stress test, and records them in its journal for resuming."""

    def __init__(
        self,
        grid: OutageGrid,
        variants: Variants,
        screenings: Screenings,
        journal: Journal | None,
        jobs: int,
        report: Callable[[int], None],
    ) -> None:
        """``report`` is called regularly with the number of targets finished since the last call.
        That number is 0 if the call only shows that the search is alive."""
        self._grid: Final = grid
        self._variants: Final = variants
        self._screenings: Final = screenings
        self._journal: Final = journal
        self._jobs: Final = jobs
        self._report: Final = report
        # The estimates measure only money. If the test ranks by another figure, search by the
        # largest value that the outage holds up.
        self._figure: Final = variants.figure if variants.figure in MONEY_FIGURES else HELD_UP
        self.sketched = 0
        """The number of starts that were tried under the first remedy."""
        self.beyond_budget: Final = set[tuple[Point, Target]]()
        """Each (remedy, target) with starts that the search could not afford to try."""

    def outages_to_add(self, outages: Sequence[PlannedOutage], seed: int) -> list[PlannedOutage]:
        """Search the targets of the grid's ``outages`` of one day; return the new, worst outages.

        Each remedy gets the worst starts of all remedies, so that they are compared on equal terms.
        """
        # One outage of each target serves as a template, of which only the start is changed.
        by_remedy: dict[Point, dict[Target, PlannedOutage]] = {}
        for outage in outages:
            by_remedy.setdefault(outage.remedy, {}).setdefault(outage.target, outage)

        picks: dict[Pick, None] = {}  # an ordered set
        for remedy, templates in by_remedy.items():
            result = self._recall_or_search(templates, seed)
            picks.update(dict.fromkeys(result.picks))
            self.beyond_budget.update((remedy, target) for target in result.beyond_budget)
            if remedy == outages[0].remedy:
                self.sketched += result.sketched

        added = []
        for templates in by_remedy.values():
            for target, start_us in picks:
                # A remedy may lack the target, or its run may end too soon for the start.
                if target in templates and (moved := self._grid.moved(templates[target], start_us)):
                    added.append(moved)
        known = set(outages)
        distinct = dict.fromkeys(outage for outage in added if outage not in known)
        return [replace(outage, is_added=True) for outage in distinct]

    def _recall_or_search(self, templates: Mapping[Target, PlannedOutage], seed: int) -> Searched:
        """The worst starts under one remedy: from the journal, or else from a new search."""
        settings = next(iter(templates.values())).settings
        key = texts_of(settings), seed, tuple(templates)
        if self._journal and (result := self._journal.searched(*key)):
            self._report(len(templates))
            return result
        result = self._search(templates, seed)
        if self._journal:
            self._journal.add_search(result)
        return result

    def _search(self, templates: Mapping[Target, PlannedOutage], seed: int) -> Searched:
        """Sketch the starts of all targets under one remedy, and screen the finalists."""
        first, scenarios = next(iter(templates.values())), self._variants.scenarios
        # Each scenario of a stress test has exactly one fault, the outage.
        faults = {
            target: scenarios[outage.point()].faults[0] for target, outage in templates.items()
        }
        scenario = replace(scenarios[first.point()], seed=seed)
        screening = self._screenings.of(scenario, first.settings)
        with gc_disabled():
            shortlist = choose_finalists(
                screening,
                faults,
                self._figure,
                latest_start_us(scenario.duration, self._grid.length_us),
                self._jobs,
                report=lambda: self._report(0),
                on_target=lambda: self._report(1),
            )
        picks = dict.fromkeys(shortlist.chosen)
        beyond_budget = dict.fromkeys(shortlist.beyond_budget)
        if shortlist.to_screen:
            reliable, racing = self._screen_finalists(screening, faults, shortlist)
            # Racing starts are too many to simulate in full, so their estimates are used too. They
            # are ranked separately, so that an overestimate can't displace a reliable start.
            for rows in filter(None, (reliable, racing)):
                picks.update(dict.fromkeys(self._winning_picks(rows, shortlist)))
            # Near an order, an estimate rules no start out, and even a full run says little about
            # the starts beside it, whose backlog meets the order at another moment. Near a
            # deadline, they meet another leader's turn.
            beyond_budget |= {shortlist.to_screen[number][0]: None for number in sorted(racing)}
        return Searched(
            texts_of(first.settings),
            seed,
            tuple(templates),
            tuple(picks),
            shortlist.tried,
            tuple(beyond_budget),
        )

    def _screen_finalists(
        self, screening: Screening, faults: Mapping[Target, Fault], shortlist: Finalists
    ) -> tuple[dict[int, RunRow], dict[int, RunRow]]:
        """Screen ``shortlist.to_screen``; return the reliable and the racing results, by index."""
        tasks = {}
        for number, (target, start_us) in enumerate(shortlist.to_screen):
            fault = replace(faults[target], at=start_us)
            tasks[number] = replace(screening.setup.scenario, faults=(fault,)), _label(number)
        reliable: dict[int, RunRow] = {}
        racing: dict[int, RunRow] = {}

        def targets_done() -> int:
            # For progress reports. Sketching has reported its targets already. The others are
            # screened together, so they count as done in proportion to the finished runs.
            return shortlist.unsketched * (len(reliable) + len(racing)) // len(tasks)

        def keep(rows: dict[int, RunRow], number: int, row: RunRow) -> None:
            before = targets_done()
            rows[number] = row
            self._report(targets_done() - before)

        with Forks[RunRow](self._jobs, lambda: self._report(0)) as forks:
            screening.screen(tasks, forks, partial(keep, reliable), partial(keep, racing))
        return reliable, racing

    def _winning_picks(self, rows: Mapping[int, RunRow], shortlist: Finalists) -> list[Pick]:
        """Rank the screened finalists, keyed by index, and return the winners' picks."""
        pick_of = {_label(number): pick for number, pick in enumerate(shortlist.to_screen)}
        outages = {label: PlannedOutage(target=target) for label, (target, _) in pick_of.items()}
        finalists = [rows[number] for number in sorted(rows)]
        ranking = Ranking(self._figure, finalists, outages=outages)
        winners = list(_winning_rows(ranking, shortlist.rivals))
        # The report warns of the most value that escapes an order, whichever figure ranks it.
        winners += _largest_escapes(Ranking(ESCAPED, finalists, outages=outages))
        return [pick_of[row.settings] for row in winners]


def _label(number: int) -> Point:
    """A unique key for a finalist's run. It is never shown, so a number suffices."""
    return (setting_of("finalist", str(number)),)


def _winning_rows(ranking: Ranking, counts: Mapping[Target, int]) -> Iterator[RunRow]:
    """Yield each target's worst run and largest failure, and the runs that the report would cite.

    If a target's estimates are only upper bounds, ``counts`` says how many of its worst to keep.
    """
    for asset in ranking.assets[:MAX_ASSETS]:  # the findings cover no more assets
        winners: list[RunRow | None] = []
        for worst_first in group_by_target(ranking, ranking.orders[asset]):
            count = counts.get(ranking.outage(worst_first[0]).target, 1)
            winners += (row for row in worst_first[:count] if ranking.value(row, asset))
            winners.append(quoted(ranking, worst_first, asset).failure)
        winners += quoted(ranking, ranking.rows, asset)
        yield from filter(None, winners)


def _largest_escapes(by_escape: Ranking) -> Iterator[RunRow]:
    """Yield the run of each target in which most value escapes an order, if any does."""
    for asset in by_escape.assets[:MAX_ASSETS]:
        for largest, *_ in group_by_target(by_escape, by_escape.orders[asset]):
            if by_escape.value(largest, asset):
                yield largest
