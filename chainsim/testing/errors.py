"""Exceptions of the test kit: usage errors, and failures of the protocol under test."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from chainsim.testing.control import Cluster


class WrongUse(ValueError):
    """A test called the kit with invalid arguments; the message gives the remedy."""


class ClusterFailure(AssertionError):
    """Base class of protocol failures; carries the ``cluster``, so that its run can be saved."""

    def __init__(self, message: str, cluster: Cluster) -> None:
        super().__init__(message)
        self.cluster = cluster


class CheckFailed(ClusterFailure):
    """Checks failed; the message has a line for each, with the time and node of the violation."""


class NotReached(ClusterFailure):
    """``run_until`` or ``settle`` timed out; the message gives each validator's height and view."""
