"""Decides which copy of a validator exchanges a message with which peer.

A *twin* is a second copy of a Byzantine validator, on a host of its own. Peers know only the
validator's name, ``v0``, so a message to it may be for the host ``v0``, the host ``v0'``, or both.
A ``Split`` divides the peers between the two copies. Each copy is honest, so equivocation, double
votes and amnesia follow from the protocol itself (Bano et al., "Twins: BFT Systems Made Robust",
2020).
"""

from collections.abc import Mapping, Sequence
from typing import Final, Protocol

from consensus.effects import Broadcast, Send
from consensus.messages import Message, Reply
from consensus.types import TWIN, NodeId, View
from nodes.entry import AddressedRequest
from scenarios.support.rng import Stream

Copies = tuple[str, ...]
"""The host names of none, one or both of a validator's copies."""
ROUND_US: Final = 2_000_000
"""Time between random reassignments of the peers to the two copies."""


class Sender(Protocol):
    """The host that sends a message; see ``HostBase``."""

    @property
    def id(self) -> str: ...
    @property
    def kind(self) -> str: ...
    @property
    def signs_as(self) -> NodeId: ...


class Split:
    """The base class of splits, which connects both copies to all peers, as for a named twin."""

    def __init__(self, id_: NodeId) -> None:
        self.both: Final[Copies] = (id_, id_ + TWIN)

    def copies(self, _now_us: int, _message: Message, /) -> Mapping[NodeId, Copies] | None:
        """The copies with which each listed peer exchanges a message; None if the peers are not
        divided."""
        return None


class RandomSplit(Split):
    """Connects each peer to one copy, which is drawn again every ``ROUND_US``."""

    def __init__(self, id_: NodeId, peers: Sequence[NodeId], draws: Stream) -> None:
        super().__init__(id_)
        self._peers: Final = peers
        self._draws: Final = draws
        self._copies: dict[NodeId, Copies] = {}
        self._until_us = 0

    def copies(self, now_us: int, _message: Message) -> Mapping[NodeId, Copies]:
        if now_us >= self._until_us:
            self._until_us = now_us + ROUND_US
            self._copies = {peer: (self.both[self._draws.below(2)],) for peer in self._peers}
        return self._copies


class SplitByView(Split):
    """Follows a fault's ``groups``: two for each view, of which the first has the peers of the
    first copy. The last pair applies to all later views too. A message without a view counts for
    the highest view so far."""

    def __init__(
        self, id_: NodeId, peers: Sequence[NodeId], groups: Sequence[Sequence[NodeId]]
    ) -> None:
        super().__init__(id_)
        self._by_view: Final[list[dict[NodeId, Copies]]] = []
        for pair in zip(groups[::2], groups[1::2], strict=True):
            # With several pairs, a validator in neither group is disconnected in that view.
            copies: dict[NodeId, Copies] = dict.fromkeys(peers if len(groups) > 2 else (), ())
            for peer in (*pair[0], *pair[1]):
                sides = zip(self.both, pair, strict=True)
                copies[peer] = tuple(copy for copy, group in sides if peer in group)
            self._by_view.append(copies)
        self._last_view: Final = len(self._by_view) - 1
        self._highest_view: View = 0

    def copies(self, _now_us: int, message: Message) -> Mapping[NodeId, Copies]:
        if not self._last_view or "view" not in message.__struct_fields__:
            return self._by_view[self._highest_view]
        view = min(message.slot()[0], self._last_view)
        self._highest_view = max(view, self._highest_view)
        return self._by_view[view]


def addressees(
    splits: Mapping[NodeId, Split], now_us: int, sender: Sender, effect: Send | Broadcast
) -> tuple[NodeId, ...]:
    """The nodes to which ``sender`` sends a message. If it is one of two copies, the other copy's
    peers are left out. A node that the split doesn't list gets only what is for it alone."""
    id_, message = sender.signs_as, effect.message
    to = (effect.to,) if isinstance(effect, Send) else effect.to
    if id_ not in splits or sender.kind == "client" or _is_for_no_validator(message):
        return to
    copies = splits[id_].copies(now_us, message)
    if copies is None:
        return to
    unlisted = (sender.id,) if isinstance(effect, Send) else ()
    return tuple([name for name in to if name == id_ or sender.id in copies.get(name, unlisted)])


def receivers(
    splits: Mapping[NodeId, Split],
    now_us: int,
    sender: Sender,
    to: tuple[NodeId, ...],
    message: Message,
) -> tuple[str, ...]:
    """The hosts that get a message for the nodes ``to``. A client is in no group, so its request
    reaches both copies: either may be the leader."""
    peer = sender.id if sender.kind == "client" else sender.signs_as
    names: list[str] = []
    for name in to:
        if name not in splits or _is_for_no_validator(message):
            names += (name,)
        elif name == peer:
            names += (sender.id,)  # each copy's messages to itself stay with it
        elif (copies := splits[name].copies(now_us, message)) is not None:
            names += copies.get(peer, splits[name].both)
        else:
            # Where the copies have names, a request with its own entry node is for just that copy.
            names += (name,) if isinstance(message, AddressedRequest) else splits[name].both
    return tuple(names)


def _is_for_no_validator(message: Message) -> bool:
    """A reply is for a party, which may have a validator's name. The marker of a new connection,
    which has no sender, is for the network."""
    return type(message) is Reply or not message.sender
