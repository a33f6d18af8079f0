"""Validation of the ``[clients]`` table."""

from __future__ import annotations

from collections.abc import Iterator

from consensus.types import quorum_size, weak_quorum_size
from nodes.chain_spec import Clients
from scenarios.errors import ScenarioError
from scenarios.schema import Scenario, declared, seats


def reply_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report a number of replies that is unsafe, or that tolerated faults make unreachable."""
    clients, n = scenario.clients, len(seats(scenario))
    if not (n and isinstance(clients, Clients) and isinstance(clients.replies, int)):
        return
    model, got = declared(scenario).fault_model, clients.replies
    if got < (low := weak_quorum_size(n, model)):
        why = "Byzantine validators alone could make a client accept a wrong result"
        wanted = f"wanted at least f+1 = {low} of {n} validators"
        yield ScenarioError("clients.replies", f"{wanted}, got {got}: {why}")
    elif got > (high := quorum_size(n, model)):
        why = "clients could wait for ever while the validators still decide blocks"
        wanted = f"wanted at most a quorum, {high} of {n} validators"
        yield ScenarioError("clients.replies", f"{wanted}, got {got}: {why}")
