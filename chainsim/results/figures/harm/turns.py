"""Finds the waits that only the simulator's order of steps causes.

The dispatcher keeps the planned order, so a step waits behind that of an absent party until
``clients.patience`` has passed. A real bank would not notice the absence, and would pay at once.
Such a wait is therefore no hold-up, and neither is that of a payment which the step funds.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Mapping
from itertools import accumulate
from typing import Final, NamedTuple

from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.spans import Spans
from consensus.types import NodeId


class Hold(NamedTuple):
    """The time for which the dispatcher kept a step from its client."""

    client: NodeId
    planned_us: int
    offered_us: int


class Turns:
    """The periods in which a step only waited for its turn behind absent parties."""

    def __init__(
        self,
        holds: Iterable[Hold] = (),
        away: Mapping[NodeId, Spans] | None = None,
        halts: Spans | None = None,
        patience_us: int = 0,
        tolerance_us: int = 0,
    ) -> None:
        """``away`` has the absences of the clients, and ``halts`` those of the whole service."""
        away = away or {}
        periods = []
        for client, from_us, until_us in holds:
            real_causes = filter(None, (halts, away.get(client)))
            if any(spans.within(from_us, until_us) > tolerance_us for spans in real_causes):
                continue
            # The dispatcher waits once for each absent party, also just after its return. A
            # longer hold has a real cause, such as a day that the central bank has not opened.
            absent = sum(
                spans.within(from_us - patience_us, until_us) > 0 for spans in away.values()
            )
            if absent and until_us - from_us <= absent * patience_us + tolerance_us:
                periods.append((from_us, until_us + tolerance_us))
        periods.sort()
        self._starts_us: Final = [from_us for from_us, _ in periods]
        self._ends_us: Final = list(accumulate((until_us for _, until_us in periods), max))
        """For each period, the latest end of all that begin no later."""

    def explain(self, from_us: int, until_us: int) -> bool:
        """Whether a wait begins and ends within one of the periods."""
        begun = bisect_right(self._starts_us, from_us)
        return begun > 0 and until_us <= self._ends_us[begun - 1]


def turns_of(requests: Requests, patience_us: int, tolerance_us: int) -> Turns:
    """The turns of a full run."""
    holds = [
        Hold(row.client, row.due_us, row.offered_us)
        for row in requests.rows
        if row.offered_us is not None and row.offered_us > row.due_us
    ]
    # A censored client is absent without being down or cut off, and it is unknown since when.
    away = dict.fromkeys(requests.absent.values(), ~Spans())
    clients = {row.client for row in requests.planned}
    away.update((node, spans) for node, spans in requests.away.items() if spans and node in clients)
    halts = requests.service.spans(*OUTAGE_STATES)
    return Turns(holds, away, halts, patience_us, tolerance_us)
