"""The client behind ``chainsim.AsyncParty``: it stays connected, and serves several trio tasks.

A *call* is one task's submission of transactions. Each transaction is recorded in the party's
folder as an *intent*, under a *ticket* number, and may have a *reference* (an idempotency key).

Calls record and queue their transactions one call at a time, and then wait for the results
concurrently. A cancelled call is safe to retry with the same references. A transaction that was not
yet queued is sent only by the retry. For one that was queued, the retry waits for the original
result.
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
"""How often the calls' time limits are checked. Any new result restarts all of them."""
ROTATION: Final = (
    "an AsyncParty can't change its key while it is connected: send KEY_ROTATE, and wait for its "
    "result, with chainsim.Party or chainsim submit"
)


@asynccontextmanager
async def connected(folder: Folder) -> AsyncIterator[SharedClient]:
    """Locks the folder, and runs its client. Raises ``Unusable`` and ``OSError``."""
    with SharedClient.opened(folder, client_role(folder, ())) as client:
        try:
            async with trio.open_nursery() as nursery:
                client.start(nursery)
                yield client
                nursery.cancel_scope.cancel()
            return
        except BaseExceptionGroup as group:
            # The caller didn't open this nursery, and so expects no group around an error.
            error = group.exceptions[0] if len(group.exceptions) == 1 else group
        finally:
            client.stop()
    raise client.failure or error


class SharedClient(OperatorClient):
    """The client of ``AsyncParty``. A request stays pending even if its call times out."""

    def __init__(self, folder: Folder, role: Role, journal: Journal) -> None:
        super().__init__(folder, role, journal)
        self._queueing: Final = trio.StrictFIFOLock()
        self._asking: Final = trio.Lock()
        """Held during a query to the validators; the client supports only one query at a time."""
        self._timeouts_s: Final[dict[trio.CancelScope, float]] = {}
        """The time-out of each running call."""
        self._finished: Final[dict[int, trio.Event]] = {}
        """By ticket: set when a transaction that some call awaits has its result."""
        self._has_new_result = False

    def start(self, nursery: trio.Nursery) -> None:
        super().start(nursery)
        if any(
            operation_type_name(intent.operation) == "KEY_ROTATE"
            for intent in self.intents.open(self.chain)
        ):
            raise Unusable(ROTATION)
        nursery.start_soon(self._watch_calls)

    async def run(self) -> None:
        try:
            await super().run()
        except* OSError as group:
            self.failure = next(error for error in group.exceptions if isinstance(error, OSError))
            raise

    def stop(self) -> None:
        for scope in self._timeouts_s:
            scope.cancel()
        if self.failure is None:  # a second fsync could succeed although the data is lost
            super().stop()

    async def send(
        self, orders: Sequence[Order], cosigners: Sequence[Folder], timeout_us: int
    ) -> list[Result]:
        """Sends transactions, and waits for their results. Raises ``Unusable`` and ``OSError``."""
        for order in orders:
            if operation_type_name(order.operation) == "KEY_ROTATE":
                raise Unusable(ROTATION)
            check_new_validator(self.folder, order.operation, cosigners)
        signers = cosigning_keys(self.folder, cosigners)
        if self.folder.id in signers:
            raise Unusable(f"cosigners: {self.folder.id} signs as the sender; leave it out")
        assert isinstance(self.node, Client)
        self.node.add_cosigners(signers)
        call: list[Intent] = []
        with self._time_limit(timeout_us):
            async with self._queueing:
                template, pending = self._next_intent(), self.user.signed_us
                to_send, sent_before = self.intents.plan(orders, template, pending, concurrent=True)
                call = self.intents.last_call
                await self._queue(call, to_send, tuple(signers), timeout_us)
            await self._await_results(call)
        if not call:  # it timed out while it waited behind other calls
            return [outcomes.unsent_result(order) for order in orders]
        results = [self.result_of(intent) for intent in call]
        for intent, result in zip(call, results, strict=True):
            result.repeated |= intent.ticket in sent_before
        return results

    async def wait(self, timeout_us: int) -> list[Result]:
        """Waits for all pending requests; returns the results of the folder's last call."""
        call = self.intents.last_call
        with self._time_limit(timeout_us):
            async with self._queueing:
                await self._settle()
            await self._await_results(call)
        return [self.result_of(intent) for intent in call]

    async def _await_results(self, call: list[Intent]) -> None:
        for intent in call:
            # If an earlier transaction has used the reference, its result is the one to wait for.
            sent = self.intents.holder(intent.reference) or intent
            result = self.intents.result(sent)
            is_pending = result.is_open and result.number in self.user.signed_us
            if is_pending or sent.ticket in self.intents.unsigned:
                await self._finished.setdefault(sent.ticket, trio.Event()).wait()
            if outcomes.needs_lookup(intent, self.intents.result(intent)):
                async with self._asking:
                    await self._look_up(intent)
        self.intents.sync()  # the caller may act on these results at once

    async def _read_stock(self, series: str) -> Stock:
        async with self._asking:
            return await super()._read_stock(series)

    def _update(self, ticket: int, result: Result) -> None:
        super()._update(ticket, result)
        if not result.is_open:
            self._has_new_result = True
            if ticket in self._finished:
                self._finished.pop(ticket).set()

    def _next_intent(self) -> Intent:
        intent = super()._next_intent()
        if self._after_transfer and (self.intents.unsigned or self.user.signed_us):
            # A consecutive ticket gets the next request number. One from the clock would be too far
            # ahead of the pending requests: validators accept only a window of numbers.
            return replace(intent, ticket=max(self.intents.by_ticket) + 1)
        return intent

    async def _run(self, work: Callable[[], Awaitable[None]], timeout_us: int) -> None:
        """Runs a query over the open connections. Unlike that of ``send``, its time limit is not
        restarted by new results."""
        with trio.move_on_after(timeout_us / 1e6), self._time_limit(timeout_us):
            async with self._asking:
                await work()

    @contextmanager
    def _time_limit(self, timeout_us: int) -> Iterator[None]:
        """Cancels the block if the party gets no result for ``timeout_us``, if a recovery has
        replaced (*retired*) the chain, or if the client stops."""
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
