"""``chainsim show``: describes a resolved scenario without running it."""

from __future__ import annotations

import rich_click as click

from chainsim.cli import options, output
from chainsim.cli.scenario_argument import complete, load


@click.command("show")
@click.argument("scenario", metavar="NAME|FILE", shell_complete=complete)
@options.overrides("Override a scenario value.")
@click.option("--toml", is_flag=True, help="Print the scenario file instead, with all defaults.")
@options.external
def command(scenario: str, overrides: tuple[str, ...], toml: bool) -> None:
    """Show a scenario's participants, load and faults, and who can halt or fork its network."""
    loaded = load(scenario, overrides, files=output.note if toml else output.line)
    if toml:
        from scenarios.loader import resolved_toml

        output.write_file(resolved_toml(loaded))
        return
    from chainsim.processes.local.feasibility import simulated_only
    from chainsim.terminal.scenario import ScenarioView

    output.console().print(ScenarioView(loaded, simulated_only(loaded)))
