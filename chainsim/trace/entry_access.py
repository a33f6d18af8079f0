"""Works out which clients can still get results, given the state of their entry nodes and links.

An *entry node* relays a client's requests to the validators, and answers it from its own copy of
the chain. A client gets results as long as one of its entry nodes can do both. ``availability``
calls this module whenever a fault changes a node or a link.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Literal, NamedTuple

import msgspec

from chainsim.trace.link_graph import Link
from chainsim.trace.records import Hindered
from consensus.messages import Reply, Request
from consensus.types import NodeId

Loss = tuple[str, Link]
"""A message type, and a link that doesn't carry it."""
Troubles = tuple[tuple[NodeId, str], ...]
"""Entry nodes, each with a state such as ``down``."""
ObstacleKind = Literal["down", "paused", "cut-off", "entry", "degraded"]
"""A client is ``cut-off`` by its own links, and has the obstacle ``entry`` if all its entry nodes
fail. Only a ``degraded`` client may still get results: it has bad links, a slow machine, or an
entry node in trouble."""


class Obstacle(NamedTuple):
    """The reason why a client gets no results or late ones, with any entry nodes to blame."""

    kind: ObstacleKind
    entry_nodes: Troubles = ()


class Health(NamedTuple):
    """The condition of an entry node."""

    state: str = ""
    """The node's trouble, such as ``down`` or ``slow``; empty if it has none."""
    forwards: bool = True
    """Whether the requests that it forwards can be ordered."""
    follows: bool = True
    """Whether the node gets the decided blocks, which it needs to answer clients."""
    lags: bool = False
    """Whether blocks reach the node only through others outside the quorum, and so arrive late."""


class Access(msgspec.Struct):
    """The clients whose entry nodes fail them or may do so, grouped by how badly."""

    losses: dict[NodeId, frozenset[Loss]] = {}
    """For each client that can get no result, the requests and replies that don't get through."""
    obstacles: dict[NodeId, Obstacle] = {}
    """The obstacle of each client that has trouble with at least one of its entry nodes."""
    unlinked: set[NodeId] = set()
    """The clients whose requests don't reach consensus through any entry node."""
    unreliable: set[NodeId] = set()
    """The clients that have trouble with each of their nodes."""
    lagging: set[NodeId] = set()
    """The clients whose requests are executed as usual, but answered late."""


def block_sources(
    running: Iterable[NodeId], working: Collection[NodeId], links: Hindered, leader: NodeId
) -> dict[NodeId, NodeId]:
    """Maps each running node that still gets new blocks to a node from which it can get them.

    ``working`` is the quorum that decides blocks, and ``links`` has the faulty links. ``leader`` is
    given if only the leader sends blocks, as in Raft."""
    cut = links.dead()
    if leader:
        return {node: leader for node in running if (leader, node) not in cut}
    # A node outside the quorum asks all others for blocks, so a chain of links is enough.
    following, others = sorted(working), sorted(set(running).difference(working))
    sources = {member: member for member in following}
    for source in following:  # the list grows
        for node in others:
            if node not in sources and cut.isdisjoint({(node, source), (source, node)}):
                sources[node] = source
                following.append(node)
    return sources


def access_of(
    entry_nodes: Mapping[NodeId, tuple[NodeId, ...]],
    health: Mapping[NodeId, Health],
    lost: frozenset[Link],
    degraded: frozenset[Link],
) -> Access:
    """Classifies each client by the ``health`` of its ``entry_nodes`` and by its links to them.

    The links in ``lost`` carry no requests or replies. Those in ``degraded`` lose or delay some,
    because of a fault that is aimed at the client."""
    access = Access()
    bad = lost | degraded
    for client, nodes in entry_nodes.items():
        troubles = tuple((node, health[node].state) for node in nodes if health[node].state)
        doubtful = [
            node for node in nodes if health[node].state or bad & {(client, node), (node, client)}
        ]
        if doubtful:
            access.obstacles[client] = Obstacle("degraded", troubles)
        if len(doubtful) == len(nodes):
            access.unreliable.add(client)
        sending = [node for node in nodes if health[node].forwards and (client, node) not in lost]
        if not sending:
            access.unlinked.add(client)
        if answering := [
            node for node in sending if health[node].follows and (node, client) not in lost
        ]:
            if all(health[node].lags for node in answering):
                access.lagging.add(client)
            continue
        unsent = {(Request.TYPE, (client, node)) for node in nodes if node not in sending}
        access.losses[client] = frozenset(
            unsent | {(Reply.TYPE, (node, client)) for node in sending}
        )
        # If a fault of the client cuts it off from a working node, don't blame the entry nodes.
        working = [node for node in nodes if health[node].forwards and health[node].follows]
        if any(degraded & {(client, node), (node, client)} for node in working):
            access.obstacles[client] = Obstacle("cut-off")
        else:
            states = (
                (node, "unreachable" if node in working else health[node].state) for node in nodes
            )
            access.obstacles[client] = Obstacle("entry", tuple(states))
    return access
