"""A simulated cluster for async tests, whose trio tasks await the requests of its parties.

A *party* is an institution that sends transactions, and a *verb* is one of its actions, as in
``await net.party("bank-a").pay(...)``. ``TaskDriver`` advances the simulation while the tasks wait.
"""

import math
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Any, Final

import trio

from chainsim.processes.deployed.intents import Result, Results
from chainsim.processes.deployed.reading import Balance, Lookup
from chainsim.results.figures.run_result import RunResult
from chainsim.testing.arguments.durations import Duration, duration_us
from chainsim.testing.control import Cluster
from chainsim.testing.default_scenario import make_scenario
from chainsim.testing.false_passes.unfinished import claims_progress
from chainsim.testing.parties.party import Business
from chainsim.testing.parties.pending import Pending
from chainsim.testing.parties.session import PartySession, Transactions
from chainsim.testing.parties.statements import StatementPage
from chainsim.testing.trio_tests.task_driver import TaskDriver
from scenarios.schema import Scenario

SETTLING_US: Final = 60_000_000
"""The virtual time that open requests get to finish at the end of a test."""


class Network(Cluster):
    """The ``net`` of ``async with network() as net``: a ``Cluster`` with async parties."""

    _MEMOISES = True  # for speed, validators share the execution of each block

    def __init__(self, scenario: Scenario, *, messages: bool = False) -> None:
        super().__init__(scenario, messages=messages)
        self._boot()
        self.driver: Final = TaskDriver(self._controls)
        self._only_safety_us: int | None = None
        """The time of the test's last ``check``, if that claimed safety and no progress."""
        self._expects_deception = False
        """Whether a ``check`` of the test has confirmed that a client was deceived."""

    def party(self, id_: str, *, timeout: Duration | None = None) -> AsyncSimulatedParty:  # type: ignore[override]
        """A party with the interface of ``chainsim.AsyncParty``, and the verbs. A call that stalls
        raises ``NotReached``; with a ``timeout``, it returns a result whose ``code`` is None."""
        timeout_us = None if timeout is None else duration_us(timeout)
        return AsyncSimulatedParty(self._session(id_), self.driver, timeout_us)

    def check(self, *names: str, deceived: bool = False) -> RunResult:
        """As ``Cluster.check``. If the test ends with ``check("safety")``, leaving the block judges
        only safety too. After ``deceived=True``, it expects a false result too."""
        result = super().check(*names, deceived=deceived)
        self._expects_deception |= deceived
        is_only_safety = "safety" in names and not claims_progress(
            names, self._recording.base.expect
        )
        self._only_safety_us = self.now_us if is_only_safety else None
        return result

    def finish(self) -> None:
        """Ends the test: runs the scenario's remaining workload and faults, because its
        expectations depend on them, and then runs all checks. A test that has just claimed only
        safety may end under a fault that is meant to stop the network, so it gets only those."""
        base, world = self._recording.base, self._simulation.world
        names = ("safety",) if self._only_safety_us == self.now_us else ()

        def is_played() -> bool:
            # Nothing that the scenario itself planned, whether request or fault, is still to come.
            return not (world.submissions_ahead or (base.faults and world.faults.is_pending()))

        if (base.workload or base.faults) and not is_played():
            self._run(max(self.now_us, base.duration), stop=is_played)
        # The world is settled once no request is open.
        if not self._is_settled():
            self._run(self.now_us + SETTLING_US, stop=self._is_settled)
        if self._is_settled():
            self._wait_for_disks(self.now_us + SETTLING_US)
        self._simulation.measurement.is_played = True
        self.check(*names, deceived=self._expects_deception)


def make_network(n: int = 4, *, messages: bool = False, **options: Any) -> Network:
    """A network for the arguments of ``chainsim.testing.cluster``."""
    return Network(make_scenario(n, **options), messages=messages)


class AsyncSimulatedParty(Business[Awaitable[Result]]):
    """A party whose calls, such as ``pay``, are awaited. It is the async form of
    ``SimulatedParty``. Cancelling a call doesn't withdraw the transactions that it has sent."""

    def __init__(self, session: PartySession, driver: TaskDriver, timeout_us: int | None) -> None:
        super().__init__(session, timeout_us)
        self._driver: Final = driver

    async def __aenter__(self) -> AsyncSimulatedParty:
        return self

    async def __aexit__(self, *_error: object) -> None:
        """Unlike a deployed party, this one has no connections to close."""

    def _call(self, send: Callable[[], Pending]) -> Awaitable[Result]:
        async def call() -> Result:
            return (await self._results([send()]))[0]

        return self._driver.tracked(call)

    def submit_all(
        self, transactions: Transactions, *, cosigners: Iterable[str] = (), via: str | None = None
    ) -> Awaitable[Results]:
        async def call() -> Results:
            requests, groups = self._session.submit_all(transactions, cosigners, via)
            for group in groups:
                await self._results(group)
                if not all(pending.done for pending in group):
                    break
            return Results(pending.result for pending in requests)

        return self._driver.tracked(call)

    def wait(self, *sent: Pending) -> Awaitable[Results]:
        return self._driver.tracked(lambda: self._results(sent or self._session.last))

    def balance(self, account: str | None = None) -> Awaitable[Balance]:
        return self._read(lambda: self._session.balance(account))

    def receipt(self, key: str | int) -> Awaitable[Lookup]:
        return self._read(lambda: self._session.receipt(key))

    def statement(
        self, after: str | None = None, *, account: str | None = None
    ) -> Awaitable[StatementPage]:
        return self._read(lambda: self._session.statement(after, account))

    async def _results(self, sent: Sequence[Pending]) -> Results:
        """Waits for each request in turn, until one times out, and returns all results so far."""
        for pending in sent:
            limit_s = math.inf
            if self._timeout_us is not None:
                limit_s = (max(0, pending.due_us - self._driver.now_us) + self._timeout_us) / 1e6
            with trio.move_on_after(limit_s):
                await self._driver.wait(self.id, pending)
            if not pending.done:
                break
        return Results(pending.result for pending in sent)

    def _read[T](self, query: Callable[[], T]) -> Awaitable[T]:
        return self._driver.tracked(lambda: self._driver.read(query))
