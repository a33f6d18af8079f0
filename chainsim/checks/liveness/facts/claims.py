"""Helps explain why a user's protocol stalled: finds each validator's last known state, and the
votes on which validators disagreed.

The checks can't read such a protocol's messages. Instead, its nodes report *claims*, which are keys
with values: ``vote2/4/0 = "a"`` says that the node's second vote at height 4, round 0, was for "a".
The key's *family* is its name without height and round: ``vote2``. A *step* is a tuple (time, node,
event, effects) for one event that a node handled.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

from msgspec import json

from chainsim.checks.liveness.facts.messages import kind_of
from chainsim.checks.stall_facts import Conflict
from chainsim.trace.activity import Step
from consensus.declaring.external import Packet
from consensus.effects import Claim, Send
from consensus.types import NodeId

SLOT: Final = re.compile(r"(/|(?<![A-Za-z])[0-9]).*")
"""Matches the part of a claim's key that follows its family: ``/4/0`` in ``vote2/4/0``."""
MAX_FAMILIES: Final = 8
"""Maximum number of claims that are shown for one validator."""
LAST_CONFLICTS: Final = 2
"""How many of the latest conflicts are shown, besides the first."""
PHASE_FIELDS: Final = ("phase", "step", "stage")
"""The fields that say which vote of a round a message is, and not what it votes for."""

Vote = tuple[str, NodeId, object]
"""(key, voter, value)"""


def last_claims(steps: Iterable[Step]) -> tuple[tuple[str, str], ...]:
    """One validator's latest claim in each family, as (key, value), for its most recent
    families."""
    latest: dict[str, Claim] = {}
    for _, claim in _own_claims(steps):
        family = SLOT.sub("", claim.key)
        latest.pop(family, None)  # moves the family to the end of the dict
        latest[family] = claim
    claims = list(latest.values())[-MAX_FAMILIES:]
    return tuple(sorted((claim.key, _json_text(claim.value)) for claim in claims))


def vote_conflicts(steps: list[Step]) -> tuple[Conflict, ...]:
    """The first and the last few votes for which validators gave different values.

    A vote is a claim with the rule ``same`` (a node must never change its value). If there are no
    such claims, each text field of a message that the protocol lets Byzantine nodes alter counts as
    a vote.
    """
    claimed: list[Vote] = [
        (claim.key, node, claim.value) for node, claim in _own_claims(steps) if claim.rule == "same"
    ]
    voters: dict[str, dict[str, set[NodeId]]] = defaultdict(lambda: defaultdict(set))
    for key, node, value in claimed or _sent_votes(steps):
        voters[key][_json_text(value)].add(node)
    split = [
        Conflict(key, tuple((value, tuple(sorted(nodes))) for value, nodes in values.items()))
        for key, values in voters.items()
        if len(values) > 1
    ]
    return *split[:1], *split[1:][-LAST_CONFLICTS:]


def _own_claims(steps: Iterable[Step]) -> Iterator[tuple[NodeId, Claim]]:
    """Yield (node, claim) for the claims that a node makes about its own state."""
    for _, node, _, effects in steps:
        for claim in (effect for effect in effects if isinstance(effect, Claim)):
            if claim.scope == "node" and claim.rule not in ("backed", "covers"):
                yield node, claim


def _sent_votes(steps: Iterable[Step]) -> Iterator[Vote]:
    for _, node, _, effects in steps:
        for effect in effects:
            if isinstance(effect, Send) and isinstance(packet := effect.message, Packet):
                yield from _votes_in(packet, node)


def _votes_in(packet: Packet, sender: NodeId) -> Iterator[Vote]:
    """Yield a vote for each text field of a message, with a key like that of a claim."""
    values = packet.mutable_values()
    # Use only top-level phase fields: a nested one belongs to an enclosed certificate.
    phases = [values.get(name) for name in PHASE_FIELDS if packet.mutable.get(name) == (name,)]
    slot = "/".join(map(str, (kind_of(packet), *phases, packet.sequence, packet.view)))
    for name, value in values.items():
        if isinstance(value, str | None) and name.rpartition(".")[2] not in PHASE_FIELDS:
            yield f"{slot}/{name}", sender, value


def _json_text(value: object) -> str:
    return json.encode(value, order="deterministic").decode()
