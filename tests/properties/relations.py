"""Metamorphic relations: changes to a generated scenario that must not change its verdict."""

from collections.abc import Iterator
from contextlib import contextmanager
from decimal import Decimal
from unittest.mock import patch

from msgspec.structs import replace

from chainsim.explore.generate.environment import with_faults
from chainsim.simulation import empty_sample
from chainsim.simulation.latency import model_of
from chainsim.testing.random_scenarios.generator import validated
from nodes.byzantine import BEHAVIOURS
from scenarios import derived_facts
from scenarios.derived_facts import conduct
from scenarios.faults import When
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Isolate, Link, Mangle, Partition
from scenarios.faults.process import Crash
from scenarios.loader import load_text
from scenarios.loading.cross_field_rules.latencies import largest_round_trip_us
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.places.cities import city_matrix
from scenarios.schema import ConstantLatency, LatencyPair, MatrixLatency, Scenario
from scenarios.support.rng import Stream
from scenarios.syntax.toml_writer import to_document, to_toml
from scenarios.values.units import UNITS, UnitError
from scenarios.workload.transfers import Transfers
from tests.properties.figure_relations import FIGURE_RELATIONS, applies, differences, same_elections
from tests.properties.generated import CAPPED, Run, run
from tests.properties.outage_relations import OUTAGE_RELATIONS, breaches


def with_negligible_loss(scenario: Scenario) -> Scenario:
    """Lose one more message in a million, which almost never changes the execution."""
    return replace(scenario, network=replace(scenario.network, loss=scenario.network.loss + 1))


def renamed(scenario: Scenario) -> Scenario:
    """Take the name of a shipped scenario, which must select no special treatment."""
    return replace(scenario, name="explore-base")


def ten_times_slower(scenario: Scenario) -> Scenario:
    """Multiply all durations by ten, defaults included; divide rates and bandwidths by ten.

    Clock offsets (``by``) stay, because the drift bound that they must respect is not a setting.
    """
    if isinstance(scenario.network.latency, str):
        times = city_matrix(scenario.network.latency).one_ways_us
        pairs = [LatencyPair(from_=a, to=b, ms=Decimal(us) / 1000) for (a, b), us in times.items()]
        matrix = MatrixLatency(measured="one-way", pairs=tuple(pairs))
        scenario = replace(scenario, network=replace(scenario.network, latency=matrix))
    return load_text(to_toml(_scaled(to_document(scenario))))


def _scaled(value, key=""):
    if isinstance(value, dict):
        return {name: _scaled(item, name) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return [_scaled(item) for item in value]
    if key == "ms":
        return value * 10
    for unit in ("duration", "rate", "bandwidth") if key != "by" else ():
        try:
            number = UNITS[unit].parse(value)
        except UnitError:
            continue
        return UNITS[unit].show(number * 10 if unit == "duration" else number // 10)
    return value


def with_idle_fault(scenario: Scenario) -> Scenario:
    """Add a permanent fault that drops the votes for a sequence number that no run reaches."""
    idle = Mangle(type="commit", sequence=10**9, drop=True, at=0)
    return replace(scenario, faults=(*scenario.faults, idle))


def longer(scenario: Scenario) -> Scenario:
    """Triple the duration, which already covers all traffic and all timed faults."""
    return replace(scenario, duration=3 * scenario.duration)


def with_idle_time(scenario: Scenario) -> Scenario:
    """Make the links reliable, and add a quiet period, a long fault and transfers in and after it.
    Two in three scenarios also lose their jitter, and some become long runs (``_as_long_run``).
    ``unskipped`` compares two runs of the result."""
    stream, interval_us = Stream(scenario.seed, "idle-time"), scenario.consensus.status_interval
    network = replace(scenario.network, loss=0, duplicate=0, reorder=0)
    if stream.chance(667_000):
        latency = network.latency
        if not isinstance(latency, str | ConstantLatency):
            latency = ConstantLatency(value=largest_round_trip_us(scenario) // 20 + 1)
        network = replace(network, jitter=0, latency=latency)
    at_us = scenario.duration + stream.between(120 * interval_us, 400 * interval_us)
    for_us = stream.between(150 * interval_us, 400 * interval_us)
    ids = [validator.id for validator in scenario.validators]
    one, half = stream.pick(ids), tuple(ids[: max(1, len(ids) // 2)])
    faults = stream.pick(
        (
            (),
            (Crash(node=one, at=at_us, for_=for_us),),
            (Isolate(node=one, at=at_us, for_=for_us),),
            tuple(Isolate(node=id_, at=at_us, for_=for_us) for id_ in half),
            (Partition(groups=(half,), at=at_us, for_=for_us),),
        )
    )
    starts_us = at_us + interval_us, at_us + for_us + stream.between(0, 2 * interval_us)
    transfers = (Transfers(rate=3600, start=it, stop=it + 1) for it in starts_us)
    idle = replace(
        scenario,
        duration=starts_us[-1] + interval_us,
        network=network,
        workload=(*scenario.workload, *transfers),
        faults=(*scenario.faults, *faults),
    )
    return _as_long_run(idle)


def _as_long_run(scenario: Scenario) -> Scenario:
    """In two of three seeds, add something under which only long runs skip idle time. Empty blocks
    get that more rarely, since their votes are left out only while no fault is active."""
    stream = Stream(scenario.seed, "long-run")
    if not stream.chance(222_000 if has_empty_blocks(scenario) else 667_000):
        return scenario
    node, ppm = stream.pick(scenario.validators).id, stream.pick((1_000, 1_000, 20_000))
    match stream.below(6):
        case 0 | 1:
            field = stream.pick(("loss", "loss", "loss", "duplicate", "reorder"))
            unreliable = replace(scenario, network=replace(scenario.network, **{field: ppm}))
            return scenario if problems(unreliable) else unreliable
        case 2:
            fault = Link(to=node, loss=5 * ppm, at=1)
        case 3:
            when = When(event="sent", type="commit", count=stream.between(1, 300))
            fault = Isolate(node=node, when=when, for_=scenario.consensus.request_timeout)
        case _:
            steady = [name for name, behaviour in BEHAVIOURS.items() if behaviour.STEADY]
            behaviour = stream.pick([name for name in steady if not BEHAVIOURS[name].NEEDS_PARTNER])
            fault = ByzantineFault(node=node, behaviour=behaviour)
    return with_faults(scenario, [fault])


@contextmanager
def as_if_long() -> Iterator[None]:
    """Let runs take the shortcuts of long ones from their start."""
    with (
        patch.object(derived_facts, "LONG_RUN_US", 0),
        patch.object(empty_sample, "SAMPLES_BEFORE", 0),
    ):
        yield


def has_empty_blocks(scenario: Scenario) -> bool:
    return conduct(scenario).empty_block_us is not None


def _is_random(scenario: Scenario) -> bool:
    """Whether messages may still meet random delays or losses after idle time was skipped, or
    the times of empty blocks are estimates."""
    if has_empty_blocks(scenario):
        return True
    network = scenario.network
    links = (network, *(it for it in scenario.faults if isinstance(it, Link)))
    is_unreliable = any(it.loss or it.duplicate or it.reorder for it in links)
    return bool(is_unreliable or network.jitter or model_of(network.latency).spreads)


RELATIONS = {
    "loss": with_negligible_loss,
    "renamed": renamed,
    "scaled": ten_times_slower,
    "idle-fault": with_idle_fault,
    "longer": longer,
    "unskipped": with_idle_time,
}
ALL_RELATIONS = RELATIONS | FIGURE_RELATIONS | OUTAGE_RELATIONS


def violation(relation: str, scenario: Scenario, before: Run) -> str | None:
    """Describe how the result changes: empty if it doesn't, None if the runs aren't comparable."""
    if before.not_judged == CAPPED or not applies(relation, scenario, before):
        return None
    variant = validated(ALL_RELATIONS[relation](scenario))
    if relation in OUTAGE_RELATIONS and variant == scenario:
        return None
    with as_if_long() if relation == "unskipped" else same_elections(before):
        after = run(variant)
    if after.not_judged == CAPPED or (relation == "loss" and after.digest != before.digest):
        return None
    if relation == "unskipped":
        return _skipping_changes(variant, after)
    if relation in FIGURE_RELATIONS and (changed := differences(relation, before, after)):
        return f"relation/{relation}: {'; '.join(changed)}"
    if relation in OUTAGE_RELATIONS and (changed := breaches(relation, variant, before, after)):
        return f"relation/{relation}: {'; '.join(changed)}"
    if relation == "loss" or relation in FIGURE_RELATIONS:
        kept = _verdict(before) == _verdict(after)
    elif relation == "longer":
        kept = before.safe == after.safe and {before.live, after.live} != {True, False}
    else:
        kept = (before.safe, before.live) == (after.safe, after.live)
    return "" if kept else f"relation/{relation}: {_verdict(before)} becomes {_verdict(after)}"


def _skipping_changes(scenario: Scenario, fast: Run) -> str | None:
    """Describe what differs if idle time is simulated; None if none was skipped."""
    if not fast.skipped or (slow := run(replace(scenario, skip_idle=False))).not_judged == CAPPED:
        return None
    if _verdict(slow) != _verdict(fast):
        return f"relation/unskipped: {_verdict(slow)} becomes {_verdict(fast)}"
    if slow.balances != fast.balances:
        return "relation/unskipped: the balances differ"
    if not _is_random(scenario) and slow.finals_us != fast.finals_us:
        pairs = [it for it in zip(slow.finals_us, fast.finals_us, strict=False) if it[0] != it[1]]
        return f"relation/unskipped: finality times differ, in microseconds: {pairs[:3]}"
    return ""


def _verdict(outcome: Run) -> str:
    failed = ", ".join(check.name for check in outcome.failed)
    return f"exit {outcome.exit_code} ({failed or ('passed' if outcome.live else 'not judged')})"
