"""Measures a network's operating costs for ``chainsim costs``: traffic, disk, signatures and CPU.

Two short simulations are extrapolated to several years (the *horizon*). A run with the scenario's
load stands for the hours in which the market is open, and an *idle* run without load for all other
hours. Both use real Ed25519 signatures, because the simulator's substitute is shorter.

The loaded run may not cover exactly the market time that it stands for. If it includes closed
hours, their idle cost is deducted; if it ends early, the idle cost of the rest is added. A load
test (``--rate``) counts from the start of its load until its last request is final.
"""

from collections import Counter
from collections.abc import Callable
from fractions import Fraction
from functools import partial
from itertools import groupby
from typing import Final

from msgspec.structs import replace

from chainsim.results.history.request_log import count_refusals
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.window import has_real_days
from chainsim.runs.build import build
from chainsim.runs.follow_ups.loads.bottleneck import bottleneck_without_trial
from chainsim.runs.follow_ups.loads.joint_load import SteadyLoad, steady_load
from chainsim.runs.follow_ups.loads.utilisation import Utilisation
from chainsim.runs.follow_ups.needs import NOTHING
from chainsim.runs.long_runs.forecast import Watch
from chainsim.studies.planning.cost_figures import Costs, Idle, with_yearly_projection
from chainsim.studies.planning.disk_use import NEVER_COMPACT, State, peak_disk_use, stored_size
from chainsim.studies.planning.horizon import ALWAYS_OPEN, Horizon
from chainsim.studies.planning.state_growth import StateGrowth
from chainsim.studies.planning.trades import Trades
from chainsim.studies.planning.usage import Meter
from chainsim.trace.records import Executed
from consensus.encoding import encode
from nodes import durable
from nodes.block import Block
from nodes.state_tree import StateTree
from nodes.store_file import SnapshotRecord
from nodes.validator import Validator
from scenarios.derived_facts import conduct
from scenarios.plan.later_settings import with_last_settings
from scenarios.plan.timetable import Timetable, timetable_of
from scenarios.schema import Scenario
from scenarios.values.units import CLOCK_DAY_US, HOUR_US

MAX_DOUBLINGS: Final = 2
"""How often a measurement of trades is doubled in length, to tell slow warm-up from overload."""
IDLE_INTERVALS: Final = 20
IDLE_MESSAGES: Final = 50
"""An idle run lasts ``IDLE_INTERVALS`` times its longest timer. It is lengthened until each link
has carried ``IDLE_MESSAGES`` on average, since idle validators send ever fewer status messages."""
FEW_VALIDATORS: Final = 15
"""The loads of CPUs and links explain an overload, but following them slows a large network's run
several times. With more validators than this, only a run that fell behind is repeated for them."""


def measure(
    scenario: Scenario, horizon: Horizon = ALWAYS_OPEN, watch: Watch | None = None
) -> Costs:
    """Runs the scenario and returns its resource use."""
    idle = _measure_idle(scenario, horizon)

    def run(explains: bool) -> Costs:
        sample = _Sample(scenario, steady_load(scenario), explains=explains)
        result = sample.simulation.run(watch and watch(sample.simulation))
        return sample.costs(result.measures.tables.requests, horizon, idle)

    return _with_bottleneck(run(len(scenario.validators) <= FEW_VALIDATORS), run)


def measure_trades(
    trades: Trades, horizon: Horizon = ALWAYS_OPEN, watch: Watch | None = None
) -> Costs:
    """Measures the resource use of a steady stream of trades, excluding warm-up and wind-down."""
    idle, load = _measure_idle(trades.scenario, horizon), steady_load(trades.scenario)
    assert load is not None

    def run(load: SteadyLoad, explains: bool) -> Costs:
        sample = _Sample(load.scenario, load, explains=explains)
        sample.measure_from(trades.since_us)
        sample.simulation.world.run(load.stop_us, progress=watch and watch(sample.simulation))
        return sample.costs(sample.simulation.measurement.requests(load.stop_us), horizon, idle)

    explains = len(trades.scenario.validators) <= FEW_VALIDATORS
    costs = run(load, explains)
    for _ in range(MAX_DOUBLINGS):
        # A backlog may come from the warm-up, so sample longer, unless under 90 % got through.
        if costs.sustained or 10 * costs.final < 9 * costs.offered:
            break
        load = load.lasting(load.length_us + costs.virtual_time_us)
        costs = run(load, explains)
    costs = _with_bottleneck(costs, partial(run, load))
    per_day = round(Fraction(trades.per_hour * horizon.market_us, HOUR_US))
    return replace(costs, trade_kind=trades.kind, trades_per_day=per_day)


def _with_bottleneck(costs: Costs, run: Callable[[bool], Costs]) -> Costs:
    """Returns ``costs``, or those of a run that explains their overload if they lack the cause."""
    return costs if costs.sustained or costs.bottleneck else run(True)


def _measure_idle(scenario: Scenario, horizon: Horizon) -> Idle:
    """Measures the network's resource use without workload and faults, excluding start-up."""
    # Idle costs are not needed if the market never closes, and no part of the run is deducted.
    has_days = scenario.calendar.hours or has_real_days(scenario)
    if not (horizon.whole.idle_us or has_days or scenario.load_test):
        return Idle()
    scenario = with_last_settings(scenario)
    settings = scenario.consensus
    empty_us = conduct(scenario).empty_block_us or 0
    length_us = IDLE_INTERVALS * max(settings.status_interval, settings.request_timeout, empty_us)
    longest_us = max(length_us, 8 * CLOCK_DAY_US)
    quiet = replace(scenario, workload=(), faults=(), duration=2 * longest_us)
    sample = _Sample(quiet, None, explains=False)
    # Measure ever longer periods of one run, until one has enough messages or covers a day.
    while True:
        since_us = length_us // 2
        sample.measure_from(since_us)
        sample.simulation.world.run(since_us + length_us - 1)
        sent = sample.meter.messages
        if sent.total() >= IDLE_MESSAGES * max(1, len(sent)) or length_us >= CLOCK_DAY_US:
            return sample.idle(length_us)
        length_us *= 8


class _Sample:
    """A simulation that is measured until its caller stops running it."""

    def __init__(self, scenario: Scenario, load: SteadyLoad | None, *, explains: bool) -> None:
        """``explains`` also follows the loads of CPUs and links, to name a bottleneck."""
        self._scenario: Final = scenario
        self._load: Final = load
        self._since_us = 0
        self.meter: Final = Meter(scenario)
        adjusted = replace(
            scenario,
            consensus=replace(scenario.consensus, signatures="ed25519"),
            disk=replace(scenario.disk, rewrite_after=NEVER_COMPACT),
        )
        self.simulation: Final = build(adjusted, self.meter.recorder, memoise=True, needs=NOTHING)
        period = (0, scenario.duration) if load is None else load.second_half
        self._utilisation: Final = Utilisation(self.simulation, *period) if explains else None
        self._blocks: Final[dict[int, Block]] = {}
        self._first = 1
        """The first height that is executed in the period."""
        self._log_bytes = 0
        """The largest size that a validator's log of votes reached."""
        self.meter.recorder.subscribe(Executed, self._on_executed)
        founder = self.simulation.nodes.validator(scenario.validators[0].id)
        self._growth = StateGrowth(founder.ledger.trees[0])
        self.simulation.enable_shortcuts()

    def measure_from(self, since_us: int) -> None:
        """Runs up to ``since_us``, and leaves everything before that out of the measurement."""
        self._since_us = since_us
        self._first += len(self._blocks)
        self._blocks.clear()
        self.meter.restart(since_us)
        self.simulation.world.run(since_us - 1)
        self._growth = StateGrowth(self._largest_trees()[0])

    def _on_executed(self, record: Executed) -> None:
        # Every validator reports each block, so keep only the first report.
        if record.block is None or record.sequence < self._first + len(self._blocks):
            return
        if record.at_us < self._since_us:
            self._first = record.sequence + 1
            return
        self._blocks[record.sequence] = record.block
        host = self.simulation.world.network.hosts[record.node]
        self._log_bytes = max(self._log_bytes, host.disk.size("log"))
        if isinstance(host.node, Validator):
            requests = len(record.block.batch.requests)
            self._growth.add_block(host.node.ledger.trees[0], record.at_us, requests)

    def idle(self, length_us: int) -> Idle:
        """Reads the results of a run without load, and discards the simulation."""
        stored, links = sum(map(stored_size, self._blocks.values())), self._bytes_by_city_link()
        self.simulation.discard()
        return Idle(
            virtual_time_us=length_us, lines=links, work=self.meter.work, archive_bytes=stored
        )

    def costs(self, requests: Requests, horizon: Horizon, idle: Idle) -> Costs:
        """Reads the results and discards the simulation."""
        blocks, orders, since_us = self._blocks.values(), requests.rows, self._since_us
        ledger, replies = map(_size, self._largest_trees())
        is_sustained = self._is_sustained(requests)
        bottleneck = None
        if self._utilisation and not is_sustained:
            bottleneck = bottleneck_without_trial(self._utilisation)
        costs = Costs(
            virtual_time_us=requests.end_us - since_us,
            final=sum((order.final_us or -1) >= since_us for order in orders),
            blocks=len(blocks),
            lines=self._bytes_by_city_link(),
            work=self.meter.work,
            chain_bytes=sum(len(encode(block)) for block in blocks),
            state_bytes=ledger.size + replies.size,
            grown_bytes=ledger.size - _size(self._growth.first).size,
            offered=sum(order.due_us >= since_us for order in orders),
            failed=sum(count_refusals(block, requests.copies) for block in blocks),
            sustained=is_sustained,
            bottleneck=bottleneck,
            horizon=horizon,
            idle=idle,
        )
        now = State(ledger.entries + replies.entries, costs.state_bytes)
        growth = self._growth.recurring((since_us + requests.end_us) // 2)
        files = (self._scenario, self._block_file_records(), self._log_bytes)
        self.simulation.discard()
        # ``window_us`` is the market time that this run stands for; 0 means its whole length. The
        # difference from its actual length is corrected at the idle cost.
        stored, service = sum(map(stored_size, blocks)), requests.service
        has_days = service.hours or has_real_days(self._scenario)
        if self._scenario.load_test and self._load and not since_us:
            # Leave out the idle time before and after a load test's load.
            load = self._load
            load_orders = (order for order in orders if order.workload in load.workloads)
            drained_us = max([load.stop_us, *(order.final_us or 0 for order in load_orders)])
            window_us = service.counted_us(load.start_us, drained_us)
        elif has_days:
            window_us = service.counted_us(since_us, service.length_us)
            if not service.hours and not since_us and window_us > horizon.market_us:
                window_us = _market_time_us(requests, horizon, timetable_of(self._scenario))
        else:
            window_us = 0
        if window_us:
            excess_us = costs.virtual_time_us - window_us
            stored = idle.deduct(excess_us, stored, idle.archive_bytes)
            costs = costs.without_idle(excess_us)
        return with_yearly_projection(costs, now, growth, stored, partial(peak_disk_use, *files))

    def _is_sustained(self, requests: Requests) -> bool:
        """Whether the network kept up. Its backlog must not grow and, if the run was measured from
        start to end, no request may be left open."""
        if self._load is not None and self._load.backlog(requests).growing:
            return False
        return bool(self._since_us) or not requests.open

    def _bytes_by_city_link(self) -> dict[str, int]:
        """The bytes sent from city to city, the busiest link first."""
        cities = {
            name: host.home_city for name, host in self.simulation.world.network.hosts.items()
        }
        links: Counter[str] = Counter()
        for (sender, receiver), size in self.meter.bytes.items():
            links[f"{cities.get(sender, '')} > {cities.get(receiver, '')}"] += size
        return dict(sorted(links.items(), key=lambda link: (-link[1], link[0])))

    def _largest_trees(self) -> tuple[StateTree, StateTree]:
        """The ledger state and reply table of the validator where they are largest. If every
        validator is down, the state at the start stands in."""
        nodes = (host.node for host in self.simulation.world.validators)
        return max(
            (node.ledger.trees for node in nodes if isinstance(node, Validator)),
            key=lambda trees: sum(_size(tree).size for tree in trees),
            default=(self._growth.first, StateTree()),
        )

    def _block_file_records(self) -> list[object]:
        """The measured blocks, plus the snapshots at their heights in the largest block file."""
        host = max(self.simulation.world.validators, key=lambda host: host.disk.size("blocks"))
        formats = durable.formats(self.simulation.context.protocol)
        stored = durable.find(host.disk.image(), host.id, formats).blocks
        snapshots = (r for r in stored if isinstance(r, SnapshotRecord))
        return [*self._blocks.values(), *(s for s in snapshots if s.header.height >= self._first)]


def _market_time_us(requests: Requests, horizon: Horizon, days: Timetable) -> int:
    """The market time that a run stands for, if it has days of 24 hours but no opening hours.

    Each day counts as the horizon's market hours, or as the span of its requests if that is longer.
    """
    spreads_us = Counter[int]()
    for day, rows in groupby(requests.rows, lambda row: days.number_at(row.due_us)):
        times_us = [row.due_us for row in rows]
        spreads_us[day] = times_us[-1] - times_us[0]
    length_us = requests.service.length_us
    return sum(
        min(length_us - days.span_us(day)[0], max(horizon.market_us, spreads_us[day]))
        for day in range(days.count_before(length_us))
    )


def _size(tree: StateTree) -> State:
    sizes = [len(key) + len(value) for key, value in tree.items()]
    return State(len(sizes), sum(sizes))
