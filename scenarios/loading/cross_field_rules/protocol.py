"""Checks that a scenario's ``consensus.protocol`` names a protocol, and that its options suit it.

The name is that of a shipped protocol, the import path of a user's replica factory, or the command
of an *external* protocol that runs in another process. A user's factory is tested by creating one
replica. Fields that failed to parse hold a placeholder; ``is_fully_converted(value)`` is true if
there is none.
"""

from collections.abc import Iterator
from typing import Any

from consensus.common.replica import Replica
from consensus.declaring.external import command_of, declaration_in
from consensus.declaring.lookup import (
    PROTOCOLS,
    as_part_of_import,
    declaration_of,
    find_protocol,
    is_external,
)
from consensus.errors import ConfigurationError
from consensus.protocol import Environment, Parameters, QbftOptions
from nodes.ledger.genesis import Genesis
from nodes.mempool import Mempool
from scenarios.derived_facts import protocol_declaration
from scenarios.errors import ScenarioError, unknown
from scenarios.faults.membership import MembershipFault
from scenarios.schema import Scenario
from scenarios.support import shell
from scenarios.support.keys import Keys
from scenarios.syntax.conversion import is_fully_converted
from scenarios.syntax.tuning import tuning
from scenarios.tables.qbft_spec import PRESET
from scenarios.tables.settings import settings_of

PATH = "consensus.protocol"
MIN_REQUEST_TIMEOUT_US = 1_000


def protocol_problems(
    scenario: Scenario, genesis: Genesis | None, keys: Keys
) -> Iterator[ScenarioError]:
    """Report an unknown or unimportable protocol, invalid tuning, or an invalid replica factory."""
    name = scenario.consensus.protocol
    yield from timing_problems(scenario)
    yield from _quorum_problems(scenario)
    if (command := command_of(name)) is not None:
        yield from _external_problems(scenario, command)
        return
    if ":" not in name and name not in PROTOCOLS:
        yield from unknown(PATH, "protocol", name, (*PROTOCOLS, PRESET))
        return
    try:
        declaration = declaration_of(name)
    except ConfigurationError as error:
        yield ScenarioError(PATH, str(error))
        return
    options, tuning_errors = tuning(declaration, scenario.consensus.tuning)
    yield from tuning_errors
    if is_external(name):  # also true of a user's subclass of ``chainsim.Node``
        yield from _fixed_set_problems(scenario, "a chainsim.Node")
        return
    if name in PROTOCOLS or genesis is None or tuning_errors:
        return
    if wrong := as_part_of_import(name, lambda: _replica_problem(name, genesis, keys, options)):
        yield ScenarioError(PATH, f'"{name}" is not a protocol: {wrong}')


def is_variant(name: str) -> bool:
    """Whether the protocol is PBFT, QBFT or a subclass of one. Raises ``ConfigurationError``."""
    factory = None if is_external(name) else find_protocol(name)
    return isinstance(factory, type) and issubclass(factory, Replica)


def timing_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report the time-outs and intervals that are too short, or don't fit their caps."""
    yield from _qbft_problems(scenario)
    yield from _cap_problems(scenario)
    for name in ("request_timeout", "view_change_timeout", "status_interval", "block_interval"):
        if getattr(scenario.consensus, name) == 0:
            yield ScenarioError(f"consensus.{name}", "expected a duration above zero")
    timeout_us = scenario.consensus.request_timeout
    if is_fully_converted(timeout_us) and 0 < timeout_us < MIN_REQUEST_TIMEOUT_US:
        reason = "clients resend at this rate, which would leave validators no time for a block"
        yield ScenarioError(
            "consensus.request_timeout", f"expected at least 1ms: {reason}", only_new_runs=True
        )


def _qbft_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    rules, timeout_us = scenario.consensus.qbft, scenario.consensus.request_timeout
    if rules is None or not is_fully_converted((rules, timeout_us)):
        return
    if not protocol_declaration(scenario).qbft_rules:
        yield ScenarioError(
            "consensus.qbft", 'these options require protocol = "qbft"; set that, or remove them'
        )
    cap_us = settings_of(QbftOptions, rules).max_round_timeout_us
    if cap_us is not None and cap_us < timeout_us:
        wanted = f"expected no less than request_timeout ({timeout_us // 1000} ms)"
        yield ScenarioError("consensus.qbft.max_round_timeout", wanted)


def _quorum_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    quorum = scenario.consensus.quorum
    n = len(scenario.validators) if is_fully_converted(scenario.validators) else 0
    path = "consensus.quorum"
    if quorum is not None and is_external(scenario.consensus.protocol):
        yield ScenarioError(
            path, "this protocol counts votes itself; remove the setting, and change its code"
        )
    elif isinstance(quorum, int) and n and not 2 <= quorum <= n:
        yield ScenarioError(
            path,
            f"expected at least 2 votes and at most one per validator ({n}), "
            f'or a formula such as "2f+1", got {quorum}',
        )


def _cap_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report a ``max_view_timeout`` that has no effect, or is below the time-outs that it caps."""
    settings, path = scenario.consensus, "consensus.max_view_timeout"
    cap_us = settings.max_view_timeout
    timeouts_us = settings.request_timeout, settings.view_change_timeout
    if cap_us is None or not is_fully_converted((cap_us, *timeouts_us)):
        return
    if protocol_declaration(scenario).opaque:
        yield ScenarioError(path, "this protocol does not use the cap; remove it")
    elif cap_us < max(timeouts_us):
        wanted = "expected no less than request_timeout and view_change_timeout"
        yield ScenarioError(path, f"{wanted} ({max(timeouts_us) // 1000} ms)")


def _external_problems(scenario: Scenario, command: str) -> Iterator[ScenarioError]:
    """Report what an external protocol can't do. Never starts the command."""
    declaration = declaration_in(scenario.consensus.protocol)
    if not command.isprintable():
        yield ScenarioError(PATH, "the command has control characters")
    elif declaration is None:
        remedy = f"if you trust it, add --exec {shell.quote(command)}"
        yield ScenarioError(PATH, f"a scenario's command runs only with your consent: {remedy}")
    else:
        yield from tuning(declaration, scenario.consensus.tuning)[1]
    yield from _fixed_set_problems(scenario, "an external protocol")


def _fixed_set_problems(scenario: Scenario, protocol: str) -> Iterator[ScenarioError]:
    """Report observers and changes of the validator set, which ``protocol`` doesn't support."""
    fixed = f"{protocol} has a fixed set of validators and no observers"
    if scenario.observers:
        yield ScenarioError("observers", fixed)
    for index, fault in enumerate(scenario.faults):
        if isinstance(fault, MembershipFault):
            yield ScenarioError(f"faults[{index}]", fixed)


def _replica_problem(name: str, genesis: Genesis, keys: Keys, tuning: Any) -> str:
    """An error message if ``name`` is not a replica factory, otherwise "". Exceptions from inside
    the factory are protocol bugs, left for the run to report."""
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
        # If the traceback has no frame of the factory, the call itself failed.
        trace = error.__traceback__
        called = trace is not None and trace.tb_next is not None
        return "" if called else f"it cannot be called with an Environment ({error})"
    if callable(getattr(replica, "handle", None)):
        return ""
    return "the object it returns has no handle()"
