"""Finds out whether the threads of trio's default limiter work, or wait for trio.

It relies on what trio documents: ``to_thread.run_sync`` calls its limiter's
``acquire_on_behalf_of``, and ``from_thread.run`` runs its function in a copy of the thread's
context, either in the task that started the thread or in a system task.
"""

from __future__ import annotations

from contextvars import Context
from typing import Final

import trio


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
        waiting = sum(task.context is not own for task, own in self._hosts.values())
        # A system task inherits no context, unless it serves a thread. Its thread's limiter is
        # unknown; assuming the default one avoids a hang.
        root = trio.lowlevel.current_root_task()
        assert root is not None
        for nursery in root.child_nurseries:
            waiting += sum(task.context != root.context for task in nursery.child_tasks)
        return len(borrowers) > waiting
