"""The text output of ``chainsim costs``: the figures, then the assumptions behind them.

The figures of one short run are projected over a *horizon* of years, business days and market
hours; ``ALWAYS_OPEN`` is the default, one year around the clock. A column whose heading begins with
">" is aligned to the right.
"""

from collections.abc import Sequence
from decimal import Decimal
from typing import Final

from rich.table import Table

from chainsim.api.costs import Costs as Priced
from chainsim.cli.common import output
from chainsim.report.terminal.layout import borderless_table, section
from chainsim.studies.planning.cost_figures import Costs, is_between_cities
from chainsim.studies.planning.horizon import ALWAYS_OPEN
from chainsim.support.text.quantities import byte_count, long_duration, plural

MAX_LINKS: Final = 12
"""Maximum number of routes between cities that get a row of their own."""
DISK_PARTS: Final = {
    "a validator, at its peak": "total",
    "  two snapshots": "snapshot_bytes",
    "  blocks since the older one": "block_bytes",
    "  state changes since then": "delta_bytes",
    "  vote log": "log_bytes",
}
"""Row label -> the attribute of a validator's disk use."""


def show(result: Priced, overrides: Sequence[str]) -> None:
    """Prints the report of a scenario that was loaded with ``overrides``."""
    console, costs = output.console(), result.report
    day = "day" if costs.horizon == ALWAYS_OPEN else "business day"
    console.print(
        f"Measured in {long_duration(costs.virtual_time_us)} of {result.scenario.name}: "
        f"{costs.final:,} transactions in {costs.blocks:,} blocks. "
        f"That is {costs.per_day(costs.final):,} per {day}."
    )
    if result.overload:
        console.print(f"\n{result.overload}", style="bold yellow")
    years = [] if costs.horizon == ALWAYS_OPEN else [_years_table(result)]
    for table in (_traffic(costs), _own_traffic(costs), _work(costs), _disk_table(costs), *years):
        console.print()
        console.print(table)
    assumptions = borderless_table("", "", header=False)
    assumptions.add_row(
        "settings", ", ".join((costs.source, *(f"--set {setting}" for setting in overrides)))
    )
    for label, text in result.assumptions:
        assumptions.add_row(label, text)
    console.print(section("Assumptions", assumptions))


def _traffic(costs: Costs) -> Table:
    """A table of the traffic per business day and, with a horizon, over all its years."""
    horizon = costs.horizon
    day, all_years = costs.traffic(horizon.business_day), costs.traffic(horizon.whole)
    between = sorted(filter(is_between_cities, day), key=lambda link: -day[link])
    rows, others = {link: [link] for link in between[:MAX_LINKS]}, between[MAX_LINKS:]
    if others:
        rows[f"{plural(len(others), 'other route')}, listed by --json"] = others
    within = [link for link in day if not is_between_cities(link)]
    rows |= {"all between cities": between, "within cities": within, "all": list(day)}
    total = [] if horizon == ALWAYS_OPEN else [f">in {plural(len(horizon.years), 'year')}"]
    table = borderless_table("traffic", ">per day", ">per transaction", *total)
    for label, links in rows.items():
        measured = sum(costs.lines.get(link, 0) for link in links)
        per_transaction = byte_count(round(measured / costs.final)) if costs.final else "-"
        daily, in_all = (
            byte_count(sum(traffic[link] for link in links)) for traffic in (day, all_years)
        )
        table.add_row(label, daily, per_transaction, *([in_all] if total else []))
    return table


def _own_traffic(costs: Costs) -> Table:
    """A table of each validator's bytes per business day, and its mean rate in market hours."""
    table = borderless_table(
        "validator", ">sent/day", ">received/day", ">mean sent", ">mean received"
    )
    for id_, day in costs.work_in(costs.horizon.business_day).items():
        measured = costs.work[id_].sent_bytes, costs.work[id_].received_bytes
        means = (byte_count(size * 1_000_000 // max(1, costs.virtual_time_us)) for size in measured)
        daily = map(byte_count, (day.sent_bytes, day.received_bytes))
        table.add_row(id_, *daily, *(f"{mean}/s" for mean in means))
    return table


def _work(costs: Costs) -> Table:
    work = borderless_table("validator", ">signatures/day", ">verifications/day", ">CPU busy")
    for id_, done in costs.work_in(costs.horizon.business_day).items():
        share = min(1, costs.work[id_].busy_us / max(1, costs.virtual_time_us))
        # Two significant digits, so that a light load doesn't read as none.
        busy = f"{Decimal(f'{100 * share:.2g}'):f} %"
        work.add_row(id_, f"{done.signatures:,}", f"{done.verifications:,}", busy)
    return work


def _years_table(result: Priced) -> Table:
    """A table of each year's traffic and final disk space, and a total for all years."""
    sizes = (">traffic", ">between cities", ">validator disk", ">archive")
    table = borderless_table("year", ">transactions", *sizes)
    for label, year in (*enumerate(result.report.years, 1), ("all", result.total)):
        counts = (year.traffic_bytes, year.between_cities_bytes, year.validator_disk_bytes)
        cells = map(byte_count, (*counts, year.archive_bytes))
        table.add_row(str(label), f"{year.transactions:,}", *cells)
    return table


def _disk_table(costs: Costs) -> Table:
    disk = borderless_table("disk", ">now", ">after a year")
    uses = (costs.validator_disk, costs.validator_disk_after_a_year)
    for label, part in DISK_PARTS.items():
        disk.add_row(label, *(byte_count(getattr(use, part)) for use in uses))
    disk.add_row("an archive of all blocks", "-", byte_count(costs.archive_bytes_per_year))
    state = (costs.state_bytes, costs.years[0].state_bytes)
    disk.add_row("the state that a new node fetches", *map(byte_count, state))
    return disk
