"""``chainsim validate``: lists all errors in scenario files without running them."""

from __future__ import annotations

import rich_click as click

from chainsim.cli import options, output
from chainsim.cli.scenario_argument import complete, load
from chainsim.support.exit_codes import ExitCode, Refused
from scenarios.errors import printable


@click.command("validate")
@click.argument("files", metavar="FILE...", nargs=-1, required=True, shell_complete=complete)
@options.overrides("Override a scenario value, such as faults[0].at=3s. Repeatable; the last wins.")
@options.external
def command(files: tuple[str, ...], overrides: tuple[str, ...] = ()) -> int:
    """Check scenario files or shipped scenarios, and list every error with its location."""
    wrong = 0
    for file in files:
        summaries: list[str] = []
        try:
            scenario = load(file, overrides, files=summaries.append, preview=True)
        except Refused as refused:
            wrong += 1
            output.note(str(refused))
        else:
            for summary in summaries:
                output.line(summary)
            doubts = _doubts(scenario.warnings or (), "\n".join(summaries))
            output.write(f"{file}: {scenario.name} is a valid scenario{doubts}\n")
    return ExitCode.USAGE if wrong else ExitCode.OK


def _doubts(warnings: tuple[str, ...], printed: str) -> str:
    """The end of the last line. It only points to the warnings that are ``printed`` already."""
    doubts = []
    for warning in map(printable, warnings):
        file, _, text = warning.partition(": ")
        doubts.append(f"{file}: see above" if text and text in printed else warning)
    return "".join(f"; warning: {doubt}" for doubt in dict.fromkeys(doubts))
