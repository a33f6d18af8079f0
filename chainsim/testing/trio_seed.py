"""Seeds trio's scheduler, and reads its timers. No other module uses trio's private names."""

# ruff: noqa: SLF001

from __future__ import annotations

import math
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import trio

from chainsim.testing.errors import WrongUse


def timers(task: Any) -> Iterator[tuple[object, float]]:
    """Yields each sleep or time-out of a task and its descendants: (task, seconds left)."""
    status = task._cancel_status
    while status is not None:
        if status._scope.deadline < math.inf:
            yield task, status._scope.deadline - trio.current_time()
        status = status.parent
    for nursery in task.child_nurseries:
        for child in nursery.child_tasks:
            yield from timers(child)


@contextmanager
def seeded_scheduler(seed: int) -> Iterator[None]:
    """Sets the two names that pytest-trio also sets for Hypothesis, and restores them."""
    run: Any = sys.modules.get("trio._core._run")
    try:
        was_allowed, state = run._ALLOW_DETERMINISTIC_SCHEDULING, run._r.getstate()
        list(timers(trio.lowlevel.current_task()))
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
