"""Builds the scenario (the full description of a run) for a test's call of ``cluster(...)``.

Unless the test names its own scenario, it gets ``BASE`` with ``n`` validators: a small network with
short time-outs. The other arguments become overrides of the scenario's fields.
"""

import json
from collections.abc import Callable, Iterable, Sequence
from typing import Final, SupportsIndex

from chainsim.api.loading import Source, adapt_for_full_runs, load
from chainsim.api.values import Settings, importable_name, settings_as_overrides
from chainsim.support.user_warnings import warn_of_scenario
from chainsim.testing.contract_market import (
    Contracts,
    Parties,
    contract_overrides,
    market_overrides,
)
from chainsim.testing.errors import WrongUse, as_wrong_use, explains_unknown_arguments
from chainsim.testing.false_passes.unused_hooks import HOOKS, unused_hooks
from chainsim.users_protocols.external import commands
from chainsim.users_protocols.external.node import Node
from consensus.protocol import ConsensusProtocol, Environment
from consensus.types import Quorum
from scenarios.files.summary import FileSummary
from scenarios.loading.cross_field_rules.latencies import largest_round_trip_us
from scenarios.schema import Scenario
from scenarios.support.rng import PPM
from scenarios.tables.qbft_spec import canonical_protocol_name
from scenarios.values.units import HOUR_US

ProtocolFactory = Callable[[Environment], ConsensusProtocol] | type[Node]

MOST_VALIDATORS: Final = 1000
_STATUS_INTERVAL_US: Final = 250_000
"""The status interval in ``BASE``."""

BASE: Final = """
schema = 6
name = "cluster"
title = "A cluster of the test kit"
description = "Short time-outs and a narrow window: everything happens within seconds."
duration = "1h"
ends_with_work = true  # The hour is only a limit, which must not count as uptime.

[calendar]
day = "20s"  # Messages then give times in seconds, not dates.

[consensus]
block_max_txs = 4
block_interval = "10ms"
checkpoint_interval = 4
window = 8
request_timeout = "500ms"
view_change_timeout = "500ms"
status_interval = "250ms"
signatures = "fast"

[network]
latency = { kind = "uniform", low = "1ms", high = "20ms" }

[disk]
fsync = "1ms"

[genesis]
include = "cash"
"""


@explains_unknown_arguments
def make_scenario(
    n: int = 4,
    seed: int | None = None,
    scenario: Source | None = None,
    settings: Settings = (),
    protocol: str | ProtocolFactory | None = None,
    checks: Iterable[object] = (),
    quorum: Quorum | None = None,
    *,
    contracts: Contracts | None = None,
    parties: Parties | None = None,
) -> Scenario:
    """Load the scenario for the arguments of ``cluster()``. Raises ``WrongUse``."""
    with as_wrong_use():
        changes: list[str] = []
        if parties is not None:
            if scenario is not None:
                raise WrongUse("parties starts a new market: list them in the scenario instead")
            changes += market_overrides(parties)
        if contracts is not None:
            changes += contract_overrides(contracts)
        changes += settings_as_overrides(settings)
        if quorum is not None:
            changes += settings_as_overrides({"consensus.quorum": quorum})
        if isinstance(protocol, type):
            _refuse_unused_members(protocol)
        if protocol is not None:
            name = json.dumps(protocol_name(protocol), ensure_ascii=False)
            changes.append(f"consensus.protocol={name}")
        if isinstance(scenario, Scenario):
            if changes:
                raise WrongUse("settings can't change a loaded Scenario: pass them to load()")
            commands.require_allowed(scenario.consensus.protocol)
            loaded = scenario
        else:
            source = _default_toml(n) if scenario is None else scenario
            if scenario is None:
                changes = [*_timers_for_latency(source, changes), *changes]
            loaded = load(source, changes, seed, report=_warn)
        if scenario is not None and n not in (4, len(loaded.validators)):  # 4 is the default
            raise WrongUse(f"n={n!r} is ignored beside a scenario, which has its own validators")
        if seed not in (None, loaded.seed):
            raise WrongUse(f"the seed {seed} is ignored for a loaded Scenario: pass it to load()")
        loaded = adapt_for_full_runs(loaded, _warn)
        if not checks:
            return loaded
        return load(
            loaded,
            settings_as_overrides({"expect.checks": [*(loaded.expect.checks or ()), *checks]}),
        )


def _timers_for_latency(source: Source, changes: Sequence[str]) -> list[str]:
    """Return overrides that stretch the timers of ``BASE``, if the test's ``changes`` make the
    network too slow for them. ``BASE`` has these proportions to a round trip of 100 ms."""
    if not any(change.startswith("network") for change in changes):
        return []
    # The loader refuses a status interval that is too short, so it first gets an ample one.
    scenario = load(source, ["consensus.status_interval=1h", *changes])
    round_trip_us = largest_round_trip_us(scenario) * (PPM + scenario.network.jitter) // PPM
    is_stated = scenario.consensus.status_interval != HOUR_US
    if is_stated or 2 * round_trip_us < _STATUS_INTERVAL_US:
        return []
    return [
        f"consensus.status_interval={5 * round_trip_us // 2}us",
        f"consensus.request_timeout={5 * round_trip_us}us",
        f"consensus.view_change_timeout={5 * round_trip_us}us",
    ]


def _refuse_unused_members(variant: type) -> None:
    """Raise if ``variant``, a user's subclass of a built-in replica, defines something that will
    never be used. That is an override of a *hook* (a method meant for overriding) that is misspelt
    or shadowed, or an attribute ``quorum``."""
    inherited = [hook for hook in HOOKS if hasattr(variant, hook) and hook not in vars(variant)]
    if complaints := list(unused_hooks(variant)):
        raise WrongUse("\n".join(complaints))
    # The built-in replicas take their quorum from the scenario, and ignore such an attribute. Raise
    # only if no code of the user's could read it: the class has no methods of its own, and its base
    # class has no ``quorum``.
    has_methods = any(callable(value) for name, value in vars(variant).items() if name != "quorum")
    extends_shipped = bool(inherited) and not hasattr(variant.__base__, "quorum")
    if "quorum" in vars(variant) and extends_shipped and not has_methods:
        raise WrongUse(f"nothing reads {variant.__name__}.quorum: write cluster(quorum=...)")


def _warn(item: FileSummary | str) -> None:
    """Issue the scenario loader's warnings as Python warnings."""
    for text in [item] if isinstance(item, str) else item.run_warnings:
        warn_of_scenario(text)


def _default_toml(n: object) -> str:
    if not isinstance(n, SupportsIndex):
        raise WrongUse(f"the first argument is the number of validators: write scenario={n!r}")
    n = int(n)
    if not 1 <= n <= MOST_VALIDATORS:
        raise WrongUse(f"n goes from 1 to {MOST_VALIDATORS}, got {n}")
    return BASE + "".join(f'\n[[validators]]\nid = "r{index}"\n' for index in range(n))


def protocol_name(protocol: str | ProtocolFactory) -> str:
    """Return the name by which a scenario refers to a protocol, such as ``"module:Class"``. Raises
    ``WrongUse`` for a class or function that can't be imported by name."""
    if isinstance(protocol, str):
        return canonical_protocol_name(protocol)
    with as_wrong_use():
        return importable_name(protocol, "protocol")
