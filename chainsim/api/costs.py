"""Estimates a network's operating costs (traffic, disk and CPU), for ``chainsim costs``.

A short run is measured, with the scenario's workload or with a given volume of trades. Its figures
are projected over the *horizon*: a number of years, business days and market hours.
"""

import re
from collections.abc import Iterator
from functools import cached_property
from typing import Final, get_args

from msgspec.structs import astuple, replace

from chainsim.api.arguments import whole_number
from chainsim.api.run_outcome import Outcome
from chainsim.api.table import Table
from chainsim.runs.long_runs.forecast import Watch
from chainsim.studies.planning.cost_figures import Costs as Figures
from chainsim.studies.planning.cost_figures import YearCosts, cities_of
from chainsim.studies.planning.costs import measure, measure_trades
from chainsim.studies.planning.horizon import MAX_YEARS, YEAR_DAYS, Period, horizon_of
from chainsim.studies.planning.trades import Kind, Trades
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.text.quantities import byte_count, long_duration, percent, plural
from scenarios.derived_facts import protocol_declaration
from scenarios.plan.later_settings import retuned_scenarios, with_last_settings
from scenarios.schema import Scenario
from scenarios.syntax.shorthands import DEFAULT_NODE_CITY
from scenarios.values.units import CLOCK_DAY_US, HOUR_US
from scenarios.workload.days import Days

VOLUME: Final = re.compile(r"([0-9]{1,15})/(day|hour)")
"""The syntax of ``--trades``, such as ``10000/day``."""
MAX_PER_DAY: Final = 1_000_000_000
TRADES: Final = {
    "transfer": "cash transfers a day; --kind dvp prices trades of securities",
    "dvp": "DvP trades a day, of three transactions each, in a stand-in bond without limits",
}
"""The words that follow the number of trades in the assumptions, by kind of trade."""


def price(
    scenario: Scenario,
    source: str,
    trades: str | None,
    kind: Kind | None,
    years: int | None,
    market_hours: float | None,
    business_days: int | None,
    watch: Watch | None = None,
) -> Costs:
    """Measures costs with the options of ``chainsim costs``; ``source`` describes where the
    scenario is from. Raises ``Refused``."""
    if kind is not None and trades is None:
        raise Refused("--kind requires --trades")
    if kind not in (None, *get_args(Kind)):
        raise Refused(f'kind: expected "transfer" or "dvp", got {kind!r}')
    if years is not None:
        years = whole_number("years", years, MAX_YEARS)
    if business_days is not None:
        business_days = whole_number("business days", business_days, YEAR_DAYS)
    horizon = horizon_of(scenario, years, market_hours, business_days)
    unchecked = replace(scenario, expect=replace(scenario.expect, checks=None))
    if trades is None:
        return Costs(scenario, replace(measure(unchecked, horizon, watch), source=source))
    try:
        per_hour = _per_hour(trades, horizon.market_us)
        stream = Trades(with_last_settings(scenario), kind or "transfer", per_hour)
    except ValueError as error:
        raise Refused(f"--trades: {error}") from None
    return Costs(scenario, replace(measure_trades(stream, horizon, watch), source=source))


def _per_hour(trades: str, market_us: int) -> int:
    """Parses ``--trades`` into trades per market hour, rounded up to a whole number."""
    volume = VOLUME.fullmatch(trades.replace(",", "").strip())
    count, unit_us = (
        (int(volume[1]), market_us if volume[2] == "day" else HOUR_US) if volume else (0, 1)
    )
    # The rate must be at least one an hour, and at most ``MAX_PER_DAY`` in 24 hours.
    if not unit_us <= count * HOUR_US <= MAX_PER_DAY * unit_us // 24:
        low, high = -(-market_us // HOUR_US), MAX_PER_DAY * market_us // CLOCK_DAY_US
        raise Refused(
            f'--trades must be between {low}/day and {high:,}/day, like 10000/day, got "{trades}"'
        )
    return -(-count * HOUR_US // unit_us)


class Costs(Outcome):
    """The result of ``costs``. It fails if the network can't carry the trades."""

    def __init__(self, scenario: Scenario, report: Figures) -> None:
        self.scenario: Final = scenario
        self.report: Final = report
        """The fields of ``costs --json``."""
        summed = ("business_days", "transactions", "traffic_bytes", "between_cities_bytes")
        self.total: Final = replace(
            report.years[-1], **{name: sum(self.table[name]) for name in summed}
        )
        """The totals of ``table`` over all years."""
        self.overload: Final = "" if report.sustained else _overload_warning(report)
        """A warning if the network fell behind, so that the figures are too low."""
        self.assumptions: Final = tuple(_assumptions(report, scenario))
        """The assumptions behind the cost figures, as (label, text)."""
        self.failures = (self.overload,) if self.overload and report.trade_kind else ()
        self.exit_code = ExitCode.EXPECTATION if self.failures else ExitCode.OK
        self.verdict = (
            f"{self.total.transactions:,} transactions in {plural(self.total.year, 'year')}: "
            f"{byte_count(self.total.traffic_bytes)} of traffic, and "
            f"{byte_count(self.total.validator_disk_bytes)} of disk for a validator"
        ) + ("; the network fell behind" if self.overload else "")

    @cached_property
    def table(self) -> Table:
        """One row per year: its transactions and traffic, and the disk space at its end."""
        return Table.of(YearCosts.__struct_fields__, map(astuple, self.report.years))

    @cached_property
    def traffic(self) -> Table:
        """The bytes sent from city to city in a business day, and over all projected years."""
        horizon = self.report.horizon
        day, whole = map(self.report.traffic, (horizon.business_day, horizon.whole))
        rows = ((*cities_of(link), day[link], whole[link]) for link in day)
        return Table.of(("source", "target", "bytes_per_day", "total_bytes"), rows)

    @cached_property
    def work(self) -> Table:
        """The signatures, verifications, CPU time and traffic of each node in a business day."""
        done = self.report.work_in(self.report.horizon.business_day)
        columns = ("node", "signatures_per_day", "verifications_per_day", "busy_per_day_us")
        traffic = ("sent_bytes_per_day", "received_bytes_per_day")
        return Table.of((*columns, *traffic), ((id_, *astuple(work)) for id_, work in done.items()))

    def _details(self) -> Table:
        return self.table


def _overload_warning(costs: Figures) -> str:
    """The warning that the network fell behind the load."""
    limit = f" Measured: {costs.bottleneck.description}." if costs.bottleneck else ""
    if costs.trades_per_day is None:
        return (
            "The network fell behind this workload, so it may not keep up for a day; "
            f"run --limit finds what it sustains.{limit}"
        )
    return (
        f"The network can't carry {costs.trades_per_day:,} trades a day. The figures cover only "
        f"the {percent(costs.final, costs.offered)} of the transactions that got through.{limit}"
    )


def _assumptions(costs: Figures, scenario: Scenario) -> Iterator[tuple[str, str]]:
    """Yields (label, text) for each assumption that is printed below the figures."""
    hours = f"{long_duration(costs.horizon.market_us)} of each business day"
    if costs.trade_kind is not None:
        yield "load", f"{costs.trades_per_day:,} {TRADES[costs.trade_kind]}"
        yield "time", f"trades spread evenly over {hours}, no faults"
    else:
        faults = f" and {plural(len(scenario.faults), 'fault')}" if scenario.faults else ""
        yield "load", f"the scenario's workload{faults}; --trades sets a daily volume"
        open_hours = scenario.calendar.hours
        part = f"the part of this run within {open_hours}" if open_hours else "this run"
        yield "time", f"{part} repeated for {hours}"
        if scenario.calendar.day < CLOCK_DAY_US and any(
            isinstance(workload, Days) for workload in scenario.workload
        ):
            day = long_duration(scenario.calendar.day)
            yield "calendar", f"a business day lasts {day} here, so these hours hold many of them"
    if retuned_scenarios(scenario):
        loaded = "" if costs.trade_kind else "changed as planned; idle hours assume "
        yield "settings", f"{loaded}those after the last configure"
    if any(node.city is DEFAULT_NODE_CITY for node in scenario.validators):
        yield "cities", "defaults, where the scenario names none; its field cities sets them"
    yield "business days", costs.horizon.basis
    if costs.horizon.whole.idle_us:
        hourly = byte_count(sum(costs.traffic(Period(0, HOUR_US)).values()))
        idle = f"the network is idle and sends {hourly} an hour"
        yield "other hours", f"{idle}; CPU busy and traffic per transaction leave them out"
    if costs.failed:
        yield "refused", f"{plural(costs.failed, 'transaction')}, which add nothing to the state"
    yield from _storage_notes(costs)
    if protocol_declaration(scenario).opaque:
        unpruned = "this protocol keeps every block when simulated, as the archive does"
        yield "disk", f"assumes PBFT's pruning and the vote log of this run; {unpruned}"
    is_fast = scenario.consensus.signatures == "fast"
    remark = ", instead of the scenario's shorter fast ones" if is_fast else ""
    yield "signatures", f"Ed25519{remark}"
    yield "excluded", "TLS and TCP overhead, traces, logs and backups"
    if scenario.expect.checks:
        yield "checks", "expect.checks is not applied; chainsim run applies it"


def _storage_notes(costs: Figures) -> Iterator[tuple[str, str]]:
    """Explains the largest parts of a validator's disk after a year."""
    entries, disk = costs.state_entries_after_a_year, costs.validator_disk_after_a_year
    if not (entries and costs.blocks):
        return
    entry_size = byte_count(costs.years[0].state_bytes // entries)
    yield (
        "snapshot",
        f"the whole state: after a year, {entries:,} entries of {entry_size} on average",
    )
    yield "growth", "from deals, and the second half's new parties, series and dates"
    every_us = disk.blocks_per_compaction * costs.virtual_time_us // costs.blocks
    load = " of load" if costs.horizon.whole.idle_us else ""
    when = f"about every {long_duration(every_us)}{load} after a year"
    yield "pruning", f"writes a new snapshot, so it gets rarer as the state grows: {when}"
