"""The time that validators give a leader, and whether links or disks are too slow for it.

If a single vote takes longer than this time-out, validators replace leaders that work correctly.
"""

from typing import Literal, NamedTuple

from consensus.declaration import Declaration
from consensus.parameters import Parameters


class LeaderTimeout(NamedTuple):
    """The shortest time-out that replaces a leader, before any doubling."""

    length_us: int
    setting: str
    """The path of the scenario setting from which the time-out derives."""
    is_known: bool = True
    """False if the protocol chooses its own time-outs, so that the length is only a guess."""

    def outlasted_by(self, round_trip_us: int, fsync_us: int) -> Literal["", "round-trip", "disk"]:
        """Whether a vote (a round trip and two fsyncs) takes longer than this time-out. Return the
        main cause, "round-trip" or "disk", or "" if the vote is not known to be too slow."""
        if not self.is_known or round_trip_us + 2 * fsync_us < self.length_us:
            return ""
        return "disk" if round_trip_us < min(self.length_us, 2 * fsync_us) else "round-trip"


def leader_timeout(protocol: Declaration, parameters: Parameters) -> LeaderTimeout:
    """The time after which ``protocol`` replaces a silent leader. If leaders are elected, it is
    half of ``view_change_timeout``, the earliest start of an election."""
    request = LeaderTimeout(parameters.request_timeout_us, "consensus.request_timeout")
    change = LeaderTimeout(parameters.view_change_timeout_us, "consensus.view_change_timeout")
    if protocol.opaque:
        return change._replace(length_us=change.length_us // 2, is_known=not protocol.is_hosted)
    return request if protocol.rounds else min(request, change)
