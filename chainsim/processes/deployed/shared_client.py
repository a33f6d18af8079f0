"""The client behind ``chainsim.AsyncParty``: it stays connected, and several trio tasks share it.

Its base class, ``OperatorClient`` in ``submit``, connects for one submission and then stops. This
class reuses that code to record, sign and send transactions, and adds what concurrent tasks need.

A *call* is one task's submission of one or more transactions (*orders*). It has three steps:

1. It records each transaction in the party's folder as an *intent*, under a *ticket* number.
2. It queues the transactions for signing. A signed one is a *request*, with a request number.
3. It waits for their results.

Only one call at a time is in steps 1 and 2, but any number of calls can wait in step 3.

A transaction may have a *reference*, an idempotency key. A cancelled call is safe to retry with the
same references. If a transaction was already queued, the retry waits for its result; otherwise the
retry sends it.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from typing import Final

import trio
from msgspec.structs import replace

from chainsim.processes.deployed import outcomes
from chainsim.processes.deployed.cosigning.signers_needed import check_new_validator
from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.intents import Intent, Order, Result
from chainsim.processes.deployed.queries import Stock
from chainsim.processes.deployed.submit import OperatorClient, client_role, cosigning_keys
from chainsim.processes.driver import Role
from chainsim.processes.journal import Journal
from nodes.client import Client
from nodes.ledger.transactions import operation_type_name

WATCH_S: Final = 0.1
"""The interval at which ``_watch_calls`` looks for new results."""
NO_KEY_ROTATION: Final = (
    "an AsyncParty can't change its key while it is connected: send KEY_ROTATE, and wait for its "
    "result, with chainsim.Party or chainsim submit"
)


@asynccontextmanager
async def connected(folder: Folder) -> AsyncIterator[SharedClient]:
    """Locks a party's folder, and runs its client in the background until the block ends. Raises
    ``Unusable`` if the folder can't be used, and ``OSError`` if its disk fails."""
    with SharedClient.opened(folder, client_role(folder, ())) as client:
        try:
            async with trio.open_nursery() as nursery:
                client.start(nursery)
                yield client
                nursery.cancel_scope.cancel()
            return
        except BaseExceptionGroup as group:
            # A nursery wraps errors in a group. The caller can't see this nursery, and so expects a
            # single error to arrive unwrapped.
            error = group.exceptions[0] if len(group.exceptions) == 1 else group
        finally:
            client.stop()
    raise client.failure or error  # a failed disk is the cause of any other error


class SharedClient(OperatorClient):
    """A party's client that serves concurrent calls. If a call times out, the client goes on
    resending its requests, so they may still take effect."""

    def __init__(self, folder: Folder, role: Role, journal: Journal) -> None:
        super().__init__(folder, role, journal)
        self._queue_lock: Final = trio.StrictFIFOLock()
        """Held while a call records and queues its transactions; calls get it in their order."""
        self._query_lock: Final = trio.Lock()
        """Held during a query to the validators; the client supports only one query at a time."""
        self._timeouts_s: Final[dict[trio.CancelScope, float]] = {}
        """For the cancel scope of each running call: its time-out."""
        self._result_events: Final[dict[int, trio.Event]] = {}
        """For each ticket that a call waits for: an event that is set once it has a result."""
        self._has_new_result = False
        """Whether any transaction has got its result since ``_watch_calls`` last looked."""

    def start(self, nursery: trio.Nursery) -> None:
        """Starts the client's tasks. Raises ``Unusable`` if a change of key awaits its result."""
        super().start(nursery)
        if any(
            operation_type_name(intent.operation) == "KEY_ROTATE"
            for intent in self.intents.open(self.chain)
        ):
            raise Unusable(NO_KEY_ROTATION)
        nursery.start_soon(self._watch_calls)

    async def run(self) -> None:
        """Runs the client, and keeps a disk's error for ``stop`` and ``connected``."""
        try:
            await super().run()
        except* OSError as group:
            self.failure = next(error for error in group.exceptions if isinstance(error, OSError))
            raise

    def stop(self) -> None:
        """Ends all running calls, and saves the client's files."""
        for scope in self._timeouts_s:
            scope.cancel()
        # After a disk's error, don't save again: a second fsync can succeed although data is lost.
        if self.failure is None:
            super().stop()

    async def send(
        self, orders: Sequence[Order], cosigners: Sequence[Folder], timeout_us: int
    ) -> list[Result]:
        """Makes one call, and returns a result for each order. After a time-out, some results have
        no ``code``. Raises ``Unusable`` and ``OSError``."""
        self._check_orders(orders, cosigners)
        cosigner_ids = self._add_cosigners(cosigners)
        call: list[Intent] = []
        with self._time_limit(timeout_us):
            async with self._queue_lock:
                pending_numbers = self.user.signed_us.keys()
                to_send, repeated_tickets = self.intents.plan(
                    orders, self._next_intent(), pending_numbers, concurrent=True
                )
                call = self.intents.last_call
                await self._queue(call, to_send, cosigner_ids, timeout_us)
            await self._await_results(call)
        if not call:  # The time ran out before this call got the lock, so it recorded nothing.
            return [outcomes.unsent_result(order) for order in orders]
        results = [self.result_of(intent) for intent in call]
        for intent, result in zip(call, results, strict=True):
            if intent.ticket in repeated_tickets:
                result.repeated = True
        return results

    def _check_orders(self, orders: Sequence[Order], cosigners: Sequence[Folder]) -> None:
        """Raises ``Unusable`` if one of the orders can't be sent by this client."""
        for order in orders:
            if operation_type_name(order.operation) == "KEY_ROTATE":
                raise Unusable(NO_KEY_ROTATION)
            check_new_validator(self.folder, order.operation, cosigners)

    def _add_cosigners(self, cosigners: Sequence[Folder]) -> tuple[str, ...]:
        """Gives the client the keys of the other parties that must sign, and returns their ids."""
        keys = cosigning_keys(self.folder, cosigners)
        if self.folder.id in keys:
            raise Unusable(f"cosigners: {self.folder.id} signs as the sender; leave it out")
        assert isinstance(self.node, Client)
        self.node.add_cosigners(keys)
        return tuple(keys)

    async def wait(self, timeout_us: int) -> list[Result]:
        """Waits until all of the party's requests have results, and returns those of its last
        call, which an earlier process may have made."""
        call = self.intents.last_call
        with self._time_limit(timeout_us):
            async with self._queue_lock:
                await self._settle()
            await self._await_results(call)
        return [self.result_of(intent) for intent in call]

    async def _await_results(self, call: list[Intent]) -> None:
        """Waits until each transaction of a call has its result, and saves the results."""
        for intent in call:
            # If an earlier transaction has used the reference, its result is the one to wait for.
            sent = self.intents.holder(intent.reference) or intent
            if self._is_under_way(sent):
                await self._result_events.setdefault(sent.ticket, trio.Event()).wait()
            # If the reply only says that the reference was used before, ask what became of that.
            if outcomes.needs_lookup(intent, self.intents.result(intent)):
                async with self._query_lock:
                    await self._look_up(intent)
        self.intents.sync()  # The caller may act on these results, so they must survive a crash.

    def _is_under_way(self, intent: Intent) -> bool:
        """Whether a transaction is queued for signing, or is being sent and has no result yet."""
        if intent.ticket in self.intents.unsigned:
            return True
        result = self.intents.result(intent)
        return result.is_open and result.number in self.user.signed_us

    async def _read_stock(self, series: str) -> Stock:
        """Makes the base class's query about a vault's stock wait for any other task's query."""
        async with self._query_lock:
            return await super()._read_stock(series)

    def _update(self, ticket: int, result: Result) -> None:
        """Records a transaction's progress. If it has ended, wakes the calls that wait for it."""
        super()._update(ticket, result)
        if not result.is_open:
            self._has_new_result = True
            if ticket in self._result_events:
                self._result_events.pop(ticket).set()

    def _next_intent(self) -> Intent:
        """Returns an empty intent with the first ticket of the next call.

        The client takes a call's first request number from the clock, unless its ticket directly
        follows the previous one. While earlier transfers are under way, a number from the clock
        would be too far ahead of theirs, because validators accept only a window of numbers. So the
        tickets, and with them the numbers, then continue without a gap.
        """
        intent = super()._next_intent()
        has_open_requests = bool(self.intents.unsigned or self.user.signed_us)
        if self._after_transfer and has_open_requests:
            return replace(intent, ticket=max(self.intents.by_ticket) + 1)
        return intent

    async def _run(self, work: Callable[[], Awaitable[None]], timeout_us: int) -> None:
        """Runs a query. The base class connects and stops for each one; this client doesn't."""
        # The first limit is fixed, so that other tasks' results don't prolong the query. The second
        # ends the query early if the client stops or the chain is retired.
        with trio.move_on_after(timeout_us / 1e6), self._time_limit(timeout_us):
            async with self._query_lock:
                await work()

    @contextmanager
    def _time_limit(self, timeout_us: int) -> Iterator[None]:
        """Ends the ``with`` block early, without an error, if none of the party's transactions gets
        a result for ``timeout_us``, if the client stops, or if the chain is *retired*, which means
        that a recovery has replaced it."""
        with trio.move_on_after(timeout_us / 1e6) as scope:
            self._timeouts_s[scope] = timeout_us / 1e6
            try:
                yield
            finally:
                del self._timeouts_s[scope]

    async def _watch_calls(self) -> None:
        """Restarts the calls' time limits after any new result, since the network then makes
        progress. Cancels all calls if the chain is retired."""
        while True:
            await trio.sleep(WATCH_S)
            is_retired = self.is_retired
            for scope, timeout_s in self._timeouts_s.items():
                if is_retired:
                    scope.cancel()
                elif self._has_new_result:
                    scope.deadline = trio.current_time() + timeout_s
            self._has_new_result = False
