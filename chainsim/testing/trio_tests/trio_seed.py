"""Seeds trio's scheduler so that async tests repeat exactly, and reads trio's internal state.

The simulated clock needs to know which timers run, and which threads wait for trio. Trio has no
public interface for either, so all uses of its private names are gathered in this module.
"""

# ruff: noqa: SLF001

import inspect
import math
import sys
import traceback
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import cache
from types import CodeType
from typing import Any, Final, NamedTuple

import trio

from chainsim.testing.errors import WrongUse

_RUN: Final = "trio._core._run"
_ATTRIBUTES: Final = (
    "_r",
    "_ALLOW_DETERMINISTIC_SCHEDULING",
    "GLOBAL_RUN_CONTEXT.runner",
    "Runner.waiting_for_idle",
    "Task._counter",
    "Task._cancel_status",
    "CancelStatus._scope",
    "CancelStatus.parent",
    "CancelScope._cancel_called",
)
"""The private names in ``_RUN`` that this module reads."""
_VARIABLES: Final = {
    "trio._threads": (
        "message_to_trio",
        "task_register",
        "report_back_in_trio_thread_fn",
        "placeholder",
    ),
    "trio._core._thread_cache": ("deliver",),
}
"""By module, trio's local variables that ``thread_calls`` reads. If trio renamed one, that function
would find no calls, and simulated time would stand still without any error."""


class Timer(NamedTuple):
    """A sleep or time-out that applies to a task. A scope around a nursery gives one for each of
    the nursery's tasks."""

    task: trio.lowlevel.Task
    scope: trio.CancelScope
    left_us: int


class ThreadCall(NamedTuple):
    """A call of ``trio.from_thread`` by a thread of ``to_thread.run_sync``."""

    borrower: object
    """The object that borrows the limiter's token for the thread."""
    is_abandoned: bool
    """Whether the task that started the thread was cancelled, and no longer waits for it."""
    has_system_task: bool
    """Whether a system task is serving the call."""


def require_private_names() -> None:
    """Raise ``WrongUse`` if the installed trio lacks a private name that this module reads."""
    missing = [f"{_RUN}.{path}" for path in _ATTRIBUTES if not _has_attribute(path)]
    for module, names in _VARIABLES.items():
        missing += (f"{name} in {module}" for name in names if name not in _variables_in(module))
    if missing:
        raise WrongUse(
            f"trio {trio.__version__} lacks {', '.join(missing)}, so its scheduler can't be seeded "
            'and follow simulated time: pip install "trio<=0.35.0"'
        )


def _has_attribute(path: str) -> bool:
    owner_name, _, name = path.rpartition(".")
    module = sys.modules.get(_RUN)
    if not owner_name:
        return hasattr(module, name)
    owner = getattr(module, owner_name, None)
    # Some attributes get a value only in a run, but their class declares them.
    kind = owner if isinstance(owner, type) else type(owner)
    return hasattr(owner, name) or name in getattr(kind, "__annotations__", ())


@cache
def _variables_in(module: str) -> set[str]:
    """The names of the local variables of all functions in a module."""
    loader: Any = getattr(sys.modules.get(module), "__loader__", None)
    pending: list[CodeType] = [loader.get_code(module)] if loader else []
    names: set[str] = set()
    while pending:
        code = pending.pop()
        names.update(code.co_varnames, code.co_cellvars)
        pending += (inner for inner in code.co_consts if isinstance(inner, CodeType))
    return names


def _walk_tasks(task: Any) -> Iterator[Any]:
    """Yields a task and its descendants, with siblings in the order of their creation."""
    yield task
    for nursery in task.child_nurseries:
        for child in sorted(nursery.child_tasks, key=lambda child: child._counter):
            yield from _walk_tasks(child)


def timers() -> Iterator[Timer]:
    """Yields the timers that are running or end now."""
    now_s = trio.current_time()
    for task in _walk_tasks(trio.lowlevel.current_root_task()):
        status = task._cancel_status
        while status is not None:
            scope = status._scope
            if scope.deadline < math.inf and not scope._cancel_called:
                yield Timer(task, scope, max(0, round((scope.deadline - now_s) * 1e6)))
            status = status.parent


def has_idle_waiters() -> bool:
    """Whether a task waits in ``trio.testing.wait_all_tasks_blocked``."""
    return bool(sys.modules[_RUN].GLOBAL_RUN_CONTEXT.runner.waiting_for_idle)


def thread_calls() -> Iterator[ThreadCall]:
    """Yields each ``trio.from_thread`` call in which a thread is blocked, even if trio has not yet
    begun to serve it, or has just finished.

    It inspects the threads' stacks, because trio has no public link from a system task to the
    thread that it serves. A context variable won't do, since any task or thread may replace its
    context.
    """
    root: Any = trio.lowlevel.current_root_task()
    # Each system task that serves a thread runs a method of that thread's message to trio.
    served = []
    for nursery in root.child_nurseries:
        for task in nursery.child_tasks:
            served.append(inspect.getcoroutinelocals(task.coro).get("self"))
    # A thread is inside ``from_thread`` if the frames of trio on its stack have these variables.
    for top in sys._current_frames().values():
        variables: dict[str, Any] = {}
        for frame, _ in traceback.walk_stack(top):
            if frame.f_globals.get("__name__") in _VARIABLES:
                variables.update(frame.f_locals)
        if variables.keys() >= {"message_to_trio", "task_register", "deliver"}:
            report = _closure_variables(variables["deliver"])["report_back_in_trio_thread_fn"]
            yield ThreadCall(
                borrower=_closure_variables(report)["placeholder"],
                is_abandoned=variables["task_register"][0] is None,
                has_system_task=any(message is variables["message_to_trio"] for message in served),
            )


def _closure_variables(function: Any) -> Mapping[str, Any]:
    return inspect.getclosurevars(function).nonlocals


@contextmanager
def seeded_scheduler(seed: int) -> Iterator[None]:
    """Makes trio's order of tasks depend only on ``seed``, as pytest-trio does for Hypothesis."""
    require_private_names()
    run: Any = sys.modules[_RUN]
    was_allowed, state = run._ALLOW_DETERMINISTIC_SCHEDULING, run._r.getstate()
    run._ALLOW_DETERMINISTIC_SCHEDULING = True
    run._r.seed(seed)
    try:
        yield
    finally:
        run._ALLOW_DETERMINISTIC_SCHEDULING = was_allowed
        run._r.setstate(state)
