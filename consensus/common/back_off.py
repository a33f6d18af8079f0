"""Lets an idle network send fewer STATUS messages (rule 17).

A STATUS reports a replica's progress, so that peers can resend what it lacks. A replica that makes
no progress normally sends one at every *tick* of its status timer. During *back-off* it sends one
only every 32 ticks. A peer *confirms* the replica's state by reporting the same state.

A replica that was left behind must not back off, or it would be slow to catch up. So a replica
backs off only while a quorum has recently confirmed its state. Every decision and every view change
involves an honest member of that quorum, which then stops confirming the old state. The
confirmations expire, and the lagging replica returns to one STATUS per tick. Until then, the
replicas that moved on *notify* it: they send it their own STATUS at every tick.

Rule numbers are those of ``consensus/pbft/README.md``.
"""

from collections.abc import Mapping
from typing import Final

from consensus.common.core import Core
from consensus.effects import Broadcast
from consensus.messages import Status
from consensus.types import NodeId

CONFIRMED_TICKS: Final = 3
"""Consecutive status intervals with a confirming quorum after which a replica backs off."""
IDLE_INTERVALS: Final = 32
"""Status intervals between two STATUS broadcasts during back-off."""
VALID_INTERVALS: Final = IDLE_INTERVALS + 4
"""Status intervals for which a peer's STATUS counts as a confirmation."""
NOTIFY_INTERVALS: Final = VALID_INTERVALS + 4
"""Status intervals after a change of state during which STATUS is resent to peers that have not
confirmed the new state. The margin covers message delays and clock drift."""


def _state(status: Status) -> tuple[object, ...]:
    """The fields that must be equal for one STATUS to confirm another."""
    return status.epoch, status.view, status.active, status.stable, status.executed, status.slots


class BackOff:
    """Decides when an idle replica repeats its last STATUS, and to whom."""

    def __init__(
        self, core: Core, statuses: Mapping[NodeId, Status], heard_us: dict[NodeId, int]
    ) -> None:
        """``statuses`` and ``heard_us`` hold each peer's last valid STATUS and its arrival time."""
        self._core: Final = core
        self._interval_us: Final = core.parameters.status_interval_us
        self._statuses: Final = statuses
        self._heard_us: Final = heard_us
        self.active = False
        self._own: Status | None = None
        """The last STATUS that this replica broadcast, unless it has made progress since."""
        self._confirmed_ticks = 0
        self._peers: tuple[NodeId, ...] = ()
        """The peers to notify: the committee, and members that have just left it."""
        self._changed_us = self._broadcast_us = self._sent_us = 0
        """When the state last changed, STATUS last went to all peers, and last went to any peer."""

    def progressed(self) -> None:
        """Note that the replica's state has changed since the last tick."""
        self._own = None
        self._changed_us = self._core.now_us
        self._peers = tuple(dict.fromkeys((*self._peers, *self._core.others)))

    def broadcast(self, status: Status) -> None:
        """Record that this replica has broadcast ``status``."""
        self._own = status
        self._broadcast_us = self._sent_us = self._core.now_us

    def end(self) -> None:
        """End the back-off: send a STATUS at every status interval again."""
        self.active = False
        self._confirmed_ticks = 0

    def tick(self) -> int | None:
        """Handle the status timer of an idle replica. During back-off, send any STATUS that is due
        and return the time until the next tick; otherwise return None."""
        core, own, interval_us = self._core, self._own, self._interval_us
        if own is None:
            return None
        heard_us = self._confirmations(own)
        valid_us = self._validity_us(sorted(heard_us.values(), reverse=True))
        if valid_us <= 0:
            self.end()
            return None
        self._confirmed_ticks += 1
        if self._confirmed_ticks < CONFIRMED_TICKS:
            return None
        if core.now_us - self._changed_us < NOTIFY_INTERVALS * interval_us:
            unconfirmed = tuple(peer for peer in self._peers if peer not in heard_us)
        else:
            unconfirmed, self._peers = (), core.others
        self._repeat(own, unconfirmed)
        is_first_tick, self.active = not self.active, True
        if not unconfirmed:
            due_us = self._broadcast_us + IDLE_INTERVALS * interval_us - core.now_us
            return max(interval_us, min(due_us, valid_us))
        # Shorten the first interval by an amount that differs between members. Their notifications
        # are then staggered, so a lagging peer hears one soon after its links are repaired.
        offset_us = interval_us * core.position // (2 * core.committee.n)
        return interval_us - offset_us if is_first_tick else interval_us

    @property
    def is_confirmed(self) -> bool:
        """Whether a quorum has recently reported this replica's own state."""
        if self._own is None:
            return False
        return self._validity_us(sorted(self._confirmations(self._own).values(), reverse=True)) > 0

    def _confirmations(self, own: Status) -> dict[NodeId, int]:
        """When each peer last reported the same state as this replica's STATUS ``own``."""
        state = _state(own)
        return {
            peer: self._heard_us.get(peer, 0)
            for peer, status in self._statuses.items()
            if _state(status) == state
        }

    def period_us(self, now_us: int) -> int | None:
        """The time between STATUS broadcasts during back-off. None if the rate is not steady yet:
        peers are still being notified, or too few have recently reported the same state."""
        core, period_us = self._core, IDLE_INTERVALS * self._interval_us
        heard_us = {} if self._own is None else self._confirmations(self._own)
        recent = sum(now_us - at_us <= period_us for at_us in heard_us.values())
        notifies = any(peer not in heard_us for peer in self._peers) and (
            core.now_us - self._changed_us < (NOTIFY_INTERVALS + 1) * self._interval_us
        )
        return None if notifies or recent < core.committee.quorum - 1 else period_us

    def skip(self, moved_us: int) -> None:
        """Adjust the back-off's times after the simulator skipped ``moved_us`` of idle time."""
        self._broadcast_us += moved_us
        self._sent_us += moved_us

    def _validity_us(self, newest_first_us: list[int]) -> int:
        """The time left until fewer than a quorum have recently confirmed this replica's state."""
        # The replica itself is one member of the quorum.
        needed = self._core.committee.quorum - 1
        if len(newest_first_us) < needed:
            return 0
        age_us = self._core.now_us - newest_first_us[needed - 1] if needed else 0
        return VALID_INTERVALS * self._interval_us - age_us

    def _repeat(self, own: Status, unconfirmed: tuple[NodeId, ...]) -> None:
        """Resend the STATUS ``own`` to ``unconfirmed`` peers, or to all if a broadcast is due."""
        core, to = self._core, unconfirmed
        if core.now_us - self._broadcast_us > (IDLE_INTERVALS - 1) * self._interval_us:
            self._broadcast_us = core.now_us
            to = core.others if not unconfirmed else self._peers
        if to:
            self._sent_us = core.now_us
            core.out.append(Broadcast(to, own))

    def renews(self, status: Status) -> bool:
        """Whether ``status`` repeats a peer's last one and matches this replica's own state. If so,
        record the time of this confirmation."""
        own, peer, now_us = self._own, status.sender, self._core.now_us
        if own is None or status != self._statuses.get(peer) or _state(status) != _state(own):
            return False
        # Repeats that arrive within half an interval are not recorded.
        if now_us - self._heard_us.get(peer, 0) >= self._interval_us // 2:
            self._heard_us[peer] = now_us
        return True

    def is_news(self, status: Status) -> bool:
        """Whether a peer's STATUS shows a block, checkpoint or vote that this replica lacks."""
        own = self._own
        assert own is not None, "back-off begins after a broadcast"
        return status.epoch == own.epoch and (
            status.executed > own.executed
            or status.stable > own.stable
            or any(slot.sequence > own.executed and slot not in own.slots for slot in status.slots)
        )

    def next_allowed_us(self) -> int:
        """The time left until a full status interval has passed since the last STATUS sent."""
        return max(0, self._sent_us + self._interval_us - self._core.now_us)
