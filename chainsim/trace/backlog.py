"""Passes trace records to subscribers in batches.

Code that runs many times in a row stays in the processor's caches. So a subscriber is much faster
on a batch than on single records between the steps of the simulation. This suits subscribers that
read nothing but the trace, and whose results are only read after ``catch_up``.
"""

from typing import Any, Final

from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Reached, Record, Sent, Signed, TimerExpired

BATCH_SIZE: Final = 800
"""Once this many records are buffered, the next block or timer passes them to the subscribers."""


class Backlog(Recorder):
    """Buffers the records of another recorder, and gives them to its own subscribers in order."""

    def __init__(self) -> None:
        super().__init__()
        self._unread: Final[list[Any]] = []

    def follow(self, source: Recorder) -> None:
        """Buffer each record of ``source`` that has a subscriber here. Subscribe first."""
        # Without a subscriber to all records of a kind, request only the names that have one.
        for kind, to_all in self._subscribers.items():
            source.subscribe(kind, self._unread.append, () if to_all else self._named(kind) or ())
        for kind in (Executed, TimerExpired):
            source.subscribe(kind, self._catch_up_if_due)

    def _catch_up_if_due(self, _record: Record) -> None:
        if len(self._unread) >= BATCH_SIZE:
            self.catch_up()

    def catch_up(self) -> None:
        """Give all buffered records to the subscribers."""
        unread = self._unread.copy()
        self._unread.clear()
        for record in unread:
            kind = type(record)
            # For three types of record, subscribers can ask for certain events or messages only.
            if kind is Signed:
                named = self._signed.get(record.type)
            elif kind is Reached:
                named = self._reached.get(record.event)
            else:
                named = self.sent[record.message.TYPE] if kind is Sent else None
            for subscriber in named or self._subscribers.get(kind) or ():
                subscriber(record)
