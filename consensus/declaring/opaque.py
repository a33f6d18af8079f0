"""The base ``Declaration`` for Raft and for protocols that run in an external process.

A declaration tells the simulator and the checks about a protocol: its message types, its leader,
and its proof of a decision. These protocols are *opaque*: the checks can't read their messages, and
judge only their decisions. They have elected leaders, and no signed votes.
"""

from collections.abc import Callable, Mapping
from functools import cached_property

import msgspec

from consensus.declaration import LEADER_ELECTED, Contacts, Declaration
from consensus.messages import Certificate, Message, Vote
from consensus.types import Committee, NodeId, View


class Decision(Certificate, frozen=True, dict=True):
    """Takes the place of a certificate where the protocol's votes are hidden."""

    @property
    def votes(self) -> tuple[Vote, ...]:
        return ()


def _last_proposer(committee: Committee, _view: View, proposer: NodeId) -> NodeId:
    """Guess the current leader of a protocol with elections: the last block's proposer."""
    return proposer if proposer in committee else committee.ids[0]


def _all_members(committee: Committee, _view: View) -> tuple[NodeId, ...]:
    """Send a client's request to all validators, because the leader can't be computed."""
    return committee.ids


class OpaqueDeclaration(Declaration, frozen=True, kw_only=True, dict=True):
    """Declares a protocol without PBFT's phases. All its message types are listed in ``others``."""

    opaque: bool = True
    changes: tuple[type[Message], ...] = ()
    certificate: type[Certificate] = Decision
    leader: Callable[[Committee, View, NodeId], NodeId] = _last_proposer
    contacts: Contacts = _all_members
    milestones: Mapping[str, str] = msgspec.field(
        default_factory=lambda: {LEADER_ELECTED: "it became the leader of a term"}
    )
    replication: tuple[type[Message], ...] = ()
    """The message types that carry a batch and acknowledge it, if known. No block is decided
    without them, so ``needed`` returns their names."""

    @property
    def needed(self) -> tuple[str, ...]:
        return tuple(kind.TYPE for kind in self.replication)

    @property
    def messages(self) -> tuple[type[Message], ...]:
        return self.others

    @cached_property
    def agreement(self) -> tuple[str, ...]:
        return tuple(kind.TYPE for kind in self.others)
