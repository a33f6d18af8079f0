"""A party's durable record of the transactions that it submitted (intents), and their results.

Intents are synced before the client connects, and a request's number before the request is sent. So
an intent without a number was never sent. The file also maps each reference (an idempotency key) to
its first transaction, which the ledger doesn't do under version 1 of its rules.

Each result is recorded before its request is forgotten. So a power cut can only make a request
pending again.

The ledger answers a repeated reference with ``E_DUP``, and ``submit`` takes the first result from
that receipt's detail.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Any, Final

import msgspec

from chainsim.processes.deployed.folder import Unusable
from chainsim.processes.deployed.orders import Order
from chainsim.processes.files import replace_file, sync_path
from chainsim.support.text.hints import GivesHints
from nodes.ledger.genesis import Predecessor
from nodes.ledger.request_checks.references import CONFLICT
from nodes.ledger.values.codes import E_DUP, E_EXPIRED, E_SCHEMA
from scenarios.support import shell

INTENTS: Final = "submissions.jsonl"
FORGOTTEN: Final = "it is forgotten"
"""The result detail of a request whose reply the validators no longer keep."""
LEFT_OUT: Final = "recovery left it out"
"""The prefix of the result detail for a request that was lost when its chain was retired."""


class Result(msgspec.Struct, GivesHints, kw_only=True, omit_defaults=True):
    """The outcome of one submitted transaction.

    For a ``PAYMENT_QUEUE``, the code ``OK`` means queued, not paid. The result lacks the payment's
    id and status, even with ``--receipt --json``. Plain ``--receipt`` and ``Party.receipt`` give
    them."""

    number: int | None = None
    """The request number; None if nothing has been sent so far."""
    code: str | None = None
    """The receipt code; None if unknown, in which case the request may still have an effect."""
    detail: str = ""
    """The ledger's explanation of the code. Amounts in it are in minor units, such as cents."""
    height: int | None = None
    """The height of the block that has the transaction."""
    index: int | None = None
    """The transaction's position in that block."""
    latency_us: int | None = None
    """The time from sending the request to its result."""
    chain: str = ""
    """The id of the chain that ``height`` refers to."""
    repeated: bool = False
    """Whether this is the result of an earlier call with the same reference."""
    reference: str = ""
    """The transaction's reference (idempotency key); empty if it has none."""
    type: str = ""
    """The transaction's type, such as TRANSFER."""
    body: dict[str, Any] = {}
    """The transaction's fields, with the ledger's names and units: amounts are in minor units."""
    first: Result | None = None
    """The earlier transaction and its result, if that one already used the same reference."""

    @property
    def is_open(self) -> bool:
        """Whether the request was sent and still awaits a result."""
        return self.number is not None and self.code is None and not self.detail

    @property
    def is_left_out(self) -> bool:
        """Whether the request was sent to a retired chain and has no effect on its successor."""
        return self.code is None and self.detail.startswith(LEFT_OUT)

    @property
    def ok(self) -> bool:
        """Whether the transaction is final and took effect; see also ``is_queued``."""
        return self.code == "OK"

    @property
    def is_queued(self) -> bool:
        """Whether a payment was accepted into the queue; it may still be unpaid."""
        return self.ok and self.type == "PAYMENT_QUEUE"


class Intent(msgspec.Struct, frozen=True):
    """A transaction that the party asked to send."""

    ticket: int
    """Identifies the intent, also in the client's log."""
    chain: str
    operation: bytes
    """The encoded transaction; empty for a request that is known only from a trace."""
    reference: str = ""
    written: bytes = b""
    on_ledger: bool = False
    """Whether the request carries the reference, so that sending it again is harmless."""
    relative: tuple[str, ...] = ()
    """The transaction's fields that were written as times from now."""


class _Call(msgspec.Struct, tag="call"):
    intents: list[Intent]


class _Update(msgspec.Struct, tag="update"):
    ticket: int
    result: Result


_DECODER: Final[msgspec.json.Decoder[_Call | _Update]] = msgspec.json.Decoder(_Call | _Update)


class Intents:
    """A party's file of submitted transactions and their results. The caller must hold the folder's
    lock. Raises ``Unusable`` and ``OSError``."""

    def __init__(self, folder: Path) -> None:
        self._path: Final = folder / INTENTS
        self.by_ticket: Final[dict[int, Intent]] = {}
        self.results: Final[dict[int, Result]] = {}
        self.tickets: Final[dict[int, int]] = {}
        """The ticket of each request number that was sent."""
        self._by_reference: Final[dict[str, dict[int, Intent]]] = {}
        self.last_call: list[Intent] = []
        self.unsigned: Final[set[int]] = set()
        """The tickets that the running client has queued. They will be sent unless it stops."""
        self._is_dirty = False
        data = self._path.read_bytes() if self._path.exists() else b""
        *lines, torn = data.split(b"\n")
        self._size = len(data) - len(torn)
        for number, line in enumerate(lines, 1):
            try:
                self._apply(_DECODER.decode(line))
            except (ValueError, KeyError):
                remedy = "check the receipts of your last payments, then delete the line"
                raise Unusable(f"{self._path}, line {number} is damaged: {remedy}") from None

    def plan(
        self,
        orders: Sequence[Order],
        first: Intent,
        pending: Collection[int],
        *,
        concurrent: bool = False,
    ) -> tuple[list[Intent], set[int]]:
        """Records a submission; returns the intents to send, and the tickets of those already sent.

        New intents get the chain of ``first``, and consecutive tickets from ``first.ticket``.
        ``pending`` are the request numbers that the client still retransmits. Unless the
        submission is ``concurrent``, it is refused if it doesn't repeat them all.
        """
        call, fresh = list[Intent](), list[Intent]()
        known, settled = set[int](), dict[int, Result]()
        for ticket, order in enumerate(orders, first.ticket):
            intent = Intent(
                ticket,
                first.chain,
                order.operation,
                order.reference,
                order.written,
                first.on_ledger,
                order.relative,
            )
            held = self.holder(order.reference)
            if held is None:
                fresh.append(intent)
            elif held.operation != order.operation and not b"" != held.written == order.written:
                settled[ticket] = Result(code=E_DUP, detail=CONFLICT)
            elif held.on_ledger and self._is_in_doubt(held, first, pending):
                intent = msgspec.structs.replace(intent, operation=held.operation, on_ledger=True)
                fresh.append(intent)
                if (result := self.result(held)).is_open:
                    settled[held.ticket] = Result(number=result.number, detail="it was sent again")
            else:
                intent = held
                known.add(held.ticket)
            call.append(intent)
        for intent in self.open(first.chain):
            if concurrent and self.result(intent).number in pending:
                continue
            if intent.ticket not in known and intent.ticket not in settled:
                raise Unusable(
                    f"request {self.result(intent).number} of an earlier call has no result yet, "
                    "so nothing new was sent. Wait for it: chainsim submit "
                    f"{shell.quote(str(self._path.parent))}; or give it up with --abandon"
                )
        self.begin(call)
        for ticket, result in settled.items():
            self.update(ticket, result)
        return fresh, known

    def _is_in_doubt(self, intent: Intent, first: Intent, pending: Collection[int]) -> bool:
        """Whether only the ledger can tell a sent transaction's outcome, as after a recovery."""
        if intent.ticket in self.unsigned:
            return False
        result = self.result(intent)
        return intent.chain != first.chain or (result.code is None and result.number not in pending)

    def begin(self, intents: list[Intent]) -> None:
        """Durably records the transactions of one submission."""
        if not self._path.exists():
            replace_file(self._path, b"")
        self._append(_Call(intents))
        self.sync()

    def update(self, ticket: int, result: Result) -> None:
        """Records a request's number or result; ``sync`` makes it durable."""
        self._append(_Update(ticket, result))
        self.unsigned.discard(ticket)

    def void_lost(self, last: Predecessor) -> None:
        """Voids the results from blocks after ``last``, so that their references can be reused."""
        for ticket, it in list(self.results.items()):
            if it.chain == last.chain.hex() and (it.height or 0) > last.height:
                detail = f"{LEFT_OUT}: it got {it.code} in block {it.height}, which is LOST"
                self.update(ticket, Result(number=it.number, detail=detail))

    def sync(self) -> None:
        if self._is_dirty:
            sync_path(self._path)
            self._is_dirty = False

    def result(self, intent: Intent) -> Result:
        return self.results.get(intent.ticket) or Result()

    def holder(self, reference: str) -> Intent | None:
        """The latest sent transaction that has, or may have, used ``reference``, if any."""
        for intent in reversed(self._by_reference.get(reference, {}).values()):
            if intent.ticket in self.unsigned:
                return intent
            result = self.result(intent)
            is_void = result.code in (E_SCHEMA, E_EXPIRED) or is_conflict(result)
            if result.number is not None and not (is_void or result.is_left_out):
                return intent
        return None

    def open(self, chain: str) -> list[Intent]:
        """The intents that were sent to ``chain`` and have no result yet."""
        waiting = (self.by_ticket[ticket] for ticket, it in self.results.items() if it.is_open)
        return [intent for intent in waiting if intent.chain == chain]

    def acknowledged(self, chain: str) -> int:
        """The highest block of ``chain`` in which this party has a recorded result."""
        return max((it.height or 0 for it in self.results.values() if it.chain == chain), default=0)

    def _append(self, entry: _Call | _Update) -> None:
        line = msgspec.json.encode(entry) + b"\n"
        with self._path.open("r+b") as file:
            file.truncate(self._size)  # drops a line that a crash or a full disk cut short
            file.seek(self._size)
            file.write(line)
        self._size += len(line)
        self._is_dirty = True
        self._apply(entry)

    def _apply(self, entry: _Call | _Update) -> None:
        if isinstance(entry, _Update):
            self.results[self.by_ticket[entry.ticket].ticket] = entry.result
            if entry.result.number is not None:
                self.tickets.setdefault(entry.result.number, entry.ticket)
            return
        self.last_call = entry.intents
        for intent in entry.intents:
            self.by_ticket[intent.ticket] = intent
            if intent.reference:
                self._by_reference.setdefault(intent.reference, {})[intent.ticket] = intent


def is_conflict(result: Result) -> bool:
    """Whether a transaction was refused because another one had already used its reference."""
    return (result.code, result.detail) == (E_DUP, CONFLICT)
