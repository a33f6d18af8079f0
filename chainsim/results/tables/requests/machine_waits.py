"""Finds the times in which a request waited for a user's machine, and not for the network.

A request waits for its own client whenever that is down. While it is held, it also waits for the
machines that the step before it waits for, and for the absent client because of which it was
deferred. The trace names only one such step and client, so a wait for any other is not found.

Finality leaves out the downtime of the client of a preceding step too, but not the time in which a
client is cut off.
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
        """The arguments are fields of ``Requests``."""
        self._steps: Final = {it.step: it for it in rows if not it.is_superseded}
        self._downtime: Final = downtime
        self._absent: Final = absent
        self._end_us: Final = end_us
        self._known: Final[dict[Ticket, Spans]] = {}

    def of(self, request: RequestRow) -> Spans:
        """The intervals of one request. A backlog can be too long for recursion, and steps that
        were sent again can name each other."""
        path: dict[Ticket, RequestRow] = {}
        row: RequestRow | None = request
        found = _NONE
        while row and (ticket := (row.client, row.ticket)) not in path:
            if ticket in self._known:
                found = self._known[ticket]
                break
            path[ticket] = row
            row = None if row.waited_for is None else self._steps.get(row.waited_for)
        for ticket, row in reversed(path.items()):
            found = self._known[ticket] = self._behind(row, found) or _NONE
        return found

    def _behind(self, row: RequestRow, earlier: Spans) -> Spans:
        """The intervals of ``row``, given those of the step that it waited for."""
        ended_us = row.final_us or row.refused_us or self._end_us
        own = self._downtime.get(row.client, _NONE).between(row.due_us, ended_us)
        if row.step is None or row.offered_us == row.due_us:
            return own
        held = row.due_us, row.offered_us or ended_us
        absent = self._downtime.get(self._absent.get(row.step, ""), _NONE)
        return own | earlier.between(*held) | absent.between(*held)
