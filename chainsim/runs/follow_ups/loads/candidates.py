"""Lists the settings that may limit a run's throughput (*candidates*), from measured utilisation.

For example, a CPU that is busy signing suggests the setting ``cpu.sign``. Such a measurement is the
candidate's *sign*. Shares, and the ranks that order the candidates, are in parts per million (ppm).

The order is only a guess, because a saturated resource has side effects, such as full blocks, that
look like limits too. The module ``relief`` therefore tests the candidates in this order, by easing
each setting in another run. A poor order may make it miss the limit, but never name a wrong one.
"""

from collections import Counter
from collections.abc import Iterator
from functools import reduce
from typing import Any, Final, NamedTuple

from chainsim.results.values.steady_load import WINDOW_SETTING, Use
from chainsim.runs.follow_ups.loads.utilisation import Utilisation
from chainsim.support.text.names import node_display_name
from chainsim.support.text.quantities import percent
from consensus.limits import BATCH_BYTES
from consensus.types import NodeId
from scenarios.derived_facts import own_values
from scenarios.schema import Scenario
from scenarios.support.rng import PPM
from scenarios.syntax.overrides import parse_path

BUSY_PPM: Final = 500_000
"""The utilisation from which a resource is reported. A bottleneck need not be 100 % busy: it idles
while messages are in flight, if new work has to wait for earlier work to finish."""
MIN_SHOWN_PPM: Final = 50_000
"""Smaller shares of a resource's work are left out of descriptions."""
BUILD_TIME: Final = "consensus.qbft.max_build_percent"
"""The setting that ends a block once executing its transactions has taken a certain time."""
_CPU_COSTS: Final = {"signing": "cpu.sign", "verifying": "cpu.verify", "executing": "cpu.execute"}

# The rank of a CPU or link is its utilisation, up to ``PPM``. These are the highest ranks of the
# other signs. A sign ranks low if it is often just a side effect of another limit.
BUILD_TIME_RANK: Final = 2 * PPM
"""If most blocks reach this limit, it outranks the CPU, whose work it rations."""
FULL_BLOCKS_RANK: Final = 800_000
POOL_RANK: Final = 800_000
SMALL_BLOCKS_RANK: Final = 600_000
DISK_RANK: Final = 550_000
"""One fsync covers any number of writes, so even a disk that is always busy may have room."""
WINDOW_RANK: Final = 500_000
WAITING_RANK: Final = 450_000


class Candidate(NamedTuple):
    """A setting that may limit throughput."""

    setting: str
    value: int
    """The setting's value; 0 if it is no number that could be doubled or halved."""
    rank_ppm: int
    sign: str = ""
    """The measurement that points to the setting, in words; empty if none stands out."""
    use: Use | None = None
    """The CPU, link or disk on which the setting determines the cost of ``work``."""
    work: str = ""
    client: NodeId = ""
    """The client with more open requests than the setting allows."""


def bottleneck_candidates(measured: Utilisation) -> list[Candidate]:
    """The candidates of the measured period, the likeliest first, and each setting once."""
    backlogs = _backlogs(measured)
    pools = list(_pool_candidates(measured, backlogs))
    every = [
        *_resource_candidates(measured),
        *_disk_candidates(measured),
        *_block_candidates(measured),
        *pools,
        *_window_candidates(measured, backlogs),
    ]
    # Requests that a full pool has refused are left out of blocks too, but not by flow control.
    if not pools:
        every += _timeout_candidates(measured)
    by_setting: dict[str, Candidate] = {}
    for candidate in sorted(every, key=lambda candidate: -candidate.rank_ppm):
        if candidate.rank_ppm > 0:
            by_setting.setdefault(candidate.setting, candidate)
    return list(by_setting.values())


def described(use: Use) -> str:
    """A sentence such as ``v0's CPU was 97 % busy (signing 80 %, verifying 20 %)``."""
    name = f"{node_display_name(use.node)}'s {'CPU' if use.resource == 'cpu' else use.resource}"
    if use.peer:
        name += f" to {node_display_name(use.peer)}"
    if use.window:
        name = f"the TCP window on {name}"
    if use.in_turn:
        name += ", with those of the other proposers in turn,"
    shown = [(kind, ppm) for kind, ppm in use.work_ppm.items() if ppm >= MIN_SHOWN_PPM]
    work = ", ".join(f"{kind} {percent(ppm, PPM)}" for kind, ppm in shown)
    return f"{name} was {percent(use.busy_ppm, PPM)} busy" + (f" ({work})" if work else "")


def _resource_candidates(measured: Utilisation) -> Iterator[Candidate]:
    """Yields a candidate for the setting behind each kind of work on each CPU and link."""
    scenario = measured.simulation.scenario
    for use in measured.uses():
        main_ppm = max(use.work_ppm.values(), default=0)
        for work, share_ppm in use.work_ppm.items():
            setting = _cost_setting(scenario, use, work)
            rank_ppm = use.busy_ppm * share_ppm // main_ppm
            sign = described(use) if rank_ppm >= BUSY_PPM else ""
            yield Candidate(setting, _setting_value(scenario, setting), rank_ppm, sign, use, work)


def _disk_candidates(measured: Utilisation) -> Iterator[Candidate]:
    """Yields a candidate for the time that an fsync takes on each disk."""
    scenario = measured.simulation.scenario
    for use in measured.disks():
        setting = _cost_setting(scenario, use, "")
        sign = described(use) if use.busy_ppm >= BUSY_PPM else ""
        rank_ppm = DISK_RANK * use.busy_ppm // PPM
        yield Candidate(setting, _setting_value(scenario, setting), rank_ppm, sign, use)


def _block_candidates(measured: Utilisation) -> Iterator[Candidate]:
    """The settings that limit the size of blocks, or the pace at which they follow each other."""
    scenario, blocks = measured.simulation.scenario, measured.blocks
    for limit, count in measured.block_limits.items():
        setting = f"consensus.{limit}"
        # Of these limits, only that in bytes is optional, so a missing value is its default.
        value = _setting_value(scenario, setting) or BATCH_BYTES
        rank_ppm, sign = FULL_BLOCKS_RANK, "blocks were full"
        if setting == BUILD_TIME:
            rank_ppm, sign = BUILD_TIME_RANK, f"blocks used all the time that {setting} allows"
        is_common = 2 * count > blocks
        yield Candidate(setting, value, rank_ppm * count // blocks, sign if is_common else "")
    setting = "consensus.block_interval"
    value = _setting_value(scenario, setting)
    waited_us = min(measured.length_us, blocks * value)
    yield Candidate(setting, value, WAITING_RANK * waited_us // measured.length_us)


def _timeout_candidates(measured: Utilisation) -> Iterator[Candidate]:
    """Yields the shorter of the two time-outs, if blocks had room while requests waited. A leader
    may propose smaller blocks than allowed, so that they are decided before that time-out."""
    scenario, blocks = measured.simulation.scenario, measured.blocks
    if paced := min(measured.paced_blocks, blocks):
        timeouts = "consensus.request_timeout", "consensus.view_change_timeout"
        value, setting = min((_setting_value(scenario, setting), setting) for setting in timeouts)
        sign = "blocks had room while requests waited" if 2 * paced > blocks else ""
        yield Candidate(setting, value, SMALL_BLOCKS_RANK * paced // blocks, sign)


def _backlogs(measured: Utilisation) -> Counter[NodeId]:
    """Each client's requests without a result at the end of the period. Empty if no block was
    decided, because there is then a backlog whatever the limits on requests are."""
    if not measured.blocks:
        return Counter()
    simulation, end_us = measured.simulation, measured.since_us + measured.length_us
    requests = simulation.measurement.requests(simulation.world.now_us)
    # A request that still waits for earlier steps has not been offered to its client.
    offered = (row for row in requests.rows if (row.offered_us or end_us) < end_us)
    return Counter(row.client for row in offered if requests.ended_us(row) >= end_us)


def _pool_candidates(measured: Utilisation, backlogs: Counter[NodeId]) -> Iterator[Candidate]:
    """Yields the limits of a validator's pool that the requests under way exceeded."""
    if not backlogs:
        return
    limits, window = measured.simulation.context.parameters.limits, measured.request_window
    # A pool that holds enough to fill the blocks is no limit.
    with_room = measured.blocks - measured.block_limits.total()
    rank_ppm = POOL_RANK * with_room // measured.blocks
    [(client, backlog)] = backlogs.most_common(1)
    if limits.pool_per_client < min(backlog, window):
        sign = f"{node_display_name(client)} had more requests open than a pool keeps"
        setting = "consensus.limits.pool_per_client"
        yield Candidate(setting, limits.pool_per_client, rank_ppm, sign, client=client)
    pooled = sum(min(count, window, limits.pool_per_client) for count in backlogs.values())
    if limits.pool_total < pooled:
        sign = "more requests were open than a pool keeps"
        yield Candidate("consensus.limits.pool_total", limits.pool_total, rank_ppm, sign)


def _window_candidates(measured: Utilisation, backlogs: Counter[NodeId]) -> Iterator[Candidate]:
    """Yields the clients' request window, if the longest backlog exceeded it."""
    client, window = max(backlogs, key=backlogs.__getitem__, default=""), measured.request_window
    if window < backlogs[client]:
        sign = f"{node_display_name(client)}'s request window was full"
        yield Candidate(WINDOW_SETTING, window, WINDOW_RANK, sign, client=client)


def _cost_setting(scenario: Scenario, use: Use, work: str) -> str:
    """The setting that determines how long ``work`` takes on the resource ``use``."""
    if use.window:
        return "network.loss" if scenario.network.loss else "network.latency"
    # A link to a single peer has a bandwidth of its own only if a fault limits it.
    if use.peer:
        return "faults"
    if use.resource == "cpu":
        shared = _CPU_COSTS[work]
    elif use.resource == "disk":
        shared = "disk.fsync"
    else:
        shared = "network.bandwidth" if use.resource == "link" else "network.downlink"
    # Prefer the node's own override of that setting, if it has one.
    override = use.node, shared.removeprefix("network.")
    return next(
        (path for path, node, name in own_values(scenario) if (node, name) == override), shared
    )


def _setting_value(scenario: Scenario, setting: str) -> int:
    """The value of a setting; 0 if it is left out, or is no number."""

    def child(table: Any, step: str | int) -> Any:
        return table[step] if isinstance(step, int) else getattr(table, step)

    value = reduce(child, parse_path(setting) or (), scenario)
    return value if isinstance(value, int) and setting != "network.latency" else 0
