"""The top-level command group, which imports each command's module on demand."""

from __future__ import annotations

from importlib import import_module
from typing import Any, Final

import rich_click as click

from chainsim import __version__
from chainsim.exit_codes import Refused

COMMANDS: Final[dict[str, str]] = {
    "list": "chainsim.cli.list",
    "show": "chainsim.cli.show",
    "seats": "chainsim.cli.seats",
    "validate": "chainsim.cli.validate",
    "schema": "chainsim.cli.schema",
    "new": "chainsim.cli.new",
    "run": "chainsim.cli.run",
    "costs": "chainsim.cli.costs",
    "replay": "chainsim.cli.replay",
    "explore": "chainsim.cli.explore",
    "exhaust": "chainsim.cli.exhaust",
    "report": "chainsim.cli.report",
    "compare": "chainsim.cli.compare",
    "shrink": "chainsim.cli.shrink",
    "when": "chainsim.cli.when",
    "forensics": "chainsim.cli.forensics",
    "verify": "chainsim.cli.verify",
    "export": "chainsim.cli.export",
    "deploy": "chainsim.cli.deploy",
    "node": "chainsim.cli.node",
    "submit": "chainsim.cli.submit",
    "collect": "chainsim.cli.collect",
    "calibrate": "chainsim.cli.calibrate",
    "mutants": "chainsim.cli.mutants",
    "bench": "chainsim.cli.bench",
    "goals": "chainsim.cli.goals",
}
"""Command name -> the module that defines it as ``command``, in help order."""


class LazyGroup(click.RichGroup):
    """Click group that imports commands lazily, to keep start-up fast."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        module = COMMANDS.get(cmd_name)
        if module is None:
            return None
        command = import_module(module).command
        assert isinstance(command, click.Command)
        return command

    def resolve_command(self, ctx: click.Context, args: list[str]) -> Any:
        """Suggests the closest command name for an unknown one."""
        if args and args[0] not in COMMANDS and not args[0].startswith("-"):
            from scenarios.errors import did_you_mean

            ctx.fail(f'no command "{args[0]}"{did_you_mean(args[0], COMMANDS)}')
        return super().resolve_command(ctx, args)

    def invoke(self, ctx: click.Context) -> None:
        """Runs the command, and exits with the code that it returns, if any."""
        try:
            code = super().invoke(ctx)
        except Refused as error:
            raise click.UsageError(str(error)) from None
        if code:
            ctx.exit(code)


@click.group(cls=LazyGroup, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(
    __version__, message="chainsim %(version)s", help="Print the version and exit."
)
def cli() -> None:
    """Simulate a permissioned blockchain of tokenised sovereign assets, ordered by PBFT.

    The same scenario, seed and version give the same run on every machine.

    Exit codes: 0 success · 1 expectation failed · 2 invalid usage or scenario · 3 safety violated ·
    4 liveness violated · 5 replay differs · 70 bug in chainsim or in a custom protocol · 130
    interrupted.
    """
