"""Why a network stands still: the kind of stall, and what each node waits for."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from chainsim.checks.base import seconds
from chainsim.checks.context import CheckContext, NodeStatus, RunEnd
from chainsim.checks.liveness.steadiness import Steadiness
from chainsim.trace.records import Reached
from consensus.types import NodeId, View

NODES_NAMED: Final = 7
"""Nodes that are named where several are spoken of; the rest are counted."""
GROUPS_NAMED: Final = 4
"""Different waits that are spelt out."""


class Stall:
    """Follows view changes since the last progress, and words the diagnosis.

    - *lost-state*: more than f validators are hostile, which is beyond the model;
    - *no-quorum*: fewer than Q honest validators are up and can reach each other;
    - *livelock*: views keep changing, and nothing is executed;
    - *deadlock*: nothing is executed, and no validator starts a view change.
    """

    def __init__(self, context: CheckContext, steadiness: Steadiness) -> None:
        self._context: Final = context
        self._steadiness: Final = steadiness
        self._views: set[View] = set()
        self._block_us = 0

    def progressed(self, at_us: int) -> None:
        """A height was executed for the first time."""
        self._views.clear()
        self._block_us = at_us

    def view_change_started(self, record: Reached) -> None:
        """An honest validator gave up on a view."""
        self._views.add(record.view)

    def kind(self) -> tuple[str, str]:
        """The category of a stall now, and the same in words."""
        committee = self._steadiness.committee
        hostile = sum(id_ not in self._context.honest for id_ in committee.ids)
        if hostile > committee.f:
            words = f"{hostile} hostile, at most {committee.f} allowed"
            return "lost-state", f"lost state beyond the model ({words})"
        group = self._steadiness.largest_group()
        honest = len(group & self._context.honest)
        if honest < committee.quorum:
            who = "honest, up" if len(group) >= committee.quorum else "up"
            return "no-quorum", (
                f"no quorum possible ({honest} of {committee.n} validators are {who} and "
                f"connected, {committee.quorum} are needed)"
            )
        since = f"no block since {seconds(self._block_us)}"
        if len(self._views) >= 2:
            return "livelock", f"livelock ({len(self._views)} views tried, {since})"
        return "deadlock", f"deadlock ({since})"

    def kind_for(self, client: NodeId) -> tuple[str, str]:
        """The category of the stall and the same in words, as this client meets it."""
        category, why = self.kind()
        if not self._steadiness.is_free(client):
            return "client-down", f"{client} is down"
        if category != "deadlock":
            return category, why
        if not self._steadiness.is_reachable(client):
            return "client-cut-off", f"{client} reaches no quorum"
        quorums = self._steadiness.quorums()
        if not quorums:
            return category, f"{why}, while faults hold machines or lines of every quorum"
        if not any(
            self._steadiness.reached_since(client, quorum) is not None for quorum in quorums
        ):
            return "client-cut-off", f"faults hold the lines between {client} and the validators"
        return category, why

    def request(self, end: RunEnd, client: NodeId, number: int) -> str:
        """Why a request isn't served: which validators have it, and what they wait for."""
        party = self._context.clients[client]
        holds = {
            node: status.requests.get(party) == number
            for node, status in end.nodes.items()
            if status.requests is not None
            and node in self._context.honest
            and node in self._steadiness.committee
        }
        waits = self.waits(end)
        having = [node for node, has_it in holds.items() if has_it]
        if not number or len(having) == len(holds):
            return waits
        if having:
            know = "knows" if len(having) == 1 else "know"
            return f"only {names(having)} {know} of request {number}; {waits}"
        wanted = end.clients.get(client, "")
        of_client = f", and {client} waits for {wanted}" if wanted else ""
        return f"no validator has request {number} waiting{of_client}; {waits}"

    def waits(self, end: RunEnd) -> str:
        """What the validators wait for; who waits for the same thing is named together. Who lacks
        something comes first, then the most."""
        groups: dict[tuple[int, str, str, str], list[NodeId]] = {}
        for node, status in end.nodes.items():
            groups.setdefault(self._state(node, status), []).append(node)
        ranked = sorted(groups.items(), key=lambda group: (group[0][0], -len(group[1])))
        words = [
            f"{names(nodes)} {many if len(nodes) > 1 else one}{rest}"
            for (_, one, many, rest), nodes in ranked[:GROUPS_NAMED]
        ]
        more = sum(len(nodes) for _, nodes in ranked[GROUPS_NAMED:])
        return "; ".join(words) + (f"; and {more} more" if more else "")

    def _state(self, node: NodeId, status: NodeStatus) -> tuple[int, str, str, str]:
        """How much it tells of the stall (0 most), its verb for one and for several, the rest."""
        if not status.up:
            return 2, "is", "are", " down"
        if node not in self._context.honest:
            return 3, "is", "are", " hostile"
        view = f"view {status.view}" if status.active else f"changing to {status.view}"
        place = f"at height {status.executed}, {view}"
        if not status.waits_for:
            return 1, "is", "are", f" {place}"
        if status.waits_for.startswith("nothing"):
            return 1, f"{place}, waits", f"{place}, wait", f" for {status.waits_for}"
        return 0, "waits", "wait", f" for {status.waits_for}"


def names(nodes: Iterable[NodeId]) -> str:
    """``v0, v1 and 5 more``."""
    known = list(nodes)
    more = len(known) - NODES_NAMED
    return ", ".join(known[:NODES_NAMED]) + (f" and {more} more" if more > 0 else "")
