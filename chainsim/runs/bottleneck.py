"""Names the resource or the setting that limits a run's throughput.

A saturated CPU or link also fills blocks and request windows, and full blocks also fill request
windows. The candidates are therefore examined in that order. As an exception, a busy resource is
ignored if a quorum doesn't need it and requests are waiting for the block interval.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from operator import attrgetter
from typing import Final

import msgspec

from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.steady_load import WINDOW_SETTING, Bottleneck, ServedLoad, Use
from chainsim.runs.build import build
from chainsim.runs.utilisation import Utilisation
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import Progress
from chainsim.support.text.quantities import per_second, percent, seconds
from consensus.limits import BATCH_BYTES
from consensus.types import NodeId
from scenarios.schema import Scenario, own_values
from scenarios.support.rng import PPM
from scenarios.values.units import HOUR_US

DOMINANT_PPM: Final = 500_000
"""A resource that is this busy is the bottleneck. It need not reach 100 %, because it idles during
message trips whenever new work waits for earlier work to finish."""
SATURATED_PPM: Final = 800_000
"""The bottleneck threshold that applies while several full blocks are in progress."""
MIN_SHOWN_PPM: Final = 50_000
"""Smaller shares of a resource's work are left out of descriptions."""
FSYNCS_PER_REQUEST: Final = 6
"""Fsyncs on a request's path; each takes 1.5 times ``disk.fsync`` on average."""


def with_bottlenecks(
    scenario: Scenario,
    loads: Iterable[ServedLoad],
    known: Mapping[tuple[int, int], Bottleneck],
    progress: Callable[[Progress], None] | None = None,
) -> tuple[ServedLoad, ...]:
    """The loads of a finished run, with a bottleneck for each one that needs it. ``known`` has
    those of the periods that the run has metered."""
    bottlenecks, completed = dict(known), []
    for load in loads:
        period = load.metered_us
        if period is None or load.bottleneck:
            completed.append(load)
            continue
        if period not in bottlenecks:
            bottlenecks[period] = _find_by_repeating(scenario, period, progress)
        completed.append(msgspec.structs.replace(load, bottleneck=bottlenecks[period]))
    return tuple(completed)


def _find_by_repeating(
    scenario: Scenario, period: tuple[int, int], progress: Callable[[Progress], None] | None
) -> Bottleneck:
    """Meters would slow every run by a quarter. So only a run that needs them is repeated with
    them, up to the end of the period."""
    simulation = build(scenario, memoise=True, baseline="unread", has_checks=False)
    try:
        measured = Utilisation(simulation, *period)
        with gc_disabled():
            simulation.world.run(period[1], progress=progress)
        return identify(measured)
    finally:
        simulation.discard()


def identify(measured: Utilisation) -> Bottleneck:
    """The bottleneck in the measured period; call it before the simulation is discarded."""
    busiest = max(_needed(measured), key=lambda use: use.busy_ppm, default=None)
    if busiest is None:
        return Bottleneck(resource="none", description="none: no CPU or link was in use")
    blocks = _block_size(measured)
    setting = blocks or _flow_control(measured) or _request_window(measured)
    is_pipelined = blocks is not None and not measured.simulation.context.protocol.rounds
    limit_ppm = SATURATED_PPM if is_pipelined else DOMINANT_PPM
    if busiest.busy_ppm >= limit_ppm and not _is_bypassed(measured, setting, limit_ppm):
        work = next(iter(busiest.work_ppm))
        also = setting.settings[:1] if setting and busiest.busy_ppm < SATURATED_PPM else ()
        return Bottleneck(
            resource=busiest.resource,
            node=busiest.node,
            work=work,
            settings=(*_prices(measured.simulation.scenario, busiest, work), *also),
            description=", together with ".join((_described(busiest), *also)),
            busiest=busiest,
        )
    found = setting or Bottleneck(resource="none", description="nothing is saturated")
    description = f"{found.description}; the busiest resource is {_described(busiest)}"
    return msgspec.structs.replace(found, description=description, busiest=busiest)


def _is_bypassed(measured: Utilisation, setting: Bottleneck | None, limit_ppm: int) -> bool:
    """Whether the block interval limits throughput even though some resource is busy: proposers
    rotate, and a quorum exists that has no resource as busy as ``limit_ppm``."""
    return (
        setting is not None
        and "consensus.block_interval" in setting.settings
        and measured.simulation.context.protocol.rounds
        and all(use.busy_ppm < limit_ppm for use in _needed(measured, every_proposer=False))
    )


def _needed(measured: Utilisation, *, every_proposer: bool = True) -> Iterator[Use]:
    """Yields the CPUs and links that requests depend on: those of honest clients and proposers, and
    those of the least busy validators that make up a quorum."""
    simulation = measured.simulation
    committee = simulation.world.committee() or simulation.genesis.committee
    clients = simulation.honest_clients()
    groups: dict[tuple[str, NodeId], list[Use]] = defaultdict(list)
    for use in measured.uses():
        if use.peer in committee and use.node in committee:
            groups["window" if use.window else "from", use.node].append(use)
        elif use.node in clients or use.peer in clients:
            yield use
        elif use.node in committee and not use.peer:
            groups[use.resource, ""].append(use)
            if every_proposer and use.node in measured.proposers:
                yield use
    voters = max((len(uses) for (_, sender), uses in groups.items() if not sender), default=0)
    spare = max(0, voters - committee.quorum)
    for (_, sender), uses in groups.items():
        if not sender or sender in measured.proposers:
            yield from sorted(uses, key=lambda use: -use.busy_ppm)[spare:]


def _block_size(measured: Utilisation) -> Bottleneck | None:
    """Block size as the bottleneck, if most blocks are full and leave requests waiting."""
    if 2 * measured.overfull_blocks <= measured.blocks:
        return None
    consensus = measured.simulation.scenario.consensus
    limit = measured.block_limits.most_common(1)[0][0]
    settings, value = [f"consensus.{limit}"], attrgetter(limit)(consensus)
    size = f"= {value}" if value else f"is left out, so {BATCH_BYTES // 1024} KiB"
    in_progress = "one at a time"
    if value and not measured.simulation.context.protocol.rounds:
        settings.append("consensus.window")
        in_progress = f"at most consensus.window = {consensus.window} in progress"
    rate = per_second(measured.blocks * HOUR_US // measured.length_us)
    text = f"block size: {settings[0]} {size}, in full blocks at {rate}, {in_progress}"
    return _setting(measured, settings, text)


def _flow_control(measured: Utilisation) -> Bottleneck | None:
    """Flow control as the bottleneck, if leaders keep most blocks small to meet the time-out."""
    if 2 * measured.paced_blocks <= measured.blocks:
        return None
    consensus = measured.simulation.scenario.consensus
    timeout_us, setting = min(
        (consensus.request_timeout, "consensus.request_timeout"),
        (consensus.view_change_timeout, "consensus.view_change_timeout"),
    )
    text = f"flow control: leaders keep blocks small to fit {setting} = {seconds(timeout_us)}"
    return _setting(measured, [setting], text)


def _request_window(measured: Utilisation) -> Bottleneck | None:
    """A client's cap on open requests as the bottleneck, if it delays a quarter of them."""
    simulation = measured.simulation
    requests = simulation.measurement.requests(simulation.world.now_us)
    window, shares = requests.window, {}
    for client, rows in requests.by_client().items():
        own = [
            row
            for row in rows
            if row.refused_us is None and requests.wait_us(row) > requests.client_down_us(row)
        ]
        waited = [
            i >= window and (own[i - window].final_us or NEVER_US) > order.due_us
            for i, order in enumerate(own)
            if measured.since_us <= order.due_us < measured.until_us
        ]
        shares[client] = PPM * sum(waited) // max(1, len(waited))
    client = max(shares, key=shares.__getitem__, default="")
    if 4 * shares.get(client, 0) < PPM:
        return None
    settings = [WINDOW_SETTING]
    text = f"the request window of {client}: {WINDOW_SETTING} = {window}"
    interval_us = simulation.scenario.consensus.block_interval
    if 2 * interval_us >= _round_trip_us(measured):
        settings.append("consensus.block_interval")
        text += ", while requests wait for consensus.block_interval"
    return _setting(measured, settings, text, client)


def _setting(measured: Utilisation, settings: list[str], text: str, node: str = "") -> Bottleneck:
    """Builds a bottleneck that names ``settings``, plus ``disk.fsync`` if it dominates latency."""
    simulation = measured.simulation
    committee = simulation.world.committee() or simulation.genesis.committee
    disks = sorted((simulation.world.settings.machine(it).disk.fsync, it) for it in committee.ids)
    # A block waits for its proposer and for the slowest disk of the fastest quorum.
    needed = (*disks[: committee.quorum], *(it for it in disks if it[1] in measured.proposers))
    fsync_us, slowest = max(needed)
    if 2 * FSYNCS_PER_REQUEST * fsync_us >= _round_trip_us(measured, 0):
        path = _own_path(simulation.scenario, slowest, "disk.fsync") or "disk.fsync"
        settings, text = [*settings, path], f"{text}, slowed mainly by {path}"
    return Bottleneck(resource="setting", node=node, settings=tuple(settings), description=text)


def _round_trip_us(measured: Utilisation, percentile: int = 50) -> int:
    """A percentile of the time from sending a request to its result."""
    orders = measured.simulation.measurement.log.rows.values()
    times_us = sorted(o.final_us - o.sent_us for o in orders if o.final_us and o.sent_us)
    return times_us[len(times_us) * percentile // 100] if times_us else NEVER_US


def _prices(scenario: Scenario, use: Use, work: str) -> Iterator[str]:
    """Yields the settings that determine how long ``work`` takes on the resource ``use``."""
    if use.window:
        yield from ("network.loss",) if scenario.network.loss else ()
        yield "network.latency"
    elif use.peer:
        yield "faults"
    elif use.resource != "cpu":
        name = "bandwidth" if use.resource == "link" else "downlink"
        yield _own_path(scenario, use.node, name) or f"network.{name}"
    else:
        name = {"signing": "cpu.sign", "verifying": "cpu.verify", "executing": "cpu.execute"}[work]
        yield _own_path(scenario, use.node, name) or name
        own_cores = _own_path(scenario, use.node, "cpu.cores")
        if work != "executing" and (own_cores or scenario.cpu.cores):
            yield own_cores or "cpu.cores"


def _own_path(scenario: Scenario, node: NodeId, name: str) -> str:
    """The path of a node's override of the setting ``name``; empty if the node has none."""
    return next((path for path, id_, it in own_values(scenario) if (id_, it) == (node, name)), "")


def _described(use: Use) -> str:
    name = f"the {'CPU' if use.resource == 'cpu' else use.resource} of {use.node}"
    if use.peer:
        name += f" to {use.peer}"
    if use.window:
        name = f"the TCP window on {name}"
    if use.in_turn:
        name += " and the other proposers in turn"
    shown = [(kind, ppm) for kind, ppm in use.work_ppm.items() if ppm >= MIN_SHOWN_PPM]
    work = ", ".join(f"{kind} {percent(ppm, PPM)}" for kind, ppm in shown)
    return f"{name}, {percent(use.busy_ppm, PPM)} busy ({work})"
