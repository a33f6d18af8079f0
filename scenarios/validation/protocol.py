"""Checks that ``consensus.protocol`` names a protocol, by creating a replica."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from consensus.declaration import Declaration
from consensus.errors import ConfigurationError
from consensus.protocol import (
    PROTOCOLS,
    Environment,
    Parameters,
    declaration_of,
    find_protocol,
    known,
)
from nodes.ledger.genesis import Genesis
from nodes.mempool import Mempool
from scenarios.errors import ScenarioError, unknown
from scenarios.keys import Keys
from scenarios.schema import Scenario
from scenarios.tuning import tuning

PATH = "consensus.protocol"


def protocol_problems(
    scenario: Scenario, genesis: Genesis | None, keys: Keys
) -> Iterator[ScenarioError]:
    """An unknown name, a module that can't be had, and what makes no replica."""
    name = scenario.consensus.protocol
    if ":" not in name and name not in PROTOCOLS:
        yield from unknown(PATH, "protocol", name, PROTOCOLS)
        return
    try:
        find_protocol(name)
    except ConfigurationError as error:
        yield ScenarioError(PATH, str(error))
        return
    given, wrongly_set = tuning(declaration_of(name), scenario.consensus.tuning)
    yield from wrongly_set
    if name in PROTOCOLS or genesis is None or wrongly_set:
        return
    if wrong := _replica_problem(name, genesis, keys, given):
        yield ScenarioError(PATH, f'"{name}" is no protocol: {wrong}')


def declared(scenario: Scenario) -> Declaration:
    """What its protocol says of itself; PBFT's word, if there is no such protocol."""
    return known(scenario.consensus.protocol)


def _replica_problem(name: str, genesis: Genesis, keys: Keys, tuning: Any) -> str:
    """Why what is called so makes no replica; empty if it does, or raises by its own doing:
    that is an error of the protocol, which a run shows."""
    if not genesis.validators:
        return ""
    id_ = genesis.committee.ids[0]
    environment = Environment(
        id=id_,
        chain=genesis.hash,
        signer=keys.validator(id_),
        verifier=keys.scheme.verifier(),
        parameters=Parameters(),
        pool=Mempool(),
        committee=genesis.committee,
        tuning=tuning,
    )
    try:
        replica = find_protocol(name)(environment)
    except Exception as error:
        trace = error.__traceback__
        called = trace is not None and trace.tb_next is not None
        return "" if called else f"it takes no Environment ({error})"
    return "" if callable(getattr(replica, "handle", None)) else "what it makes handles no events"
