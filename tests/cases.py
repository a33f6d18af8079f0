"""Gives a test its size: a sample in CI, and the full size in ``make acceptance``."""

import os

FULL_SIZE = "CHAINSIM_FULL_TESTS"
"""The environment variable that ``make acceptance AREA=suite`` sets."""


def sized[T](sample: T, full: T) -> T:
    """Returns the seeds, cases or number of examples of a test: all of them only in acceptance."""
    return full if os.environ.get(FULL_SIZE) else sample
