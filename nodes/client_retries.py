"""Decides when a client retransmits each of its outstanding requests (PBFT rule 21).

A late result may mean that the network is overloaded, and retransmissions would make that worse. So
two limits apply:

- No request is retransmitted while results of earlier ones keep arriving.
- After their first retransmission, all requests but the oldest share a small budget. Those that
  exceed it are *skipped*, and are *made up* (sent late) once a result shows that service is back.

Validators serve a client in order. So if a later request is final already, the earlier one or its
replies were lost, and neither limit applies to it.

The interval starts at the request time-out, and doubles. In a long outage it grows further, up to
``max_retry_us``.
"""

from __future__ import annotations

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
"""The budget: how many repeated retransmissions a time-out allows, besides those of the oldest."""
SILENCE_SHARE: Final = 32
"""In a long outage, the retransmission interval grows to the outage's length divided by this."""


def max_retry_us(parameters: Parameters) -> int:
    """The longest interval between retransmissions of a client's oldest request: the fully
    backed-off request time-out, or the view-change time-out if that is longer."""
    doubled_us = parameters.request_timeout_us << MAX_DOUBLINGS
    return max(doubled_us, parameters.view_change_timeout_us)


class Outstanding:
    """A request that is not final yet, with its transmissions and the replies so far."""

    __slots__ = (
        "answers",
        "due_us",
        "later",
        "made_up",
        "request",
        "sent",
        "since_us",
        "skipped",
        "views",
    )

    def __init__(self, request: Request, due_us: int) -> None:
        self.request = request
        self.since_us = self.due_us = due_us
        """When the request first became overdue, and when it is next to be retransmitted."""
        self.sent = 1
        """The number of transmissions so far."""
        self.skipped = self.made_up = False
        """Whether the budget caused the last retransmission to be skipped, and whether ``make_up``
        has ever sent this request."""
        self.answers: dict[NodeId, bytes] = {}
        """Each validator's first answer; a later one never replaces it (rule 32)."""
        self.views: dict[NodeId, View] = {}
        self.later: dict[NodeId, Reply] = {}
        """Unverified replies from a later, not yet proven epoch, by claimed sender."""


class RetrySchedule:
    """The due times of a client's requests, and its timer. All times are monotonic local time."""

    def __init__(self, parameters: Parameters, outstanding: Mapping[int, Outstanding]) -> None:
        """``outstanding`` is the client's own table of requests by number, oldest first."""
        self.timeout_us: Final = parameters.request_timeout_us
        assert self.timeout_us > 0, "a client that never waits floods"
        self._max_retry_us: Final = max_retry_us(parameters)
        grows = self._max_retry_us > self.timeout_us << MAX_DOUBLINGS
        self._growth_us: Final = self._max_retry_us * (SILENCE_SHARE if grows else 1)
        """How long an outage must last until the interval has reached its maximum."""
        self._outstanding: Final = outstanding
        self.timer_due_us: int | None = None
        self._highest_final = 0
        self._quiet_until_us = 0
        """Half a time-out after the last result; until then, the network is assumed to work."""
        self._next_repeat_us = 0
        """When the budget allows the next repeated retransmission."""
        self._has_skipped = self._has_backed_off = False
        self._late_us = 0
        """The delay with which the timer fired, the last time that the oldest request was due."""

    def on_sent(self, now_us: int) -> list[Effect]:
        """Set the timer for new requests, unless it fires by their due time anyway."""
        return self._fire_within(now_us, self.timeout_us)

    def on_result(self, number: int, now_us: int) -> None:
        """Note that a request is final, which shows that the network serves."""
        self._highest_final = max(self._highest_final, number)
        self._quiet_until_us = now_us + self.timeout_us // 2

    def make_up(self) -> list[Request]:
        """Return, once each, the requests whose retransmission the rate limit had skipped."""
        if not self._has_skipped:
            return []
        self._has_skipped = False
        requests = []
        for open_ in self._outstanding.values():
            if open_.skipped and not open_.made_up:
                open_.made_up = True
                requests.append(open_.request)
        return requests

    def end_back_off(self, now_us: int) -> list[Effect]:
        """Return to the usual retransmission interval, because the outage is over."""
        if not self._has_backed_off:
            return []
        self._has_backed_off = False
        interval_us = self.timeout_us << MAX_DOUBLINGS
        for open_ in self._outstanding.values():
            open_.due_us = min(open_.due_us, now_us + interval_us)
        return self._fire_within(now_us, interval_us)

    def _fire_within(self, now_us: int, interval_us: int) -> list[Effect]:
        if self.timer_due_us is not None and self.timer_due_us <= now_us + interval_us:
            return []
        self.timer_due_us = now_us + interval_us
        return [SetTimer(RETRANSMIT, interval_us)]

    def take_due(self, now_us: int) -> list[Outstanding]:
        """Return the requests to retransmit now, and give every overdue one a new due time."""
        due = []
        oldest = next(iter(self._outstanding.values()), None)
        if oldest is not None and oldest.due_us <= now_us:
            self._late_us = now_us - oldest.due_us
        for open_ in self._outstanding.values():
            if open_.due_us <= now_us and not self._holds_back(open_, now_us):
                interval_us = self.timeout_us << min(open_.sent, MAX_DOUBLINGS)
                open_.due_us = now_us + max(interval_us, self._outage_us(open_, now_us))
                open_.sent += 1
                open_.skipped = False
                due.append(open_)
        return due

    def set_timer(self, now_us: int) -> list[Effect]:
        """Set the timer to the earliest due time, after ``take_due``."""
        self.timer_due_us = min(
            (open_.due_us for open_ in self._outstanding.values()), default=None
        )
        if self.timer_due_us is None:
            return []
        assert self.timer_due_us > now_us, "each overdue request has a new due time"
        return [SetTimer(RETRANSMIT, self.timer_due_us - now_us)]

    def cancel_timer(self) -> Effect:
        self.timer_due_us = None
        return CancelTimer(RETRANSMIT)

    def _holds_back(self, open_: Outstanding, now_us: int) -> bool:
        """Whether to skip this retransmission of an overdue request; if so, set a new due time."""
        number = open_.request.number
        if number < self._highest_final:
            return False
        if now_us < self._quiet_until_us:
            open_.due_us = self._quiet_until_us
            return True
        if open_.sent == 1 or number == next(iter(self._outstanding)):
            return False
        interval_us = max(self.timeout_us << MAX_DOUBLINGS, self._outage_us(open_, now_us))
        if now_us >= self._next_repeat_us:
            self._next_repeat_us = now_us + (interval_us >> MAX_DOUBLINGS) // REPEATS_PER_TIMEOUT
            return False
        open_.skipped = self._has_skipped = True
        open_.due_us = now_us + interval_us
        return True

    def _outage_us(self, open_: Outstanding, now_us: int) -> int:
        """The retransmission interval during an outage: a capped fraction of the request's wait."""
        silent_us = now_us - max(open_.since_us, self._quiet_until_us)
        self._has_backed_off |= silent_us // SILENCE_SHARE > self.timeout_us << MAX_DOUBLINGS
        return min(silent_us // SILENCE_SHARE, self._max_retry_us)

    # In a long outage, retransmissions become periodic. The simulator then jumps over many periods
    # at once, and uses the following methods to detect that state and to account for the jump.

    def idle(self, now_us: int) -> Idle | None:
        """Describes the periodic state, for the simulator; None while the interval still grows."""
        # After the growth ends, allow two more intervals until every request is on the longest one.
        if self._silent_us(now_us) <= self._growth_us + 2 * self._max_retry_us:
            return None
        state = [(number, len(open_.answers)) for number, open_ in self._outstanding.items()]
        return Idle(state=state, timers={RETRANSMIT: self._max_retry_us + self._late_us})

    def postpone(self, moved_us: int, periods: int) -> None:
        """Account for a jump of ``moved_us``, during which the timer would have fired ``periods``
        times."""
        for open_ in self._outstanding.values():
            open_.due_us += moved_us
            if not open_.skipped:
                open_.sent += periods
        self._next_repeat_us += moved_us
        if self.timer_due_us is not None:
            self.timer_due_us += moved_us

    def is_steady(self, now_us: int) -> bool:
        """Whether all requests have reached the longest interval."""
        if not all(open_.sent > 2 or open_.skipped for open_ in self._outstanding.values()):
            return False
        return self._silent_us(now_us) > self._growth_us

    def repeat_until(self, now_us: int) -> tuple[list[tuple[Request, int]], int]:
        """Treat all periodic retransmissions before ``now_us`` as sent. Returns (request, number of
        retransmissions) pairs, and the time until the timer is next due."""
        interval_us = self._max_retry_us
        repeats = []
        for open_ in self._outstanding.values():
            if open_.due_us < now_us:
                # The number of intervals from the due time until now, rounded up.
                times = -((open_.due_us - now_us) // interval_us)
                open_.due_us += times * interval_us
                self._has_backed_off = True
                if not open_.skipped:
                    open_.sent += times
                    repeats.append((open_.request, times))
        self.timer_due_us = min(open_.due_us for open_ in self._outstanding.values())
        return repeats, self.timer_due_us - now_us

    def _silent_us(self, now_us: int) -> int:
        """The time for which the client has had neither a result nor a new overdue request."""
        since_us = max((open_.since_us for open_ in self._outstanding.values()), default=0)
        return now_us - max(since_us, self._quiet_until_us)
