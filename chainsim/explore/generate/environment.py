"""Builds random variations of a scenario for the bug search: the helpers that all strategies share.

They draw the number of validators, the disk, the network and the traffic, and add faults. Each
takes a scenario and returns a changed copy. The *base* is the scenario that the user gave, and the
*fault model* (``model``) says what may be drawn. The *fault budget* keeps the faults within what a
correct protocol must survive. Probabilities are in parts per million.
"""

from collections.abc import Callable, Iterable
from typing import Final

import msgspec

from chainsim.explore.generate.budget import Budget, Usage
from chainsim.explore.generate.delays import with_relative_fsync, with_slow_network
from chainsim.explore.generate.leaders import why_no_list, with_drawn_leaders
from chainsim.explore.generate.limits import with_small_limits
from chainsim.explore.generate.model import (
    FaultModel,
    cast_of,
    is_slow,
    last_beginning_us,
    resized,
)
from scenarios.derived_facts import protocol_declaration
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Mangle
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.market.genesis import has_assets, home_currency, plain_clients
from scenarios.market.genesis_merge import merged_genesis
from scenarios.schema import Scenario, UniformLatency
from scenarios.support.rng import Stream
from scenarios.tables.expect_spec import Expect
from scenarios.tables.explore_spec import Policy
from scenarios.tables.genesis_spec import GenesisSpec
from scenarios.values.money import parse_amount
from scenarios.values.units import HOUR_US
from scenarios.workload.requests import Requests
from scenarios.workload.transfers import Transfers

STEADY: Final = 32
"""The number of time-outs for which background traffic continues after the latest possible start of
a fault. It outlasts the deadline that the liveness check sets for a request, even if one primary is
Byzantine."""
LATENCIES_PER_TIMEOUT: Final = 8
"""The number of message latencies that a time-out must cover for a view to succeed."""
POLICIES: Final[dict[Policy, tuple[object, ...]]] = {
    "attestation_max_age_business_days": (0, 1, 1),
    "custody_states": (("LICENSED",), ("NOC_GRANTED", "APPLIED", "LICENSED")),
    "deadlines_while_paused": ("run", "stop"),
    "forced_transfer_exceeds": ((), ("limits",), ("pause",), ("limits", "pause")),
    "fx_max_age_business_days": (0, 1, 1, 2),
    "suspended_settlement": ("settle", "cancel"),
}
"""The values from which each policy in ``explore.policies`` is drawn."""


LinkEnds = tuple[tuple[str, ...], tuple[str, ...]]
"""(senders, receivers)."""


def draw_environment(base: Scenario, model: FaultModel, seed: int, stream: Stream) -> Scenario:
    """Return the base scenario with ``seed`` and random size, disk, policies, leaders, limits and
    latency.

    The base keeps its faults, and its size if the random one doesn't fit. Expectations of
    particular results, such as balances, don't apply under other faults and are dropped.
    """
    base = with_general_expectations(base)
    changes: dict[str, object] = {"seed": seed}
    if model.sizes and not size_problem(base, n := stream.pick(model.sizes)):
        base = resized(base, n)
    # Drawn faults sometimes have to wait until the base's own faults, such as a removal of a
    # validator, have taken effect. Slower disks or links might delay that, so they are left alone.
    if base.faults and Budget(base).earliest_us:
        return msgspec.structs.replace(base, seed=seed)
    if model.fsyncs:
        changes["disk"] = msgspec.structs.replace(base.disk, fsync=stream.pick(model.fsyncs))
    scenario = with_relative_fsync(msgspec.structs.replace(base, **changes), model)
    scenario = with_drawn_policies(scenario)
    if not why_no_list(base):
        scenario = with_drawn_leaders(scenario)
    return with_small_limits(with_slow_network(scenario, model.slow_network), model)


def with_drawn_policies(scenario: Scenario) -> Scenario:
    """Give random values to the ledger policies that the scenario's ``explore.policies`` lists."""
    if scenario.explore is None or not scenario.explore.policies:
        return scenario
    stream, genesis = Stream(scenario.seed, "explore/policies"), scenario.genesis
    assert isinstance(genesis, GenesisSpec)
    drawn: dict[str, object] = {
        name: stream.pick(POLICIES[name]) for name in scenario.explore.policies
    }
    policies = msgspec.structs.replace(genesis.policies, **drawn)
    return msgspec.structs.replace(
        scenario, genesis=msgspec.structs.replace(genesis, policies=policies)
    )


def with_general_expectations(base: Scenario) -> Scenario:
    """The scenario without expectations of particular results, such as balances."""
    stated = base.expect
    general = Expect(
        safety=stated.safety,
        liveness=stated.liveness,
        within=stated.within,
        refusals=stated.refusals,
        checks=stated.checks,
    )
    return with_refusable_scripts(msgspec.structs.replace(base, expect=general))


def with_refusable_scripts(scenario: Scenario) -> Scenario:
    """The scenario in which a script's refusals are only listed. Drawing and shrinking add, move
    and remove steps and faults, and so cause refusals that the author couldn't have expected."""
    if scenario.expect.refusals != "scripts":
        return scenario
    expect = msgspec.structs.replace(scenario.expect, refusals="report")
    return msgspec.structs.replace(scenario, expect=expect)


def size_problem(base: Scenario, n: int) -> str:
    """Return why the scenario ``base`` can't run with ``n`` validators, or "" if it can."""
    if n == len(base.validators):
        return ""
    other = with_general_expectations(resized(base, n))
    if errors := problems(other):
        return f"{errors[0].path}: {errors[0].message}"
    if Usage(other).quorum_margin < min(0, Usage(base).quorum_margin):
        return "the scenario's own faults would leave no honest quorum"
    if Usage(base).keeps_leader and not Usage(other).keeps_leader:
        return "the scenario's own faults would leave no honest leader"
    return ""


def with_steady_traffic(scenario: Scenario, model: FaultModel) -> Scenario:
    """With probability ``model.steady_traffic``, add regular transfers until long after the faults.

    Unless that probability is zero, the transfers are always added in two cases:

    - A primary censors one client. Serving the other clients then lets it look healthy.
    - The network is slow. The transfers then test that the time-outs stay long enough.
    """
    stream = Stream(scenario.seed, "explore/steady")
    participants = cast_of(scenario)
    censored = any(_is_censor(fault) for fault in scenario.faults)
    latency = scenario.network.latency
    high_us = latency.high if isinstance(latency, UniformLatency) else 0
    slow = is_slow(scenario)
    if not model.steady_traffic or not (stream.chance(model.steady_traffic) or censored or slow):
        return scenario
    uncensored: tuple[str, ...] = ()
    if censored:
        scenario, uncensored = _censor_one_client(scenario, stream)
    begin_us = last_beginning_us(participants, model)
    timeout_us = max(participants.timeout_us, LATENCIES_PER_TIMEOUT * high_us)
    stop_us = min(scenario.duration, begin_us + STEADY * timeout_us)
    return with_traffic(scenario, timeout_us, begin_us // 2, stop_us, uncensored)


def with_traffic(
    scenario: Scenario, timeout_us: int, start_us: int, stop_us: int, senders: tuple[str, ...] = ()
) -> Scenario:
    """Add three requests for every two time-outs, from the accounts or clients ``senders``, or else
    from all. They are evenly spaced, so that one arrives within every time-out. Returns
    ``scenario`` itself if it can't have such traffic."""
    return with_load(scenario, HOUR_US * 3 // (2 * timeout_us), start_us, stop_us, senders)


def with_load(
    scenario: Scenario, rate: int, start_us: int, stop_us: int, senders: tuple[str, ...] = ()
) -> Scenario:
    """Like ``with_traffic``, with ``rate`` requests per hour."""
    steady = (
        Transfers(rate=rate, start=start_us, stop=stop_us, arrivals="even", between=senders)
        if has_assets(scenario)
        else Requests(rate=rate, start=start_us, stop=stop_us, arrivals="even", senders=senders)
    )
    busier = msgspec.structs.replace(scenario, workload=(*scenario.workload, steady))
    return scenario if problems(msgspec.structs.replace(busier, faults=())) else busier


def _is_censor(fault: Fault) -> bool:
    return isinstance(fault, ByzantineFault) and fault.traits.CENSORS


def _censor_one_client(scenario: Scenario, stream: Stream) -> tuple[Scenario, tuple[str, ...]]:
    """Make all censoring validators ignore the same client. Return the new scenario, and the other
    clients' cash accounts (or ids, without assets) for background traffic."""
    spec = merged_genesis(scenario)
    owners = {
        account.id: account.owner
        for account in spec.accounts
        if any(
            parse_amount(amount).asset == home_currency(spec) for amount in account.balance or ()
        )
    }
    if not has_assets(scenario):
        owners = {id_: id_ for id_ in plain_clients(scenario)}
    if not owners:
        return scenario, ()
    ignored = stream.pick(tuple(dict.fromkeys(owners.values())))
    faults = tuple(
        msgspec.structs.replace(fault, clients=(ignored,)) if _is_censor(fault) else fault
        for fault in scenario.faults
    )
    others = tuple(id_ for id_, owner in owners.items() if owner != ignored)
    return msgspec.structs.replace(scenario, faults=faults), others


def with_faults(
    base: Scenario,
    faults: list[Fault],
    complete: Callable[[Scenario], Scenario] = lambda scenario: scenario,
) -> Scenario:
    """Add to ``base`` those of ``faults`` that its fault budget allows, preferring earlier ones.

    ``complete`` adds the parties, observers and traffic that the faults need. If the protocol keeps
    nothing on disk, a validator can't safely restart, so its crashes are made permanent.
    """
    budget = Budget(base)
    faults = [_postpone_fault(fault, budget.earliest_us) for fault in faults]
    for index, fault in enumerate(faults):
        if (
            fault.kind == "crash"
            and not protocol_declaration(base).has_disk
            and Usage(base).revives(fault)
        ):
            faults[index] = msgspec.structs.replace(fault, for_=None, until=None, every=None)

    def extended(drawn: list[Fault]) -> Scenario:
        return complete(msgspec.structs.replace(base, faults=(*base.faults, *drawn)))

    if budget.allows(scenario := extended(faults)):
        return scenario
    # Together they exceed the budget, so add them one by one.
    kept: list[Fault] = []
    scenario = base
    for fault in faults:
        if budget.allows(candidate := extended([*kept, fault])):
            kept.append(fault)
            scenario = candidate
    return scenario


def _postpone_fault(fault: Fault, earliest_us: int) -> Fault:
    """Shift a timed fault by ``earliest_us`` if it would begin before that time."""
    if fault.when or (fault.at or 0) >= earliest_us:
        return fault
    until_us = fault.until and fault.until + earliest_us
    return msgspec.structs.replace(fault, at=(fault.at or 0) + earliest_us, until=until_us)


def round_losses(
    types: str | tuple[str, ...], view: int, links: Iterable[LinkEnds], length_us: int
) -> list[Fault]:
    """Return faults that drop the given message types of one view on each link, from time zero."""
    return [
        Mangle(type=types, view=view, from_=source, to=target, drop=True, at=1, for_=length_us)
        for source, target in links
    ]
