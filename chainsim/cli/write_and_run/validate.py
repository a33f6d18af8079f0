"""``chainsim validate``: lists all errors in scenario files without running them."""

from __future__ import annotations

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import complete, load
from chainsim.support.exit_codes import ExitCode, Refused
from scenarios.errors import escape_unprintable


@click.command("validate")
@click.argument("files", metavar="FILE...", nargs=-1, required=True, shell_complete=complete)
@options.overrides_option(
    "Override a scenario value, such as faults[0].at=3s. Repeatable; the last wins."
)
@options.external
def command(files: tuple[str, ...], overrides: tuple[str, ...] = ()) -> int:
    """Check scenario files or shipped scenarios, and list every error with its location."""
    invalid_files = 0
    for file in files:
        try:
            scenario = load(file, overrides, files=output.line, preview=True)
        except Refused as refused:
            invalid_files += 1
            output.note(str(refused))
        else:
            doubts = "".join(
                f"; warning: {escape_unprintable(warning)}" for warning in scenario.warnings or ()
            )
            output.write(f"{file}: {scenario.name} is a valid scenario{doubts}\n")
    return ExitCode.USAGE if invalid_files else ExitCode.OK
