"""Simulates a constant-rate load for longer than a run did, to tell whether the network keeps up.

A short load may end before an overload shows. The *longer load* is a second simulation of the same
load, made as long as ``long_load_us`` says, without checks or output. To save time, it judges
growing *prefixes* of the load: the first 5 s, say, then 10 s, then 20 s. It stops at the first
prefix in which the network falls behind. A mild overload can pass once by chance, so "keeps up"
needs two prefixes in a row, or the whole load. A load that may saturate a CPU passes only as a
whole, and falls behind if it takes more CPU time than there is (``cpu_demand``).
"""

from collections.abc import Sequence
from fractions import Fraction
from functools import partial
from typing import Final

from msgspec.structs import replace

from chainsim.results.tables.requests.latency_trend import LONG_US, SHORTEST_US, long_load_us
from chainsim.results.tables.requests.steady_loads import arrivals_of, fault_changes_us, served_load
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.steady_load import ServedLoad
from chainsim.runs.follow_ups.loads.bottleneck import bottleneck_without_trial
from chainsim.runs.follow_ups.loads.cpu_demand import MAX_DEMAND, DemandMeter, may_saturate_cpu
from chainsim.runs.follow_ups.loads.joint_load import SteadyLoad, steady_load
from chainsim.runs.follow_ups.loads.utilisation import Utilisation
from chainsim.runs.play import Play, unchecked_play
from chainsim.runs.users_code.users_errors import attach_error_origin
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import OnProgress
from chainsim.support.stopping import checkpoint, periodic_checkpoints
from scenarios.schema import Scenario
from scenarios.values.units import HOUR_US, SECOND_US
from scenarios.workload.steady import Steady, drain_us

FIRST_SPAN_US: Final = 5_000_000
"""The shortest prefix that is judged. In a shorter one, warming up makes the served rate a third
too low, and hides the bottleneck."""
POLL_US: Final = 250_000
SUSPECT_SHARE: Final = Fraction(9, 10)
"""A short load that was served at less than this share of its rate may be an overload."""
MIN_BURST: Final = 10
"""Fewer requests than this, within a second, are not meant as a rate to sustain."""


def with_longer_loads(
    run: Play,
    requests: Requests,
    loads: Sequence[ServedLoad],
    progress: OnProgress,
    *,
    for_all: bool,
) -> list[ServedLoad]:
    """Returns the ``loads`` of a finished run, with the findings of a longer load where needed.

    A load that was too short to judge needs one if it shows signs of an overload, or ``for_all``.
    The first load of a load test also needs one if it fell behind, to measure the capacity, unless
    its stages show that. So does a load that may have saturated a CPU, unless it fell behind.
    """
    scenario, completed = run.scenario, []
    for load in loads:
        is_tested = bool(scenario.load_test) and load is loads[0]
        is_undecided = load.needs_us is not None and (
            for_all or is_tested or _seems_behind(scenario, requests, load)
        )
        is_needed = is_undecided or (is_tested and load.metered_us is not None and not load.stages)
        is_suspect = _may_hide_overload(run, requests, load)
        if is_needed or is_suspect:
            completed.append(_lengthened(scenario, requests, load, progress, is_suspect=is_suspect))
        else:
            completed.append(load)
    return completed


def _may_hide_overload(run: Play, requests: Requests, load: ServedLoad) -> bool:
    """Whether a load passed, or was too short to tell, although it may have saturated a CPU. Of
    its stages, only the last one counts."""
    if not (load.keeps_up or load.needs_us) or _is_small_burst(load):
        return False
    rows = arrivals_of(requests.rows, load.workload)
    since_us = load.stages[-1].from_us if load.stages else min(row.due_us for row in rows)
    return may_saturate_cpu(run.world, rows, _last_rate(load), since_us)


def _last_rate(load: ServedLoad) -> int:
    """The hourly rate at which a load ends, and at which its longer load goes on."""
    return load.stages[-1].to_per_hour if load.stages else load.offered_per_hour


def _is_small_burst(load: ServedLoad) -> bool:
    return load.length_us < SECOND_US and load.arrivals < MIN_BURST


def _seems_behind(scenario: Scenario, requests: Requests, load: ServedLoad) -> bool:
    """Whether a load met an outage that no fault caused, or was served clearly below its rate
    while some of its requests queued."""
    if load.stages:
        return load.ends_with_backlog
    if _is_small_burst(load):
        return False
    rows = arrivals_of(requests.rows, load.workload)
    without_fault = requests.outages & ~requests.outages_by_faults
    if load.served_per_hour is None or any(requests.during(without_fault, row) for row in rows):
        return True
    if load.served_per_hour >= SUSPECT_SHARE * load.counted_per_hour:
        return False
    waits_us = []
    for row in rows:
        wait_us = requests.wait_us(row)
        outages = requests.outages_by_faults.between(row.due_us, requests.ended_us(row))
        if not outages:
            waits_us.append(wait_us)
            continue
        # A fault's outage says nothing about the capacity, but a request that the network passed
        # over for long afterwards, or until the next outage, was in a queue.
        served_us = wait_us - requests.during(outages, row)
        if served_us > scenario.consensus.request_timeout or len(list(outages)) > 1:
            return True
    # Even without a queue, a request may wait for the block that is under way, and for its own.
    return bool(waits_us) and max(waits_us) - min(waits_us) > 2 * scenario.consensus.block_interval


def _without_later_loads(load: SteadyLoad) -> SteadyLoad:
    """Empties the workloads that begin after ``load``, which would run into them if lengthened."""
    workloads = tuple(
        replace(each, stop=each.start)
        if isinstance(each, Steady) and each.start >= load.stop_us
        else each
        for each in load.scenario.workload
    )
    return replace(load, scenario=replace(load.scenario, workload=workloads))


def _lengthened(
    scenario: Scenario,
    requests: Requests,
    tested: ServedLoad,
    progress: OnProgress,
    *,
    is_suspect: bool,
) -> ServedLoad:
    """Returns ``tested`` with the verdict, the rate and the bottleneck of a longer load.
    ``is_suspect`` says that the load may saturate a CPU."""
    # The longer load has only the faults that began before the recorded load's last result.
    tested_rows = (row for row in requests.rows if row.workload == tested.workload)
    drained_us = max(map(requests.ended_us, tested_rows), default=0)
    begun = [row for row in requests.history.faults if row.began and row.from_us < drained_us]
    changes_us = fault_changes_us(scenario, begun)
    faults = tuple(scenario.faults[index] for index in sorted({row.index for row in begun}))
    load = steady_load(replace(scenario, faults=faults), f"workload[{tested.workload}]")
    assert load is not None
    load = _without_later_loads(load)
    if tested.stages:  # They are repeated, and then the load stays at the last one's rate.
        changes_us.append(load.stop_us)
        drained_us = max(drained_us, load.stop_us + 1)

    # Run for `long_us` after the last fault began or ended, but add at most twice that to the load.
    per_hour = load.workloads[tested.workload].requests_per_hour
    long_us = long_load_us(per_hour, scenario.consensus.block_interval)
    stop_us = min(max([load.start_us, *changes_us]) + long_us, load.stop_us + 2 * long_us)
    since_us = max([load.start_us, *(at_us for at_us in changes_us if at_us < drained_us)])
    if is_suspect:  # Even a load that was long enough is repeated, to measure its demand.
        stop_us = max(stop_us, load.stop_us)
    if stop_us <= since_us or (stop_us <= load.stop_us and not is_suspect):
        return tested
    span_us = max(FIRST_SPAN_US, 2 * (load.stop_us - since_us))
    longer = load.lasting(stop_us - load.start_us)
    suspect_per_hour = _last_rate(tested) if is_suspect else 0
    probed = _run_prefixes(longer, since_us, span_us, progress, suspect_per_hour=suspect_per_hour)
    if tested.keeps_up and probed.keeps_up is not False:
        return tested
    served_per_hour = probed.served_per_hour
    # Report the full load's rate: with random arrivals, that of a prefix differs by chance.
    if tested.stages:
        served_per_hour = tested.served_per_hour
    elif probed.keeps_up:
        served_per_hour = tested.counted_per_hour
    elif probed.needs_us and tested.needs_us:  # Neither has a verdict, so keep the run's own rate.
        served_per_hour = tested.served_per_hour or served_per_hour
    return replace(
        tested,
        probed_us=probed.length_us,
        keeps_up=probed.keeps_up,
        served_per_hour=served_per_hour,
        kept_up_us=probed.kept_up_us,
        cleared_us=None if tested.stages else probed.cleared_us,
        needs_us=probed.needs_us,
        behind_us=probed.behind_us,
        outage_us=probed.outage_us,
        delay=probed.delay,
        bottleneck=probed.bottleneck,
    )


def estimate_hourly_rate(load: SteadyLoad) -> int:
    """Quickly estimates how many requests of the main workload the network serves in an hour.

    Under an overload, the estimate is some per cent too low, because it doesn't wait for the
    last results. Raises ``Abandoned`` if the caller gives up on the simulation.
    """
    with periodic_checkpoints(), attach_error_origin(load.scenario):
        served = _run_prefixes(load, load.start_us, SHORTEST_US, checkpoint, is_rough=True)
    return served.served_per_hour or 0


def _run_prefixes(
    load: SteadyLoad,
    since_us: int,
    span_us: int,
    progress: OnProgress,
    *,
    is_rough: bool = False,
    suspect_per_hour: int = 0,
) -> ServedLoad:
    """Simulates growing prefixes of ``load``, and returns the first verdict on its main workload.

    The first prefix ends ``span_us`` after ``since_us``, and each further one doubles that span.
    With ``is_rough``, one passed prefix suffices, and no bottleneck is identified. If the load
    may saturate a CPU, ``suspect_per_hour`` is its rate. Only the whole load can pass then, and its
    demand on the CPUs is judged too.
    """
    index, lag_us = load.main, load.workloads[load.main].last_step_us
    is_suspect = suspect_per_hour > 0
    simulation = unchecked_play(load.scenario)
    simulation.enable_shortcuts()
    served_until = partial(_run_and_judge_until, simulation, index, progress, is_rough=is_rough)
    try:
        stop_us = min(since_us + span_us, load.stop_us)
        meters = None
        if not is_rough:
            meters = Utilisation(simulation, (since_us + stop_us) // 2, load.stop_us)
        with gc_disabled():
            simulation.world.run(since_us, progress=progress)
            demand_meter = DemandMeter(simulation.world)
            served = served_until(stop_us + lag_us)
            passed_before = False
            while stop_us < load.stop_us:
                is_unconfirmed = served.keeps_up and (is_suspect or not (passed_before or is_rough))
                # Go on if the prefix was too short to judge (`needs_us`) or has passed only once.
                # Also go on if the load only waits for the scenario's earlier transactions.
                if not (served.needs_us or is_unconfirmed or served.delay == "earlier-steps"):
                    break
                passed_before = bool(served.keeps_up)
                stop_us = min(2 * stop_us - since_us, load.stop_us)
                served = served_until(stop_us + lag_us)
        if is_suspect and stop_us == load.stop_us and not served.open:
            rows = arrivals_of(simulation.measurement.requests(simulation.world.now_us).rows, index)
            demand = demand_meter.read(rows, suspect_per_hour, stop_us)
            served = _judged_by_demand(served, demand, (since_us, stop_us))
        if served.served_per_hour is None:  # Too many results are missing for the usual estimate.
            until_us = min(simulation.world.now_us, load.stop_us)
            served = replace(served, served_per_hour=_rate(simulation, index, since_us, until_us))
        if meters is not None and served.behind_us and served.delay != "absent-client":
            served = replace(served, bottleneck=bottleneck_without_trial(meters))
        return served
    finally:
        simulation.discard()


def _judged_by_demand(served: ServedLoad, demand: Fraction, period: tuple[int, int]) -> ServedLoad:
    """Corrects the verdict on a whole load if it took more CPU time than there is in ``period``."""
    if demand <= MAX_DEMAND or served.keeps_up is False:
        return served
    since_us, stop_us = period
    # A fast load is over in seconds. The work on its last blocks then weighs so much in the demand
    # that a steady latency is the better evidence.
    if served.keeps_up and stop_us - since_us < LONG_US:
        return served
    return replace(
        served,
        keeps_up=False,
        served_per_hour=round(served.offered_per_hour / demand),
        behind_us=period,
        delay="network",
        needs_us=None,
        kept_up_us=None,
        cleared_us=None,
    )


def _rate(simulation: Play, index: int, since_us: int, until_us: int) -> int:
    """The hourly rate of a workload's results in a period."""
    rows = arrivals_of(simulation.measurement.requests(simulation.world.now_us).rows, index)
    results = sum(since_us < (row.final_us or 0) <= until_us for row in rows)
    return results * HOUR_US // (until_us - since_us)


def _run_and_judge_until(
    simulation: Play, index: int, progress: OnProgress, due_us: int, *, is_rough: bool
) -> ServedLoad:
    """Runs until the requests due before ``due_us`` have results or count as lost; judges them."""
    world, scenario = simulation.world, simulation.scenario
    now_us = max(world.now_us, due_us)
    drained_us = due_us + drain_us(scenario.consensus.block_interval)
    while True:
        world.run(now_us, progress=progress)
        requests = simulation.measurement.requests(now_us)
        requests = replace(requests, rows=[row for row in requests.rows if row.due_us < due_us])
        served = served_load(scenario, requests, index, due_us)
        # If a longer load would give no verdict either, the open requests are those of a client
        # that is down, and there is no point in waiting for them.
        can_end_early = served.needs_us is None and (is_rough or served.keeps_up is None)
        if not served.open or can_end_early or now_us >= drained_us:
            return served
        # Collecting the requests is costly, so poll less often the longer the wait has lasted.
        now_us += max(POLL_US, (now_us - due_us) // 4)
