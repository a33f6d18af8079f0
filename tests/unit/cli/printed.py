"""Captures the text that commands and summaries print."""

import io

from click.testing import CliRunner
from rich.console import Console

from chainsim.cli.group import cli
from chainsim.report.terminal.summary import print_summary
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.values.summary import RunSummary
from scenarios.schema import Scenario


def brief(summary: RunSummary, scenario: Scenario | None = None, encoding: str = "utf-8") -> str:
    """The short summary at 80 columns, with the one command that follows a passed run."""
    console = Console(file=io.TextIOWrapper(io.BytesIO(), encoding), width=80, record=True)
    commands = [("browse", "chainsim show runs/folder")]
    print_summary(console, summary, commands, brief=True, scenario=scenario)
    return console.export_text()


def fits_one_screen(summary: RunSummary, scenario: Scenario | None) -> bool:
    """Whether the short summary leaves one of 24 lines for the prompt."""
    lines = brief(summary, scenario).splitlines()
    return len(lines) < 24 and max(map(len, lines)) <= 80


def invoke(*arguments: str) -> tuple[int, str]:
    result = CliRunner().invoke(cli, list(arguments))
    return result.exit_code, result.output


def brief_words(summary: RunSummary, scenario: Scenario | None = None) -> str:
    """The short summary on one line, so that a phrase is found wherever its line breaks."""
    return " ".join(brief(summary, scenario).split())


def full(summary: RunSummary, scenario: Scenario | None = None, width: int = 80) -> str:
    """The full summary, as ``--verbose`` prints it."""
    console = Console(file=io.StringIO(), width=width, record=True)
    print_summary(console, summary, scenario=scenario)
    return console.export_text()


def told(summary: RunSummary, scenario: Scenario | None = None) -> str:
    """All that a summary says before its tables, on one line: the opening, any fork, and each lane
    and row after its label. Unlike a screen, it leaves no row out."""
    overview = overview_of(summary, scenario)
    parts = [overview.opening]
    if fork := overview.story.fork:
        parts += [*fork.branches, *fork.findings]
    if timeline := overview.timeline:
        lanes = timeline.lanes(len(timeline.faults), room=80)
        parts += [f"{lane.name} {lane.remark} |" for lane in lanes]
    rows = (*overview.steps, *overview.figures, *overview.findings, *overview.details)
    parts += [f"{row.label} {row.text} |" for row in rows]
    return " ".join(" ".join(parts).split())
