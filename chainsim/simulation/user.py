"""The user of one client: keeps transactions until the client has signed them.

A client's machine may be down when its user submits something, or crash before signing it. Then the
user submits it again when the machine is back, in the original order. Once signed and stored, a
request is kept by the client (``nodes.client_log``).

A client stores its request numbers and pending requests before sending, at no simulated cost.

A client that lost its disk (amnesia, bit rot, lost fsyncs) takes its next request number from its
clock in microseconds, which exceeds all earlier numbers.
"""

from __future__ import annotations

from typing import Final

import msgspec

from chainsim.trace import records
from consensus.types import NodeId
from nodes.effects import RequestFinal, RequestSigned, SubmissionRefused

Order = tuple[bytes, tuple[str, ...], NodeId]
"""A transaction to submit: (operation, co-signers, its own entry node or "")."""
Answer = RequestSigned | RequestFinal | SubmissionRefused
"""The effects with which a client reports on a submission."""


class User:
    """The person behind a client node: tracks submitted transactions until each has a result."""

    __slots__ = ("_tickets", "signed_us", "wanted")

    def __init__(self) -> None:
        self._tickets = 0
        self.wanted: Final[dict[int, Order]] = {}
        """Transactions that the client hasn't signed yet, by ticket, the oldest first."""
        self.signed_us: Final[dict[int, int]] = {}
        """When the client signed each request that has no result yet, by request number."""

    @property
    def waits(self) -> bool:
        """Whether any transaction has no result yet."""
        return bool(self.wanted or self.signed_us)

    def wants(self, order: Order) -> int:
        """Add a transaction to submit; return the ticket number that identifies it."""
        self._tickets += 1
        self.wanted[self._tickets] = order
        return self._tickets

    def record(self, now_us: int, node: NodeId, answer: Answer) -> records.Record | None:
        """Apply an answer of client ``node`` and return its trace record, or None if the client
        repeated the answer after a restart."""
        if isinstance(answer, RequestSigned):
            # Clients that don't use tickets report ticket 0.
            if answer.ticket and self.wanted.pop(answer.ticket, None) is None:
                return None
            self.signed_us[answer.request.number] = now_us
            request, via = answer.request, answer.via or msgspec.UNSET
            return records.Submitted(now_us, node, request.number, request.digest, via)
        since_us = self.signed_us.pop(answer.number, None)
        if isinstance(answer, SubmissionRefused):
            self.wanted.pop(answer.ticket, None)
            return records.Refused(now_us, node, answer.ticket, answer.number, answer.reason)
        if since_us is None:
            return None
        code, via = code_of(answer.result), answer.via or msgspec.UNSET
        return records.Final(
            now_us, node, answer.number, code, now_us - since_us, answer.result, via
        )


def code_of(result: bytes) -> str:
    """The receipt code at the start of a ``Reply.result``; empty if there is none."""
    try:
        fields = msgspec.msgpack.decode(result)
    except ValueError:  # a Byzantine entry node can send any bytes, and even invalid text
        return ""
    if isinstance(fields, list) and fields and isinstance(fields[0], str):
        return fields[0]
    return ""
