"""Facts that follow from a scenario's fields: its protocol's rules, its length and its nodes.

A protocol's *declaration* states its messages, leader rule and fault model. The *plan* is the list
of transactions (*steps*) that the scenario sends. The functions that list nodes must also work on a
scenario with errors, so they skip entries that failed to parse.
"""

from collections.abc import Iterator
from typing import Any, Final

import msgspec

from consensus.conduct import Conduct
from consensus.declaration import Declaration
from consensus.declaring.lookup import known
from consensus.protocol import Parameters
from consensus.types import FaultBound
from scenarios.schema import Cpu, Disk, Network, Observer, Scenario, Validator
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.tables.settings import settings_of
from scenarios.values.units import HOUR_US

_RECOVERY_US: Final = 60_000_000
"""The least time that a network gets to recover from a fault."""
_RECOVERY_TIMEOUTS: Final = 30
"""A slower network gets this many time-outs, or block intervals."""
LONG_RUN_US: Final = HOUR_US
"""The time after which a run is long, and the simulator may estimate its idle time."""

SIMULATED_CONTRACTS: Final = "real nodes run no contracts; only a simulation does"
SIMULATED_QUORUM: Final = "consensus.quorum is only for simulations; remove it to run real nodes"


def protocol_declaration(scenario: Scenario) -> Declaration:
    """The declaration of the scenario's protocol, or PBFT's if the protocol is unknown."""
    return known(scenario.consensus.protocol)


def has_specification(scenario: Scenario) -> bool:
    """Whether PBFT's executable specification can judge the scenario, as it then does in sweeps and
    in the test kit. It has PBFT's own quorum built in, and must be able to read all votes."""
    protocol = protocol_declaration(scenario)
    return protocol.specified and not protocol.opaque and scenario.consensus.quorum is None


def configured_fault_bound(scenario: Scenario) -> FaultBound:
    """The protocol's rule for f and the quorum size, as changed by ``consensus.quorum``.

    Validators and metrics use this. The limit on Byzantine faults ignores ``consensus.quorum``.
    """
    return msgspec.structs.replace(
        protocol_declaration(scenario).fault_bound, quorum=scenario.consensus.quorum
    )


def real_node_quorum_error(scenario: Scenario) -> str:
    """The error for running real nodes with ``consensus.quorum``; empty if that isn't set."""
    return "" if scenario.consensus.quorum is None else SIMULATED_QUORUM


def conduct(scenario: Scenario) -> Conduct:
    """What the checks may expect of honest validators, such as whether they resend votes."""
    return protocol_declaration(scenario).conduct(settings_of(Parameters, scenario.consensus))


def last_planned_us(scenario: Scenario) -> int:
    """The latest time for which a step or fault may be planned. With ``plan_until``, that can be
    after the end of the run."""
    if isinstance(scenario.plan_until, int):
        return max(scenario.duration, scenario.plan_until)
    return scenario.duration


def ends_before_plan(scenario: Scenario) -> bool:
    """Whether a run ends before its plan does."""
    return last_planned_us(scenario) > scenario.duration


def is_long_run(scenario: Scenario) -> bool:
    """Whether a run may last so long that its cost depends on skipping idle time."""
    return scenario.duration > LONG_RUN_US


def recovery_us(scenario: Scenario) -> int:
    """The time to allow for a failover and for the business that it has held up. Both grow with the
    network's time-outs and block interval."""
    settings = scenario.consensus
    pace_us = max(settings.request_timeout, settings.view_change_timeout, settings.block_interval)
    return max(_RECOVERY_US, _RECOVERY_TIMEOUTS * pace_us)


def seats(scenario: Scenario) -> list[Validator]:
    """Return the validators, skipping entries that failed to parse."""
    validators = entries("validators", scenario.validators, Validator)
    return [validator for _, validator in validators if is_fully_converted(validator.id)]


def full_observers(scenario: Scenario) -> list[Observer]:
    """Return the full (not light) observers, skipping entries that failed to parse."""
    observers = entries("observers", scenario.observers, Observer)
    return [o for _, o in observers if is_fully_converted(o.id) and o.light is not True]


def light_observers(scenario: Scenario) -> list[Observer]:
    """Return the light observers, skipping entries that failed to parse."""
    observers = entries("observers", scenario.observers, Observer)
    return [o for _, o in observers if is_fully_converted(o.id) and o.light is True]


def ledger_nodes(scenario: Scenario) -> list[Validator]:
    """Return the nodes that keep a ledger: validators in proposer order, then full observers."""
    return [*seats(scenario), *full_observers(scenario)]


def overridden_settings(node: Validator) -> Iterator[tuple[str, str, Any]]:
    """Yield (table, field, value) for each setting in which a node overrides its scenario."""
    tables = ("cpu", Cpu, node.cpu), ("disk", Disk, node.disk), ("network", Network, node)
    for table, cls, overrides in tables:
        for name in cls.__struct_fields__:
            if (value := getattr(overrides, name, None)) is not None:
                yield table, name, value


def own_values(scenario: Scenario) -> Iterator[tuple[str, str, str]]:
    """Yield (path, node id, setting) for each hardware setting that a node overrides."""
    for field in ("validators", "observers"):
        for path, node in entries(field, getattr(scenario, field), Validator):
            for table, key, _ in overridden_settings(node):
                name = f"{table}.{key}".removeprefix("network.")
                yield f"{path}.{name}", node.id, name
