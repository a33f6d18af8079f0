"""Finds out why a network fell behind a load: the setting that limits it, or the busiest resource.

A *load* is a workload that sends requests at a steady rate. Meters on CPUs, links and disks suggest
*candidates*: settings that may be the limit. Each has a *sign*, the text of the measurement that
points to it. A setting is called the limit only after a *trial*: a short extra run in which the
setting is *relieved* (a capacity doubled or a cost halved) and throughput rises. Without a trial,
a ``Bottleneck`` lists the candidates, and a ``--vary`` option with which the user can test one.
"""

from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction
from math import floor
from typing import Final

from msgspec.structs import replace

from chainsim.results.values.steady_load import Bottleneck, Relief, ServedLoad, Use, second_half
from chainsim.runs.follow_ups.loads.candidates import (
    BUILD_TIME,
    Candidate,
    bottleneck_candidates,
    described,
)
from chainsim.runs.follow_ups.loads.relief import (
    MAX_TRIES,
    MIN_GAIN,
    relieved,
    try_reliefs,
    written,
)
from chainsim.runs.follow_ups.loads.utilisation import Utilisation
from chainsim.runs.play import unchecked_play
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import OnProgress
from chainsim.support.text.quantities import format_rate
from scenarios.schema import Scenario
from scenarios.syntax.overrides import quote_override

CAPPED_PERCENT: Final = 90
"""If a trial serves this percentage of the offered load, its gain is reported as "at least"."""


def with_bottlenecks(
    scenario: Scenario,
    loads: Iterable[ServedLoad],
    known: Mapping[tuple[int, int], Bottleneck],
    progress: OnProgress = None,
    *,
    may_try: bool = True,
) -> tuple[ServedLoad, ...]:
    """Returns the loads of a finished run, with a bottleneck for each that overloaded the network.

    ``known`` has the bottlenecks of the (start, end) periods that were metered during the run; for
    any other period, the run is repeated. With ``may_try``, each such load gets a trial.
    """
    bottlenecks, completed = dict(known), []
    for load in loads:
        # A load that waited mostly for an outage is examined too: the network may be overloaded
        # as well, and would then fall behind without the outage.
        if load.overload_us is None or load.delay == "absent-client":
            completed.append(load)
            continue
        bottleneck = (by_trial(scenario, load, progress) if may_try else None) or load.bottleneck
        if bottleneck is None:
            period = second_half(*load.overload_us)
            if period not in bottlenecks:
                bottlenecks[period] = _find_by_repeating(scenario, period, progress)
            bottleneck = bottlenecks[period]
        spell = None if load.behind_us else load.overload_spell
        if bottleneck.resource == "none" and (load.delay == "outage" or (spell and spell.in_fault)):
            bottleneck = None  # Nothing was overloaded, so the fault is the whole explanation.
        completed.append(replace(load, bottleneck=bottleneck))
    return tuple(completed)


def bottleneck_without_trial(measured: Utilisation) -> Bottleneck:
    """A bottleneck that lists the measured candidates, without a trial. Call it before the
    simulation is discarded."""
    return _untested_bottleneck(bottleneck_candidates(measured), measured.busiest())


def by_trial(scenario: Scenario, load: ServedLoad, progress: OnProgress) -> Bottleneck | None:
    """The bottleneck of ``load``, as a trial shows it; None if no trial was possible."""
    trial = try_reliefs(scenario, load, progress)
    if trial is None:
        return None
    (_, candidates, busiest), reliefs = trial
    if not reliefs:
        return _untested_bottleneck(candidates, busiest)
    best = max(reliefs, key=lambda relief: relief.after_per_hour)
    if best.gains(MIN_GAIN):
        limit = next(candidate for candidate in candidates if candidate.setting == best.setting)
        signs = [described(limit.use) if limit.use else limit.sign]
        # Cheaper execution helps by fitting more into the time for building a block, so say so.
        signs += (each.sign for each in candidates if each.setting == BUILD_TIME and each != limit)
        text = f"under overload, {'; '.join(filter(None, (*signs, _gain(best))))}"
        return replace(_bottleneck_of([limit], text, busiest), is_tested=True, relief=best)
    tried = [relief.setting for relief in reliefs]
    untried = [candidate for candidate in candidates if candidate.setting not in tried]
    text = f"{_signs(candidates, busiest)}; relieving {' or '.join(tried)} gained less than 10 %"
    # No setting may be named, but a busy resource is still the best explanation.
    busy = [candidate for candidate in candidates[:1] if candidate.use and candidate.sign]
    bottleneck = _bottleneck_of(busy, f"under overload, {text}{_advice(untried)}", busiest)
    return replace(bottleneck, settings=(), is_tested=True)


def _find_by_repeating(
    scenario: Scenario, period: tuple[int, int], progress: OnProgress
) -> Bottleneck:
    """Repeats the run with meters up to the end of ``period``, and returns its bottleneck."""
    # Meters would slow every run by a quarter, so the first run has none.
    simulation = unchecked_play(scenario)
    try:
        measured = Utilisation(simulation, *period)
        with gc_disabled():
            simulation.world.run(period[1], progress=progress)
        return bottleneck_without_trial(measured)
    finally:
        simulation.discard()


def _untested_bottleneck(candidates: Sequence[Candidate], busiest: Use | None) -> Bottleneck:
    notable = [candidate for candidate in candidates if candidate.sign][:MAX_TRIES]
    text = _signs(candidates, busiest) + _advice(notable or candidates)
    return _bottleneck_of(notable, text, busiest)


def _bottleneck_of(candidates: Sequence[Candidate], text: str, busiest: Use | None) -> Bottleneck:
    """A bottleneck with the settings of ``candidates``, and the resource of the first."""
    if not candidates:
        return Bottleneck(resource="none", description=text, busiest=busiest)
    first = candidates[0]
    return Bottleneck(
        resource=first.use.resource if first.use else "setting",
        node=first.use.node if first.use else first.client,
        work=first.work,
        settings=tuple(candidate.setting for candidate in candidates),
        description=text,
        busiest=busiest,
    )


def _signs(candidates: Sequence[Candidate], busiest: Use | None) -> str:
    """The measurements that stand out, in words."""
    signs = dict.fromkeys(candidate.sign for candidate in candidates if candidate.sign)
    if signs:
        return "; ".join(list(signs)[:MAX_TRIES])
    return "nothing was saturated" + (f"; {described(busiest)}" if busiest else "")


def _advice(candidates: Iterable[Candidate]) -> str:
    """Advice on how to test the first candidate that has a numeric value; empty if none has."""
    first = next((candidate for candidate in candidates if candidate.value), None)
    if first is None:
        return ""
    values = ",".join(written(first.setting, value) for value in (first.value, relieved(first)))
    return f"; test with --vary {quote_override(f'{first.setting}={values}')}"


def _gain(relief: Relief) -> str:
    """Describes by how much a relief raised the throughput. It gives a factor, because the rates of
    a short trial would contradict those that the run itself has measured."""
    is_capped = 100 * relief.after_per_hour >= CAPPED_PERCENT * relief.offered_per_hour
    after = min(relief.after_per_hour, relief.offered_per_hour)
    serves = f"{relief.setting}={relief.value} serves {'at least' if is_capped else 'about'}"
    if not relief.before_per_hour:
        return f"{serves} {format_rate(after)} instead of nothing"
    tenths = Fraction(10 * after, relief.before_per_hour)
    return f"{serves} {(floor(tenths) if is_capped else round(tenths)) / 10:,.1f} times as much"
