"""Ends a run that keeps sending messages without making any request final.

A *sweep* makes many runs with random faults within a time limit. One stalled run of a user's
external protocol could use up all of that time, so it is interrupted instead.
"""

from collections.abc import Callable
from typing import Final

from chainsim.runs.build import Simulation
from chainsim.simulation.status import Progress
from chainsim.support.exit_codes import Interrupted

MAX_MESSAGES: Final = 40_000
"""The number of messages that may pass without a request becoming final. It leaves room for the
liveness check, which needs up to about 26,000 to report a stall of four validators."""
MAX_DECIDING_MESSAGES: Final = 15_000
"""The limit on messages for a run that decides blocks without making a request final. It is lower,
because a protocol's handlers often slow down as its chain grows."""


class NoProgress(Interrupted):
    """The run has used up its messages, and has no verdict on liveness."""


def with_progress_limit(
    simulation: Simulation, progress: Callable[[Progress], None]
) -> Callable[[Progress], None]:
    """Wrap a run's progress callback, so that it raises ``NoProgress`` at the message limit. This
    applies only to a user's external protocol, whose events may become arbitrarily slow."""
    if simulation.session is None:  # the protocol is not external
        return progress
    cluster, finals = simulation.suite.cluster, 0
    since: Progress | None = None

    def check(so_far: Progress) -> None:
        nonlocal finals, since
        progress(so_far)
        can_decide = cluster.connectivity.reach.possible
        # Start counting again after each final request, and while faults leave no quorum.
        if since is None or finals != cluster.requests.finals or not can_decide:
            finals = cluster.requests.finals
            since = so_far
            return
        is_deciding = so_far.height > since.height
        limit = MAX_DECIDING_MESSAGES if is_deciding else MAX_MESSAGES
        if so_far.messages - since.messages > limit:
            if is_deciding or any(cluster.requests.sent.values()):
                raise NoProgress
            since = so_far  # an idle network only polls

    return check
