"""A fast path for votes that only need to be counted, which are most of them.

It takes a PREPARE or COMMIT if its slot is open and the vote can't complete a quorum. All others
are left to ``NormalCase``, untouched. Every vote could take the full path instead, with the same
result: ``tests/unit/explore/test_short_ways.py`` compares the two.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from consensus.common.ballot import MORE, Ballot
from consensus.messages import Commit, Message, Prepare
from consensus.pbft.slot import PRE_PREPARED, PREPARED

if TYPE_CHECKING:
    from consensus.pbft.core import Core


class Tally:
    """Fast path that counts votes which cannot complete a quorum."""

    def __init__(self, core: Core) -> None:
        self._core: Final = core

    def count(self, message: Message, now_us: int) -> int:
        """Record a vote that cannot complete a quorum, bypassing the full message handler.

        Return the number of signatures checked, or ``MORE`` if ``handle`` must take the message.
        """
        core = self._core
        vote: Any = message
        kind = type(message)
        if kind is Commit:
            slot = core.slots.get(vote.sequence)
            if slot is None or vote.view != core.slot_view:
                return MORE
            ballot: Ballot[Any] = slot.commits
            # ``needed`` is the count at which the slot advances. It is 0 in the phases in which no
            # number of these votes can advance it.
            needed = core.committee.quorum if slot.phase is PREPARED else 0
        elif kind is Prepare:
            slot = core.slots.get(vote.sequence)
            if slot is None or vote.view != core.view or not core.active:
                return MORE
            committee = core.committee
            proposal = slot.pre_prepare
            # The view's proposal names its primary, which spares a call for each vote.
            if proposal is not None and proposal.view == vote.view:
                primary = proposal.sender
            else:
                primary = committee.primary(vote.view)
            if vote.sender == primary:
                return MORE
            ballot = slot.prepares
            needed = committee.quorum - 1 if slot.phase is PRE_PREPARED else 0
        else:
            return MORE
        return ballot.take_quietly(vote, core, needed, now_us)
