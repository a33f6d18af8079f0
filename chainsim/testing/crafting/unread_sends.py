"""Finds the messages of ``Cluster.send`` that their receivers didn't accept, unnoticed by the test.

A test often expects a refusal, so ``send`` raises nothing. But a test that never reads the row goes
on as if the message had counted. With a wrong view, for example, it would pass and prove nothing.
Such a message is treated like a fault without effect.
"""

from collections.abc import Iterator
from typing import Final

from chainsim.support.user_warnings import Caller, caller
from chainsim.testing.false_passes.oversights import Oversight
from chainsim.testing.stepping.messages import MessageRow, MessageTable, after_handling, message_row
from consensus.outcomes import Outcome

_MAY_HAVE_COUNTED: Final = frozenset((Outcome.ACCEPTED, Outcome.UNKNOWN))
"""The outcome is unknown if the user's own code has handled the message."""


class UnreadSends:
    """The messages of one cluster that must be accepted, unless the test reads their outcome. Each
    is known by its *flight*, the id of its way to one receiver, which a replay of the run keeps."""

    def __init__(self) -> None:
        self._sent: Final[dict[int, tuple[Caller, MessageRow]]] = {}

    def note_sent(self, flight: int, row: MessageRow) -> None:
        # ``complaints`` goes through all that the receiver has done, so it needs a blank outcome.
        blank = message_row(row.at_us, row.from_, row.to, row.message, row.fate)
        self._sent[flight] = caller(), blank

    def complaints(self, table: MessageTable) -> Iterator[Oversight]:
        """Yield an entry for each message. Its text is empty if the message was accepted, even
        after it had been kept, or if the test has read its outcome."""
        rows = {flight: row for flight, (_, row) in self._sent.items()}
        for handled in table.handled:
            if handled.flight in rows:
                rows[handled.flight] = after_handling(rows[handled.flight], handled)
        for flight, (place, _) in self._sent.items():
            row = rows[flight]
            is_in_order = row.outcome in _MAY_HAVE_COUNTED or flight in table.read_flights
            yield Oversight(place, "" if is_in_order else _complaint(row))


def _complaint(row: MessageRow) -> str:
    return (
        f"{row.to} has not accepted the {row.message.TYPE} from {row.from_} ({row.outcome}: "
        f"{row.reason}), and the test has not read that outcome. If that is intended, assert the "
        "row's reason, or pass optional=True"
    )
