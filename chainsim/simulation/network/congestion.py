"""The sender of one direction of a TCP connection: its window, loss detection and timers.

Congestion control is Reno (RFC 5681). Loss detection is RACK with a tail loss probe (RFC 8985), and
the retransmission time-out (RTO) follows RFC 6298. Constants are Linux's defaults, and names such
as ``tcp_cwnd_restart`` refer to its source. ``tcp.py`` drives a ``Flow`` for each direction.

To be fast, the model has no event per packet. It handles segments that leave together as a group,
and decides at once which are lost and when the others will be acknowledged.
"""

from collections import deque
from dataclasses import dataclass, field
from typing import Final

from chainsim.simulation.network.streams import Connection, Segment
from chainsim.simulation.scheduler import NEVER_US

MSS: Final = 1448
"""Payload bytes of a full TCP segment: an MTU of 1,500 minus the IPv4 and TCP headers."""
HEADER_BYTES: Final = 52 + 38
"""Bytes per segment of the IPv4, TCP and Ethernet headers, checksum, preamble and gap."""
INITIAL_WINDOW: Final = 10
"""TCP's initial congestion window (RFC 6928); all windows here are in segments."""
MAX_WINDOW: Final = (4 << 20) // MSS
"""The largest window, in segments, that Linux's send buffer allows (``tcp_wmem``)."""
MIN_RTO_US: Final = 200_000
"""``TCP_RTO_MIN``. Linux adds it to the round trip, as the floor of the variance term."""
PROBE_SLACK_US: Final = 2_000
"""``TCP_TIMEOUT_MIN_US``, which is added to the timers of probes and of reordering."""
DUPLICATE_ACKS: Final = 3
"""A TCP segment counts as lost once this many later segments are acknowledged."""


@dataclass(slots=True, eq=False)
class Piece:
    """Bytes of one message that wait for their transmission."""

    of: Segment
    """The message that the bytes belong to (a ``Segment`` is a message, not a TCP segment)."""
    size: int
    failed_us: int | None = None
    """When these bytes first went unacknowledged; None for new data."""
    is_copy: bool = False
    """Whether the receiver already has these bytes, and only their acknowledgement was lost."""


@dataclass(slots=True, eq=False)
class Hole:
    """Segments in flight that will not be acknowledged."""

    piece: Piece
    segments: int
    sent_us: int
    is_retry: bool
    detected_us: int = NEVER_US
    """When the acknowledgement of a later segment reveals that these segments were lost."""


@dataclass(slots=True, eq=False)
class Flow:
    """The state of a TCP sender. It decides what may be sent and when, but sends nothing itself."""

    connection: Connection
    side: int
    """The index, 0 or 1, of the connection's end that sends."""
    back_us: int
    """The median latency of an acknowledgement without faults."""
    rtt_us: int
    is_clear: bool = False
    """Whether the connection is open and nothing waits for the window or a retransmission."""
    window: int = INITIAL_WINDOW
    threshold: int = MAX_WINDOW
    """The window at which slow start ends."""
    in_flight: int = 0
    acks: deque[tuple[int, int]] = field(default_factory=deque)
    """(time, segments) of the acknowledgements to come, in the order of sending."""
    queue: deque[Piece] = field(default_factory=deque)
    queued: set[bytes] = field(default_factory=set)
    """The encoded messages that wait in this sender's backlog, to detect duplicates."""
    holes: list[Hole] = field(default_factory=list)
    room: int = 0
    """Unused bytes of the last segment; later data can fill them until ``room_until_ns``."""
    room_until_ns: int = 0
    sent_us: int = 0
    """When the last segment leaves."""
    wake_us: int = NEVER_US
    """The time of the flow's next scheduled event."""
    stalled_us: int | None = None
    """Since when data has waited for the window."""
    _credit: int = 0
    """Acknowledged segments that have not yet added up to one more segment of window."""
    _grows_until_us: int = 0
    """The time until which acknowledgements may enlarge the congestion window (RFC 7661)."""
    _validated_us: int = 0
    """When the congestion window was last fully used, or last shrunk for lack of use."""
    _used: int = 0
    """The largest number of segments in flight since ``_validated_us``."""
    _reduced_us: int = -1
    """Losses of segments sent up to this time don't halve the window again."""
    _armed_us: int = 0
    """The time of the last acknowledgement or time-out, from which the timers count."""
    _backoffs: int = 0
    """The number of time-outs since the last acknowledgement; each doubles the RTO."""
    _has_probed: bool = False

    def segments(self, size: int, start_ns: int) -> int:
        """The number of new segments that ``size`` bytes need if they are written at
        ``start_ns``."""
        return -(-(size - self.room if start_ns <= self.room_until_ns else size) // MSS)  # round up

    def acknowledge(self, now_us: int) -> None:
        """Process the acknowledgements that have arrived."""
        acks = self.acks
        while acks and acks[0][0] <= now_us:
            at_us, count = acks.popleft()
            self.in_flight -= count
            self._armed_us, self._backoffs, self._has_probed = at_us, 0, False
            if at_us <= self._grows_until_us:
                self._grow_window(count)
        if self.window > INITIAL_WINDOW and not self.in_flight and not self.queue:
            self._shrink_idle_window(now_us)

    def _shrink_idle_window(self, now_us: int) -> None:
        """Halve the window once for each RTO without data (RFC 2861; ``tcp_cwnd_restart``)."""
        idle_us = now_us - max(self.sent_us, self._validated_us)
        if halvings := max(0, idle_us) // (self.rtt_us + MIN_RTO_US):
            self._shrink(now_us, max(INITIAL_WINDOW, self.window >> min(halvings, 16)))

    def _shrink(self, now_us: int, window: int) -> None:
        """Reduce an unused congestion window; slow start regains three quarters of it."""
        if window < self.window:
            self.threshold = max(self.threshold, 3 * self.window // 4)
            self.window = window
        self._validated_us, self._used = now_us, 0

    def _grow_window(self, count: int) -> None:
        """Enlarge the window for ``count`` acknowledged segments: by one for each in slow start,
        and afterwards by one for each full window."""
        slow_start = max(0, min(count, self.threshold - self.window))
        avoidance, self._credit = divmod(
            self._credit + count - slow_start, self.window + slow_start
        )
        self.window = min(MAX_WINDOW, self.window + slow_start + avoidance)

    def note_use(self, now_us: int) -> None:
        """Let the congestion window grow only if it limits the sender. Otherwise halve its unused
        part after each retransmission time-out (``tcp_cwnd_application_limited``)."""
        is_slow_start = self.window < self.threshold and 2 * self.in_flight > self.window
        if self.acks and (is_slow_start or self.queue or self.in_flight >= self.window):
            self._grows_until_us = max(self._grows_until_us, self.acks[-1][0])
        if self.holes or now_us <= self._grows_until_us:
            self._validated_us, self._used = now_us, 0
            return
        self._used = max(self._used, self.in_flight, INITIAL_WINDOW)
        if now_us - self._validated_us >= self.rtt_us + MIN_RTO_US:
            self._shrink(now_us, (self.window + self._used) // 2)

    def record(
        self,
        piece: Piece,
        arrived_bytes: int,
        lost_bytes: int,
        count: int,
        lost: set[int],
        ack_us: int | None,
    ) -> None:
        """Record that ``count`` segments of ``piece`` were sent. ``lost`` has the positions of the
        lost ones, and ``ack_us`` is when the others are acknowledged, if at all."""
        is_retry = piece.failed_us is not None
        failed_us = self.sent_us if piece.failed_us is None else piece.failed_us

        def add_hole(size: int, segments: int, is_copy: bool) -> None:
            missing = Piece(piece.of, size, failed_us, is_copy)
            self.holes.append(Hole(missing, segments, self.sent_us, is_retry))

        self.in_flight += count
        arrived = count - len(lost)
        # ``tail`` counts the lost segments at the very end. No later segment of this transmission
        # can reveal their loss, so their hole is added after the acknowledgement is scheduled.
        tail = next(iter(n for n in range(count) if count - 1 - n not in lost), count)
        inner_bytes = lost_bytes * (len(lost) - tail) // max(1, len(lost))
        if len(lost) > tail:
            add_hole(inner_bytes, len(lost) - tail, piece.is_copy)
        if ack_us is not None:
            self._schedule_ack(ack_us, arrived)
        elif arrived:
            add_hole(arrived_bytes, arrived, True)
        if tail:
            add_hole(lost_bytes - inner_bytes, tail, piece.is_copy)

    def _schedule_ack(self, at_us: int, count: int) -> None:
        """Schedule an acknowledgement of ``count`` segments, which also reveals earlier losses."""
        if self.acks:
            at_us = max(at_us, self.acks[-1][0])
        self.acks.append((at_us, count))
        for hole in self.holes:
            if hole.detected_us == NEVER_US:
                reorder_us = self.rtt_us + self.rtt_us // 4 + PROBE_SLACK_US
                is_certain = count >= DUPLICATE_ACKS or hole.piece.is_copy
                hole.detected_us = at_us if is_certain else max(at_us, hole.sent_us + reorder_us)

    def recover(self, now_us: int) -> bool:
        """Queue the retransmissions that are due, after a detected loss or an expired timer.
        Returns whether the first of them may be sent even if the window is full."""
        due = [hole for hole in self.holes if hole.detected_us <= now_us]
        if due:
            self.holes = [hole for hole in self.holes if hole.detected_us > now_us]
            self.in_flight -= sum(hole.segments for hole in due if hole.piece.is_copy)
            return self._requeue(now_us, [hole for hole in due if not hole.piece.is_copy])
        at_us, is_probe = self.timer()
        if at_us > now_us:
            return False
        self._armed_us, self._has_probed = now_us, True
        if is_probe:
            self._requeue(now_us, [self._split_last_segment()])
            return True
        due, self.holes = self.holes, []  # an RTO: resend everything, and return to slow start
        self._requeue(now_us, due)
        self.window = 1
        self._backoffs += 1
        return True

    def _split_last_segment(self) -> Hole:
        """Split off the last unacknowledged segment, which a tail loss probe sends again."""
        hole = self.holes[-1]
        piece = hole.piece
        if piece.size <= MSS or hole.segments == 1:
            return self.holes.pop()
        size = MSS
        hole.segments -= 1
        piece.size -= size
        return Hole(Piece(piece.of, size, piece.failed_us, piece.is_copy), 1, hole.sent_us, False)

    def _requeue(self, now_us: int, holes: list[Hole]) -> bool:
        """Queue lost segments for retransmission, ahead of new data. The window is halved once per
        round trip with losses; returns whether it was halved."""
        self.in_flight -= sum(hole.segments for hole in holes)
        self.queue.extendleft(hole.piece for hole in reversed(holes))
        if not any(hole.sent_us > self._reduced_us and not hole.piece.is_copy for hole in holes):
            return False
        self.threshold = max(2, self.window // 2)
        self.window = min(self.window, self.threshold)
        self._reduced_us = max(now_us - 1, self.sent_us)
        self._credit = self._grows_until_us = 0
        return True

    def timer(self) -> tuple[int, bool]:
        """Returns when the loss timer expires, and whether it is a tail loss probe, not the RTO."""
        hidden = [hole for hole in self.holes if hole.detected_us == NEVER_US]
        if not hidden:
            return NEVER_US, False
        rto_us = self.rtt_us + MIN_RTO_US << self._backoffs
        at_us = max(hidden[0].sent_us, self._armed_us) + rto_us
        if self.acks:  # each acknowledgement restarts the timer
            at_us = max(at_us, self.acks[-1][0] + 1)
        if self._has_probed or any(hole.is_retry for hole in self.holes):
            return at_us, False
        # A single segment may be waiting for a delayed acknowledgement.
        slack_us = MIN_RTO_US if self.in_flight == 1 else PROBE_SLACK_US
        return min(at_us, max(self.sent_us, self._armed_us) + 2 * self.rtt_us + slack_us), True

    def next_us(self) -> int:
        """When the sender has to act next, unless it gets new data first."""
        if not self.queue and not self.holes:
            return NEVER_US
        at_us = self.acks[0][0] if self.acks else NEVER_US
        return min(at_us, self.timer()[0], *(hole.detected_us for hole in self.holes))
