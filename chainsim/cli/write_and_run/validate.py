"""``chainsim validate``: lists all errors in scenario files without running them."""

from typing import Final

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import complete, load
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.text.prose import describe_implied
from scenarios.errors import escape_unprintable
from scenarios.syntax.toml_writer import to_inline_toml

MAX_SETTINGS: Final = 30
"""The maximum number of settings that are listed for a file of an older schema."""


@click.command("validate")
@click.argument("files", metavar="FILE...", nargs=-1, required=True, shell_complete=complete)
@options.overrides_option(
    "Override a scenario value, such as faults[0].at=3s. Repeatable; the last wins."
)
@options.trusted_code
def command(files: tuple[str, ...], overrides: tuple[str, ...] = ()) -> int:
    """Check scenario files or shipped scenarios, and list every error with its location."""
    from consensus.declaring.lookup import without_users_code

    invalid_files = 0
    for file in files:
        settings: dict[str, object] = {}
        try:
            with without_users_code():  # The trust in one file must not pass to the next.
                scenario = load(
                    file, overrides, files=output.line, preview=True, on_migration=settings.update
                )
        except Refused as refused:
            invalid_files += 1
            output.note(str(refused))
        else:
            doubts = "".join(
                f"; warning: {escape_unprintable(warning)}" for warning in scenario.warnings or ()
            )
            output.write(f"{file}: {scenario.name} is a valid scenario{doubts}\n")
            if implied := describe_implied(scenario.implied):
                output.write(f"  {implied}\n")
            output.write(_describe_migration(settings))
    return ExitCode.USAGE if invalid_files else ExitCode.OK


def _describe_migration(settings: dict[str, object]) -> str:
    """Lists the settings that state the defaults of a file's older schema; empty without any."""
    if not settings:
        return ""
    lines = [f"{path} = {to_inline_toml(value)}" for path, value in settings.items()]
    if len(lines) > MAX_SETTINGS:  # A large register can have a setting for each holder.
        lines[MAX_SETTINGS:] = [
            f"and {len(lines) - MAX_SETTINGS:,} more; chainsim show FILE has all"
        ]
    listed = "".join(f"    {escape_unprintable(line)}\n" for line in lines)
    return f"  An older schema implies these settings; state them to keep them under 6:\n{listed}"
