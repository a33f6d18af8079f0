"""The passes of shrinking: each proposes simpler versions of a scenario, largest cuts first.

A pass is a pure function that returns candidates. ``shrink`` takes the first one that still fails
in the same way, and asks the pass again. To add one, write it and its line in ``PASSES``.

Faults are of many classes, so the passes look up their fields by name. ``for_`` and ``from_`` are
the keys ``for`` and ``from`` of a scenario file.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from chainsim.explore.generate.faults.fault_changes import changed_fault, with_changed_fault
from chainsim.explore.generate.faults.rare_faults import without_idle_intruder
from chainsim.explore.generate.faults.reconfiguration import without_idle_observers
from chainsim.explore.generate.leaders import with_leaders
from chainsim.explore.generate.model import without_lost_nodes
from consensus.types import TWIN, max_faulty
from nodes.byzantine import behaviour_traits
from scenarios.derived_facts import conduct, protocol_declaration
from scenarios.faults import Fault
from scenarios.loading.checking.implied import with_workloads
from scenarios.market.genesis import has_assets, make_genesis
from scenarios.plan.context import context_of
from scenarios.plan.submissions import plan_of, workload_submissions
from scenarios.schema import ClientSettings, Consensus, ConsensusLimits, Disk, Scenario
from scenarios.support.keys import Keys
from scenarios.tables.configure_spec import Configure
from scenarios.tables.qbft_spec import Qbft
from scenarios.values.units import HOUR_US
from scenarios.workload.base import Workload
from scenarios.workload.calls import Calls
from scenarios.workload.log import Log
from scenarios.workload.market import Market
from scenarios.workload.requests import Requests
from scenarios.workload.script import Script, step_of
from scenarios.workload.transfers import Transfers
from scenarios.workload.verbs import Verbs

Pass = Callable[[Scenario], Iterator[Scenario]]

TIMES: Final = ("at", "for_", "until", "every", "when", "downtime")
"""Fields that say when a fault acts. ``simpler_faults`` doesn't reset them: that could make a fault
endless, which the protocol need not survive. ``narrow_windows`` shortens them instead."""

TARGETS: Final = ("node", "nodes", "from_", "to")
"""Fields that name the nodes that a fault affects."""
IN_STAGES: Final = ("isolated", "spared")
"""The fields that name nodes in a ``stage`` fault, which cuts validators off for a while."""
ROUND_US: Final = 10_000
"""Times are rounded to a multiple of this if the run still fails."""


def spelt_out(scenario: Scenario) -> Scenario:
    """Replace every ``transfers`` and ``market`` workload by a script of its single transactions,
    and every workload ``calls`` by its single calls; the run stays the same."""
    keys = Keys(scenario.seed, scenario.consensus.signatures)
    genesis = make_genesis(scenario, keys)
    workloads = list(scenario.workload)
    for index, workload in enumerate(scenario.workload):
        if isinstance(workload, Transfers | Market):
            planned = workload_submissions(scenario, genesis, keys, index)
            workloads[index] = Script(steps=tuple(step_of(item, keys) for item in planned))
        elif isinstance(workload, Calls):
            context = context_of(scenario, genesis, keys, index)
            workloads[index] = Verbs(steps=tuple(workload.as_verbs(context)))
    return with_workloads(scenario, workloads)


def without_parts[T](items: Sequence[T]) -> Iterator[tuple[T, ...]]:
    """Yield copies of ``items`` with a slice removed: everything, each half, each quarter, etc."""
    size = len(items)
    while size:
        for start in range(0, len(items), size):
            yield (*items[:start], *items[start + size :])
        size //= 2


def drop_faults(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario with fewer faults."""
    for faults in without_parts(scenario.faults):
        yield replace(scenario, faults=faults)


def drop_workload(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario with fewer workloads, then with shorter scripts and logs."""
    for workload in without_parts(scenario.workload):
        yield replace(scenario, workload=workload)
    for index, script in enumerate(scenario.workload):
        versions: Iterable[Workload] = ()
        if isinstance(script, Script | Verbs):
            versions = (replace(script, steps=steps) for steps in without_parts(script.steps))
        elif isinstance(script, Log):
            versions = (replace(script, rows=rows) for rows in without_parts(script.rows))
        elif isinstance(script, Requests):
            versions = _shorter_periods(script)
        for shorter in versions:
            changed = (*scenario.workload[:index], shorter, *scenario.workload[index + 1 :])
            yield replace(scenario, workload=changed)


def _shorter_periods(requests: Requests) -> Iterator[Requests]:
    """Yield the workload without its last or its first half, then quarter, and so on."""
    # The number of requests, rounded up. The rate is per hour.
    count = -((requests.start - requests.stop) * requests.rate // HOUR_US)
    cut = count // 2
    while cut:
        stop = requests.start + (count - cut) * HOUR_US // requests.rate
        yield replace(requests, stop=stop)
        yield replace(requests, start=requests.start + cut * HOUR_US // requests.rate)
        cut //= 2


def fewer_validators(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario without unused nodes, then with fewer validators, down to the
    smallest set that tolerates one fault."""
    yield without_lost_nodes(without_idle_intruder(without_idle_observers(scenario)))
    if max_faulty(len(scenario.validators) - 1, protocol_declaration(scenario).fault_bound) < 1:
        return
    for gone in reversed(scenario.validators):
        validators = tuple(v for v in scenario.validators if v is not gone)
        faults = tuple(
            remaining
            for fault in scenario.faults
            if (remaining := _without_node(fault, gone.id)) is not None
        )
        yield without_lost_nodes(replace(scenario, validators=validators, faults=faults))


def shorter_duration(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario with a shorter duration."""
    for divisor in (8, 4, 2):
        yield replace(scenario, duration=max(1, scenario.duration // divisor))


def narrow_windows(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario in which one fault lasts half as long or has rounder times."""
    for index, fault in enumerate(scenario.faults):
        for name in ("for_", "downtime"):
            length_us = getattr(fault, name, None)
            if length_us is not None and length_us > 2 * ROUND_US:
                yield with_changed_fault(scenario, index, {name: _round_down_us(length_us // 2)})
        for name in ("at", "for_"):
            at_us = getattr(fault, name)
            if at_us is not None and at_us % ROUND_US:
                yield with_changed_fault(scenario, index, {name: _round_down_us(at_us)})


def fewer_nodes(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario in which a fault hits fewer nodes, message types or fields."""
    for index, fault in enumerate(scenario.faults):
        for name in ("nodes", "from_", "to", "receivers", "types", "changes", *IN_STAGES):
            items = getattr(fault, name, ())
            if isinstance(items, tuple) and len(items) > 1:
                for left in without_parts(items):
                    if left:
                        yield with_changed_fault(scenario, index, {name: left})


def fewer_views(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario in which twins split the network in fewer views.

    Twins are two copies of a Byzantine validator. Their fault's ``groups`` has a pair of entries
    for each view: the peers of the first copy, and those of the second.
    """
    for index, fault in enumerate(scenario.faults):
        groups = getattr(fault, "groups", ())
        if not behaviour_traits(getattr(fault, "behaviour", "")).HAS_TWIN or len(groups) <= 2:
            continue
        # Keep only the first pairs, but never just one pair with an empty side.
        for kept in range(2, len(groups), 2):
            if all(groups[:kept]) or kept > 2:
                yield with_changed_fault(scenario, index, {"groups": groups[:kept]})
        # Or let both copies reach all peers in one of the views.
        peers = tuple(v.id for v in scenario.validators if v.id not in fault.selectors())
        for place in range(0, len(groups), 2):
            pair = (peers, peers)
            if groups[place : place + 2] != pair:
                changed = (*groups[:place], *pair, *groups[place + 2 :])
                yield with_changed_fault(scenario, index, {"groups": changed})


def simpler_faults(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario with one field or option of a fault reset to its default."""
    for index, fault in enumerate(scenario.faults):
        for field in msgspec.structs.fields(fault):
            if field.name in TIMES or field.required:
                continue
            if field.name == "changes" and hasattr(fault, "behaviour"):
                continue  # Empty would mean random changes. ``fewer_nodes`` shrinks this field.
            default = field.default
            if default is msgspec.NODEFAULT or getattr(fault, field.name) == default:
                continue
            yield with_changed_fault(scenario, index, {field.name: default})
        if fault.when is not None and fault.when.count > 1:
            when = replace(fault.when, count=1)
            yield with_changed_fault(scenario, index, {"when": when})


def default_limits(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario with one kind of limit back at its default: some of
    ``[consensus.limits]``, the block size, the compaction threshold or the request window."""
    consensus = scenario.consensus
    if consensus.limits is not None:
        yield replace(scenario, consensus=replace(consensus, limits=None))
        given = [
            item for item in msgspec.structs.asdict(consensus.limits).items() if item[1] is not None
        ]
        for kept in filter(None, without_parts(given)):
            limits = ConsensusLimits(**dict(kept))
            yield replace(scenario, consensus=replace(consensus, limits=limits))
    if consensus.block_max_bytes is not None:
        yield replace(scenario, consensus=replace(consensus, block_max_bytes=None))
    if scenario.disk.rewrite_after != Disk().rewrite_after:
        yield replace(scenario, disk=replace(scenario.disk, rewrite_after=Disk().rewrite_after))
    # A small request pool needs an equally small request window to make progress. So reset the
    # window only after the pool's limits.
    if consensus.limits is None and scenario.genesis.policies.request_window is not None:
        policies = replace(scenario.genesis.policies, request_window=None)
        yield replace(scenario, genesis=replace(scenario.genesis, policies=policies))


def default_protocol_options(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario without a list of leaders, or with fewer of QBFT's options."""
    consensus = scenario.consensus
    if consensus.leaders:
        yield with_leaders(scenario, ())
    if consensus.qbft is None:
        return
    options = msgspec.structs.asdict(consensus.qbft).items()
    given = [(name, value) for name, value in options if value != getattr(Qbft(), name)]
    for kept in without_parts(given):
        rules = Qbft(**dict(kept)) if kept else None
        yield replace(scenario, consensus=replace(consensus, qbft=rules))


def fewer_changed_settings(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario in which a ``configure`` changes fewer settings, or lists fewer
    leaders."""
    for index, workload in enumerate(scenario.workload):
        if not isinstance(workload, Verbs):
            continue
        for place, verb in enumerate(workload.steps):
            for change in _smaller_changes(verb.configure or Configure()):
                steps = list(workload.steps)
                steps[place] = replace(verb, configure=change)
                workloads = list(scenario.workload)
                workloads[index] = replace(workload, steps=tuple(steps))
                yield replace(scenario, workload=tuple(workloads))


def _smaller_changes(change: Configure) -> Iterator[Configure]:
    given = [item for item in msgspec.structs.asdict(change).items() if item[1] is not None]
    for kept in filter(None, without_parts(given)):
        yield Configure(**dict(kept))
    if isinstance(change.leaders, tuple):
        for leaders in filter(None, without_parts(change.leaders)):
            yield replace(change, leaders=leaders)


def plain_requests(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of the scenario whose clients send directly, or without payload."""
    clients = scenario.clients
    if clients is None:
        return
    for simpler in (replace(clients, via=None), replace(clients, payload_bytes=0)):
        if simpler != clients:
            yield replace(scenario, clients=None if simpler == ClientSettings() else simpler)


def default_settings(scenario: Scenario) -> Iterator[Scenario]:
    """Yield copies of a scenario without assets in which one group of settings is reset: the tags
    and ``[explore]``, the disk, or the consensus parameters."""
    consensus = scenario.consensus
    if has_assets(scenario):
        return
    yield replace(scenario, tags=(), explore=None)
    yield replace(scenario, disk=Disk())
    # Generated limits depend on the other consensus parameters, and so does a generated time for
    # building a block. So reset those parameters only if neither is set.
    if consensus.limits is None and conduct(scenario).max_build_us is None:
        kept = {
            name: getattr(consensus, name) for name in ("protocol", "signatures", "tuning", "qbft")
        }
        yield replace(scenario, consensus=Consensus(**kept))


PASSES: Final[dict[str, Pass]] = {
    "fewer faults": drop_faults,
    "less work": drop_workload,
    "fewer changed settings": fewer_changed_settings,
    "fewer validators": fewer_validators,
    "default limits": default_limits,
    "default rules": default_protocol_options,
    "plain requests": plain_requests,
    "less time": shorter_duration,
    "simpler faults": simpler_faults,
    "fewer views": fewer_views,
    "fewer nodes": fewer_nodes,
    "narrower windows": narrow_windows,
    "default settings": default_settings,
}
"""Shrinking passes by display name, in the order in which they are tried."""


def size_of(scenario: Scenario) -> int:
    """Return a scenario's size: faults + validators + transactions + non-default fault options."""
    options = sum(
        1
        for fault in scenario.faults
        for field in msgspec.structs.fields(fault)
        if field.default is not msgspec.NODEFAULT
        and field.name not in TIMES
        and getattr(fault, field.name) != field.default
    )
    return len(scenario.faults) + len(scenario.validators) + len(plan_of(scenario)) + options


def _round_down_us(time_us: int) -> int:
    return max(ROUND_US, time_us // ROUND_US * ROUND_US)


def _without_node(fault: Fault, gone: str) -> Fault | None:
    """Remove a validator from a fault's fields; return None if the fault has no target left."""
    changes: dict[str, Any] = {}
    for name in (*TARGETS, "receivers", "bridge", "groups", "members", "order", *IN_STAGES):
        value = getattr(fault, name, None)
        left = _without_id(value, gone)
        if left == value:
            continue
        if not left and name in TARGETS:
            return None
        # A single pair of groups with an empty side no longer splits anything.
        if name == "groups" and not all(left) and len(left) <= 2:
            return None
        changes[name] = left
    if fault.when is not None and fault.when.node in (gone, gone + TWIN):
        changes["when"] = replace(fault.when, node=None)
    return changed_fault(fault, changes) if changes else fault


def _without_id(value: Any, gone: str) -> Any:
    """Remove the id ``gone`` and its twin's name from nested tuples; return None if ``value`` is
    one of them itself."""
    names = gone, gone + TWIN
    if isinstance(value, tuple):
        return tuple(_without_id(item, gone) for item in value if item not in names)
    return None if value in names else value
