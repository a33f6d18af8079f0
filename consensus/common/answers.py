"""Rate limiting of responses, which may be much larger than the requests (rule 32).

Without a limit, a Byzantine peer could fill a replica's link by asking for the same batch again and
again. A requester gets a limited number of items per interval, each once. So an attacker who
replays an honest peer's request uses up only the response to that request. Honest requesters retry.
"""

from typing import Any, Final

from consensus.types import NodeId


class Answers:
    """Rate limiter that remembers the items sent to each requester, by local time."""

    def __init__(self, interval_us: int) -> None:
        self._interval_us: Final = interval_us
        self._given: dict[NodeId, dict[Any, int]] = {}
        """Requester -> item -> time at which it was sent, oldest first."""

    def allow(self, asker: NodeId, what: Any, now_us: int, limit: int) -> bool:
        """Whether ``asker`` may be sent item ``what``: once per interval, up to ``limit`` items."""
        given = self._given.setdefault(asker, {})
        while given:
            oldest, at_us = next(iter(given.items()))
            if 0 <= now_us - at_us < self._interval_us:  # negative: the clock was set back
                break
            del given[oldest]
        if what in given or len(given) >= limit:
            return False
        given[what] = now_us
        return True

    def forget(self) -> None:
        """Reset all rate limits, at the start of an epoch."""
        self._given.clear()
