"""At most one validator wins the election of a term.

This is Election Safety in Ongaro and Ousterhout, "In Search of an Understandable Consensus
Algorithm" (2014), figure 3. The check fails long before a fork, for example when a validator
forgets its term or its vote in a restart. It applies if the protocol is crash-tolerant or opaque,
or reports the milestone ``leader-elected``.
"""

from chainsim.checks.base import Check, Text, format_exact_time
from chainsim.checks.context import CheckContext
from chainsim.trace.records import Reached, Record
from consensus.declaration import LEADER_ELECTED
from consensus.types import Sequence, View


class OneLeader(Check):
    """Checks that no two honest validators report that they were elected in the same term."""

    name = "one-leader-per-term"
    phrase = "two validators each won the same election"
    runs = "with-elections"
    subscribes = (Reached,)
    names = (LEADER_ELECTED,)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._first: dict[tuple[Sequence, View], Reached] = {}
        """The first election of each (height, term). The height is 0 unless the protocol counts its
        terms afresh for each block, as QBFT does with rounds."""

    def on_record(self, record: Record) -> None:
        assert isinstance(record, Reached)
        if record.node not in self.context.honest:
            return
        height = record.sequence if self.context.protocol.rounds else 0
        first = self._first.setdefault((height, record.view), record)
        if first.node != record.node:
            what = Text("was elected in term {}, which {} had won at ", record.view, first.node)
            self.fail_at(record, what + format_exact_time(self.context.clock, first.at_us))

    def empty(self) -> str:
        """The reason why there was nothing to check, or an empty string."""
        return "" if self._first else "no election was reported"

    def held(self) -> str:
        """The summary of a check that has passed."""
        return f"one leader in each of {len(self._first):,} terms"
