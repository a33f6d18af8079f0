"""A fast path that discards duplicates of messages that the replica already holds.

With the option ``gossip``, every validator relays every vote, so most messages are duplicates. The
simulator offers each message to ``count`` first. A duplicate costs no signature check and has no
effect; all other messages are left to their handlers, untouched. Every duplicate could take the
full path instead, with the same result: ``tests/unit/explore/test_short_ways.py`` compares the two.
"""

from typing import Any, Final

from consensus.common.ballot import MORE
from consensus.messages import Message
from consensus.qbft.core import Core
from consensus.qbft.messages import Commit, Prepare, Proposal


class Copies:
    """Fast path that discards copies of the proposal and votes of this height and the last."""

    def __init__(self, core: Core) -> None:
        self._core: Final = core

    def count(self, message: Message, now_us: int) -> int:
        """Discard ``message`` if the replica already holds it, without calling its handler.

        Return the number of signatures checked, which is 0 for a duplicate. Return ``MORE`` if the
        caller must pass the message to the replica's ``handle`` after all.
        """
        kind = type(message)
        if kind is not Prepare and kind is not Commit and kind is not Proposal:
            return MORE
        core = self._core
        copy: Any = message
        is_decided = copy.sequence <= core.executed
        height = core.agreement.passed.height if is_decided else core.agreement.current
        if height is None or copy.epoch != core.committee.epoch:
            return MORE
        if kind is Proposal:
            held: Message | None = height.proposal
        else:
            ballot = height.prepares if kind is Prepare else height.commits.get(copy.view)
            position = core.committee.positions.get(copy.sender, -1)
            held = None if ballot is None else ballot.votes.get(position)
        # Comparing by identity is enough, because simulated nodes share message objects.
        # While the replica can't work on the next height, the handler may buffer even a duplicate.
        if held is not message or not (is_decided or core.is_open):
            return MORE
        # A due state transfer, or a catch-up that is under way, can act after any message.
        if core.transfer.due or core.catch_up.back_off.active:
            return MORE
        core.elapsed.at(now_us)  # record the time, as the full path does: clocks can jump back
        return 0
