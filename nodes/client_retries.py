"""Decides when a client retransmits each request for which it has no result yet (PBFT rule 21).

With a request time-out of 2 s, a request that is sent at 0 s and gets no result is retransmitted at
2 s, 6 s, 10 s and so on: the interval doubles once. In a long outage the interval grows further, up
to ``max_retry_us``.

A late result may mean that the network is overloaded, and retransmissions would make that worse. So
two limits apply:

- While results keep arriving, the network is merely slow, and retransmissions are put off.
- Second and later retransmissions are rate-limited, except for the client's oldest request. A
  retransmission that exceeds the rate is *skipped*. The client sends a skipped request as soon as a
  result shows that the service is back.

Validators serve a client's requests in order. So if request 8 has its result and request 7 doesn't,
request 7 or its replies were lost. Neither limit applies to such a request.
"""

from collections.abc import Mapping
from typing import Final

from consensus.effects import CancelTimer, Effect, SetTimer, TimerKey
from consensus.idle import Idle
from consensus.messages import Reply, Request
from consensus.protocol import Parameters
from consensus.types import NodeId, View

RETRANSMIT: Final[TimerKey] = ("retransmit",)
"""The client's only timer, due at the earliest retransmission time."""
MAX_DOUBLINGS: Final = 1
"""How often the retransmission interval may double. The cap is low, because after a fault has
ended, a request may wait a whole interval before it is sent again."""
REPEATS_PER_TIMEOUT: Final = 8
"""The rate limit: the number of second or later retransmissions that a client may send per request
time-out. Those of its oldest request aren't counted."""
SILENCE_SHARE: Final = 32
"""In a long outage, the retransmission interval is the outage's length so far divided by this. For
example, it is 10 s after 320 s without a result, if ``max_retry_us`` allows that much."""


def max_retry_us(parameters: Parameters) -> int:
    """The longest interval between retransmissions of a client's oldest request: the fully
    backed-off request time-out, or the view-change time-out if that is longer."""
    doubled_us = parameters.request_timeout_us << MAX_DOUBLINGS
    return max(doubled_us, parameters.view_change_timeout_us)


class Outstanding:
    """A request that has no result yet, with its transmissions and the replies so far."""

    __slots__ = (
        "answers",
        "due_us",
        "first_due_us",
        "later",
        "request",
        "resent_after_skip",
        "sent",
        "skipped",
        "views",
    )

    def __init__(self, request: Request, due_us: int) -> None:
        self.request = request
        self.first_due_us = self.due_us = due_us
        self.sent = 1
        """The number of transmissions so far."""
        self.skipped = False
        """Whether the rate limit suppressed the latest retransmission."""
        self.resent_after_skip = False
        self.answers: dict[NodeId, bytes] = {}
        """Each validator's first answer; a later one never replaces it (rule 32)."""
        self.views: dict[NodeId, View] = {}
        """The view that each validator reported in its reply."""
        self.later: dict[NodeId, Reply] = {}
        """Replies from a later epoch (validator set) than the client knows, by claimed sender. They
        are kept unverified until the client has a proof of who the new validators are."""


class RetrySchedule:
    """Keeps the time at which each of a client's requests is due for retransmission.

    When the timer fires, the client calls ``take_due``, sends the requests that it gets, and calls
    ``set_timer``. When a result arrives, it calls ``on_result``, ``take_skipped`` and
    ``end_back_off``. All times are on the client's monotonic clock.
    """

    def __init__(self, parameters: Parameters, outstanding: Mapping[int, Outstanding]) -> None:
        """``outstanding`` is the client's own table of requests by number, oldest first."""
        self.configure(parameters)
        self._outstanding: Final = outstanding
        self.timer_due_us: int | None = None
        self._highest_answered_number = 0
        self._quiet_until_us = 0
        """Half a time-out after the latest result. Until then, retransmissions are put off."""
        self._next_repeat_us = 0
        self._has_skipped = self._has_backed_off = False
        self._timer_delay_us = 0
        """How late the timer fired, the last time that the oldest request was due."""

    def configure(self, parameters: Parameters) -> None:
        """Adopt the time-outs of an epoch, from each request's next transmission on."""
        self.timeout_us = parameters.request_timeout_us
        assert self.timeout_us > 0, "a client that never waits floods"
        self._max_retry_us = max_retry_us(parameters)
        grows = self._max_retry_us > self.timeout_us << MAX_DOUBLINGS
        self._time_to_max_interval_us = self._max_retry_us * (SILENCE_SHARE if grows else 1)

    def on_sent(self, now_us: int) -> list[Effect]:
        """Set the timer for new requests, unless it fires by their due time anyway."""
        return self._arm_timer_within(now_us, self.timeout_us)

    def on_result(self, number: int, now_us: int) -> None:
        self._highest_answered_number = max(self._highest_answered_number, number)
        self._quiet_until_us = now_us + self.timeout_us // 2

    def take_skipped(self) -> list[Request]:
        """Return the skipped requests for the client to send now, each at most once in its life."""
        if not self._has_skipped:
            return []
        self._has_skipped = False
        requests = []
        for pending in self._outstanding.values():
            if pending.skipped and not pending.resent_after_skip:
                pending.resent_after_skip = True
                requests.append(pending.request)
        return requests

    def end_back_off(self, now_us: int) -> list[Effect]:
        """Shorten the intervals that grew during a long outage, because a result has arrived."""
        if not self._has_backed_off:
            return []
        self._has_backed_off = False
        interval_us = self.timeout_us << MAX_DOUBLINGS
        for pending in self._outstanding.values():
            pending.due_us = min(pending.due_us, now_us + interval_us)
        return self._arm_timer_within(now_us, interval_us)

    def _arm_timer_within(self, now_us: int, interval_us: int) -> list[Effect]:
        if self.timer_due_us is not None and self.timer_due_us <= now_us + interval_us:
            return []
        self.timer_due_us = now_us + interval_us
        return [SetTimer(RETRANSMIT, interval_us)]

    def take_due(self, now_us: int) -> list[Outstanding]:
        """Return the requests to retransmit now, and give every overdue request a new due time.

        Suppose that requests 1 to 100 are all due for their second retransmission, and no result
        has arrived. Request 1 is returned because it is the oldest, and request 2 because the rate
        limit allows one more at this instant. The other 98 are skipped until the next interval.
        """
        due = []
        oldest = next(iter(self._outstanding.values()), None)
        # Remember how late the timer is, because ``idle`` must report the timer's real period.
        if oldest is not None and oldest.due_us <= now_us:
            self._timer_delay_us = now_us - oldest.due_us
        for pending in self._outstanding.values():
            if pending.due_us <= now_us and not self._defer_if_limited(pending, now_us):
                interval_us = self.timeout_us << min(pending.sent, MAX_DOUBLINGS)
                pending.due_us = now_us + max(interval_us, self._long_interval_us(pending, now_us))
                pending.sent += 1
                pending.skipped = False
                due.append(pending)
        return due

    def set_timer(self, now_us: int) -> list[Effect]:
        """Set the timer to the earliest due time, after ``take_due``."""
        self.timer_due_us = min(
            (pending.due_us for pending in self._outstanding.values()), default=None
        )
        if self.timer_due_us is None:
            return []
        assert self.timer_due_us > now_us, "each overdue request has a new due time"
        return [SetTimer(RETRANSMIT, self.timer_due_us - now_us)]

    def cancel_timer(self) -> Effect:
        self.timer_due_us = None
        return CancelTimer(RETRANSMIT)

    def _defer_if_limited(self, pending: Outstanding, now_us: int) -> bool:
        """Apply the two limits to an overdue request. If a limit forbids retransmitting it now,
        give the request a later due time and return True."""
        number = pending.request.number
        is_lost = number < self._highest_answered_number
        if is_lost:
            return False
        if now_us < self._quiet_until_us:
            pending.due_us = self._quiet_until_us
            return True
        if pending.sent == 1 or number == next(iter(self._outstanding)):
            return False
        interval_us = max(self.timeout_us << MAX_DOUBLINGS, self._long_interval_us(pending, now_us))
        # The pause until the next repeat is usually an eighth of the time-out. In a long outage, it
        # grows along with the interval.
        if now_us >= self._next_repeat_us:
            self._next_repeat_us = now_us + (interval_us >> MAX_DOUBLINGS) // REPEATS_PER_TIMEOUT
            return False
        pending.skipped = self._has_skipped = True
        pending.due_us = now_us + interval_us
        return True

    def _long_interval_us(self, pending: Outstanding, now_us: int) -> int:
        """Return the interval that suits the length of the outage so far."""
        silent_us = now_us - max(pending.first_due_us, self._quiet_until_us)
        if silent_us // SILENCE_SHARE > self.timeout_us << MAX_DOUBLINGS:
            self._has_backed_off = True  # ``end_back_off`` must shorten the interval again
        return min(silent_us // SILENCE_SHARE, self._max_retry_us)

    # In a long outage, the client ends up retransmitting the same requests at a fixed interval. The
    # simulator saves work by leaving out these repetitions, in two ways:
    # - If all nodes only repeat themselves, it moves the clock ahead (``idle`` and ``postpone``).
    # - Otherwise it may stop this client's timer, and later count what the client would have sent
    #   (``is_steady`` and ``repeat_until``).

    def idle(self, now_us: int) -> Idle | None:
        """Tell the simulator that the client only repeats itself, and with which period. Return
        None while the interval may still grow."""
        # A request gets the longest interval only when it is next due, so allow two more intervals.
        if self._outage_length_us(now_us) <= self._time_to_max_interval_us + 2 * self._max_retry_us:
            return None
        # The simulator moves the clock only if this state stays the same for a whole period.
        state = [(number, len(pending.answers)) for number, pending in self._outstanding.items()]
        return Idle(state=state, timers={RETRANSMIT: self._max_retry_us + self._timer_delay_us})

    def postpone(self, moved_us: int, periods: int) -> None:
        """Move all due times ahead by ``moved_us``, because the simulator has moved the clock. The
        timer would have fired ``periods`` times meanwhile, so count those retransmissions."""
        for pending in self._outstanding.values():
            pending.due_us += moved_us
            if not pending.skipped:
                pending.sent += periods
        self._next_repeat_us += moved_us
        if self.timer_due_us is not None:
            self.timer_due_us += moved_us

    def is_steady(self, now_us: int) -> bool:
        """Whether all requests are repeated at the longest interval."""
        if not all(pending.sent > 2 or pending.skipped for pending in self._outstanding.values()):
            return False
        return self._outage_length_us(now_us) > self._time_to_max_interval_us

    def repeat_until(self, now_us: int) -> tuple[list[tuple[Request, int]], int]:
        """Count the retransmissions that were due before ``now_us``, while the timer was stopped.

        Returns a list of (request, number of retransmissions), and the time until the timer is next
        due. For example, a request was due at 100 s, the interval is 10 s, and ``now_us`` is 125 s.
        The request counts as sent 3 times (at 100, 110 and 120 s), and is next due in 5 s.
        """
        interval_us = self._max_retry_us
        repeats = []
        for pending in self._outstanding.values():
            if pending.due_us < now_us:
                # The number of intervals from the due time until now, rounded up.
                times = -((pending.due_us - now_us) // interval_us)
                pending.due_us += times * interval_us
                self._has_backed_off = True
                # A request that the rate limit has skipped is taken to be skipped each time.
                if not pending.skipped:
                    pending.sent += times
                    repeats.append((pending.request, times))
        self.timer_due_us = min(pending.due_us for pending in self._outstanding.values())
        return repeats, self.timer_due_us - now_us

    def _outage_length_us(self, now_us: int) -> int:
        """The length of the outage so far."""
        since_us = max((pending.first_due_us for pending in self._outstanding.values()), default=0)
        return now_us - max(since_us, self._quiet_until_us)
