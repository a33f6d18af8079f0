"""The page of a stress test: its question, the worst outages, the heat maps and the assumptions."""

from __future__ import annotations

from base64 import b64encode
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from markupsafe import Markup
from msgspec.structs import replace

from chainsim import __version__
from chainsim.planning.variation import Point, Row
from chainsim.report.figure_files import svg
from chainsim.report.page import TEMPLATES, TONES, asset
from chainsim.results.story.facts import Story
from chainsim.results.story.wording import sentences_of
from chainsim.stress_testing.findings.labels import cases
from chainsim.stress_testing.findings.notes import notes
from chainsim.stress_testing.findings.tables import MAX_ASSETS, StressTables
from chainsim.stress_testing.page.heat_map import figure_of, maps_of
from chainsim.stress_testing.page.method import assumptions, network, question, trial
from chainsim.stress_testing.ranking import Ranking
from scenarios.schema import Scenario


class WorstCase(NamedTuple):
    """The run that does the most harm in some assets."""

    row: Row
    assets: list[str]
    alternative: str
    """Its value of the settings that vary besides target and start; empty if none does."""

    @property
    def story(self) -> Story | None:
        """The run's story, without the scenario's unmet expectations: they were written for its
        own fault, and a note counts them. A screened run has no story."""
        story = self.row.money.story or None
        if story and self.row.verdict == "unmet":
            return replace(story, alarms=(), outcome=replace(story.outcome, tone="warning"))
        return story


def stress_page(
    ranking: Ranking, scenarios: Mapping[Point, Scenario], command: Callable[[Row], str]
) -> str:
    """Renders the page; ``command`` gives the command line that repeats a run."""
    ranking, scenario = ranking.with_names(), scenarios[ranking.rows[0].point]
    assets = ranking.assets[:MAX_ASSETS]
    tables = {it: StressTables(ranking, it) for it in assets}
    maps = (it for name in assets for it in maps_of(ranking, name))
    return TEMPLATES.get_template("stress_test.html").render(
        name=scenario.title or scenario.name,
        ranking=ranking,
        question=question(ranking),
        trial=trial(ranking, scenarios),
        network=network([scenarios[row.point] for row in ranking.rows]),
        cases=list(_worst_cases(ranking)),
        failures=list(_largest_failures(ranking)),
        alternatives=[grid for it in tables.values() if (grid := it.alternatives())],
        maps=[(it.title, b64encode(svg(figure_of([it])).encode()).decode()) for it in maps],
        worst={name: it.worst() for name, it in tables.items()},
        targets=[grid for it in tables.values() if (grid := it.targets())],
        recoveries=_recoveries(ranking),
        has_own_systems=any(".desk" in setting for point in scenarios for setting in point),
        notes=list(notes(ranking)),
        assumptions=list(assumptions(ranking, scenarios)),
        command=command,
        sentences_of=sentences_of,
        tones=TONES,
        version=__version__,
        style=Markup(asset("page.css") + asset("stress_test.css")),
    )


def _worst_cases(ranking: Ranking) -> Iterator[WorstCase]:
    """Yield the worst run of each asset, and one that is the worst in several only once."""
    worst = {it: ranking.orders[it][0] for it in ranking.assets[:MAX_ASSETS]}
    for name, row in worst.items():
        assets = [it for it in worst if worst[it] is row]
        if name == assets[0]:
            yield WorstCase(row, assets, cases(ranking)[row.point].alternative)


def _largest_failures(ranking: Ranking) -> Iterator[WorstCase]:
    """Yield the run of each asset in which most value fails, unless it is also the worst run."""
    for name in ranking.assets[:MAX_ASSETS]:
        order = ranking.orders[name]
        failed = [row.money.amount(name, "value_failed") or 0 for row in order]
        if place := failed.index(max(failed)):
            yield WorstCase(order[place], [name], cases(ranking)[order[place].point].alternative)


def _recoveries(ranking: Ranking) -> dict[str, Counter[bool | None]]:
    """Count the full runs that met and missed each objective, since the costliest outage need not
    be the longest."""
    counts = defaultdict[str, Counter[bool | None]](Counter)
    for story in (row.money.story for row in ranking.rows):
        if story and story.recovery.has_real_days:
            for objective in story.recovery.objectives:
                counts[objective.name][objective.is_met] += 1
    return counts
