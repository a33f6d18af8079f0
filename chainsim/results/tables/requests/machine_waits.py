"""Finds the times in which a request waited for a user's machine, and not for the network.

The statistics of finality leave these times out, so that a bank's own outage doesn't count against
the validators.

A request waits for its own client whenever that client is down. A request can also be *held*: not
yet handed to its client, because it needs the result of an earlier planned step, or an absent
client. It then waits for the machines that this step waits for, and for that client. The trace
names only one such step and client, so a wait for any other is not found.

Only downtime is left out. Time in which a client is cut off from the network still counts.
"""

from __future__ import annotations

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
        """Each argument is the field of ``Requests`` with the same name."""
        self._steps: Final = {row.step: row for row in rows if not row.is_superseded}
        self._downtime: Final = downtime
        self._absent: Final = absent
        self._end_us: Final = end_us
        self._known: Final[dict[Ticket, Spans]] = {}

    def of(self, request: RequestRow) -> Spans:
        """The intervals in which ``request`` waited for a machine that was down."""
        # Walk back through the steps that waited for each other, then compute forwards. This is a
        # loop because a backlog can be too long for recursion. It stops at a repeated step, because
        # steps that were sent again can name each other.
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
            waits = self._known[ticket] = self._behind(row, waits) or _NONE
        return waits

    def _behind(self, row: RequestRow, earlier: Spans) -> Spans:
        """The intervals of ``row``, given those of the step that it waited for."""
        ended_us = row.final_us or row.refused_us or self._end_us
        client_down = self._downtime.get(row.client, _NONE).between(row.due_us, ended_us)
        if row.step is None or row.offered_us == row.due_us:
            return client_down
        held = row.due_us, row.offered_us or ended_us
        absent = self._downtime.get(self._absent.get(row.step, ""), _NONE)
        return client_down | earlier.between(*held) | absent.between(*held)
