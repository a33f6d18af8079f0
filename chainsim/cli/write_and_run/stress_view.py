"""Prints the findings of ``chainsim stress`` and its worst targets, on one screen.

A stress test takes down one *target* (a city or a party) at a time, and repeats each outage with
several start times. The *hold-up* of an outage is the largest value that waits to settle at any one
moment. The user may also test *remedies*: changed settings that are compared with the original.

The results have a section for each asset, and a ``Wording`` supplies its sentences. Only the first
is shown in full.
"""

from collections.abc import Callable, Sequence
from io import StringIO
from pathlib import Path
from typing import Final

from rich.console import Console
from rich.text import Text

from chainsim.cli.common import output
from chainsim.cli.write_and_run.column_widths import shortened, table_of, width_of
from chainsim.cli.write_and_run.ranking_table import STYLES
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.findings import preamble
from chainsim.studies.stress.findings.analysis import Analysis
from chainsim.studies.stress.findings.limit_notes import limit_notes, not_judged_note
from chainsim.studies.stress.findings.notes import notes
from chainsim.studies.stress.findings.statements import headline_statements
from chainsim.studies.stress.findings.verdicts import baseline_loss_sentences, verdict_on
from chainsim.studies.stress.findings.wording import Wording, section_wordings
from chainsim.studies.stress.page.grid import TargetGrid
from chainsim.studies.stress.page.method import limits
from chainsim.support.text.prose import sentences

TARGETS: Final = 5
"""The number of targets in the table."""


def show_findings(
    console: Console,
    analysis: Analysis,
    command: Callable[[RunRow], str | None],
    gaps: Sequence[str],
) -> None:
    """Print the findings. ``command`` returns the command line that repeats a run, and ``gaps``
    are warnings about the outages that the test left out."""
    findings = analysis.findings
    first, *others = section_wordings(analysis)
    if findings.remedies:
        _show_remedies(console, analysis, first)
        console.print(f"\nBefore the change: {first.title()}", style="bold")
    else:
        console.print(first.title(), style="bold")
        console.print(f"{preamble.describe_baseline(findings, first.money)}\n")
    for statement in headline_statements(first):
        head = f"{statement.heading}: {statement.amount}."
        # The verdicts on remedies fill much of the screen, so reasons for outages are left out.
        reason = "" if findings.remedies and statement.outage else statement.reason
        words = " ".join(filter(None, (statement.label, reason)))
        console.print(
            Text.assemble((head, "bold red" if statement.is_loss else "bold"), " ", words)
        )
    for sentence in filter(None, (first.samples(), *(other.title() for other in others))):
        console.print(sentence)
    if first.section.worst:
        console.print()
        _show_targets(console, analysis, first)
    if clauses := limits(findings):
        console.print(sentences(clauses))
    for gap in gaps:
        console.print(gap, style=STYLES["warning"])
    for note in notes(analysis.ranking):
        if note.tone != "good" or note.is_unusual:
            console.print(note.text, style=STYLES[note.tone])
        if note.example:
            console.print(f"   {command(note.example)}", soft_wrap=True)


def show_limits(
    console: Console, analysis: Analysis, command: Callable[[RunRow], str | None]
) -> None:
    """Print the verdict on each of the scenario's limits, and name its other expectations."""
    for note in limit_notes(analysis):
        console.print(note.text, style=STYLES[note.tone])
        if note.example:
            console.print(f"   {command(note.example)}", soft_wrap=True)
    if others := not_judged_note(analysis.findings):
        console.print(others, soft_wrap=True)


def show_provisional(analysis: Analysis, page: Path) -> None:
    """Print a ranking from quick estimates to standard error, while the full runs are pending."""
    output.note(f"A provisional page is {page}")
    first = section_wordings(analysis)[0]
    if not first.section.worst:
        return
    console = Console(
        file=StringIO(),
        width=output.console(stderr=True).width,
        color_system=None,
        markup=False,
        emoji=False,
        legacy_windows=False,
    )
    with console.capture() as table:
        _show_targets(console, analysis, first)
    setting = " before the change" if analysis.findings.remedies else ""
    output.note(
        f"Provisional ranking{setting}, which full runs may correct:\n{table.get().rstrip()}"
    )


def _show_remedies(console: Console, analysis: Analysis, wording: Wording) -> None:
    """Print for each remedy whether it does better than the original setting."""
    reference, *remedies = analysis.findings.remedies
    is_brief = len(remedies) > 1  # the figures of several remedies fit only on the HTML page
    for remedy in remedies:
        hold_up, failure = wording.worst_cases(remedy)
        worst = f"the largest hold-up is then {hold_up}, and the largest failure {failure}"
        if is_brief:
            worst = ""
        verdict, reasons = verdict_on(
            remedy.setting, reference.setting, wording.money, is_brief=is_brief, results=worst
        )
        console.print(Text.assemble((verdict, "bold"), " ", reasons))
    settings = [remedy.setting for remedy in (reference, *remedies)]
    console.print(" ".join(baseline_loss_sentences(settings, wording.money)))


def _show_targets(console: Console, analysis: Analysis, wording: Wording) -> None:
    """Print a table of each target's worst outage, and say which targets are left out."""
    grid = TargetGrid(analysis, wording, TARGETS)
    lines = grid.lines
    names = (f"In {grid.unit}" if grid.unit else "Target", *(line.target for line in lines))
    columns = [
        ("worst start", *(line.worst.start or "-" for line in lines)),
        (grid.figure_heading, *(line.worst.number for line in lines)),
    ]
    if grid.shows_waits:
        columns.append(("average wait", *(line.wait for line in lines)))
    if grid.shows_failures:
        columns.append(("largest failure", *(line.failure.number for line in lines)))
    # Shorten the targets' names to fit, but never their heading, which states the amounts' unit.
    room = console.width - sum(width_of(column) + 1 for column in columns)
    console.print(
        table_of([*shortened([names], max(room, len(names[0]), 12)), *columns], left=(0, 1))
    )
    remarks = [grid.rest] if grid.rest else []
    if any(line.failure.start not in ("", line.worst.start) for line in lines):
        remarks.insert(0, "A target's largest failure can have another start.")
    if remarks:
        console.print(" ".join(remarks))
