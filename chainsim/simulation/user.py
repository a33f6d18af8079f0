"""Simulates the person who gives transactions to a client node, and resubmits them after a crash.

A client's machine may be down when its user submits something, or crash before signing it. Then the
user submits it again when the machine is back, in the original order. Until it is signed, a
transaction is known by its *ticket*, a serial number that the user gives it.

A signed request is the client's responsibility (``nodes.client_log``). The client stores it with
its request number before sending, at no simulated cost. A client that has lost its disk takes its
next request number from its clock in microseconds, which exceeds all earlier numbers.
"""

from typing import Final

import msgspec

from chainsim.trace import records
from consensus.types import NodeId
from nodes.effects import RequestFinal, RequestSigned, SubmissionRefused

Order = tuple[bytes, tuple[str, ...], NodeId]
"""A transaction to submit: (encoded operation, co-signers, node to send it through). An empty node
means the client's usual route."""
Answer = RequestSigned | RequestFinal | SubmissionRefused
"""The outputs by which a client reports that a submission is signed, has a result, or is
refused."""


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
        code, via = decode_result_code(answer.result), answer.via or msgspec.UNSET
        return records.Final(
            now_us, node, answer.number, code, now_us - since_us, answer.result, via
        )


def decode_result_code(result: bytes) -> str:
    """Return the result code, such as "OK", from the encoded result in a validator's reply. Returns
    an empty string if the bytes contain none."""
    try:
        fields = msgspec.msgpack.decode(result)
    except ValueError:  # a Byzantine node that relays replies can send any bytes
        return ""
    if isinstance(fields, list) and fields and isinstance(fields[0], str):
        return fields[0]
    return ""
