"""``chainsim costs``: daily traffic, disk and CPU use, extrapolated from one run."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

import rich_click as click

from chainsim.cli import options, output
from chainsim.cli.scenario_argument import load
from chainsim.exit_codes import Refused
from chainsim.results import run_folder
from chainsim.text.quantities import byte_count, percent, seconds

if TYPE_CHECKING:
    from chainsim.runs.costs import Costs
    from scenarios.schema import Scenario

TRADES: Final = re.compile(r"([0-9]+)/(day|hour)")
SAMPLE: Final = 200
"""Number of trades simulated to extrapolate a day."""
HOURS: Final = {"day": 24, "hour": 1}
MAX_LINKS: Final = 12


@click.command("costs")
@click.argument("scenario", metavar="RUN|NAME|FILE", shell_complete=options.complete_run)
@click.option("--trades", metavar="N/day", help="Replace the workload with N transfers per day.")
@options.overrides("Override a scenario value.")
@options.as_json
def command(scenario: str, trades: str | None, overrides: tuple[str, ...], as_json: bool) -> None:
    """Show a network's operating costs: traffic between cities, disk, signatures and CPU.

    Costs are measured in one run and scaled to a day. --trades replaces the scenario's workload and
    faults with transfers at the given rate.
    """
    loaded = _scenario(scenario, trades, overrides)
    from chainsim.runs.costs import measure

    costs = measure(loaded)
    if as_json:
        output.write_json(costs)
    else:
        _show(costs, loaded)


def _scenario(argument: str, trades: str | None, overrides: tuple[str, ...]) -> Scenario:
    try:
        folder = run_folder.find(argument)
        if trades is None and (folder / run_folder.GENESIS).exists():
            raise Refused("a deployed network has no workload to run again: add --trades 10000/day")
        argument = str(folder / run_folder.SCENARIO)
    except run_folder.RunNotFound:
        if argument.startswith("@"):
            raise Refused(f"there is no run {argument}") from None
    if trades is None:
        return load(argument, overrides)
    found = TRADES.fullmatch(trades.replace(",", "").strip())
    per_hour = int(found[1]) // HOURS[found[2]] if found else 0
    if not per_hour:
        raise Refused(f'--trades requires at least 24/day, like 10000/day, got "{trades}"')
    lasts_s = max(10, SAMPLE * 3600 // per_hour)
    transfers = f'[{{ kind = "transfers", rate = "{per_hour}/h", stop = "{lasts_s}s" }}]'
    settings = (f"workload={transfers}", "faults=[]", "expect={}", f"duration={lasts_s + 60}s")
    return load(argument, (*overrides, *settings))


def _show(costs: Costs, scenario: Scenario) -> None:
    from chainsim.terminal.layout import grid

    console = output.console()
    console.print(
        f"Measured in {seconds(costs.virtual_time_us)} of {scenario.name}: {costs.final:,} "
        f"transactions in {costs.blocks:,} blocks. "
        f"That is {costs.per_day(costs.final):,} per day.\n"
    )
    links = grid("between cities", ">per day", ">per transaction")
    busiest = list(costs.lines.items())[:MAX_LINKS]
    for link, count in (*busiest, ("all", sum(costs.lines.values()))):
        each = count // max(1, costs.final)
        links.add_row(link, byte_count(costs.per_day(count)), byte_count(each))
    console.print(links)
    work = grid("validator", ">signatures/day", ">verifications/day", ">CPU busy")
    for id_, done in costs.work.items():
        work.add_row(
            id_,
            f"{costs.per_day(done.signatures):,}",
            f"{costs.per_day(done.verifications):,}",
            percent(done.busy_us, costs.virtual_time_us),
        )
    console.print()
    console.print(work)
    year = 365 * costs.per_day(costs.chain_bytes)
    console.print(
        f"\nThe chain takes {byte_count(year)} a year on each validator's disk. A new node fetches "
        f"{byte_count(costs.state_bytes)} of state now, and {byte_count(costs.state_after_a_year)} "
        "after a year."
    )
    console.print("Traffic excludes TLS and TCP overhead.", style="dim")
