"""``chainsim costs``: daily traffic, disk and CPU use, extrapolated from one run."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

import msgspec
import rich_click as click

from chainsim.cli import options, output
from chainsim.cli.scenario_argument import load
from chainsim.exit_codes import ExitCode, Refused
from chainsim.results import run_folder

if TYPE_CHECKING:
    from chainsim.planning.trades import Kind

TRADES: Final = re.compile(r"([0-9]{1,15})/(day|hour)")
HOURS: Final = {"day": 24, "hour": 1}
MAX_PER_DAY: Final = 1_000_000_000


@click.command("costs")
@click.argument("scenario", metavar="RUN|NAME|FILE", shell_complete=options.complete_run)
@click.option("--trades", metavar="N/day", help="Replace workload and faults with N trades a day.")
@click.option(
    "--kind",
    type=click.Choice(("transfer", "dvp")),
    help="With --trades: cash transfers, or deliveries versus payment of three transactions each."
    "  [default: transfer]",
)
@options.overrides("Override a scenario value.")
@options.as_json
@options.external
def command(
    scenario: str, trades: str | None, kind: Kind | None, overrides: tuple[str, ...], as_json: bool
) -> int:
    """Show a network's operating costs: traffic between cities, disk, signatures and CPU.

    Costs are measured in one run with Ed25519 signatures and scaled to a day. Exits with 1 if the
    network can't carry --trades.
    """
    if kind is not None and trades is None:
        raise Refused("--kind requires --trades")
    per_hour = None if trades is None else _per_hour(trades)
    argument, source = _resolve(scenario, has_trades=trades is not None)
    loaded = load(argument, overrides, to_run=True)
    from chainsim.cli.costs_report import show
    from chainsim.planning.costs import measure, measure_trades
    from chainsim.planning.trades import Trades

    if per_hour is None:
        costs = measure(loaded)
    else:
        try:
            stream = Trades(loaded, kind or "transfer", per_hour)
        except ValueError as error:
            raise Refused(f"--trades: {error}") from None
        costs = measure_trades(stream)
    costs = msgspec.structs.replace(costs, source=source)
    if as_json:
        output.write_json(costs)
    else:
        show(costs, loaded, overrides)
    return ExitCode.OK if costs.sustained or trades is None else ExitCode.EXPECTATION


def _resolve(argument: str, *, has_trades: bool) -> tuple[str, str]:
    """The scenario to load and its description. A shipped scenario takes precedence over the runs
    whose names begin with its name."""
    from scenarios.loader import shipped

    if argument in shipped():
        return argument, f"the shipped scenario {argument}"
    try:
        folder = run_folder.find(argument)
    except run_folder.RunNotFound as error:
        if argument.startswith("@"):
            raise Refused(f"there is no run {argument}") from None
        if any(name.startswith(argument) for name in run_folder.finished()):
            raise Refused(str(error)) from None
        return argument, f"the file {argument}"
    if not has_trades and (folder / run_folder.GENESIS).exists():
        raise Refused("a deployed network has no workload to run again: add --trades 10000/day")
    return str(folder / run_folder.SCENARIO), f"the run {folder}, with the settings it recorded"


def _per_hour(trades: str) -> int:
    """Parses ``--trades``. Scenarios have whole hourly rates, so a daily one is rounded up."""
    found = TRADES.fullmatch(trades.replace(",", "").strip())
    per_day = int(found[1]) * 24 // HOURS[found[2]] if found else 0
    if not 24 <= per_day <= MAX_PER_DAY:
        raise Refused(
            f'--trades requires from 24/day to {MAX_PER_DAY:,}/day, like 10000/day, got "{trades}"'
        )
    return -(-per_day // 24)
