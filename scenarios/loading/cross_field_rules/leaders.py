"""Validates a scenario's choice of leaders.

``consensus.leaders`` may list the validators that are allowed to lead. A *variant*, a user's
subclass of PBFT or QBFT, may also declare its own function for the leader of each view. That
function is called here on the initial validator set, so that its mistakes show before the run.

The checks skip values in which a field already has an error.
"""

from collections.abc import Collection, Iterator
from typing import Final

from consensus.declaring.lookup import has_own_leader_rule, is_external
from consensus.errors import ConfigurationError
from scenarios.derived_facts import protocol_declaration, seats
from scenarios.errors import ScenarioError, quoted, unknown
from scenarios.loading.cross_field_rules.protocol import is_variant
from scenarios.market.committee import keyless_committee, leaders_picked
from scenarios.market.genesis_merge import merged_genesis
from scenarios.market.node_groups import ALL_VALIDATORS, group_selectors
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.schema import Scenario
from scenarios.syntax.conversion import is_fully_converted

PATH: Final = "consensus.leaders"
SELECTORS: Final = ("role:", "city:", "owner:", ALL_VALIDATORS)


def leader_problems(
    scenario: Scenario, known: Collection[str] = (), sent: Collection[str] | None = None
) -> Iterator[ScenarioError]:
    """Yield the errors in the list of leaders, or else in a variant's leader function. ``known``
    are validators that the scenario doesn't name. For a change of the list, ``sent`` is the list
    in its transaction, which keeps the selectors that picked nobody."""
    problems = list(_list_problems(scenario, known, sent))
    yield from problems
    if (
        problems
        or not scenario.validators
        or not is_fully_converted((scenario.consensus, scenario.validators))
    ):
        return
    if reason := _leader_function_flaw(scenario):
        yield ScenarioError("consensus.protocol", f"its DECLARATION.leader {reason}")


def _list_problems(
    scenario: Scenario, known: Collection[str], sent: Collection[str] | None
) -> Iterator[ScenarioError]:
    entries = scenario.consensus.leaders
    if entries is None or not is_fully_converted(
        (entries, scenario.validators, scenario.observers)
    ):
        return
    if reason := _why_protocol_ignores_list(scenario):
        yield ScenarioError(PATH, f'{reason}; remove the list, or set protocol = "pbft" or "qbft"')
        return
    if not entries:
        yield ScenarioError(PATH, "expected at least one validator; without the list, all may lead")
    # Any party may be admitted later, also by a command that is typed into a running network.
    candidates = [*(node.id for node in all_ledger_nodes(scenario)), *known]
    candidates += [party.id for party in merged_genesis(scenario).parties]
    for index, entry in enumerate(entries):
        path = f"{PATH}[{index}]"
        if entry.startswith(SELECTORS):
            if sent is None and not leaders_picked(seats(scenario), entry):
                yield ScenarioError(path, _no_match_message(scenario, entry, "first validators"))
            elif sent and entry in sent:
                among = "validators at that time"
                yield ScenarioError(path, _no_match_message(scenario, entry, among))
        elif entry == "primary" or ":" in entry:
            yield ScenarioError(
                path, f"expected an id, role:ROLE, city:CITY or owner:NAME, got {quoted(entry)}"
            )
        else:
            yield from unknown(path, "validator", entry, candidates)


def _no_match_message(scenario: Scenario, entry: str, among: str) -> str:
    kind = entry.partition(":")[0]
    selectors = (selector for node in seats(scenario) for selector in group_selectors(node))
    valid = dict.fromkeys(
        selector for selector in selectors if selector.startswith(kind) and selector != entry
    )
    return (
        f"{quoted(entry)} picks none of the {among}; name a later validator by its id, "
        f"or use a selector such as {', '.join(valid)}"
    )


def _leader_function_flaw(scenario: Scenario) -> str:
    """Call a variant's leader function for two rotations; return its flaw, or "" if none shows."""
    protocol = protocol_declaration(scenario)
    # With ``follows_leader``, the replicas call the function, so it must work. Otherwise it only
    # describes the variant's own code, and is tried only to see that it respects the list.
    must_honour_list = has_own_leader_rule(protocol) and scenario.consensus.leaders
    has_distinct_ids = len({node.id for node in scenario.validators}) == len(scenario.validators)
    if not (protocol.follows_leader or must_honour_list) or not has_distinct_ids:
        return ""
    committee = keyless_committee(scenario)
    for view in range(2 * committee.n):
        # The function also gets the proposer of the last block, so try each possible one.
        try:
            named = [protocol.leader_of(committee, view, last) for last in ("", *committee.leaders)]
        except Exception as error:  # the user's own function, which may raise anything
            return f"raised {error!r} for view {view}; it must return a validator's id"
        for leader in named:
            if leader not in committee.leaders:
                return f"names {leader!r} for view {view}; let it choose among committee.leaders"
        if protocol.follows_leader and not protocol.rounds and len(set(named)) > 1:
            return (
                "depends on the last proposer, but PBFT keeps one leader for a whole view; "
                "use only the committee and the view, or derive the variant from QBFT"
            )
    return ""


def _why_protocol_ignores_list(scenario: Scenario) -> str:
    """The reason why the scenario's protocol would not follow the list; empty if it does."""
    name, declaration = scenario.consensus.protocol, protocol_declaration(scenario)
    if name == "raft":
        return "Raft must be free to elect any validator whose log is up to date"
    try:
        if is_variant(name) or (declaration.speaks_pbft_or_qbft and not is_external(name)):
            return ""
    except ConfigurationError:
        return ""  # The check of the protocol reports this.
    return "this protocol chooses its leaders in its own code"
