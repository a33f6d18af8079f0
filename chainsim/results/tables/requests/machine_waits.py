"""Finds the times in which a request waited for a user's machine, and not for the network.

The statistics of finality leave these times out, so that a bank's own outage doesn't count against
the validators.

A request waits for a machine in three cases:

- Its own client is down.
- It is *held* back until an earlier planned transaction (*step*) has a result, and that step is
  itself waiting for a machine.
- It is held back for another party's client (the *absent* one), and that client is down.

The trace names only one awaited step and one absent client per request, so others are missed.

Only downtime is left out. Time in which a client is cut off from the network still counts.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from chainsim.results.history.request_log import RequestRow, Ticket
from chainsim.results.values.spans import Spans
from consensus.types import NodeId

_NONE: Final = Spans()


class MachineWaits:
    """For each request, the parts of its wait in which a client that it needed was down."""

    def __init__(
        self,
        rows: Iterable[RequestRow],
        downtime: Mapping[NodeId, Spans],
        absent: Mapping[int, NodeId],
        end_us: int,
    ) -> None:
        """``absent`` maps a step to the absent client that it waited for; the run ends at
        ``end_us``."""
        self._steps: Final = {row.step: row for row in rows if not row.is_superseded}
        self._downtime: Final = downtime
        self._absent: Final = absent
        self._end_us: Final = end_us
        self._known: Final[dict[Ticket, Spans]] = {}

    def of(self, request: RequestRow) -> Spans:
        """The intervals in which ``request`` waited for a machine that was down."""
        # Follow the chain of awaited steps backwards, then compute forwards. The chain can be too
        # long for recursion, and resent steps can form a cycle.
        path: dict[Ticket, RequestRow] = {}
        row: RequestRow | None = request
        waits = _NONE
        while row and (ticket := (row.client, row.ticket)) not in path:
            if ticket in self._known:
                waits = self._known[ticket]
                break
            path[ticket] = row
            row = None if row.waited_for is None else self._steps.get(row.waited_for)
        for ticket, row in reversed(path.items()):
            waits = self._known[ticket] = self._waits_of(row, waits) or _NONE
        return waits

    def _waits_of(self, row: RequestRow, earlier: Spans) -> Spans:
        """The intervals of ``row``, given those of the step that it waited for."""
        ended_us = row.final_us or row.refused_us or self._end_us
        client_down = self._downtime.get(row.client, _NONE).between(row.due_us, ended_us)
        if row.step is None or row.offered_us == row.due_us:
            return client_down
        held = row.due_us, row.offered_us or ended_us
        absent = self._downtime.get(self._absent.get(row.step, ""), _NONE)
        return client_down | earlier.between(*held) | absent.between(*held)
