"""Temporarily patches functions in memory, to apply mutants: deliberate bugs that test the
checks."""

from collections.abc import Iterator
from contextlib import contextmanager

_swapped = 0
"""The number of active ``swapped`` blocks."""


def code_is_unpatched() -> bool:
    """Whether no mutant is applied; only then are the fast paths known to be equivalent."""
    return not _swapped


@contextmanager
def swapped(*changes: tuple[object, str, object]) -> Iterator[None]:
    """Patch attributes, given as (owner, name, value), for the duration of the block."""
    global _swapped  # noqa: PLW0603 - patches are process-wide too
    before = [(owner, name, getattr(owner, name)) for owner, name, _ in changes]
    _swapped += 1
    try:
        for owner, name, value in changes:
            setattr(owner, name, value)
        yield
    finally:
        _swapped -= 1
        for owner, name, value in reversed(before):
            setattr(owner, name, value)
