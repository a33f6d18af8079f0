"""Adds a market workload, observers, faults of clients and changes of the validator set to a
randomly generated test scenario.

A correct protocol must still be safe and live after each addition. Observers (nodes that only
follow the chain) and clients have no vote, so their faults are harmless. The validator set changes
only if every set that the run can reach has at most f Byzantine members and a quorum of honest,
running ones.

Probabilities are in parts per million, and ``spread`` draws log-uniformly.
"""

from functools import cache
from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.faults.other_nodes import FULL, KINDS, LIGHT, draw_watch_list
from chainsim.explore.generate.faults.rare_faults import INTRUDER, with_intruder
from chainsim.explore.generate.faults.reconfiguration import (
    DRAWERS,
    JOINER,
    with_joiner,
    with_licences,
)
from chainsim.explore.generate.market.market_rules import with_latest_rules
from chainsim.testing.random_scenarios.faults import end_us, spread
from nodes.hostile_clients import ATTACKS
from scenarios.faults import FAULTS, Fault
from scenarios.faults.client import FASTEST_US
from scenarios.loader import load
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.schema import Observer, Scenario
from scenarios.support.rng import Stream
from scenarios.values.units import HOUR_US, MILLISECOND_US, SECOND_US
from scenarios.workload.market import Market
from scenarios.workload.transfers import Transfers

MARKET_DAYS: Final = 6
MARKET_CLIENTS: Final = 16
"""Approximate number of a market's requests that are open at once."""
MAX_MESSAGES: Final = 16_000
"""A market or a reconfiguration is left out if it would add more messages than about this."""


def with_participants(stream: Stream, scenario: Scenario) -> Scenario:
    """Randomly add a market, observers, client faults and reconfiguration, or none of them."""
    for chance, add in (
        (150_000, _with_market),
        (300_000, _with_observers),
        (250_000, _with_client_faults),
        (120_000, _with_client_attack),
        (350_000, _with_reconfiguration),
    ):
        if stream.chance(chance):
            scenario = add(stream, scenario)
    return scenario


def _busy_us(scenario: Scenario) -> int:
    """The time at which the scenario's traffic and timed faults have all ended."""
    stops = (getattr(workload, "stop", 0) for workload in scenario.workload)
    return min(scenario.duration - 1, max([SECOND_US, *stops, *map(end_us, scenario.faults)]))


def _draw_time_us(stream: Stream, scenario: Scenario) -> int:
    """Choose a random time, preferably one at which requests are pending."""
    spans = [
        (load.start, load.stop)
        for load in scenario.workload
        if isinstance(load, Transfers | Market)
    ]
    start, stop = stream.pick([*spans, *spans, (1, _busy_us(scenario))])
    return min(_busy_us(scenario), stream.between(start, stop) + spread(stream, 10, SECOND_US))


def _with_faults(scenario: Scenario, *faults: Fault) -> Scenario:
    return replace(scenario, faults=(*scenario.faults, *faults))


def _with_refusals_allowed(scenario: Scenario) -> Scenario:
    """Let the scenario pass even if the ledger refuses some of its transactions."""
    return replace(scenario, expect=replace(scenario.expect, refusals="ignore"))


@cache
def _market_base() -> Scenario:
    return load("explore-money")


def _with_market(stream: Stream, scenario: Scenario) -> Scenario:
    """Add six business days of random trading, with the parties and assets of the built-in scenario
    ``explore-money``."""
    n, consensus, base = len(scenario.validators), scenario.consensus, _market_base()
    # Skip the market if it would be slow. Estimate the messages for resent requests, and those for
    # 100 blocks of three all-to-all phases.
    resent = MARKET_CLIENTS * n * scenario.duration // (2 * consensus.request_timeout)
    if max(resent, 3 * n * n * 100) > MAX_MESSAGES:
        return scenario
    generated, market_party_ids = scenario.genesis, {party.id for party in base.genesis.parties}
    parties = (party for party in generated.parties if party.id not in {*market_party_ids, "sbp"})
    genesis = replace(
        base.genesis,
        parties=(*base.genesis.parties, *parties),
        accounts=(*base.genesis.accounts, *generated.accounts),
        crowds=generated.crowds,
    )
    start = 1 + stream.below(_busy_us(scenario) // 2)
    day = spread(stream, 20 * MILLISECOND_US, (_busy_us(scenario) - start) // MARKET_DAYS)
    market = Market(start=start, stop=start + MARKET_DAYS * day, cycles=stream.between(1, 6))
    scenario = replace(
        _with_refusals_allowed(scenario),
        genesis=genesis,
        calendar=replace(base.calendar, day=day),
        workload=(*scenario.workload, market),
    )
    return with_latest_rules(scenario)


def _draw_outage(stream: Stream, scenario: Scenario, node: str, kinds: tuple[str, ...]) -> Fault:
    """Generate a fault of an observer or client; one crash or isolation in four is permanent."""
    kind = stream.pick(kinds)
    fields: dict[str, Any] = {"node": node, "at": _draw_time_us(stream, scenario)}
    if kind not in ("crash", "isolate") or stream.chance(750_000):
        fields["downtime" if kind == "restart" else "for_"] = spread(
            stream, MILLISECOND_US, _busy_us(scenario)
        )
    return FAULTS[kind](**fields)


def _with_observers(stream: Stream, scenario: Scenario) -> Scenario:
    """Add a full observer, a light one or both, each with up to two faults."""
    for id_ in stream.pick(((FULL,), (LIGHT,), (FULL, LIGHT))):
        watch = draw_watch_list(stream, scenario) if id_ == LIGHT else ()
        city = stream.pick(scenario.validators).city
        observer = Observer(id=id_, city=city, light=id_ == LIGHT, watch=watch)
        scenario = replace(scenario, observers=(*scenario.observers, observer))
        kinds = tuple(kind for kind in KINDS if id_ == FULL or kind != "power-loss")
        for _ in range(stream.below(3)):
            scenario = _with_faults(scenario, _draw_outage(stream, scenario, id_, kinds))
    return scenario


def _with_client_faults(stream: Stream, scenario: Scenario) -> Scenario:
    """Add up to four faults of clients; some crashes wipe the disk."""
    owners = sorted({account.owner for account in scenario.genesis.accounts if account.owner})
    for _ in range(stream.between(1, 4)):
        fault = _draw_outage(stream, scenario, stream.pick(owners), KINDS)
        if fault.kind == "crash" and stream.chance(250_000):
            fault = replace(fault, mode="amnesia")
        scenario = _with_faults(scenario, fault)
    return scenario


def _with_client_attack(stream: Stream, scenario: Scenario) -> Scenario:
    """Add a malicious client whose attack has 2 to 64 steps."""
    length_us = spread(stream, 10 * MILLISECOND_US, _busy_us(scenario))
    interval_us = max(FASTEST_US, length_us // spread(stream, 2, 64))
    # The rate is per hour, and rounded down to a multiple of ten.
    fields: dict[str, Any] = {"node": INTRUDER, "rate": 10 * max(1, HOUR_US // interval_us // 10)}
    at_us = _draw_time_us(stream, scenario)
    attack = FAULTS[stream.pick(tuple(ATTACKS))](at=at_us, for_=length_us, **fields)
    return with_intruder(_with_faults(_with_refusals_allowed(scenario), attack))


def _with_reconfiguration(stream: Stream, scenario: Scenario) -> Scenario:
    """Add up to three changes of the validator set or its keys; they may overlap."""
    n, clients = len(scenario.validators), scenario.clients
    if clients and isinstance(clients.replies, int):  # a fixed number of replies suits only one n
        return scenario
    # The number of changes that fit into the budget, if each takes a full window of blocks.
    affordable = MAX_MESSAGES // (3 * (n + 1) ** 2 * scenario.consensus.window)
    for _ in range(min(affordable, stream.between(1, 3))):
        kind, at_us = stream.pick(tuple(DRAWERS)), _draw_time_us(stream, scenario)
        node = JOINER if kind == "add-validator" else stream.pick(scenario.validators).id
        fields: dict[str, Any] = {"node": node, "at": at_us}
        if kind == "revoke-licence":
            fields["notice"] = stream.between(1, at_us)
        elif kind == "proactive-recovery":
            every_us = spread(stream, 10 * MILLISECOND_US, _busy_us(scenario))
            fields = {"at": at_us, "every": every_us, "until": at_us + 2 * every_us}
        changed = with_licences(
            with_joiner(_with_faults(_with_refusals_allowed(scenario), FAULTS[kind](**fields)))
        )
        # Keep the change only if the network stays safe and live, and the scenario valid.
        usage = Usage(changed)
        if usage.safety_margin >= 0 and usage.keeps_progress and not problems(changed):
            scenario = changed
    return scenario
