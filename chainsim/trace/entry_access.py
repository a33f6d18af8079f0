"""Works out what the state of entry nodes and links means for the clients that depend on them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Literal, NamedTuple

import msgspec

from chainsim.trace.quorums import Link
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
    """Whether it gets the blocks, from which it answers."""
    lags: bool = False
    """Whether it gets them only through other nodes outside the quorum, which takes a while."""


class Access(msgspec.Struct):
    """The clients that their entry nodes fail or may fail."""

    losses: dict[NodeId, frozenset[Loss]] = {}
    """For each client that can get no result, the messages that don't get through."""
    obstacles: dict[NodeId, Obstacle] = {}
    """The clients that have trouble with some node, and so may lose a time-out or more."""
    unlinked: set[NodeId] = set()
    """The clients whose requests are not even ordered."""
    unreliable: set[NodeId] = set()
    """The clients that have trouble with each of their nodes."""
    lagging: set[NodeId] = set()
    """The clients whose requests are executed as usual, but answered late."""


def block_sources(
    running: Iterable[NodeId], working: Collection[NodeId], links: Hindered, leader: NodeId
) -> dict[NodeId, NodeId]:
    """For each running node that gets the blocks of the ``working`` quorum, a node from which it
    can get them. ``leader`` is given if only it sends blocks, as in Raft."""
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
    """Judge each client's ``entry_nodes``. The links in ``lost`` carry no requests or replies, and
    those in ``degraded`` lose or delay some because of a fault that selects their client."""
    access = Access()
    bad = lost | degraded
    for client, nodes in entry_nodes.items():
        troubles = tuple((it, health[it].state) for it in nodes if health[it].state)
        doubtful = [it for it in nodes if health[it].state or bad & {(client, it), (it, client)}]
        if doubtful:
            access.obstacles[client] = Obstacle("degraded", troubles)
        if len(doubtful) == len(nodes):
            access.unreliable.add(client)
        sending = [it for it in nodes if health[it].forwards and (client, it) not in lost]
        if not sending:
            access.unlinked.add(client)
        if answering := [it for it in sending if health[it].follows and (it, client) not in lost]:
            if all(health[it].lags for it in answering):
                access.lagging.add(client)
            continue
        unsent = {(Request.TYPE, (client, it)) for it in nodes if it not in sending}
        access.losses[client] = frozenset(unsent | {(Reply.TYPE, (it, client)) for it in sending})
        # A node that works is not to blame for a link that a fault of the client has cut.
        working = [it for it in nodes if health[it].forwards and health[it].follows]
        if any(degraded & {(client, it), (it, client)} for it in working):
            access.obstacles[client] = Obstacle("cut-off")
        else:
            states = ((it, "unreachable" if it in working else health[it].state) for it in nodes)
            access.obstacles[client] = Obstacle("entry", tuple(states))
    return access
