"""Seeds the order in which trio runs its tasks. No other module uses trio's private names."""

# ruff: noqa: SLF001

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import trio

from chainsim.testing.errors import WrongUse


@contextmanager
def seeded_scheduler(seed: int) -> Iterator[None]:
    """Sets the two names that pytest-trio also sets for Hypothesis, and restores them."""
    run: Any = sys.modules.get("trio._core._run")
    try:
        was_allowed, state = run._ALLOW_DETERMINISTIC_SCHEDULING, run._r.getstate()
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
