"""Tests which setting limits an overloaded network, by relieving one setting at a time.

A *probe* is a short simulation under overload, without checks, and with only the faults that began
before the overload. The first probe measures the resources, which suggests *candidates* for the
limiting setting. Each further probe *relieves* one candidate: it doubles it, or halves it if it is
a cost. Requests arrive evenly, so that chance decides little. All probes together are a *trial*.
"""

from collections.abc import Sequence
from fractions import Fraction
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from chainsim.results.tables.requests.steady_loads import arrivals_of
from chainsim.results.values.steady_load import Relief, ServedLoad, Use
from chainsim.runs.follow_ups.loads.candidates import Candidate, bottleneck_candidates
from chainsim.runs.follow_ups.loads.joint_load import SteadyLoad, steady_load
from chainsim.runs.follow_ups.loads.utilisation import Utilisation
from chainsim.runs.play import unchecked_play
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import OnProgress
from scenarios.schema import ConsensusLimits, Scenario
from scenarios.syntax.overrides import parse_path
from scenarios.values.units import HOUR_US, show_bandwidth, show_duration, show_ppm

PROBE_US: Final = 20_000_000
"""The minimum length of a probe's overload. Shorter probes blame the wrong setting more often."""
PROBE_BLOCKS: Final = 10
"""The least length of that overload in block intervals."""
MAX_REQUESTS: Final = 10_000
"""The number of requests that all probes of a trial may offer together."""
MAX_TRIES: Final = 3
"""The maximum number of candidates that a trial relieves."""
OVERLOAD: Final = Fraction(3, 2)
"""The minimum factor by which a probe's offered rate exceeds the rate that the run served."""
MIN_GAIN: Final = Fraction(11, 10)
"""The factor by which a relief must raise the rate served, for its setting to be the limit."""
CLEAR_GAIN: Final = Fraction(5, 4)
"""A gain that ends the trial. A smaller one may hide a much larger gain from another setting."""
COLLAPSED: Final = Fraction(1, 20)
"""A network that serves less than this share of the offer has *collapsed*: repeated requests and
leader changes use up its resources. It often stays so with twice the capacity."""
COLLAPSE_RELIEF: Final = 8
"""The factor by which a setting is relieved after a collapse."""

_DURATIONS: Final = ("sign", "verify", "execute", "fsync", "interval", "timeout")
_HALVED: Final = ("sign", "verify", "execute", "fsync", "interval", "loss")
"""Suffixes of the settings that are relieved by halving."""


class Probed(NamedTuple):
    """The measurements of one probe, a short overload. The candidates for the bottleneck and the
    busiest resource are set only if the probe also measured the use of resources."""

    served_per_hour: int
    candidates: Sequence[Candidate] = ()
    busiest: Use | None = None


def relieved(candidate: Candidate, factor: int = 2) -> int:
    """The value that relieves a candidate: ``factor`` divides a cost or a wait, and multiplies
    anything else."""
    if candidate.setting.endswith(_HALVED):
        return candidate.value // factor
    return factor * candidate.value


def written(setting: str, value: int) -> str:
    """A candidate's value as ``--set`` and ``--vary`` take it."""
    if setting.endswith(_DURATIONS):
        return show_duration(value)
    if setting.endswith(("bandwidth", "downlink")):
        return show_bandwidth(value)
    return str(show_ppm(value) if setting.endswith("loss") else value)


def probe_length_us(scenario: Scenario) -> int:
    """The length of a probe's overload."""
    return max(PROBE_US, PROBE_BLOCKS * scenario.consensus.block_interval)


def try_reliefs(
    scenario: Scenario, load: ServedLoad, progress: OnProgress
) -> tuple[Probed, list[Relief]] | None:
    """Run a trial for ``load``. Returns the probe of the unchanged network, and each relief tried.
    Returns None if two probes would exceed ``MAX_REQUESTS``, or if the network was not
    overloaded."""
    offer = max(load.offered_per_hour, round(OVERLOAD * (load.served_per_hour or 0)))
    # The means over all stages may be far below the capacity.
    if spell := load.overload_spell or load.largest_spell:
        offer = max(offer, round(OVERLOAD * spell.offered_per_hour))
    requests_left = MAX_REQUESTS
    # A relief can show a gain only if the offer is well above what the network serves. The run's
    # served rate was an estimate, so if the first offer turns out too low, try one higher offer.
    for offered_per_hour in (offer, round(OVERLOAD * offer)):
        overload, since_us = _overload(scenario, load, offered_per_hour)
        requests = max(1, overload.requests_per_hour * overload.length_us // HOUR_US)
        if 2 * requests > requests_left:
            return None
        requests_left -= requests
        before = _run_probe(overload, since_us, progress, is_metered=True)
        if CLEAR_GAIN * before.served_per_hour < offered_per_hour:
            break
    else:
        return None

    reliefs = []
    factor = COLLAPSE_RELIEF if before.served_per_hour < COLLAPSED * offered_per_hour else 2
    numeric = [candidate for candidate in before.candidates if candidate.value]
    for candidate in numeric[: min(MAX_TRIES, requests_left // requests)]:
        setting, value = candidate.setting, relieved(candidate, factor)
        changed = _with_value_at(overload.scenario, parse_path(setting) or (), value)
        after = _run_probe(replace(overload, scenario=changed), since_us, progress)
        relief = Relief(
            setting=setting,
            value=written(setting, value),
            offered_per_hour=offered_per_hour,
            before_per_hour=before.served_per_hour,
            after_per_hour=after.served_per_hour,
        )
        reliefs.append(relief)
        if relief.gains(CLEAR_GAIN):
            break
    return before, reliefs


def _overload(scenario: Scenario, load: ServedLoad, per_hour: int) -> tuple[SteadyLoad, int]:
    """The load of a probe at the rate ``per_hour``, and the time from which to measure it: when the
    original run began to fall behind, or else the load's start."""
    workloads: list[Any] = list(scenario.workload)
    level = replace(workloads[load.workload].at_rate(per_hour), arrivals="even")
    if load.stages and load.overload_us:  # The earlier stages were no overload, so skip them.
        level = replace(level, start=load.overload_us[0], stop=load.overload_us[1])
    workloads[load.workload] = level
    steady = steady_load(replace(scenario, workload=tuple(workloads)), f"workload[{load.workload}]")
    assert steady is not None
    since_us = load.overload_us[0] if load.overload_us else steady.start_us
    stop_us = since_us + probe_length_us(scenario)
    faults = tuple(fault for fault in scenario.faults if (fault.at or 0) <= since_us)
    steady = replace(steady, scenario=replace(steady.scenario, faults=faults))
    return steady.lasting(stop_us - steady.start_us), since_us


def _with_value_at(table: Any, steps: Sequence[str | int], value: int) -> Any:
    """A copy of a scenario's ``table`` with ``value`` at the path ``steps``."""
    if not steps:
        return value
    step, *rest = steps
    if isinstance(step, int):
        return (*table[:step], _with_value_at(table[step], rest, value), *table[step + 1 :])
    # Of the tables that contain candidates, only the consensus limits can be absent; use defaults.
    inner = getattr(table, step) or ConsensusLimits()
    return replace(table, **{step: _with_value_at(inner, rest, value)})


def _run_probe(
    load: SteadyLoad, since_us: int, progress: OnProgress, *, is_metered: bool = False
) -> Probed:
    """Measures the last two thirds of the time from ``since_us``; the first third warms up."""
    third_us = (load.stop_us - since_us) // 3
    middle_us = load.stop_us - third_us
    simulation = unchecked_play(load.scenario)
    simulation.enable_shortcuts()
    try:
        meters = Utilisation(simulation, since_us + third_us, load.stop_us) if is_metered else None
        with gc_disabled():
            simulation.world.run(load.stop_us, progress=progress)
        rows = arrivals_of(simulation.measurement.requests(load.stop_us).rows, load.main)
        # A result counts less the further it is from the middle, so that it doesn't matter whether
        # a large block falls just inside or outside the period.
        distances_us = (abs(row.final_us - middle_us) for row in rows if row.final_us)
        weights_us = sum(max(0, third_us - distance_us) for distance_us in distances_us)
        # The weights form a triangle whose area is third_us**2.
        served_per_hour = weights_us * HOUR_US // third_us**2
        if meters is None:
            return Probed(served_per_hour)
        return Probed(served_per_hour, bottleneck_candidates(meters), meters.busiest())
    finally:
        simulation.discard()
