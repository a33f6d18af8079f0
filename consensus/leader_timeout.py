"""The time that validators give a leader, and whether links or disks are too slow for it."""

from __future__ import annotations

from typing import Literal, NamedTuple

from consensus.declaration import Declaration
from consensus.parameters import Parameters


class LeaderTimeout(NamedTuple):
    """The shortest time-out that replaces a leader, before any doubling."""

    length_us: int
    setting: str
    """The path of the scenario setting from which it derives."""

    def outlasted_by(self, round_trip_us: int, fsync_us: int) -> Literal["", "round-trip", "disk"]:
        """Names the main cause, round trip or disk, if a vote takes longer than the time-out; else
        empty. A vote takes a round trip, and an fsync at each end."""
        if round_trip_us + 2 * fsync_us < self.length_us:
            return ""
        return "disk" if round_trip_us < min(self.length_us, 2 * fsync_us) else "round-trip"


def leader_timeout(protocol: Declaration, parameters: Parameters) -> LeaderTimeout:
    """The time-out of a protocol. Elections start after half of ``view_change_timeout`` or more."""
    request = LeaderTimeout(parameters.request_timeout_us, "consensus.request_timeout")
    change = LeaderTimeout(parameters.view_change_timeout_us, "consensus.view_change_timeout")
    if protocol.opaque:
        return change._replace(length_us=change.length_us // 2)
    return request if protocol.rounds else min(request, change)
