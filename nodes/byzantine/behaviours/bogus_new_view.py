"""As a new primary, sends a NEW-VIEW that does not follow from its VIEW-CHANGEs."""

import msgspec

from consensus.messages import NULL_DIGEST, Message, NewView, ViewChange
from consensus.types import NodeId, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Rewriter
from nodes.byzantine.sampling import Sampling

MAX_REMEMBERED = 64
"""Maximum number of views whose forgery is remembered."""
_NULL_ONE, _OMIT_LAST, _OMIT_ALL, _ALONE = range(4)
"""The kinds of forgery, in the order of the class's docstring."""


class BogusNewView(Rewriter):
    """Sends all peers one invalid NEW-VIEW per view, and votes for its proposals.

    The forgery replaces a re-proposal by the null batch, omits the last or all re-proposals, or
    fills the quorum with copies of the attacker's own VIEW-CHANGE, stripped of certificates.
    """

    NEEDS = (NewView,)
    NAME = "bogus-new-view"
    DEED = "tried to take over as leader with an invalid message"
    SAMPLING = Sampling(weight=2, first_view=1)  # view 0 has no NEW-VIEW to forge
    STOPPED_BY = (15, 33)  # the numbered PBFT rules that defend against it
    AS_PRIMARY = True
    ATTACKS_WITH = (NewView,)
    NO_ATTACK = "it led, but falsified no NEW-VIEW"

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._kinds: dict[View, int] = {}
        self._forged: dict[View, NewView] = {}
        self._stripped: dict[View, ViewChange] = {}
        """The attacker's own VIEW-CHANGE without its prepared certificates, by view."""

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        is_own = isinstance(message, ViewChange | NewView) and message.sender == self.attacker.id
        if is_own and isinstance(message, ViewChange) and self._kind(message.view) == _ALONE:
            if message.view not in self._stripped:
                self._stripped[message.view] = self.attacker.sign(message, prepared=())
            return [self._stripped[message.view]]
        if is_own and isinstance(message, NewView):
            if message.view not in self._forged:
                self._forged[message.view] = self.attacker.sign(self._forge(message))
            forged = self._forged[message.view]
            commits = (self.attacker.votes_for(item)[-1] for item in forged.pre_prepares)
            return [forged, *commits]
        return [message]

    def _kind(self, view: View) -> int:
        """The kind of forgery for ``view``, chosen at random on first use."""
        if view not in self._kinds:
            for known in (self._kinds, self._forged, self._stripped):
                while len(known) >= MAX_REMEMBERED:
                    known.pop(next(iter(known)))
            self._kinds[view] = self.attacker.draws.below(4)
        return self._kinds[view]

    def _forge(self, honest: NewView) -> NewView:
        kind, reproposals = self._kind(honest.view), honest.pre_prepares
        own = self._stripped.get(honest.view)
        if kind == _ALONE and own is not None:
            alone = ((own.sender, own.digest_bytes),) * len(honest.view_changes)
            return msgspec.structs.replace(honest, view_changes=alone, pre_prepares=())
        if kind == _NULL_ONE and reproposals:
            place = self.attacker.draws.below(len(reproposals))
            null = msgspec.structs.replace(reproposals[place], digest=NULL_DIGEST)
            changed = (*reproposals[:place], self.attacker.sign(null), *reproposals[place + 1 :])
            return msgspec.structs.replace(honest, pre_prepares=changed)
        remaining = reproposals[:-1] if kind == _OMIT_LAST else ()
        return msgspec.structs.replace(honest, pre_prepares=remaining)
