"""A client's durable log, from which it continues after a restart.

A request is stored before it is sent, so its number is never reused and it can be resent byte for
byte. The log also records finished requests and the checkpoints that prove the current committee.
"""

from collections.abc import Iterable
from typing import Final

import msgspec

from consensus.effects import Compact, Persist
from consensus.messages import CertifiedState, Request
from consensus.parameters import DEFAULT_LIMITS

REWRITE_AFTER: Final = DEFAULT_LIMITS.client_rewrite_after


class Opened(msgspec.Struct, frozen=True, tag="opened"):
    """Log record of a signed request, written before it is first sent."""

    request: Request
    ticket: int
    """The caller's submission number (``events.Submit.ticket``)."""
    via: str | msgspec.UnsetType = msgspec.UNSET
    """The request's own entry node, if it has one."""


class Settled(msgspec.Struct, frozen=True, tag="settled"):
    """Log record: request ``number`` is finished and needs no more replies."""

    number: int


class Used(msgspec.Struct, frozen=True, tag="used"):
    """Log record: request numbers below ``number`` and tickets up to ``ticket`` are used."""

    number: int
    ticket: int


class Followed(msgspec.Struct, frozen=True, tag="followed"):
    """Log record of an epoch's final checkpoint, which names the next committee."""

    certified: CertifiedState


ClientRecord = Opened | Settled | Used | Followed


class ClientLog:
    """Produces a client's log writes, and restores its state from them."""

    def __init__(self, rewrite_after: int = REWRITE_AFTER) -> None:
        self._rewrite_after: Final = rewrite_after
        self.number = 1
        """The next unused request number."""
        self.ticket = 0
        """The highest submission ticket whose request was signed."""
        self.open: Final[dict[int, Opened]] = {}
        """The pending requests, by number."""
        self.ends: Final[list[CertifiedState]] = []
        """The final checkpoint of each past epoch, oldest first; each names the next committee."""
        self._settled = 0
        """The number of obsolete records since the last compaction."""

    def read(self, records: Iterable[ClientRecord]) -> None:
        """Restore the state from ``records`` after a restart."""
        for record in records:
            match record:
                case Opened():
                    self._note_opened(record)
                case Settled(number=number):
                    self.open.pop(number, None)
                    self._settled += 1
                case Used(number=number, ticket=ticket):
                    self.number, self.ticket = number, ticket
                case Followed(certified=certified):
                    self.ends.append(certified)

    def _note_opened(self, record: Opened) -> None:
        self.open[record.request.number] = record
        self.number = record.request.number + 1
        self.ticket = max(self.ticket, record.ticket)

    def opened(self, request: Request, ticket: int, via: str = "") -> Persist:
        """Return the write that records a new request before it is sent."""
        record = Opened(request, ticket, via or msgspec.UNSET)
        self._note_opened(record)
        return Persist("log", record)

    def settled(self, number: int) -> Persist | Compact:
        """Return the write that marks request ``number`` as finished, or compacts the log."""
        del self.open[number]
        self._settled += 1
        if self._settled < self._rewrite_after:
            return Persist("log", Settled(number))
        self._settled = 0
        ends = (Followed(certified) for certified in self.ends)
        return Compact((*ends, *self.open.values(), Used(self.number, self.ticket)))

    def used(self) -> Persist:
        """Return the write that records request numbers reserved without a request."""
        self._settled += 1
        return Persist("log", Used(self.number, self.ticket))

    def followed(self, certified: CertifiedState) -> Persist:
        """Return the write that records the final checkpoint of an epoch."""
        self.ends.append(certified)
        return Persist("log", Followed(certified))
