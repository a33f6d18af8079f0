"""Tells whether any of trio's worker threads is busy, as opposed to waiting for the event loop.

The simulated clock of an async test stands still while such a thread works. It must move on while
the thread waits in ``from_thread.run``, because that call may need simulated time.

This relies on two documented facts. ``to_thread.run_sync`` calls ``acquire_on_behalf_of`` on its
capacity limiter, with a *borrower* object for the thread. ``from_thread.run`` runs its function in
a copy of the thread's context, either in the task that started the thread or in a system task.
"""

from contextvars import Context
from typing import Final

import trio

from chainsim.testing.trio_tests.trio_seed import ThreadCall, thread_calls


class DefaultThreads:
    """Tracks the threads that use the default capacity limiter of the current ``trio.run``."""

    def __init__(self) -> None:
        self._limiter: Final = trio.to_thread.current_default_thread_limiter()
        self._hosts: dict[object, tuple[trio.lowlevel.Task, Context]] = {}
        """Borrower -> the task that started the thread, and that task's context at the time."""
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
        if call.is_abandoned:  # its task was cancelled and went on, perhaps to start another thread
            return False
        task, own_context = self._hosts[call.borrower]
        # While the task serves the call, it runs in a copy of the thread's context.
        return task.context is not own_context
