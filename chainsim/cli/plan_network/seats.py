"""``chainsim seats``: the coalitions that can halt or fork a validator set, and its downtime.

A *seat* is a place in the validator set. ``chainsim.api.seats`` does the calculation.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import complete, load

if TYPE_CHECKING:
    from chainsim.api.seats import Seats


@click.command("seats")
@click.argument("scenario", metavar="NAME|FILE", shell_complete=complete)
@click.option("--add", multiple=True, metavar="ROLE:CITY", help="Add a validator.")
@click.option("--remove", multiple=True, metavar="ID", help="Remove a validator.")
@click.option("--move", multiple=True, metavar="ID:CITY", help="Move a validator to another city.")
@options.protocol
@options.validators
@options.overrides_option("Override a scenario value.")
@options.as_json
@options.trusted_code
def command(
    scenario: str,
    add: tuple[str, ...],
    remove: tuple[str, ...],
    move: tuple[str, ...],
    protocol: str | None,
    validators: int | None,
    overrides: tuple[str, ...],
    as_json: bool = False,
) -> None:
    """Show which coalitions can halt or fork a network, and its expected downtime per year.

    With --add, --remove or --move, shows both the current and the changed validator set. Downtime
    requires failure and repair times in the scenario's reliability table; only leader failures are
    then simulated.
    """
    from chainsim.api.arguments import changes_of
    from chainsim.api.seats import Seats

    loaded = load(scenario, changes_of(overrides, protocol, validators))
    seats = Seats(loaded, add, remove, move)
    for warning in seats.warnings:
        output.note(f"note: {warning}")
    if as_json:
        output.write_json(seats.report)
    else:
        _print_seats(seats)
        output.line("To see what a group could do to a market, use the command attack.")


def _print_seats(seats: Seats) -> None:
    from chainsim.report.terminal.downtime import assumptions_view, downtime_view
    from chainsim.report.terminal.seats import committee_view, placement_warning
    from chainsim.results.figures.validators.coalitions import leaders_among
    from scenarios.values.units import show_duration

    console = output.console()
    for name, members in seats.sets.items():
        if name != "current":
            console.print()
        scenario, label = seats.scenarios[name], name if len(seats.sets) > 1 else ""
        if name in seats.ordered_us:
            label = f"configured at {show_duration(round(seats.ordered_us[name], -3))}"
        console.print(committee_view(scenario, members, label))
        if warning := placement_warning(members, seats.fault_bound):
            console.print(warning, style="yellow")
        if seats.downtime:
            leaders = leaders_among(scenario, (member.id for member in members))
            console.print(downtime_view(seats.downtime[name], len(leaders)))
    if seats.downtime:
        console.print(assumptions_view(seats.downtime.values()))
