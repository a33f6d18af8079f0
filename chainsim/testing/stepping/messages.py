"""Lists the messages of a simulated cluster as rows, for tests to inspect.

A row's fields have the same names as the filters of ``Cluster.drop``, with which tests drop
messages.
"""

import sys
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from chainsim.simulation.faults.sending.courier import is_sent_by_fault
from chainsim.support.text.hints import raise_unknown_attribute
from chainsim.trace.records import MessageMoved, Record
from chainsim.trace.records.transient import MessageHandled
from consensus.messages import Message
from consensus.outcomes import Outcome, Reason

_OWN_REFERENCES: Final = 2
"""The result of ``getrefcount`` for a list that only the table holds; the call itself adds one."""
_CHANGING_METHODS: Final = (
    *("append", "extend", "insert", "pop", "remove", "clear", "sort", "reverse"),
    *("__setitem__", "__delitem__", "__iadd__", "__imul__"),
)
_PROGRESS: Final = {
    Outcome.UNKNOWN: 0,
    Outcome.IGNORED: 1,
    Outcome.REFUSED: 1,
    Outcome.DISCARDED: 1,
    Outcome.KEPT: 2,
    Outcome.ACCEPTED: 3,
}
"""Ranks the outcomes by how far the message got."""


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
    outcome: Outcome = Outcome.UNKNOWN
    """``accepted``, ``kept``, ``discarded``, ``ignored``, ``refused`` or ``unknown``."""
    reason: Reason = Reason.NOT_HANDLED
    kept_for: Reason | None = None
    """The reason for which the receiver first kept the message, if it did."""
    handled_us: int | None = None
    """When the receiver last handled or discarded the message; None until it has."""

    # An unknown attribute raises an error with a hint. This is hidden from type checkers, for which
    # a ``__getattr__`` would make every attribute name valid.
    if not TYPE_CHECKING:  # type: ignore[misc]
        __getattr__ = raise_unknown_attribute


def message_row(at_us: int, from_: str, to: str, message: Message, fate: str) -> MessageRow:
    """The row of a message that was sent at ``at_us``."""
    return MessageRow(at_us, from_, to, message.fault_type, *message.slot(), fate, message)


def after_handling(row: MessageRow, handled: MessageHandled) -> MessageRow:
    """The row of a message after its receiver has handled it, perhaps not for the first time."""
    reason = handled.reason
    # A link may deliver a message twice. The row then tells of the copy that got furthest.
    is_further = _PROGRESS[reason.outcome] > _PROGRESS[row.outcome]
    if not (is_further or handled.is_resumed or row.handled_us is None):
        return row
    if handled.is_resumed and row.outcome is Outcome.ACCEPTED:
        return row
    kept_for = row.kept_for or (reason if reason.outcome is Outcome.KEPT else None)
    return row._replace(
        outcome=reason.outcome, reason=reason, kept_for=kept_for, handled_us=handled.at_us
    )


class _WatchedRow(MessageRow):
    """The row of a message that the test has sent. It notes when the test reads the outcome."""

    on_read: Callable[[], None]

    def __getattribute__(self, name: str) -> Any:
        if name in ("outcome", "reason", "kept_for") and "on_read" in vars(self):  # a copy has none
            self.on_read()
        return super().__getattribute__(name)

    def __repr__(self) -> str:
        return repr(MessageRow._make(self))


class _Rows(list[MessageRow]):
    """A list that knows whether a test has changed it."""

    is_changed = False


def _with_change_flag(method: Callable[..., object]) -> Callable[..., object]:
    """Wraps a method of ``list`` so that calling it sets ``is_changed``."""

    def change(rows: _Rows, *arguments: object, **options: object) -> object:
        rows.is_changed = True
        return method(rows, *arguments, **options)

    return change


for _name in _CHANGING_METHODS:
    setattr(_Rows, _name, _with_change_flag(getattr(list, _name)))


class MessageTable:
    """The messages of a growing trace in the order of sending, each with its fate so far.

    A test's wait condition may call ``rows`` after every event, so a call must cost no more than
    the new rows. Yet each result must behave like a fresh list. The table therefore returns the
    same list again, unless the test has kept or changed it.
    """

    def __init__(self, records: list[Record], read_flights: set[int]) -> None:
        self._records: Final = records
        self.read_flights: Final = read_flights
        """The flights of the test's own messages whose outcome it has read."""
        self.handled: Final[list[MessageHandled]] = []
        """The outcomes so far, which are no part of the trace."""
        self._forget_rows()

    def _forget_rows(self) -> None:
        self._rows = _Rows()
        self._positions: dict[int, int] = {}
        """The index of the row for each flight, the id of one message's trip over a link."""
        self._records_read = self._handled_read = 0

    def rows(self) -> list[MessageRow]:
        """The rows so far."""
        if self._rows.is_changed:
            self._forget_rows()
        elif sys.getrefcount(self._rows) > _OWN_REFERENCES:
            # The test still holds the last result, which must not grow behind its back.
            self._rows = _Rows(self._rows)
        for record in self._records[self._records_read :]:
            if isinstance(record, MessageMoved):
                self._add(record)
        self._records_read = len(self._records)
        for handled in self.handled[self._handled_read :]:
            # An outsider's forgery has no flight, and no row.
            position = self._positions.get(handled.flight) if handled.flight else None
            if position is not None:
                # The copy keeps this update from counting as a reading by the test.
                row = after_handling(MessageRow._make(self._rows[position]), handled)
                is_own = is_sent_by_fault(handled.flight)
                self._rows[position] = self.watched(handled.flight, row) if is_own else row
        self._handled_read = len(self.handled)
        self._rows.is_changed = False
        return self._rows

    def watched(self, flight: int, row: MessageRow) -> MessageRow:
        """Return the ``row`` of one of the test's own messages, in a form that notes when the test
        reads its outcome."""
        copy = _WatchedRow._make(row)
        copy.on_read = partial(self.read_flights.add, flight)
        return copy

    def _add(self, move: MessageMoved) -> None:
        rows, positions = self._rows, self._positions
        if move.message is None:
            return
        # A message that never reached a link has no flight, and only the record of its loss.
        if move.what == "sent" or not move.flight:
            positions[move.flight] = len(rows)
            rows.append(message_row(move.at_us, move.node, move.peer, move.message, move.what))
        elif move.flight in positions:
            position = positions[move.flight]
            # Once a message is delivered, the loss of a duplicate doesn't change its fate. It only
            # counts as dropped if the receiver's queue then overflows.
            if rows[position].fate != "delivered" or move.cause == "overflow":
                rows[position] = rows[position]._replace(fate=move.what)
