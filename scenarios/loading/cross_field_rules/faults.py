"""Validates a scenario's ``[[faults]]`` against its participants and its protocol.

It also applies the *fault budget*: at most f validators may be Byzantine. A fault names its nodes
by *selectors*, such as an id or ``primary``. Each function yields one ``ScenarioError`` per
problem.

These rules also run on a scenario that was only partly parsed, so that the user sees all errors at
once. ``is_fully_converted(value)`` is true if a value was parsed without errors. The rules skip
other values, whose errors have been reported already.
"""

from collections.abc import Iterator

from consensus.declaring.lookup import PROTOCOLS, is_withheld
from consensus.errors import ConfigurationError
from nodes.byzantine import is_user_attack
from nodes.ledger.transactions import ValidatorUpdate
from scenarios.derived_facts import full_observers, light_observers, protocol_declaration, seats
from scenarios.errors import ScenarioError, did_you_mean, quoted, typo_hint, unknown
from scenarios.faults import Fault, When
from scenarios.faults.base import EVENTS, several
from scenarios.faults.byzantine import ByzantineFault, named_twins
from scenarios.faults.membership import MembershipFault, ProactiveRecovery, RotateKey
from scenarios.faults.outsider import FORMER_KEYS, Outsider
from scenarios.faults.process import Diverge
from scenarios.faults.send_message import SendMessage
from scenarios.loading.cross_field_rules.fault_budget import budget_problems, selected_count
from scenarios.market.genesis import has_assets
from scenarios.market.genesis_merge import merged_genesis
from scenarios.plan.attackers import client_parties, validator_clients
from scenarios.plan.newcomers import all_ledger_nodes, newcomers
from scenarios.plan.seats import has_seat_verbs, register_for_faults
from scenarios.plan.selectors import corruptible_nodes
from scenarios.schema import Scenario
from scenarios.support.users_classes import find_attack
from scenarios.syntax.conversion import entries, is_fully_converted


def fault_problems(scenario: Scenario, *, has_genesis: bool = True) -> Iterator[ScenarioError]:
    """Report faults that conflict with the protocol, the participants or the fault budget."""
    yield from _protocol_problems(scenario)
    yield from _opaque_protocol_problems(scenario)
    yield from _users_attack_problems(scenario)
    yield from _byzantine_target_problems(scenario)
    yield from _divergence_problems(scenario)
    yield from _outsider_problems(scenario)
    yield from _send_problems(scenario)
    yield from _client_name_problems(scenario)
    # Planned actions (*verbs*) that change the validator set can be followed only with a genesis.
    if has_genesis or not has_seat_verbs(scenario):
        yield from budget_problems(scenario)
        yield from _membership_problems(scenario)
    yield from _recovery_problems(scenario)


def _protocol_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report faults that name message types or trigger events that the protocol doesn't have."""
    protocol = protocol_declaration(scenario)
    events = (*EVENTS, *protocol.milestones)
    for path, fault in entries("faults", scenario.faults, Fault):
        when = fault.when
        if isinstance(when, When) and is_fully_converted(when.event) and when.event not in events:
            known = f"expected one of {', '.join(events)}, got {quoted(when.event)}"
            yield ScenarioError(f"{path}.when.event", known + typo_hint(when.event, events))
        if is_fully_converted(fault):
            try:
                fault.meant_for(protocol).check_messages(protocol)
                protocol.check_types([when.type] if when and when.type else [])
            except ValueError as error:
                yield ScenarioError(path, str(error))


def _opaque_protocol_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report observers and membership changes under an *opaque* protocol, such as Raft, whose
    messages chainsim can't read and which has no certified checkpoints."""
    if not protocol_declaration(scenario).opaque:
        return
    reason = "needs certified checkpoints, which this protocol lacks; remove it"
    if scenario.observers:
        yield ScenarioError("observers", f"an observer {reason}")
    for path, fault in entries("faults", scenario.faults, Fault):
        if isinstance(fault, MembershipFault | ProactiveRecovery):
            yield ScenarioError(path, f"{fault.kind} {reason}")


def _users_attack_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report Byzantine behaviours from the user's own code that can't be loaded."""
    for path, fault in entries("faults", scenario.faults, ByzantineFault):
        if (
            is_fully_converted(fault)
            and is_user_attack(fault.behaviour)
            and not is_withheld(fault.behaviour)
        ):
            try:
                find_attack(fault.behaviour)
            except ConfigurationError as error:
                yield ScenarioError(f"{path}.behaviour", str(error))


def _byzantine_target_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report Byzantine faults that name a non-validator, or too few validators."""
    ids = corruptible_nodes(scenario)
    for path, fault in entries("faults", scenario.faults, ByzantineFault):
        if not is_fully_converted(fault) or not fault.selectors():  # other rules report these
            continue
        first, *others = fault.selectors()
        if fault.traits.NEEDS_PARTNER and not others and selected_count(scenario, first) < 2:
            problem = f"the behaviour {fault.behaviour} needs at least two validators"
            yield ScenarioError(path, f"{problem}; list them in `nodes`, or select a larger group")
        for selector in fault.selectors():
            plain = ":" not in selector and selector != "primary"
            if plain and selector not in ids:
                field = "node" if fault.node is not None else "nodes"
                message = f'"{selector}" is not a validator, so it cannot be byzantine'
                yield ScenarioError(f"{path}.{field}", message)


def _divergence_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report ``diverge`` faults, which corrupt a balance in one node's ledger, if there is no such
    balance or their effect can't be judged."""
    for path, fault in entries("faults", scenario.faults, Diverge):
        if not is_fully_converted(fault):
            continue
        if not protocol_declaration(scenario).family:
            needed = f"one of {', '.join(PROTOCOLS)}, or a subclass of its replica"
            yield ScenarioError(path, f"diverge needs {needed}; remove it")
        elif len(seats(scenario)) == 1:
            yield ScenarioError(path, "diverge needs other validators to differ from; add some")
        elif not has_assets(scenario):
            yield ScenarioError(path, "diverge needs a balance, but there are no assets; remove it")
        # ``others`` are the nodes without a ledger. Unknown names are reported by another rule.
        others = {*client_parties(scenario), *(node.id for node in light_observers(scenario))}
        others |= {*newcomers(scenario).parties, *validator_clients(scenario)}
        others -= {node.id for node in all_ledger_nodes(scenario)}
        for selector in fault.selectors():
            if selector in others:
                message = f'"{selector}" keeps no ledger, so it cannot diverge; name a validator'
                yield ScenarioError(path, message)


def _outsider_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report ``outsider`` faults (attacks by a node that is no validator) that can't forge the
    protocol's messages, or that impersonate an unknown validator."""
    for path, fault in entries("faults", scenario.faults, Outsider):
        if not protocol_declaration(scenario).speaks_pbft_or_qbft:
            problem = "an outsider can forge only the messages of pbft and qbft"
            yield ScenarioError(path, f"{problem}; choose one of them, or remove the fault")
        if is_fully_converted(fault) and fault.impersonates is not None:
            names = ["primary", FORMER_KEYS, *(node.id for node in all_ledger_nodes(scenario))]
            yield from unknown(f"{path}.impersonates", "validator", fault.impersonates, names)


def _send_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report ``send-message`` faults whose receivers or signers keep no ledger."""
    for path, fault in entries("faults", scenario.faults, SendMessage):
        if is_fully_converted(fault):
            ids = [node.id for node in all_ledger_nodes(scenario)]
            receivers = ["primary", *ids, *named_twins(scenario.faults)]
            for name in several(fault.to):
                yield from unknown(f"{path}.to", "validator", name, receivers)
            for name in fault.signers:
                yield from unknown(f"{path}.signers", "validator", name, ids)


def _client_name_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report names in a Byzantine fault's ``clients`` that are not parties of the scenario."""
    parties = [party.id for party in merged_genesis(scenario).parties]
    parties += newcomers(scenario).parties
    for path, fault in entries("faults", scenario.faults, ByzantineFault):
        for place, party in entries(f"{path}.clients", fault.clients, str):
            yield from unknown(place, "party", party, parties)


def _non_member(
    path: str, name: str | None, members: list[str], removed_by: dict[str, str]
) -> Iterator[ScenarioError]:
    """Report a name that is not in ``members``. ``removed_by`` maps each former validator to the
    fault or verb that removed it."""
    if name in removed_by and name not in members:
        problem = f'"{name}" is no longer a validator at this time'
        yield ScenarioError(path, f"{problem}, because {removed_by[name]} removes it")
    else:
        yield from unknown(path, "validator", name, members)


def _membership_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Replay the planned changes of the validator set, and report faults that add a node other than
    a full observer or a former validator, or that remove a non-member or rotate its key."""
    register, changes = register_for_faults(scenario)
    removed_by: dict[str, str] = {}
    for change in changes:
        members, path, body = list(register.members), change.source, change.body
        if change.fault is not None and isinstance(body, ValidatorUpdate):
            yield from _non_member(f"{path}.proposer", change.sender or None, members, removed_by)
            if body.change != "add":
                yield from _non_member(f"{path}.node", body.validator, members, removed_by)
            elif problem := _addition_problem(scenario, body.validator, members):
                yield ScenarioError(f"{path}.node", problem)
                continue
        register.enter(body)
        removed_by |= {id_: path for id_ in members if id_ not in register.members}


def _addition_problem(scenario: Scenario, node: str, members: list[str]) -> str:
    """The reason why ``add-validator`` can't add a node; empty if it can."""
    observers = [observer.id for observer in full_observers(scenario)]
    if node in members:
        return f'"{node}" is already a validator'
    if any(observer.id == node for observer in light_observers(scenario)):
        return f'"{node}" is a light observer: it has no ledger to vote on'
    # A validator that has been removed follows the chain as an observer.
    if node not in observers and all(seat.id != node for seat in seats(scenario)):
        hint = did_you_mean(node, observers) or "; the verb `admit` needs no observer"
        return f'"{node}" is not in [[observers]], so it cannot be added{hint}'
    return ""


def _recovery_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report ``rotate-key`` combined with proactive recovery, which manages keys itself."""
    recoveries = entries("faults", scenario.faults, ProactiveRecovery)
    recovering = [path for path, fault in recoveries if is_fully_converted(fault)]
    rotations = entries("faults", scenario.faults, RotateKey)
    rotating = [path for path, fault in rotations if is_fully_converted(fault)]
    if recovering and rotating:
        message = f"{recovering[0]} already rotates keys; remove one of the two faults"
        yield ScenarioError(rotating[0], message)
