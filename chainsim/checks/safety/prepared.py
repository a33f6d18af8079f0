"""Honest validators prepare at most one digest per view and sequence number.

This check reads the prepared certificates, and so finds a flaw before it causes a fork.
"""

from typing import Final

from chainsim.checks.base import Check, Text, short
from chainsim.checks.context import CheckContext
from chainsim.trace.records import Reached, Record
from consensus.types import Digest, NodeId, Sequence, View

# The explanations that a finding can end with.
_TWICE: Final = Text(": it took a second proposal, or forgot the first (PBFT rules 3 and 23)")
_TOO_MANY: Final = Text(
    ": more validators are faulty than the network tolerates, so two quorums need not share an "
    "honest one"
)


class OnePrepared(Check):
    """Checks that honest validators prepare one digest per (view, sequence) (rules 1 and 4)."""

    name = "one-prepared-digest"
    phrase = "honest validators were led towards two contradictory decisions"
    needs = "votes"
    subscribes = (Reached,)
    names = ("prepared",)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._prepared: dict[tuple[View, Sequence], tuple[Digest, NodeId]] = {}
        """(view, sequence) -> the first digest prepared there, and by whom."""
        self._forgotten = 0
        """The number of entries that ``forget`` has dropped to save memory."""

    def on_record(self, record: Record) -> None:
        assert isinstance(record, Reached)
        if record.node not in self.context.honest:
            return
        key = (record.view, record.sequence)
        first, who = self._prepared.setdefault(key, (record.digest, record.node))
        if first != record.digest:
            committee = self.context.committee
            what = Text("prepared {} in view {}, ", short(record.digest), record.view)
            what += Text("where {} had prepared {}", who, short(first))
            if who == record.node:
                what += _TWICE
            elif len(set(committee.ids) - self.context.honest) > committee.f:
                what += _TOO_MANY
            self.fail_at(record, what)

    def forget(self, last: Sequence) -> None:
        """Drop the entries up to sequence number ``last``."""
        before = len(self._prepared)
        self._prepared = {key: first for key, first in self._prepared.items() if key[1] > last}
        self._forgotten += before - len(self._prepared)

    def empty(self) -> str:
        """The reason why the check had nothing to judge; "" if it had something."""
        return "" if self._forgotten or self._prepared else "nothing was prepared"

    def held(self) -> str:
        """The text for the summary if the check has passed."""
        prepared = self._forgotten + len(self._prepared)
        return self.say("one digest at each of {:,} prepared (view, sequence)", prepared)
