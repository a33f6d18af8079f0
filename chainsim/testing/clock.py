"""The fixture ``network``: trio's clock for a test, which also opens the test's networks."""

from __future__ import annotations

import math
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any, Final

import trio

from chainsim.testing.errors import WrongUse, ungrouped
from chainsim.testing.network import Network
from chainsim.testing.task_driver import threads_are_working
from chainsim.testing.trio_seed import seeded_scheduler

ROUNDING_S: Final = 0.5e-6
"""Deadlines are rounded to microseconds, so that errors of floats can't reorder tasks."""
BUSY_READINGS: Final = 300_000
"""Trio reads the clock in each turn. After this many turns without a wait, a task is spinning."""
_NO_AWAIT: Final = "a party's call was never awaited, so it did nothing: write `await bob.pay(…)`"


class NetworkClock(trio.abc.Clock):
    """Shows the time of the open network. Without one, it jumps to each deadline."""

    def __init__(self, make: Callable[..., Network]) -> None:
        self._make: Final = make
        self._network: Network | None = None
        self._driving = trio.CancelScope()
        self._opened_s = self._now_s = 0.0
        self._is_due = False
        self._readings = 0

    def start_clock(self) -> None:
        pass

    def current_time(self) -> float:
        if self._network is not None:
            self._now_s = max(self._now_s, self._opened_s + self._network.now_us / 1e6)
            self._readings += 1
            if self._readings == BUSY_READINGS:
                trio.lowlevel.current_trio_token().run_sync_soon(self._driving.cancel)
        if self._is_due:  # this reading is trio's own, with which it finds the expired deadlines
            self._is_due = False
            return self._now_s + ROUNDING_S
        return self._now_s

    def deadline_to_sleep_time(self, deadline: float) -> float:
        self._readings = 0
        may_jump = self._network is None and deadline < math.inf and not threads_are_working()
        if may_jump or deadline <= self.current_time() + ROUNDING_S:
            self._now_s = max(self._now_s, deadline)
            self._is_due = True
            return 0
        return math.inf

    @asynccontextmanager
    async def __call__(self, *arguments: Any, **options: Any) -> AsyncIterator[Network]:
        """Opens a network, with the arguments of ``cluster``. Leaving the block runs all checks."""
        __tracebackhide__ = True
        if trio.lowlevel.current_clock() is not self:
            raise WrongUse("add `network` to the test's own arguments, or trio can't use its clock")
        if self._network is not None:
            raise WrongUse("one network can be open at a time: end the first `async with` block")
        network = self._make(*arguments, **options)
        failure: BaseException | None = None
        with seeded_scheduler(network.scenario.seed):
            self._network, self._opened_s = network, self._now_s
            # The shield keeps time moving while cancelled tasks clean up.
            self._driving = trio.CancelScope(shield=True)
            try:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(self._drive, network)
                    try:
                        yield network
                    finally:
                        network.driver.is_open = False
                        self._driving.cancel()
            except BaseExceptionGroup as group:
                failure = ungrouped(group)
        if network.driver.discard_unawaited():
            if failure is None:
                raise WrongUse(_NO_AWAIT)
            failure.add_note(_NO_AWAIT)
        if failure is not None:
            raise failure
        network.finish()

    async def _drive(self, network: Network) -> None:
        try:
            with self._driving:
                await network.driver.drive()
            if network.driver.is_open:
                raise WrongUse("time stands still while a task never waits: sleep longer than 0 s")
        finally:
            self.current_time()  # the next network goes on from this time
            self._network, network.driver.is_open = None, False
