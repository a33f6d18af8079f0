"""Every pool, cache and index of an honest validator or client stays within its bound, and keeps
nothing for work that is done.

The check inspects nodes at sampled events and at the end. ``chainsim/checks/safety/containers.py``
has the bounds; the ledger's permanent records are exempt. Real processes are not inspected, nor are
the tables of your own protocol.

Buffers for early votes and proposals have a limit per sender, derived from `consensus.window`
unless the protocol declares one. Their peak size is checked, across restarts too.
"""

from collections import Counter
from typing import Final

from chainsim.checks.base import Check, Text
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.safety.containers import excesses
from chainsim.checks.safety.profiles import safety_profile_of
from chainsim.trace import records
from chainsim.trace.records import Reached, Record
from consensus.types import NodeId, Sequence

STABLE: Final = "checkpoint-stable"
DESCRIPTIONS: Final = {
    "future": Text("messages of one sender for later views and windows"),
    "early": Text("messages of one sender for the next epoch"),
    "slots": Text("slots"),
}
"""The wording for each buffer whose peak size a validator reports in ``NodeStatus.held``."""


class BoundedMemory(Check):
    """Checks that no container of an honest node exceeds its bound."""

    name = "bounded-memory"
    phrase = "a validator could be made to store too much"
    needs = "message buffers"
    is_live = True
    subscribes = (Reached, records.Final)
    names = (STABLE, "view-change-started", "state-transfer-started")

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._fullest = 0
        """The highest use of any buffer, in per cent of its capacity."""
        self._validators = 0
        """The number of honest validators that buffered any message."""
        self._event_counts: Final = Counter[tuple[NodeId, str]]()
        self._reported: Final[set[tuple[NodeId, str]]] = set()

    def on_record(self, record: Record) -> None:
        event, height = (record.event, record.sequence) if type(record) is Reached else ("", 0)
        count = self._event_counts[record.node, event] = self._event_counts[record.node, event] + 1
        if count.bit_count() == 1:  # inspect a node only at the 1st, 2nd, 4th, 8th, ... such event
            self._inspect(record.at_us, record.node, height, pruned=event == STABLE)

    def _inspect(self, at_us: int, id_: NodeId, height: Sequence, *, pruned: bool = False) -> None:
        """Report each oversized container of a node, once. ``pruned`` says that a checkpoint has
        just become stable, so that entries for older blocks must be gone too."""
        context = self.context
        if id_ in context.honest or id_ in context.clients:
            for excess in excesses(context.node_of(id_), context.parameters.limits, pruned=pruned):
                if (id_, excess) not in self._reported:
                    self._reported.add((id_, excess))
                    self.fail(at_us, id_, height, excess)

    def at_end(self, end: RunEnd) -> None:
        window, future = self.context.parameters.window, safety_profile_of(self.context).buffered
        # A sender has three messages for each slot: a proposal, a PREPARE and a COMMIT.
        limits = {"future": future, "early": 3 * window, "slots": window}
        for client in self.context.clients:
            self._inspect(end.at_us, client, 0)
        for node, status in sorted(end.nodes.items()):
            if node not in self.context.honest:
                continue
            self._inspect(end.at_us, node, status.executed)
            if any(status.held.values()):
                self._validators += 1
            for table, peak in sorted(status.held.items()):
                limit = limits[table]
                self._fullest = max(self._fullest, 100 * peak // limit)
                if peak > limit:
                    text = Text(
                        "kept {} {}; at most {} are allowed", peak, DESCRIPTIONS[table], limit
                    )
                    self.fail(end.at_us, node, status.executed, text)

    def empty(self) -> str:
        return "" if self._validators else "no message was buffered"

    def held(self) -> str:
        return f"{self._validators} validators used at most {self._fullest} % of their buffers"
