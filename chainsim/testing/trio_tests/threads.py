"""Finds out whether the threads of trio's default limiter work, or wait for trio.

The simulated clock of an async test stands still while such a thread works. It must move on while
the thread waits in ``from_thread.run``, because that call may need simulated time.

Trio documents that ``to_thread.run_sync`` calls its limiter's
``acquire_on_behalf_of``, and that ``from_thread.run`` runs its function in a copy of the thread's
context, either in the task that started the thread or in a system task. Each thread is judged on
its own, so that no other waiting task or thread can make up for one that works.
"""

from __future__ import annotations

from contextvars import Context
from typing import Final

import trio

from chainsim.testing.trio_tests.trio_seed import ThreadCall, thread_calls


class DefaultThreads:
    """Follows the default limiter of the current ``trio.run``."""

    def __init__(self) -> None:
        self._limiter: Final = trio.to_thread.current_default_thread_limiter()
        self._hosts: dict[object, tuple[trio.lowlevel.Task, Context]] = {}
        """For each borrower of a token: the task that started the thread, and its context then."""
        acquire = self._limiter.acquire_on_behalf_of

        async def acquire_and_note(borrower: object) -> None:
            await acquire(borrower)
            task = trio.lowlevel.current_task()
            self._hosts[borrower] = task, task.context

        self._limiter.acquire_on_behalf_of = acquire_and_note  # type: ignore[method-assign]

    def are_working(self) -> bool:
        """Whether a thread does anything but wait in ``from_thread.run``."""
        borrowers = self._limiter.statistics().borrowers
        self._hosts = {key: host for key, host in self._hosts.items() if key in borrowers}
        if not borrowers:
            return False
        waiting = {call.borrower for call in thread_calls() if self._is_being_served(call)}
        return not waiting.issuperset(borrowers)

    def _is_being_served(self, call: ThreadCall) -> bool:
        """Whether a trio task is running the function that a thread passed to ``from_thread``."""
        if call.has_system_task:
            return True
        if call.borrower not in self._hosts:  # the thread has another limiter
            return False
        if call.is_abandoned:  # its task has gone on, and may be serving a later thread
            return False
        task, own_context = self._hosts[call.borrower]
        # While the task serves the call, it runs in a copy of the thread's context.
        return task.context is not own_context
