"""The wrapper that runs two copies of a validator, each connected to a part of the others.

After Bano et al., "Twins: BFT Systems Made Robust" (2020): each copy is honest, so equivocation,
double votes and amnesia follow from the protocol itself.
"""

from collections.abc import Callable
from typing import Final

from consensus.effects import Broadcast, CancelTimer, Compute, Effect, Send, SetTimer, TimerKey
from consensus.events import Boot, Event, LinkChanged, Receive, TimerFired
from consensus.messages import Message
from consensus.types import NodeId, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Behaviour
from nodes.byzantine.wrapper import Byzantine, Disguise, is_leading
from nodes.node import Node
from nodes.touched import DISTORTED, Deeds, Touched

SECOND: Final = "twin"
"""Suffix of the second copy's timer keys."""
Copies = tuple[int, ...]
"""A subset of the two copies: 0 is the first, 1 the second."""
BOTH: Final[Copies] = (0, 1)
NEITHER: Final[Copies] = ()
ROUND_US: Final = 2_000_000
"""Time between random reassignments of the peers to the two copies."""


class Twins:
    """A ``Node`` that runs two honest copies of a validator under one name and key.

    Each peer talks to one copy at a time. A pair of ``options.groups`` fixes this split; without
    one, the split is drawn again every ``ROUND_US``. With several pairs, the n-th applies to the
    messages of view n. A message without a view counts for the latest view seen.

    The disk belongs to the first copy. The second has none and forgets everything at a crash, as a
    cloned machine would.
    """

    def __init__(self, first: Node, second: Node, attacker: Attacker) -> None:
        self.inner = first
        """The first copy."""
        self.touched = Touched()
        """Counts the attack's opportunities and effects, for the run's report."""
        self._second: Final = second
        self._attacker: Final = attacker
        self._until_us = -1
        """The time at which the peers are next split between the copies."""
        self._split: dict[NodeId, Copies] = {}
        """The copies that each peer is currently connected to."""
        self._by_view: Final = _reachable_copies(attacker)
        """The splits that ``options.groups`` configures, indexed by view; empty if it has none."""
        self._view: View = 0
        """The view whose configured split is in use: the highest seen, up to the last split."""
        self._second_runs = False
        self._armed: dict[TimerKey, None] = {}
        """The keys of the second copy's armed timers, with their suffix."""

    @property
    def id(self) -> NodeId:
        return self._attacker.id

    def timers(self) -> tuple[TimerKey, ...]:
        """The keys of the second twin's timers, some of which may have fired already."""
        return tuple(self._armed)

    def handle(self, event: Event) -> list[Effect]:
        """Pass the event to the right twin, and send its messages only to that twin's peers."""
        self._divide(event.now_us)
        self.touched.chances += 1
        if not self._second_runs:
            # The second copy boots from an empty disk at the first event.
            self._second_runs = True
            return [*self._run(1, Boot(event.now_us)), *self._route(event)]
        return self._route(event)

    def _route(self, event: Event) -> list[Effect]:
        if isinstance(event, Receive):
            # A client is in no group, so its request reaches both copies: either may be the
            # primary.
            targets = self._copies_for(event.message.sender, event.message, BOTH)
            return [effect for target in targets for effect in self._run(target, event)]
        if isinstance(event, LinkChanged):
            return [effect for copy in BOTH for effect in self._run(copy, event)]
        if isinstance(event, TimerFired) and event.key[-1] == SECOND:
            self._armed.pop(event.key, None)
            return self._run(1, TimerFired(event.now_us, event.key[:-1]))
        return self._run(0, event)

    def _divide(self, now_us: int) -> None:
        """Split the peers between the two copies again, if that is due."""
        if now_us < self._until_us:
            return
        attacker = self._attacker
        if self._by_view:
            self._until_us = 1 << 62  # never: configured groups are not drawn again
            self._split = self._by_view[0]
            return
        self._until_us = now_us + ROUND_US
        self._split = {id_: (attacker.draws.below(2),) for id_ in attacker.peers}

    def _copies_for(self, peer: NodeId, message: Message, default: Copies) -> Copies:
        """The twins that exchange ``message`` with ``peer``; ``default`` for a peer in no group."""
        if len(self._by_view) < 2:
            return self._split.get(peer, default)
        copies_of = self._split
        if "view" in message.__struct_fields__:
            view = min(message.slot()[0], len(self._by_view) - 1)
            copies_of = self._by_view[view]
            if view > self._view:
                self._view, self._split = view, copies_of
        return copies_of.get(peer, default)

    def _run(self, copy: int, event: Event) -> list[Effect]:
        """Let one copy handle ``event``, and drop its messages to the other copy's peers."""
        kept: list[Effect] = []
        node = self._second if copy else self.inner
        for effect in node.handle(event):
            match effect:
                case Broadcast(to, message):
                    kept.extend(
                        Send(id_, message)
                        for id_ in to
                        if copy in self._copies_for(id_, message, NEITHER)
                    )
                case Send(to, message):
                    if copy in self._copies_for(to, message, BOTH):
                        kept.append(effect)
                case _ if copy == 0:
                    kept.append(effect)
                case SetTimer(key, delay_us):
                    self._armed[*key, SECOND] = None
                    kept.append(SetTimer((*key, SECOND), delay_us))
                case CancelTimer(key):
                    self._armed.pop((*key, SECOND), None)
                    kept.append(CancelTimer((*key, SECOND)))
                case Compute():
                    kept.append(effect)
                case _:
                    pass  # the second copy has no disk, and no part in the trace
        if copy:
            sends = sum(isinstance(effect, Send) for effect in kept)
            if sends:
                at_us = self.touched.virtual_us(self.id, event.now_us)
                count_sends(self.touched, self.id, at_us, sends, self.inner)
        return kept


def disguise_as_twins(behaviour: Behaviour, second: Callable[[], Node]) -> Disguise:
    """Return the wrapper of a validator that has a twin, which ``second`` builds."""
    if behaviour.attacker.options.named:
        # The twin runs on another machine, and the network divides the peers between the copies.
        return lambda inner: Byzantine(inner, behaviour)
    return lambda inner: Twins(inner, second(), behaviour.attacker)


def count_sends(touched: Touched, id_: NodeId, at_us: int, sends: int, node: Node | None) -> None:
    """Report messages of a second copy as misbehaviour, since an honest validator wouldn't send
    them. ``node`` is the copy that tells whether the validator leads."""
    touched.add(DISTORTED, sends)
    deeds = touched.nodes.setdefault(id_, Deeds(id_))
    deeds.add("added", at_us, sends, is_attack=True, leads=node is not None and is_leading(node))


def _reachable_copies(attacker: Attacker) -> tuple[dict[NodeId, Copies], ...]:
    """For each configured network split, map every peer to the twin copies that it can reach.

    With several splits, a peer in neither group of a split is disconnected.
    """
    groups = attacker.options.groups
    pairs = list(zip(groups[::2], groups[1::2], strict=False))
    silent = attacker.peers if len(pairs) > 1 else ()
    return tuple(
        {
            **dict.fromkeys(silent, NEITHER),
            **{
                id_: tuple(copy for copy, group in enumerate(pair) if id_ in group)
                for group in pair
                for id_ in group
            },
        }
        for pair in pairs
    )
