"""Messages as rows, whose fields have the names of the filters of ``Cluster.drop``."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NamedTuple

from chainsim.trace.records import MessageMoved, Record
from consensus.messages import Message


class MessageRow(NamedTuple):
    """One message to one receiver. A ``view`` or ``sequence`` that its type lacks is 0."""

    at_us: int
    from_: str
    to: str
    type: str
    view: int
    sequence: int
    fate: str
    """``delivered``, ``dropped``, or ``sent`` while it is under way or held."""
    message: Any
    """The protocol's message as it was sent, with the fields of its type."""


def message_row(at_us: int, from_: str, to: str, message: Message, fate: str) -> MessageRow:
    """The row of a message that was sent at ``at_us``."""
    return MessageRow(at_us, from_, to, message.fault_type, *message.slot(), fate, message)


def message_rows(records: Iterable[Record]) -> list[MessageRow]:
    """The messages of a trace in the order of sending, each with its fate so far."""
    rows: list[MessageRow] = []
    positions: dict[int, int] = {}
    for move in records:
        if not isinstance(move, MessageMoved) or move.message is None:
            continue
        # A message that never reached a link has no flight, and only the record of its loss.
        if move.what == "sent" or not move.flight:
            positions[move.flight] = len(rows)
            rows.append(message_row(move.at_us, move.node, move.peer, move.message, move.what))
        elif move.flight in positions:
            position = positions[move.flight]
            # A lost copy doesn't undo a delivery, but the receiver's full queue does.
            if rows[position].fate != "delivered" or move.cause == "overflow":
                rows[position] = rows[position]._replace(fate=move.what)
    return rows
