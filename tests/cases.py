"""Gives a test its size: a sample in CI, and the full size in ``make acceptance``."""

import os
from collections.abc import Iterable
from itertools import groupby

import pytest

FULL_SIZE = "CHAINSIM_FULL_TESTS"
"""The environment variable that ``make acceptance AREA=suite`` sets."""


def sized[T](sample: T, full: T) -> T:
    """Returns the seeds, cases or number of examples of a test: all of them only in acceptance."""
    return full if os.environ.get(FULL_SIZE) else sample


def off_diagonal(cases: Iterable[pytest.Function]) -> set[pytest.Function]:
    """Returns the cases that a test doesn't need in order to use each value of each parameter.

    A test with three protocols and four faults has twelve cases, of which four use all values.
    """
    spare = set()
    for _, group in groupby(cases, key=lambda case: (case.path, case.originalname)):
        new_values = {case: _values_of(case) for case in group}
        while any(new_values.values()):
            chosen = max(new_values, key=lambda case: len(new_values[case]))
            used = new_values.pop(chosen)
            new_values = {case: values - used for case, values in new_values.items()}
        spare.update(new_values)
    return spare


def _values_of(case: pytest.Function) -> set[str]:
    """A case's row in each ``parametrize`` of its test, as text: rows may be unhashable."""
    rows = set()
    for mark in case.iter_markers("parametrize"):
        names = mark.args[0].split(",") if isinstance(mark.args[0], str) else mark.args[0]
        rows.add(repr([(name, case.callspec.params[name.strip()]) for name in names]))
    return rows
