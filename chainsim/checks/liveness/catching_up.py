"""Tracks when a lagging node last came closer to the tip of the chain (PBFT rule 22).

The time to catch up depends on the size of the state and on the node's link, so no fixed bound
covers it. The liveness check counts its deadline from the node's last step instead. Only two kinds
of step count: receiving a piece of one of the first few state snapshots, and executing a block that
brings the node's lag to a new minimum. A transfer that keeps restarting therefore misses its
deadline.
"""

from typing import Final

from consensus.types import Sequence

PIECES_FETCHED: Final = "state-pieces-fetched"
MAX_STATES: Final = 4
"""The maximum number of state transfers that count as progress while a node lags."""


class CatchingUp:
    """The progress of one node towards the tip of the chain."""

    def __init__(self) -> None:
        self.step_us = 0
        """When the node last came closer to the tip of the chain."""
        self._states: Final[dict[Sequence, int]] = {}
        """Height of each snapshot whose transfer counted as progress -> when it first did."""
        self._lag = 0
        """The node's smallest lag, in blocks, since it installed one of ``_states``."""

    def fetched(self, state: Sequence, now_us: int, last_fault_us: int, lag: int = 0) -> None:
        """Note progress in fetching snapshot ``state``; ``lag`` is the node's lag in blocks."""
        # A fault may have spoilt the earlier transfers, so they don't use up the allowance.
        if min(self._states.values(), default=now_us) < last_fault_us:
            self._states.clear()
        if state in self._states or len(self._states) < MAX_STATES:
            self._states.setdefault(state, now_us)
            self.step_us, self._lag = now_us, lag

    def executed(self, lag: int, now_us: int) -> None:
        """Note that the node has executed a block, and now lags by ``lag`` blocks."""
        if lag < self._lag:
            self.step_us, self._lag = now_us, lag
            if not lag:
                self._states.clear()
