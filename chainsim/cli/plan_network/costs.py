"""``chainsim costs``: traffic, disk and CPU use, extrapolated from one run to days and years."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import load
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import Refused

if TYPE_CHECKING:
    from chainsim.studies.planning.trades import Kind


@click.command("costs")
@click.argument("scenario", metavar="RUN|NAME|FILE", shell_complete=options.complete_run)
@click.option("--trades", metavar="N/day", help="Replace workload and faults with N trades a day.")
@click.option(
    "--kind",
    type=click.Choice(("transfer", "dvp")),
    help="With --trades: cash transfers, or deliveries versus payment of three transactions each."
    "  [default: transfer]",
)
@click.option("--years", type=int, metavar="N", help="Price N years from the first business day.")
@click.option(
    "--market-hours",
    type=float,
    metavar="H",
    help="Hours of load in a business day.  [default: calendar.hours, or 24]",
)
@click.option(
    "--business-days",
    type=int,
    metavar="N",
    help="Business days in a year, instead of those of the scenario's calendar.",
)
@options.overrides_option("Override a scenario value.")
@options.as_json
@options.trusted_code
def command(
    scenario: str,
    trades: str | None,
    kind: Kind | None,
    overrides: tuple[str, ...],
    as_json: bool,
    years: int | None = None,
    market_hours: float | None = None,
    business_days: int | None = None,
) -> int:
    """Show a network's operating costs: traffic between cities, disk, signatures and CPU.

    Costs are measured in one run with Ed25519 signatures and scaled to 365 days of 24 hours. With
    calendar.hours, --years, --market-hours or --business-days, the load runs only in the market
    hours of business days, and the network is idle otherwise. Exits with 1 if the network can't
    carry --trades.

    The estimate covers one year, or up to 50 with --years. Its figures of disk space are the peak
    of a validator's own files, an archive of every block, and the ledger's state, which a new node
    fetches.
    """
    argument, source = _resolve_scenario(scenario, has_trades=trades is not None)
    is_run = argument != scenario
    loaded = load(
        argument, overrides, to_run=True, imports="if-named" if is_run else "unless-stored"
    )
    from chainsim.api.costs import price
    from chainsim.api.loading import adapt_for_full_runs
    from chainsim.cli.common.progress import estimating, run_progress_callback
    from chainsim.cli.plan_network.costs_report import show

    loaded = adapt_for_full_runs(loaded, lambda text: output.note(f"note: {text}"))
    with run_progress_callback(loaded) as progress:
        watch = partial(estimating, progress)
        costs = price(loaded, source, trades, kind, years, market_hours, business_days, watch)
    if as_json:
        output.write_json(costs.report)
    else:
        show(costs, overrides)
    return costs.exit_code


def _resolve_scenario(argument: str, *, has_trades: bool) -> tuple[str, str]:
    """Resolves the argument to (scenario to load, description). A shipped scenario takes precedence
    over recorded runs whose names begin with the argument."""
    from scenarios.loader import shipped

    if argument in shipped():
        return argument, f"the shipped scenario {argument}"
    try:
        folder = run_folder.find(argument)
    except run_folder.RunNotFound as error:
        if argument.startswith("@") or run_folder.means_last_run(argument):
            raise Refused(f"run {argument} was not found") from None
        if any(name.startswith(argument) for name in run_folder.finished_run_names()):
            raise Refused(str(error)) from None
        return argument, f"the file {argument}"
    # Only the run of a deployed network has its genesis as a file.
    if not has_trades and (folder / run_folder.GENESIS).exists():
        raise Refused("a deployed network has no workload to run again: add --trades 10000/day")
    return str(folder / run_folder.SCENARIO), f"the run {folder}, with the settings it recorded"
