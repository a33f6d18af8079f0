"""The log of a client's machine, from which a restarted client process continues.

A request is stored before it is sent: its number is then never given to another operation, and
after a start it is sent again byte for byte. How a request ended is stored too, and the ends of
epochs, by which the committee in office is proven.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec

from consensus.effects import Compact, Persist
from consensus.messages import CertifiedState, Request

REWRITE_AFTER: Final = 1_024
"""Records of settled requests after which the log is written anew, without them."""


class Opened(msgspec.Struct, frozen=True, tag="opened"):
    """A request that is about to be sent for the first time."""

    request: Request
    ticket: int
    """The user's number of it (``events.Submit``)."""


class Settled(msgspec.Struct, frozen=True, tag="settled"):
    """The client waits for no more replies to request ``number``."""

    number: int


class Used(msgspec.Struct, frozen=True, tag="used"):
    """All numbers below ``number`` are used, and the user's tickets up to ``ticket`` are done."""

    number: int
    ticket: int


class Followed(msgspec.Struct, frozen=True, tag="followed"):
    """The end of an epoch, which names the next committee."""

    certified: CertifiedState


ClientRecord = Opened | Settled | Used | Followed


class ClientLog:
    """Words the writes of one client, and reads them back."""

    def __init__(self) -> None:
        self.number = 1
        """The next request number."""
        self.ticket = 0
        """The last one of the user's that was signed."""
        self.open: Final[dict[int, Opened]] = {}
        """By request number."""
        self.ends: Final[list[CertifiedState]] = []
        self._settled = 0
        """Records in the file that say nothing any more."""

    def read(self, records: Iterable[ClientRecord]) -> None:
        """Be where the process was that wrote ``records``."""
        for record in records:
            match record:
                case Opened():
                    self._take(record)
                case Settled(number=number):
                    self.open.pop(number, None)
                    self._settled += 1
                case Used(number=number, ticket=ticket):
                    self.number, self.ticket = number, ticket
                case Followed(certified=certified):
                    self.ends.append(certified)

    def _take(self, record: Opened) -> None:
        self.open[record.request.number] = record
        self.number = record.request.number + 1
        self.ticket = max(self.ticket, record.ticket)

    def opened(self, request: Request, ticket: int) -> Persist:
        """``request`` has the next number, and is stored before it is sent."""
        record = Opened(request, ticket)
        self._take(record)
        return Persist("log", record)

    def settled(self, number: int) -> Persist | Compact:
        """Nothing more is wanted of a request."""
        del self.open[number]
        self._settled += 1
        if self._settled < REWRITE_AFTER:
            return Persist("log", Settled(number))
        self._settled = 0
        ends = (Followed(certified) for certified in self.ends)
        return Compact((*ends, *self.open.values(), Used(self.number, self.ticket)))

    def used(self) -> Persist:
        """Numbers were used up without a request of one's own."""
        self._settled += 1
        return Persist("log", Used(self.number, self.ticket))

    def followed(self, certified: CertifiedState) -> Persist:
        """An epoch's end was proven."""
        self.ends.append(certified)
        return Persist("log", Followed(certified))
