"""Validates a scenario's ``[clients]`` table, and the number of clients.

Each party that sends transactions gets a client node, and a run has at most ``MAX_NODES`` nodes.
"""

from collections.abc import Iterator

from consensus.types import quorum_size, weak_quorum_size
from nodes.chain_spec import Clients
from nodes.ledger.genesis import Genesis
from scenarios.derived_facts import protocol_declaration, seats
from scenarios.errors import ScenarioError
from scenarios.plan.clients import active_parties, room_for_clients, room_problem
from scenarios.plan.submissions import submissions
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.workload.base import Submission
from scenarios.workload.market import Market
from scenarios.workload.script import Script


def reply_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report an invalid ``clients.replies``, the number of matching replies that a client awaits.
    Fewer than f+1 could all be Byzantine, and more than a quorum may never arrive."""
    clients, n = scenario.clients, len(seats(scenario))
    if not (n and isinstance(clients, Clients) and isinstance(clients.replies, int)):
        return
    model, got = protocol_declaration(scenario).fault_bound, clients.replies
    if got < (low := weak_quorum_size(n, model)):
        why = "Byzantine validators alone could make a client accept a wrong result"
        wanted = f"expected at least f+1 = {low} of {n} validators"
        yield ScenarioError("clients.replies", f"{wanted}, got {got}: {why}")
    elif got > (high := quorum_size(n, model)):
        why = "clients could wait for ever while the validators still decide blocks"
        wanted = f"expected at most a quorum, {high} of {n} validators"
        yield ScenarioError("clients.replies", f"{wanted}, got {got}: {why}")


def client_count_problems(
    scenario: Scenario, genesis: Genesis, keys: Keys
) -> Iterator[ScenarioError]:
    """Report a scenario whose clients don't fit into ``MAX_NODES``, at the workload that exceeds
    the limit. Also report an observer that has the same id as a client that a script adds."""
    max_clients = room_for_clients(scenario)
    # Scripts can register parties during the run, so genesis doesn't list all senders.
    scripts = [load for load in scenario.workload if isinstance(load, Script)]
    newcomers = {party for script in scripts for party, _ in script.registrations()}
    for position, observer in enumerate(scenario.observers):
        is_taken = observer.id in newcomers and observer.id not in genesis.roles
        if is_taken and any(s.party == observer.id for s in submissions(scenario, genesis, keys)):
            problem = f'a script sends as the party "{observer.id}"; rename one of the two'
            yield ScenarioError(f"observers[{position}].id", problem)
    cycles = sum(load.cycles for load in scenario.workload if isinstance(load, Market))
    # Planning all transactions is slow, so skip it if even an upper bound on the senders fits.
    # The bound allows two new parties for each generated deal (cycle) of a ``market`` workload.
    if len(genesis.parties) + len(newcomers) + 2 * cycles <= max_clients:
        return
    first_sent: dict[str, Submission] = {}
    error_path = "observers"
    for submission in submissions(scenario, genesis, keys):
        if first_sent.setdefault(submission.party, submission) is submission:
            index = submission.workload
            error_path = submission.path if index is None else f"workload[{index}]"
            if len(first_sent) > max_clients:
                break
    if problem := room_problem(scenario, len(active_parties(scenario, first_sent.values()))):
        yield ScenarioError(error_path, problem)
