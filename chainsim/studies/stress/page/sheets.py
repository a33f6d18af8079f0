"""Collects the content of a stress test's HTML page, and renders ``stress_test.html`` with it.

A stress test runs a market many times, each with an outage of another *target* (such as a city) or
at another start time. Most runs are only *screened*: estimated quickly, without consensus. The
others are *full* runs, which also store a *story*, their account of what happened.

The page prints as several *sheets*. The first has the findings, a curve of the worst outage and a
grid of the harm by target and start. Later ones describe single runs, and the method. A *remedy* is
a changed setting that the test compares with the original.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from markupsafe import Markup

from chainsim._version import __version__
from chainsim.report.drawing.curve import curve_figure
from chainsim.report.drawing.templates import environment
from chainsim.report.wording.outcome.recovery import Recovery
from chainsim.report.wording.variants import remedy as remedy_wording
from chainsim.results.judging import remedy
from chainsim.studies.planning.money import Money
from chainsim.studies.planning.stored_story import StoredStory
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.findings import preamble
from chainsim.studies.stress.findings.analysis import Analysis
from chainsim.studies.stress.findings.limit_notes import limit_notes, not_judged_note
from chainsim.studies.stress.findings.notes import notes
from chainsim.studies.stress.findings.statements import Statement, headline_statements
from chainsim.studies.stress.findings.values import Outage
from chainsim.studies.stress.findings.wording import Wording, section_wordings
from chainsim.studies.stress.page import method
from chainsim.studies.stress.page.design import Design
from chainsim.studies.stress.page.grid import TargetGrid
from chainsim.support.text.prose import sentences
from chainsim.support.text.quantities import long_duration
from scenarios.values.units import MINUTE_US

GRID_LINES: Final = 10
GRID_LINES_BELOW_REMEDIES: Final = 4
"""The number of targets in the first sheet's grid, which is smaller below a table of remedies."""


class Sheet(NamedTuple):
    """The findings in one asset, with their curve and grid."""

    wording: Wording
    statements: list[Statement]
    curve: Markup
    grid: TargetGrid | None


class Case(NamedTuple):
    """A full run that a later sheet describes."""

    outage: Outage
    row: RunRow
    story: StoredStory
    headlines: list[Statement]
    """The findings of the first sheets that this run gave."""


def stress_page(
    analysis: Analysis, command: Callable[[RunRow], str | None], gaps: Sequence[str] = ()
) -> str:
    """Render the page. ``command`` gives the command line that repeats a run, and ``gaps`` are
    sentences on outages that were left out."""
    ranking, findings = analysis.ranking, analysis.findings
    sheets = [_sheet(analysis, wording) for wording in section_wordings(analysis)]
    money = sheets[0].wording.money
    template = environment("chainsim.studies.stress.page").get_template("stress_test.html")
    return template.render(
        name=analysis.scenario.title or analysis.scenario.name,
        findings=findings,
        ranking=ranking,
        sheets=sheets,
        tested=preamble.tested(findings) or method.describe_runs(ranking, analysis.scenarios),
        without_outage=preamble.describe_baseline(findings, money),
        waiting_for_cash=preamble.describe_cash_queue(findings, money),
        verdicts=list(preamble.remedy_verdicts(findings, money)),
        losses=lambda harm: _harm_cell(harm, money),
        notes=list(notes(ranking)),
        limits=list(limit_notes(analysis)),
        not_judged=not_judged_note(findings),
        gaps=list(gaps),
        auctions=method.auctions(analysis),
        design=Design(analysis.scenario, ranking.settings),
        sentences=sentences,
        basis=method.main_assumptions(analysis),
        cases=list(_cases(analysis, sheets)),
        recoveries=_recoveries(analysis.rows),
        time_to_recover=_describe_recovery_times,
        assumptions=list(method.assumptions(ranking, analysis.scenarios)),
        command=command,
        summary=preamble.best_remedy([tested.setting for tested in findings.remedies], money),
        version=__version__,
    )


def _harm_cell(harm: remedy.Harm, money: Money) -> str:
    """Return the text that states one harm in the table of remedies."""
    # Show exact delays: a remedy may win by less than a minute, which rounding would hide.
    words = remedy_wording.losses(harm, money.spoken, remedy_wording.format_exact_delay)
    return words or ("no harm" if harm else "unknown")


def _sheet(analysis: Analysis, wording: Wording) -> Sheet:
    """Build the part of the first sheet that covers one asset."""
    section = wording.section
    # Plot the outage that keeps the most value waiting (its *hold-up*), or else the top-ranked one.
    outage = section.hold_up.outage if section.hold_up else section.targets[0]
    curve = Markup()
    row = analysis.row(outage)
    if story := row.money.story:
        clock = analysis.clock(row)
        when = ", before the change" if analysis.findings.remedies else ""
        curve = curve_figure(story.money, section.asset, clock, f"{outage.target} down{when}")
    lines = GRID_LINES_BELOW_REMEDIES if analysis.findings.remedies else GRID_LINES
    has_grid = section.worst and analysis.findings.scope.moves_outage
    grid = TargetGrid(analysis, wording, lines) if has_grid else None
    return Sheet(wording, list(headline_statements(wording)), curve, grid)


def _cases(analysis: Analysis, sheets: Sequence[Sheet]) -> Iterator[Case]:
    """Yield the runs to describe in detail: those that the findings cite, and the one in which the
    ledger stopped for longest. Each is yielded once."""
    outages = []
    for section in analysis.findings.sections:
        findings = (section.hold_up, section.failure, section.finish, section.overrun)
        outages += [section.worst, *(finding.outage for finding in findings if finding)]
    rows = [analysis.row(outage) for outage in outages if outage]
    full = [row for row in analysis.rows if row.halt_us and not row.is_screened]
    if full:
        # If halts are equal to the minute, ``max`` takes the first: a run that is already listed.
        rows.append(max([*rows, *full], key=lambda row: round(row.halt_us / MINUTE_US)))
    statements = [statement for sheet in sheets for statement in sheet.statements]
    # The dictionary removes duplicates.
    for row in {(row.settings, row.seed): row for row in rows}.values():
        if story := row.money.story:
            headlines = [
                each for each in statements if each.source and analysis.row(each.source) is row
            ]
            yield Case(analysis.outage(row, ""), row, story, headlines)


def _recoveries(rows: Sequence[RunRow]) -> list[Recovery]:
    """The recovery of each full run in which the ledger stopped."""
    stories = [row.money.story for row in rows]
    recoveries = (story.recovery for story in stories if story)
    return [recovery for recovery in recoveries if recovery.outages and recovery.objectives]


def _describe_recovery_times(recoveries: Sequence[Recovery]) -> str:
    """Return sentences on the longest stop of the ledger, on its slowest recovery after a fault,
    and on the central bank's absence if there is only one run.

    They don't say whether the usual objective of recovering within two hours was met. That would
    only reflect the length of outage that the test assumed.
    """
    longest = max(recoveries, key=lambda recovery: (not recovery.is_over, recovery.longest_us))
    slowest = max(recoveries, key=lambda recovery: recovery.after_fault_us or -1)
    stop = "the longest stop" if len(recoveries) > 1 else "the stop"
    at_least = "" if longest.is_over else "at least "
    recovery = slowest.after_fault
    if recovery and recoveries[1:]:
        recovery += " in the slowest case"
    length = f"{stop} lasted {at_least}{long_duration(longest.longest_us)}"
    absence = "" if recoveries[1:] else longest.absence_clause
    return sentences([length if longest.outages else "", recovery, absence])
