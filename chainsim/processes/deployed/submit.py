"""``chainsim submit``: runs a party's client to send transactions or to make one query.

A *call* is one submission of one or more transactions (*orders*). Before anything is sent, each is
recorded in the party's folder as an *intent*, under a *ticket* number, so that a later call can
resume after a crash. Once signed, it is a *request* with a request number. A transaction may have a
*reference*: an idempotency key that makes it safe to repeat the call. From version 2 of the
ledger's rules on, the reference is sent with the transaction (``Intent.on_ledger``), and the ledger
itself refuses a second use of it.

A chain is *retired* if it lost its quorum, and a recovery has replaced it with a successor.
"""

import signal
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import trio
from msgspec.structs import replace

from chainsim.checks.results import outcome_of
from chainsim.processes.deployed import candidates, keys, outcomes, queries, releases
from chainsim.processes.deployed.cosigning.signers_needed import check_new_validator
from chainsim.processes.deployed.driver import DeployedDriver
from chainsim.processes.deployed.folder import PARTY_KEY, Folder, Unusable, later_release_hint
from chainsim.processes.deployed.history import History
from chainsim.processes.deployed.intents import FORGOTTEN, Intent, Intents, Order, is_conflict
from chainsim.processes.deployed.intents import Result as Result  # noqa: PLC0414
from chainsim.processes.deployed.orders import operation_of as operation_of  # noqa: PLC0414
from chainsim.processes.deployed.queries import Answer, Inquiry, PaymentState, knows_question, until
from chainsim.processes.deployed.vault_counts import STATE_IT, with_count
from chainsim.processes.driver import Role
from chainsim.processes.files import Files, Flush
from chainsim.processes.gate import OtherNetwork
from chainsim.processes.journal import Journal
from chainsim.support import event_loop, stopping, wall_clock
from chainsim.trace import records
from consensus.crypto import Signer
from consensus.effects import Effect, Persist, TimerKey
from consensus.types import NodeId
from nodes.client import Client
from nodes.client_log import Settled
from nodes.durable import CLIENT_FORMATS
from nodes.effects import RequestSigned, SubmissionRefused
from nodes.ledger.rules import RuleSet
from nodes.ledger.transactions import TRANSFERS, Transaction, decode, operation_type_name
from nodes.ledger.values.records import Referenced
from scenarios.values.client_ids import client_id

ABANDONED: Final = "abandoned"
RETIRED: Final = "validators say that its chain was retired"
UNEXPLAINED: Final = "an earlier call has used its reference"
CONTACT_S: Final = 1.0
"""How long to wait for validators whose answer is useful, but not required. For example, before a
stored result is shown again, they might reveal that its chain was retired."""
WARNING_S: Final = 5.0
"""The pause after a warning, in which the operator can interrupt before anything is sent."""

Orders = bytes | Sequence[Order] | None
"""One encoded transaction, several orders, or None for those of the folder's last call."""
CallChooser = Callable[[list[Intent], bool], list[Intent]]
"""Picks the intents to wait for. Its arguments are those of the folder's last call, and whether
this client made that call."""


def submit(
    folder: Folder,
    operation: Orders,
    cosigners: Sequence[Folder],
    timeout_us: int,
    *,
    signals: bool = True,
    on_result: Callable[[OperatorClient, Intent], None] | None = None,
    without: Collection[NodeId] = (),
    choose_call: CallChooser | None = None,
    on_warning: Callable[[str], None] | None = None,
) -> OperatorClient:
    """Sends ``operation``, or if it is None, waits for the previous submission. Returns once all
    results are final, on a time-out, a disk error or Ctrl-C. Raises ``Unusable`` or ``OSError`` if
    nothing was sent.

    An upgrade of the ledger's rules is sent only if all nodes support it; ``without`` names the
    nodes to leave out of that check."""
    names = tuple(dict.fromkeys(other.id for other in cosigners))
    for order in [Order(operation)] if isinstance(operation, bytes) else operation or ():
        check_new_validator(folder, order.operation, cosigners)
    with OperatorClient.opened(folder, client_role(folder, cosigners)) as client:
        client.takes_signals, client.on_result, client.without = signals, on_result, without
        client.choose_call, client.on_warning = choose_call, on_warning
        try:
            event_loop.run(lambda: client.serve(operation, names, timeout_us))
        except OSError as error:
            client.failure = error
    return client


def cosigning_keys(folder: Folder, cosigners: Sequence[Folder]) -> dict[str, Signer]:
    """Returns the current key of each co-signing party, by its id. Raises ``Unusable``."""
    for other in cosigners:
        if other.spec.genesis.hash != folder.spec.genesis.hash:
            hint = later_release_hint(folder, other)
            raise Unusable(f"--cosigner: {other.path} belongs to another network{hint}")
    return {other.id: other.signers(PARTY_KEY)[-1] for other in cosigners}


def client_role(folder: Folder, cosigners: Sequence[Folder]) -> Role:
    """Builds a client with the keys in ``folder`` and ``cosigners``. Raises ``Unusable``."""
    cosigner_keys = cosigning_keys(folder, cosigners)
    if wall_clock.calendar_us() <= folder.began_us:
        raise Unusable(
            f"this machine's clock is earlier than the deployment ({folder.settings.began}): "
            "correct it"
        )
    signers = folder.signers(PARTY_KEY)
    signer = signers[-1]
    if next_signer := folder.next_signer():
        cosigner_keys.setdefault(folder.id, next_signer)
    if folder.id in cosigner_keys:  # KEY_ROTATE is cosigned with the new key
        if cosigner_keys[folder.id].public_key == signer.public_key:
            raise Unusable(f"--cosigner: {folder.id} signs as the sender; leave it out")
        signers = (*signers, cosigner_keys[folder.id])
    id_ = client_id(folder.id, folder.spec.directory)
    client = Client(id_, folder.id, folder.spec, signer, cosigner_keys)
    return Role(client, signers, folder.spec, folder.observers)


class OperatorClient(DeployedDriver):
    """The client of ``chainsim submit``; it sends nothing while an earlier submission is pending.

    Request numbers come from the clock. With a counter, a copy of the folder would reuse a number,
    and validators would answer with the result of the earlier transaction.
    """

    def __init__(self, folder: Folder, role: Role, journal: Journal) -> None:
        super().__init__(folder, role, journal)
        self.intents: Final = Intents(folder.path)
        self.chain: Final = folder.spec.genesis.hash.hex()
        self.call: list[Intent] = []
        """The transactions that this call of ``submit`` sends or waits for."""
        self.result = Result()
        """The result of the call's last transaction."""
        self.is_new = False
        """Whether this call submits new transactions, rather than waiting for earlier ones."""
        self._known: set[int] = set()
        """The tickets of this call's transactions that an earlier call has already sent."""
        self._after_transfer = False
        """Whether the last transaction that this client queued was a transfer."""
        self._inquiry: Inquiry | None = None
        self.payments: Final[dict[int | None, PaymentState | None]] = {}
        """By request number: the state of the queued payments that validators were asked about."""
        self._rules: Final[dict[NodeId, bytes]] = {}
        """The ledger rules version that each validator announced in its handshake."""
        self.gate.on_notes = self._rules.__setitem__
        self._extend_time: Callable[[], None] = lambda: None
        """Restarts the running call's time-out."""
        self.failure: OSError | None = None
        self.reached: list[str] = []
        """The validators that were connected when the client stopped."""
        self.on_result: Callable[[OperatorClient, Intent], None] | None = None
        """Called as soon as a transaction of this call is final and recorded."""
        self.on_warning: Callable[[str], None] | None = None
        """Called before adding a validator whose node is not known to have caught up."""
        self._unreported: set[int] = set()  # the tickets for which ``on_result`` is still due
        self.without: Collection[NodeId] = ()
        """The nodes that need not support the new rules for an upgrade to be sent."""
        self.choose_call: CallChooser | None = None
        self.takes_signals = True
        self.interrupted = False

    @staticmethod
    def _prepare(disk: Path, id_: NodeId) -> None:
        """Creates empty data files for the client, if they are missing or unreadable."""
        files = Files(disk, id_, CLIENT_FORMATS)
        if files.open().forgotten:
            files.format()

    def boot(self, at_us: int) -> None:
        """Boots the client; takes its last request from the trace if the intents file lacks it."""
        super().boot(at_us)
        last = History(self.folder, self.id).last_request()
        if isinstance(last, records.Submitted | records.Final | records.Refused):
            if last.number not in self.intents.tickets:
                self._adopt(last.number, b"")
            if self.intents.results[self.intents.tickets[last.number]].is_open:
                self._follow(last)
        if predecessor := self.folder.spec.genesis.predecessor:
            self.intents.void_lost(predecessor)  # the file may come from a backup

    @property
    def is_retired(self) -> bool:
        """Whether f+1 validators report that a successor network has replaced this chain."""
        errors = self.endpoint.admissions.values()
        reports = sum(isinstance(error, OtherNetwork) and error.is_successor for error in errors)
        return reports >= self.role.spec.clients.replies_needed(self.gate.committee)

    @property
    def obstacle(self) -> str:
        """The reason why the client couldn't use the network; empty if a validator admitted it."""
        answers = self.endpoint.admissions  # by validator: the handshake's error, or None
        if None in answers.values() and not self.is_retired:
            return ""
        others = {
            id_: error for id_, error in sorted(answers.items()) if isinstance(error, OtherNetwork)
        }
        if successors := [id_ for id_, error in others.items() if error.is_successor]:
            return (
                f"this folder's chain was retired, according to {', '.join(successors)}. "
                f"Run: chainsim deploy --apply successor.json --out {self.folder.quoted}"
            )
        if others:
            return (
                f"this folder and {', '.join(others)} belong to different networks: compare their "
                "genesis.json. After a recovery, every folder needs chainsim deploy --apply"
                f"{later_release_hint(self.folder)}"
            )
        if answers:
            return "; ".join(str(answers[id_]) for id_ in sorted(answers))
        return f"no validator answered at {', '.join(map(str, self.folder.addresses.values()))}"

    @property
    def results(self) -> list[Result]:
        """The outcome of each transaction of this submission, in order."""
        return [self.result_of(intent) for intent in self.call]

    def result_of(self, intent: Intent) -> Result:
        """Returns the current result of ``intent``, with the transaction's type and fields."""
        result = self.intents.result(intent)
        if result.chain == self.chain and self.is_retired:  # its block may be lost
            result = Result(number=result.number, detail=RETIRED)
        elif is_conflict(result) and result.number is None:
            first = self.intents.holder(intent.reference)
            result = replace(result, first=first and replace(self.result_of(first), repeated=True))
        elif intent.relative and result.code and outcomes.needs_lookup(intent, result):
            # A time such as "+20s" is encoded differently in each call. So the ledger may see a
            # conflict with the reference's first use, although the operator only repeated the call.
            result = Result(number=result.number, detail=UNEXPLAINED)
        result = replace(result, reference=intent.reference)
        result.repeated |= intent.ticket in self._known
        return outcomes.named(result, decode(intent.operation))

    async def serve(self, operation: Orders, cosigners: tuple[str, ...], timeout_us: int) -> None:
        """Submits transactions and waits for their results; each result restarts the time-out.
        Signs nothing until a validator is reached. Raises ``Unusable`` instead of sending an
        upgrade of the rules that could split the chain."""
        orders = [Order(operation)] if isinstance(operation, bytes) else operation

        async def work() -> None:
            # This writes the intents to disk before anything can be sent.
            fresh = self._plan(orders)
            await self._queue(self.call, fresh, cosigners, timeout_us)
            await self._settle()
            for intent in self.call:
                if outcomes.needs_lookup(intent, self.intents.result(intent)):
                    await self._look_up(intent)
            if len(self.call) == 1:
                await self._look_up_payment(self.call[0])

        await self._attempt(work, timeout_us)

    async def _queue(
        self, call: list[Intent], fresh: list[Intent], cosigners: tuple[str, ...], timeout_us: int
    ) -> None:
        """Queues for signing the ``fresh`` intents: those of ``call`` that have to be sent. Raises
        ``Unusable``."""
        if any(self.intents.result(intent).chain == self.chain for intent in call):
            with trio.move_on_after(CONTACT_S):
                await until(lambda: self.endpoint.connected)
        for intent in call:
            self._report_result(intent)
        if not fresh:
            return
        await until(lambda: self.endpoint.connected)
        operations = (intent.operation for intent in fresh)
        if obstacles := await releases.upgrade_obstacles(
            self, operations, self._rules, self.without, timeout_us
        ):
            heading = "nothing was sent, because RULES_UPGRADE could split the chain"
            raise Unusable(".\n".join([heading, *obstacles]))
        await self._warn_of_seats(fresh, timeout_us)
        fresh = await self._under_current_rules(call, await self._with_counts(call, fresh))
        queue_limit = self.role.spec.parameters.limits.client_queue
        for intent in fresh:
            # Consecutive transfers are sent without waiting for results, so they may be reordered
            # if a validator fails. Other transactions wait, as they may depend on earlier ones.
            is_transfer = operation_type_name(intent.operation) in TRANSFERS
            if not (is_transfer and self._after_transfer):
                await self._settle()
            await until(lambda: len(self.intents.unsigned) < queue_limit)
            # A KEY_ROTATE is co-signed by the party itself, with its new key.
            is_rotation = keys.is_rotation_to_next_key(self.folder, intent.operation)
            names = tuple(dict.fromkeys([*cosigners, self.folder.id] if is_rotation else cosigners))
            await self.submit(outcomes.to_sign(intent), names, ticket=intent.ticket)
            self.intents.unsigned.add(intent.ticket)
            self._after_transfer = is_transfer

    async def _warn_of_seats(self, fresh: list[Intent], timeout_us: int) -> None:
        """Warns and pauses if a transaction adds a validator that may not have caught up."""
        if self.on_warning is None:
            return
        operations = (intent.operation for intent in fresh)
        if warnings := await candidates.seat_warnings(self, operations, timeout_us):
            for warning in warnings:
                self.on_warning(warning)
            self._extend_time()
            await trio.sleep(min(WARNING_S, timeout_us / 2e6))
            self._extend_time()

    async def _look_up_payment(self, intent: Intent) -> None:
        """Asks the validators whether a queued payment has been paid; its receipt doesn't say."""
        result = self.result_of(intent)
        result = result if result.first is None else result.first
        if result.is_queued and result.number not in self.payments:
            subject = intent.reference if intent.on_ledger else ""
            with trio.move_on_after(2 * CONTACT_S):
                await self._inquire("receipt", subject or str(result.number))

    async def _under_current_rules(self, call: list[Intent], fresh: list[Intent]) -> list[Intent]:
        """Returns ``fresh``, marked ``on_ledger`` if the chain has been upgraded from rules version
        1 since its genesis. The references are then sent with the transactions.

        One validator's report of an upgrade may be false. But if a true report were ignored, the
        ledger would not see the references, and a repeated call could pay twice. So after any such
        report, this waits until f+1 validators confirm it or a quorum denies it.
        """
        if all(intent.on_ledger or not intent.reference for intent in fresh):
            return fresh
        with trio.move_on_after(CONTACT_S):  # the first validator may lag behind the upgrade
            await until(lambda: len(self._rules) >= self.gate.committee.quorum)
        while True:
            committee = self.gate.committee
            versions = [
                int.from_bytes(data) for id_, data in self._rules.items() if id_ in committee
            ]
            upgraded = sum(RuleSet(version).envelope_fields for version in versions)
            if upgraded >= committee.weak_quorum:
                break
            if not upgraded or len(versions) - upgraded >= committee.quorum:
                return fresh
            await trio.sleep(queries.POLL_S)
        return self._amend(call, [replace(intent, on_ledger=True) for intent in fresh])

    async def _with_counts(self, call: list[Intent], fresh: list[Intent]) -> list[Intent]:
        """Returns ``fresh``, with each statement of a vault's stock dated as counted now."""
        now_us, counted = self.clock_us(0), []
        for intent in fresh:
            operation, added = await with_count(intent.operation, now_us, self._read_stock)
            counted.append(replace(intent, operation=operation, relative=intent.relative + added))
        return fresh if counted == fresh else self._amend(call, counted)

    async def _read_stock(self, series: str) -> queries.Stock:
        """Asks the validators what a vault needs to date a count. Raises ``Unusable`` if too many
        of them run a release that can't tell."""
        gate = self.gate
        with trio.move_on_after(CONTACT_S):
            await until(lambda: gate.releases.keys() >= set(gate.committee.ids))
        stated = {id_: gate.releases[id_] for id_ in gate.committee.ids if id_ in gate.releases}
        old = [id_ for id_, release in stated.items() if not knows_question(release, "stock")]
        if gate.committee.n - len(old) >= self.role.spec.clients.replies_needed(gate.committee):
            stock = (await self._inquire("stock", series)).stock
            assert stock, "f+1 validators agreed, and an honest one always states the stock"
            return stock
        version = max(int.from_bytes(self._rules.get(id_, b"")) for id_ in stated)
        if not RuleSet(version).dated_attestations:
            return queries.Stock(version)  # These rules have no use for the answer.
        raise Unusable(
            f"nothing was sent, because the release of {', '.join(old)} doesn't tell how much "
            f"{series} has been redeemed. Upgrade their nodes, or {STATE_IT}"
        )

    async def ask_stock(self, series: str, timeout_us: int) -> queries.Stock:
        """Connects to read a series' ``Stock``. Raises ``Unusable``."""
        if stocks := await self._attempt(lambda: self._read_stock(series), timeout_us):
            return stocks[0]
        why = self.obstacle or "too few validators answered"
        raise Unusable(
            f"can't ask how much {series} has been redeemed: {why}. Retry, or {STATE_IT}"
        )

    def _amend(self, call: list[Intent], fresh: list[Intent]) -> list[Intent]:
        """Records ``call`` again, with these new forms of its unsent intents, and returns them."""
        changed = {intent.ticket: intent for intent in fresh}
        call[:] = [changed.get(intent.ticket, intent) for intent in call]
        self.intents.begin(call)
        return fresh

    async def _look_up(self, intent: Intent) -> None:
        """Asks the ledger which transaction first used the intent's reference, and updates the
        intent's result accordingly."""
        answer = await self._inquire("receipt", intent.reference)
        if (first := answer.receipt) is not None:
            # The validators that answered first may no longer have the transaction's block.
            with trio.move_on_after(CONTACT_S):
                await until(lambda: self.transaction_of(first))
            result, original = self.intents.result(intent), self.transaction_of(first)
            self._update(intent.ticket, outcomes.looked_up(intent, result, first, original))

    async def _inquire(self, kind: queries.Kind, subject: str) -> Answer:
        self._inquiry = Inquiry(self, kind, subject, self.intents.acknowledged(self.chain))
        answer = await self._inquiry.run()
        if answer.receipt is not None:
            self.payments[answer.receipt.number] = self._inquiry.payment(answer)
        return answer

    def transaction_of(self, first: Referenced) -> Transaction | None:
        """Returns the transaction of the receipt ``first``; None if no validator has sent it."""
        return self._inquiry.transaction(first) if self._inquiry else None

    async def ask(
        self, kind: queries.Kind, subject: str, timeout_us: int, *, settles: bool = False
    ) -> Answer | None:
        """Queries the validators; None if too few agree in time. The answer is never older than a
        result that this party has already received. ``settles`` first awaits pending results."""
        answers: list[Answer] = []

        async def work() -> None:
            if settles:
                await self._settle()
            answers.append(await self._inquire(kind, subject))

        await self._run(work, timeout_us)
        return answers[0] if answers else None

    def abandon(self) -> None:
        """Stops resending the pending requests. They may still take effect until a later request
        does, because validators accept only a window of recent request numbers (PBFT rule 30).

        This is also the way out for a request with an invalid signature, which gets no answer."""
        self.boot(self.now_us())
        self._plan(None)
        for intent in self.intents.open(self.chain):
            number = self.intents.result(intent).number or 0
            self._act([SubmissionRefused(0, number, ABANDONED), Persist("log", Settled(number))])
        self.stop()

    async def _attempt[T](self, read: Callable[[], Awaitable[T]], timeout_us: int) -> list[T]:
        """Runs the client for ``read``; returns its value in a list, or no value after a time-out.
        Raises its ``Unusable`` once the client has stopped cleanly."""
        values: list[T] = []
        refusals: list[Unusable] = []

        async def work() -> None:
            try:
                values.append(await read())
            except Unusable as refusal:
                refusals.append(refusal)

        await self._run(work, timeout_us)
        if refusals:
            raise refusals[0]
        return values

    async def _run(self, work: Callable[[], Awaitable[None]], timeout_us: int) -> None:
        """Runs the client for ``work``. A time-out, a signal or a retired chain ends it early."""
        with ExitStack() as stack:
            async with trio.open_nursery() as nursery:
                self.start(nursery)
                with trio.move_on_after(timeout_us / 1e6) as waiting:

                    def extend_time() -> None:
                        waiting.deadline = trio.current_time() + timeout_us / 1e6

                    self._extend_time = extend_time
                    nursery.start_soon(self._stop_if_retired, waiting)
                    if self.takes_signals:
                        numbers = signal.SIGINT, *stopping.termination_signals()
                        signals = stack.enter_context(trio.open_signal_receiver(*numbers))
                        nursery.start_soon(self._interrupt, signals, waiting)
                    await work()
                self.reached = sorted(self.endpoint.connected)
                nursery.cancel_scope.cancel()
            if self.call:
                self.result = self.result_of(self.call[-1])
            self.stop()

    async def _stop_if_retired(self, waiting: trio.CancelScope) -> None:
        while not self.is_retired:
            await trio.sleep(0.1)
        waiting.cancel()

    def _report_result(self, intent: Intent) -> None:
        if outcomes.needs_lookup(intent, self.intents.result(intent)):
            return
        if self.on_result and intent.ticket in self._unreported and self.result_of(intent).code:
            self._unreported.remove(intent.ticket)
            self.on_result(self, intent)

    async def _settle(self) -> None:
        """Waits until every queued transaction is signed and has its result."""
        await until(lambda: not self.intents.unsigned and not self.user.signed_us)

    async def _interrupt(self, signals: AsyncIterator[int], waiting: trio.CancelScope) -> None:
        await anext(signals)
        self.interrupted = True
        waiting.cancel()

    def _plan(self, orders: Sequence[Order] | None) -> list[Intent]:
        """Records the submission, and returns the transactions that have to be sent."""
        fresh: list[Intent] = []
        if orders is not None:
            self.is_new = True
            pending = self.user.signed_us.keys()
            fresh, self._known = self.intents.plan(orders, self._next_intent(), pending)
        self.call = self.intents.last_call
        if self.choose_call:
            self.call = self.choose_call(self.call, self.is_new)
        self._unreported = {intent.ticket for intent in self.call}
        if self.call:
            self.result = self.result_of(self.call[-1])
        return fresh

    def _next_intent(self) -> Intent:
        """Returns an empty intent with the next call's first ticket, as a template."""
        # A ticket that directly follows the previous one would get the next request number. Adding
        # 2 leaves a gap, which makes the client take the number from its clock.
        ticket = max(wall_clock.calendar_us(), max(self.intents.by_ticket, default=0) + 2)
        on_ledger = self.folder.spec.genesis.rules.envelope_fields
        return Intent(ticket, self.chain, b"", on_ledger=on_ledger)

    def _adopt(self, number: int, operation: bytes) -> None:
        """Adds a request that is missing from the party's file of submitted transactions."""
        intent = replace(self._next_intent(), operation=operation, on_ledger=False)
        self.intents.begin([intent])
        self.intents.update(intent.ticket, Result(number=number))

    async def take(self, sender: NodeId, payload: bytes) -> None:
        if not payload.startswith(queries.MARK):
            await super().take(sender, payload)
        elif self._inquiry is not None:
            self._inquiry.take(sender, payload)

    async def publish(self) -> None:
        """Makes the numbers of new requests durable, and then sends the requests."""
        if self._outgoing:
            self.intents.sync()
        await super().publish()

    async def _sync(self, flush: Flush) -> None:
        """Makes results durable before their requests are removed from the client's log."""
        self.intents.sync()
        await super()._sync(flush)

    def stop(self) -> None:
        self.intents.sync()
        super().stop()
        self.intents.unsigned.clear()
        self.intents.sync()

    def _emit(self, item: Effect | TimerKey) -> None:
        """Records the number of each newly signed request before it is traced. The trace gets
        ticket 0, because tickets in traces identify a simulation's planned transactions."""
        if isinstance(item, RequestSigned):
            request, intents = item.request, self.intents
            if request.number not in intents.tickets:
                if item.ticket in intents.by_ticket and item.ticket not in intents.results:
                    self._update(item.ticket, Result(number=request.number))
                else:
                    self._adopt(request.number, request.operation)
            item = RequestSigned(request, 0)
        super()._emit(item)

    def _record(self, record: records.Record) -> None:
        super()._record(record)
        self._follow(record)

    def _follow(self, record: records.Record) -> None:
        """Stores the result of a request if ``record`` says that it is final or was given up."""
        if not isinstance(record, records.Refused | records.Final):
            return
        ticket = self.intents.tickets.get(record.number)
        if ticket is None or self.intents.results[ticket].code is not None:
            return
        if isinstance(record, records.Refused):
            why = "it was abandoned" if record.reason == ABANDONED else FORGOTTEN
            self._update(ticket, Result(number=record.number, detail=why))
        elif outcome := outcome_of(record.result):
            result = outcomes.final_result(self.intents.by_ticket[ticket], record.number, outcome)
            self._update(ticket, replace(result, latency_us=record.latency_us))

    def _update(self, ticket: int, result: Result) -> None:
        if result.ok and keys.is_rotation_to_next_key(
            self.folder, self.intents.by_ticket[ticket].operation
        ):
            # Switch keys before recording the result, so that a crash in between repeats this step.
            keys.adopt_next_key(self.folder)
        self.intents.update(ticket, result)
        self._report_result(self.intents.by_ticket[ticket])
        self._extend_time()
        if self.call and self.call[-1].ticket == ticket:
            self.result = self.result_of(self.call[-1])
