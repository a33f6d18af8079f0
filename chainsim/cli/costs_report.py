"""The text output of ``chainsim costs``: the figures, then the assumptions behind them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from rich.table import Table

from chainsim.cli import output
from chainsim.planning.costs import DAY_US, YEAR_DAYS, Costs
from chainsim.terminal.layout import grid, section
from chainsim.text.quantities import byte_count, long_duration, percent, plural
from scenarios.schema import Scenario
from scenarios.workload.days import Days

MAX_LINKS: Final = 12
TRADES: Final = {
    "transfer": "cash transfers a day; --kind dvp prices trades of securities",
    "dvp": "DvP trades a day, of three transactions each",
}
DISK_PARTS: Final = {
    "a validator, at its peak": "total",
    "  two snapshots": "snapshot_bytes",
    "  blocks since the older one": "block_bytes",
    "  state changes since then": "delta_bytes",
    "  vote log": "log_bytes",
}


def show(costs: Costs, scenario: Scenario, overrides: Sequence[str]) -> None:
    """Prints the report; ``scenario`` is the one that the user named, with ``overrides``."""
    console = output.console()
    console.print(
        f"Measured in {long_duration(costs.virtual_time_us)} of {scenario.name}: {costs.final:,} "
        f"transactions in {costs.blocks:,} blocks. "
        f"That is {costs.per_day(costs.final):,} per day."
    )
    if not costs.sustained:
        console.print(f"\n{_overload(costs)}", style="bold yellow")
    for table in (_traffic(costs), _work(costs), _disk(costs)):
        console.print()
        console.print(table)
    assumptions = grid("", "", header=False)
    for label, text in _assumptions(costs, scenario, overrides):
        assumptions.add_row(label, text)
    console.print(section("Assumptions", assumptions))


def _overload(costs: Costs) -> str:
    limit = f" Bottleneck: {costs.bottleneck.description}." if costs.bottleneck else ""
    if costs.trades_per_day is None:
        return (
            "The network fell behind this workload, so it may not keep up for a day; "
            f"run --limit finds what it sustains.{limit}"
        )
    return (
        f"The network can't carry {costs.trades_per_day:,} trades a day. The figures cover only "
        f"the {percent(costs.final, costs.offered)} of the transactions that got through.{limit}"
    )


def _traffic(costs: Costs) -> Table:
    between = [(link, size) for link, size in costs.lines.items() if _is_between_cities(link)]
    rows, others = between[:MAX_LINKS], [size for _, size in between[MAX_LINKS:]]
    if others:
        rows.append((f"{plural(len(others), 'other route')}, listed by --json", sum(others)))
    total, crossing = sum(costs.lines.values()), sum(size for _, size in between)
    rows += [("all between cities", crossing), ("within cities", total - crossing), ("all", total)]
    links = grid("traffic", ">per day", ">per transaction")
    for link, count in rows:
        each = byte_count(count // costs.final) if costs.final else "-"
        links.add_row(link, byte_count(costs.per_day(count)), each)
    return links


def _is_between_cities(link: str) -> bool:
    sender, _, receiver = link.partition(" > ")
    return sender != receiver


def _work(costs: Costs) -> Table:
    work = grid("validator", ">signatures/day", ">verifications/day", ">CPU busy")
    for id_, done in costs.work.items():
        work.add_row(
            id_,
            f"{costs.per_day(done.signatures):,}",
            f"{costs.per_day(done.verifications):,}",
            percent(min(done.busy_us, costs.virtual_time_us), costs.virtual_time_us),
        )
    return work


def _disk(costs: Costs) -> Table:
    disk = grid("disk", ">now", ">after a year")
    uses = (costs.validator_disk, costs.validator_disk_after_a_year)
    for label, part in DISK_PARTS.items():
        disk.add_row(label, *(byte_count(getattr(use, part)) for use in uses))
    disk.add_row("an archive of all blocks", "-", byte_count(costs.archive_bytes_per_year))
    state = (costs.state_bytes, costs.state_after_a_year)
    disk.add_row("the state that a new node fetches", *map(byte_count, state))
    return disk


def _assumptions(
    costs: Costs, scenario: Scenario, overrides: Sequence[str]
) -> Iterator[tuple[str, str]]:
    yield "settings", ", ".join((costs.source, *(f"--set {text}" for text in overrides)))
    if costs.trade_kind is not None:
        yield "load", f"{costs.trades_per_day:,} {TRADES[costs.trade_kind]}"
        yield "time", f"trades spread evenly over 24 hours, {YEAR_DAYS} days a year, no faults"
    else:
        faults = f" and {plural(len(scenario.faults), 'fault')}" if scenario.faults else ""
        yield "load", f"the scenario's workload{faults}; --trades sets a daily volume"
        yield "time", f"this run repeated for 24 hours, {YEAR_DAYS} days a year"
        if scenario.calendar.day < DAY_US and any(isinstance(w, Days) for w in scenario.workload):
            day = long_duration(scenario.calendar.day)
            yield "calendar", f"a business day lasts {day} here, so 24 hours hold many of them"
    if costs.failed:
        yield "refused", f"{plural(costs.failed, 'transaction')}, which add nothing to the state"
    yield from _storage(costs)
    is_fast = scenario.consensus.signatures == "fast"
    yield "signatures", "Ed25519" + (", instead of the scenario's shorter fast ones" * is_fast)
    yield "excluded", "TLS and TCP overhead, traces, logs and backups"


def _storage(costs: Costs) -> Iterator[tuple[str, str]]:
    """Explains the largest parts of a validator's disk after a year."""
    entries, disk = costs.state_entries_after_a_year, costs.validator_disk_after_a_year
    if not (entries and costs.blocks):
        return
    each = byte_count(costs.state_after_a_year // entries)
    yield "snapshot", f"the whole state: after a year, {entries:,} entries of {each} on average"
    every_us = disk.blocks_per_compaction * costs.virtual_time_us // costs.blocks
    when = f"about every {long_duration(every_us)} after a year"
    yield "pruning", f"writes a new snapshot, so it gets rarer as the state grows: {when}"
