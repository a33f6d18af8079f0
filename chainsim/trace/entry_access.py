"""Works out what the state of entry nodes and links means for the clients that depend on them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

import msgspec

from chainsim.trace.quorums import Link
from consensus.messages import Reply, Request
from consensus.types import NodeId

Loss = tuple[str, Link]
"""A message type, and a link that doesn't carry it."""


class Health(NamedTuple):
    """The condition of an entry node: whether it can forward requests and answer its clients."""

    state: str = ""
    """The node's trouble, such as ``down`` or ``slow``; empty if it has none."""
    forwards: bool = True
    """Whether the requests that it forwards can be ordered."""
    follows: bool = True
    """Whether it gets the blocks, from which it answers."""


class Access(msgspec.Struct):
    """The clients that their entry nodes fail or may fail, while a quorum works."""

    obstacles: dict[NodeId, frozenset[Loss]] = {}
    """For each client that can get no result, the messages that don't get through."""
    unlinked: frozenset[NodeId] = frozenset()
    """The clients whose requests are not even ordered."""
    unreliable: frozenset[NodeId] = frozenset()
    """The clients that have trouble with each of their nodes."""
    exposed: frozenset[NodeId] = frozenset()
    """The clients that have trouble with some node, and so may lose a time-out or more."""
    states: dict[NodeId, str] = {}
    """The state of each entry node that has a trouble of its own."""


def access_of(
    entry_nodes: Mapping[NodeId, tuple[NodeId, ...]],
    health: Mapping[NodeId, Health],
    lost: frozenset[Link],
    degraded: frozenset[Link],
) -> Access:
    """Judge each client's ``entry_nodes``. The links in ``lost`` carry no requests or replies, and
    those in ``degraded`` lose or delay some."""
    access = Access(states={node: it.state for node, it in health.items() if it.state})
    bad = lost | degraded
    unlinked, unreliable, exposed = [], [], []
    for client, nodes in entry_nodes.items():
        sending = [it for it in nodes if health[it].forwards and (client, it) not in lost]
        if not any(health[it].follows and (it, client) not in lost for it in sending):
            unsent = {(Request.TYPE, (client, it)) for it in nodes if it not in sending}
            access.obstacles[client] = frozenset(
                unsent | {(Reply.TYPE, (it, client)) for it in sending}
            )
        if not sending:
            unlinked.append(client)
        doubtful = [
            it for it in nodes if health[it].state or (client, it) in bad or (it, client) in bad
        ]
        if doubtful:
            exposed.append(client)
        if len(doubtful) == len(nodes):
            unreliable.append(client)
    access.unlinked, access.exposed = frozenset(unlinked), frozenset(exposed)
    access.unreliable = frozenset(unreliable)
    return access
