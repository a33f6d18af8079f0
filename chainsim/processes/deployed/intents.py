"""A party's durable record of the transactions that it submitted, and of their results.

With this file, ``chainsim submit`` can be repeated after a crash without paying twice.

- A *call* is one submission, of one or more transactions.
- An *order* is one transaction of a call, and an *intent* its record, which a *ticket* identifies.
- A *request* is an intent that was signed and sent. It has a request number.
- A *reference* is an idempotency key that the operator chose, such as ``invoice-17``.

Intents are synced before the client connects, and a request's number before the request is sent. So
an intent without a number was never sent. Each result is recorded before the client forgets its
request, so a power cut can only make a request pending again.

The ledger answers a repeated reference with ``E_DUP``, whose detail has the first result. Under
version 1 of its rules it stores no references, and only this file detects a repetition.
"""

from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from chainsim.processes.deployed.folder import Unusable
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
"""The prefix of the result detail for a request that was lost in a recovery, in which a successor
chain replaces (*retires*) a chain that has lost its quorum."""


class Order(NamedTuple):
    """A transaction as the operator entered it, before it is signed."""

    operation: bytes
    """The encoded transaction, without the reference."""
    reference: str = ""
    written: bytes = b""
    """Digest of the fields as they were typed. It identifies a repeated order even if its encoding
    differs, because a time such as "+20s" has a new value at each call."""
    warnings: tuple[str, ...] = ()
    relative: tuple[str, ...] = ()
    """The fields that were written as times from now."""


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
    """The ledger's explanation of the code. In JSON, its amounts are in minor units, such as cents.
    In Python, they are worded as on the command line."""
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
    value: Any = None
    """Only in the test kit: what a contract's call returned, with the type that its method
    declares. If none fits, it is plain JSON data."""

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

    def __bool__(self) -> bool:
        return self.ok

    @property
    def is_queued(self) -> bool:
        """Whether a payment was accepted into the queue; it may still be unpaid."""
        return self.ok and self.type == "PAYMENT_QUEUE"


class Results(list[Result]):
    """The results of several transactions. A plain list would be true even if all were refused."""

    __slots__ = ()

    @property
    def ok(self) -> bool:
        """Whether there is a result, and each one is ``ok``."""
        return len(self) > 0 and all(self)

    def __bool__(self) -> bool:
        return self.ok


class Intent(msgspec.Struct, frozen=True):
    """A transaction that the party asked to send."""

    ticket: int
    """Identifies the intent, also in the client's log."""
    chain: str
    operation: bytes
    """The encoded transaction; empty for a request that is known only from a trace."""
    reference: str = ""
    written: bytes = b""
    """The digest of the fields as the operator typed them. Unlike ``operation``, it is the same
    each time that a transaction with a relative time such as "+20s" is submitted."""
    on_ledger: bool = False
    """Whether the request carries the reference, so that sending it again is harmless."""
    relative: tuple[str, ...] = ()
    """The transaction's fields that depend on the moment of the call: times from now, and what was
    added to date a vault's count."""


class _Call(msgspec.Struct, tag="call"):
    """A line of the file that records a call."""

    intents: list[Intent]


class _Update(msgspec.Struct, tag="update"):
    """A line of the file that records a request's number or result."""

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
        # Text after the last newline is an interrupted write, which the next append replaces.
        *lines, torn = data.split(b"\n")
        self._size = len(data) - len(torn)
        for number, line in enumerate(lines, 1):
            try:
                self._apply(_DECODER.decode(line))
            except ValueError, KeyError:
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
        """Records a call, and decides which of its ``orders`` (transactions) must be sent.

        Returns the intents to send, and the tickets of earlier intents that the call just repeats.
        ``first`` is a template: new intents get its chain, and consecutive tickets from its ticket.
        ``pending`` has the request numbers that the client still retransmits.

        Raises ``Unusable`` if an earlier request has no result and this call doesn't repeat it. A
        ``concurrent`` call may leave the ``pending`` ones running.
        """
        call, to_send = list[Intent](), list[Intent]()
        repeated, settled = set[int](), dict[int, Result]()  # settled: ticket -> result to record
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
            first_use = self.holder(order.reference)
            if first_use is None:
                to_send.append(intent)
            elif not _has_same_content(first_use, order):
                settled[ticket] = Result(code=E_DUP, detail=CONFLICT)
            elif first_use.on_ledger and self._is_in_doubt(first_use, first, pending):
                # Sending it again is safe, because the ledger executes a reference only once.
                operation = first_use.operation
                intent = msgspec.structs.replace(intent, operation=operation, on_ledger=True)
                to_send.append(intent)
                if (result := self.result(first_use)).is_open:
                    settled[first_use.ticket] = Result(
                        number=result.number, detail="it was sent again"
                    )
            else:
                intent = first_use
                repeated.add(first_use.ticket)
            call.append(intent)
        for intent in self.open(first.chain):
            if concurrent and self.result(intent).number in pending:
                continue
            if intent.ticket not in repeated and intent.ticket not in settled:
                raise Unusable(
                    f"request {self.result(intent).number} of an earlier call has no result yet, "
                    "so nothing new was sent. Wait for it: chainsim submit "
                    f"{shell.quote(str(self._path.parent))}; or give it up with --abandon"
                )
        self.begin(call)
        for ticket, result in settled.items():
            self.update(ticket, result)
        return to_send, repeated

    def _is_in_doubt(self, intent: Intent, first: Intent, pending: Collection[int]) -> bool:
        """Whether only the ledger can tell what became of a sent intent. That is so if it went to
        an earlier chain, or if it has no result and the client has stopped retransmitting it."""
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
        """Voids the results from blocks that a recovery lost, so that their references can be
        reused. ``last`` names the retired chain and its last recovered block."""
        for ticket, result in list(self.results.items()):
            if result.chain == last.chain.hex() and (result.height or 0) > last.height:
                detail = f"{LEFT_OUT}: it got {result.code} in block {result.height}, which is LOST"
                self.update(ticket, Result(number=result.number, detail=detail))

    def sync(self) -> None:
        if self._is_dirty:
            sync_path(self._path)
            self._is_dirty = False

    def result(self, intent: Intent) -> Result:
        return self.results.get(intent.ticket, Result())

    def holder(self, reference: str) -> Intent | None:
        """Returns the latest intent that may have used up ``reference``, if any. An intent doesn't
        count if it will never be sent, or if its result shows that the reference is still free."""
        for intent in reversed(self._by_reference.get(reference, {}).values()):
            if intent.ticket in self.unsigned:
                return intent
            result = self.result(intent)
            is_void = result.code in (E_SCHEMA, E_EXPIRED) or is_conflict(result)
            if result.number is not None and not (is_void or result.is_left_out):
                return intent
        return None

    def open(self, chain: str) -> list[Intent]:
        """Returns the intents that were sent to ``chain`` and have no result yet."""
        tickets = (ticket for ticket, result in self.results.items() if result.is_open)
        waiting = (self.by_ticket[ticket] for ticket in tickets)
        return [intent for intent in waiting if intent.chain == chain]

    def acknowledged(self, chain: str) -> int:
        """Returns the highest block of ``chain`` in which this party has a recorded result."""
        results = (result for result in self.results.values() if result.chain == chain)
        return max((result.height or 0 for result in results), default=0)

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


def _has_same_content(intent: Intent, order: Order) -> bool:
    """Whether both are the same transaction, either as encoded or as the operator typed it."""
    is_typed_alike = bool(intent.written) and intent.written == order.written
    return intent.operation == order.operation or is_typed_alike


def is_conflict(result: Result) -> bool:
    """Whether a transaction was refused because another one had already used its reference."""
    return (result.code, result.detail) == (E_DUP, CONFLICT)
