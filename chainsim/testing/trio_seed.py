"""Seeds trio's scheduler, and reads its state. No other module uses trio's private names."""

# ruff: noqa: SLF001

from __future__ import annotations

import inspect
import math
import sys
import traceback
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NamedTuple

import trio

from chainsim.testing.errors import WrongUse


class Timer(NamedTuple):
    """A sleep or time-out of a task. The tasks of a nursery share the scopes around it."""

    task: trio.lowlevel.Task
    scope: trio.CancelScope
    left_us: int


class ThreadCall(NamedTuple):
    """A call of ``trio.from_thread`` by a thread of ``to_thread.run_sync``."""

    borrower: object
    """The object that borrows the limiter's token for the thread."""
    is_abandoned: bool
    has_system_task: bool
    """Whether a system task is serving the call."""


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


def thread_calls() -> Iterator[ThreadCall]:
    """Yields the calls on the threads' stacks, also those that trio hasn't begun or has ended.

    Trio has no public link from a system task to the thread that it serves. The task's context is
    no such link, because any task or thread may copy, change or replace its context.
    """
    root: Any = trio.lowlevel.current_root_task()
    served = []
    for nursery in root.child_nurseries:
        for task in nursery.child_tasks:
            served.append(inspect.getcoroutinelocals(task.coro).get("self"))
    for top in sys._current_frames().values():
        variables: dict[str, Any] = {}
        for frame, _ in traceback.walk_stack(top):
            if frame.f_globals.get("__name__") in ("trio._threads", "trio._core._thread_cache"):
                variables.update(frame.f_locals)
        if variables.keys() >= {"message_to_trio", "task_register", "deliver"}:
            report = _closure(variables["deliver"])["report_back_in_trio_thread_fn"]
            yield ThreadCall(
                borrower=_closure(report)["placeholder"],
                is_abandoned=variables["task_register"][0] is None,
                has_system_task=any(each is variables["message_to_trio"] for each in served),
            )


def _closure(function: Any) -> Mapping[str, Any]:
    return inspect.getclosurevars(function).nonlocals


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
