"""Seeds trio's scheduler, and reads its state. No other module uses trio's private names."""

# ruff: noqa: SLF001

from __future__ import annotations

import math
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

import trio

from chainsim.testing.errors import WrongUse


class Timer(NamedTuple):
    """A sleep or time-out of a task. The tasks of a nursery share the scopes around it."""

    task: trio.lowlevel.Task
    scope: trio.CancelScope
    left_us: int


def _tasks(task: Any) -> Iterator[Any]:
    yield task
    for nursery in task.child_nurseries:
        for child in sorted(nursery.child_tasks, key=lambda child: child._counter):
            yield from _tasks(child)


def timers() -> Iterator[Timer]:
    """Yields the timers that are running or end now."""
    now_s = trio.current_time()
    for task in _tasks(trio.lowlevel.current_root_task()):
        status = task._cancel_status
        while status is not None:
            scope = status._scope
            if scope.deadline < math.inf and not scope._cancel_called:
                yield Timer(task, scope, max(0, round((scope.deadline - now_s) * 1e6)))
            status = status.parent


def has_idle_waiters() -> bool:
    """Whether a task waits in ``trio.testing.wait_all_tasks_blocked``."""
    return bool(sys.modules["trio._core._run"].GLOBAL_RUN_CONTEXT.runner.waiting_for_idle)


def default_threads_are_working() -> bool:
    """Whether a thread of trio's default limiter does anything but wait in ``from_thread.run``."""
    limiter = trio.to_thread.current_default_thread_limiter()
    working = limiter.borrowed_tokens
    if not working:
        return False
    for task in _tasks(trio.lowlevel.current_root_task()):
        for frame, _ in task.iter_await_frames():
            if frame.f_globals.get("__name__") != "trio._threads":
                continue
            # Either the task that started the thread serves its call, or a system task does.
            # A system task doesn't know the limiter; assuming the default one avoids a hang.
            is_host = "msg_from_thread" in frame.f_locals and frame.f_locals["limiter"] is limiter
            if is_host or frame.f_code.co_name == "run_system":
                working -= 1
    return working > 0


@contextmanager
def seeded_scheduler(seed: int) -> Iterator[None]:
    """Sets the two names that pytest-trio also sets for Hypothesis, and restores them."""
    run: Any = sys.modules.get("trio._core._run")
    try:
        was_allowed, state = run._ALLOW_DETERMINISTIC_SCHEDULING, run._r.getstate()
        list(timers())
    except AttributeError:
        raise WrongUse(
            f"the scheduler of trio {trio.__version__} can't be seeded, so this test would not "
            'be repeatable: pip install "trio<=0.35.0"'
        ) from None
    run._ALLOW_DETERMINISTIC_SCHEDULING = True
    run._r.seed(seed)
    try:
        yield
    finally:
        run._ALLOW_DETERMINISTIC_SCHEDULING = was_allowed
        run._r.setstate(state)
