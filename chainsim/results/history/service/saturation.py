"""Finds the periods in which requests were late because a resource or a limit was exhausted.

The module ``tracker`` feeds in blocks, queue delays and late results, and reports these periods as
*saturated*: the network serves, but slowly. Three reasons are tried, in this order: a long queue
for a CPU, link or disk; full blocks; and full *windows*. A client's window is the number of
requests that it may have open at once, so a full window holds its next requests back.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterable
from typing import Final

from chainsim.results.history.settings_log import SettingsLog
from chainsim.results.values.normal_wait import NormalWait
from chainsim.results.values.service.periods import Period
from chainsim.results.values.service.reasons import Reason
from chainsim.trace.records import Delayed

QUEUES: Final = {
    "cpu": "CPU",
    "requests": "CPU",
    "link": "link",
    "downlink": "downlink",
    "disk": "disk",
}
"""The name of a queue in the trace -> the resource that the user is told about."""
DELAY_SHARE: Final = 4
"""A queue explains a request's latency if its delay is at least the latency divided by this."""


class Saturation:
    """Tracks when requests were slow to complete, and which exhausted resource explains it."""

    def __init__(self, normal_wait: NormalWait, settings: SettingsLog) -> None:
        self._normal_wait: Final = normal_wait
        self._settings: Final = settings
        self.height = 0
        """The height of the last block that was recorded."""
        self._late: Final[list[tuple[int, int]]] = []
        """The (start, end) intervals in which some request was late, in order."""
        self._delays: Final[list[tuple[Delayed, int]]] = []
        """Each queueing delay, with the ``spare`` that ``delayed`` was given."""
        self._blocks: Final[list[tuple[int, int]]] = []
        """(time, full blocks so far) for each block."""
        self._limits: Final[list[str]] = []
        """The parameter that limited each full block."""
        self._results: Final[list[tuple[int, int, bool, bool]]] = []
        """For each late request: (time of its result, latency since sending, whether its client
        held it back for most of its wait, whether a fault hit that client in particular)."""

    def delayed(self, record: Delayed, spare: int) -> None:
        """Record a delay at a node, of whose kind ``spare`` may be slow without slowing others."""
        if record.node:  # a blocked connection is no saturated resource
            self._delays.append((record, spare))

    def block(self, at_us: int, height: int, limit: str) -> None:
        """Record a block; ``limit`` names the setting that capped its size, or is empty."""
        self.height = height
        if limit:
            self._limits.append(limit)
        self._blocks.append((at_us, len(self._limits)))

    def result(self, at_us: int, waited_us: int, latency_us: int, *, is_own: bool = False) -> None:
        """Records a late result, ``waited_us`` after its request was due and ``latency_us`` after
        it was sent. ``is_own`` says that a fault hit this client in particular during the wait."""
        self._append_if_late(self._late, at_us - waited_us, at_us)
        self._results.append((at_us, latency_us, waited_us > 2 * latency_us, is_own))

    def late(self, now_us: int, open_us: int) -> Iterable[Period]:
        """The periods in which a request was late. ``open_us`` is the age of the oldest request
        that still has no result."""
        spans = [*self._late]
        self._append_if_late(spans, now_us - open_us, now_us)
        return (Period("saturated", *span) for span in spans)

    def _append_if_late(self, spans: list[tuple[int, int]], from_us: int, until_us: int) -> None:
        """Append the part of a wait that is longer than normal, if there is one."""
        if (late_from_us := from_us + self._normal_wait.during(from_us, until_us)) < until_us:
            _append_span(spans, late_from_us, until_us)

    def reason(self, period: Period) -> Reason | None:
        """The resource or limit that made requests late in this period; None if none did."""
        from_us, until_us = period.from_us, period.until_us
        results = self._results[
            bisect_left(self._results, (from_us,)) : bisect_left(self._results, (until_us + 1,))
        ]
        late_us = self._normal_wait.at(from_us)
        latency_us = min(late_us, max((result[1] for result in results), default=late_us))
        # Each of these flags holds if it is true of most late requests. A fault of the client
        # itself fills its window and blocks its links, so then neither is blamed.
        is_own = 2 * sum(own_fault for *_, own_fault in results) > len(results)
        is_held_back = 2 * sum(held_back for _, _, held_back, _ in results) > len(results)
        # If requests, once sent, mostly wait for the block interval, no queue is holding them up.
        interval_us = self._settings.at(from_us).block_interval_us
        prompt = sum(took_us <= 2 * interval_us for _, took_us, _, _ in results)
        is_prompt = 2 * prompt > len(results)
        queue = self.queue(from_us - late_us, until_us, latency_us, links=not is_own)
        if queue and not (is_held_back and is_prompt):
            return queue
        # Blame the size of blocks if at least half of the period's blocks were full.
        first, last = (bisect_left(self._blocks, (at_us,)) for at_us in (from_us, until_us))
        if last - first > 1:
            limits = self._limits[self._blocks[first][1] : self._blocks[last - 1][1]]
            if 2 * len(limits) >= last - first - 1:
                return Reason("blocks-full", subject=Counter(limits).most_common(1)[0][0])
        return Reason("windows-full") if is_held_back and not is_own else None

    def queue(
        self, from_us: int, until_us: int, latency_us: int, *, links: bool = True
    ) -> Reason | None:
        """The resource with the longest delay in a period, as a reason. Returns None if that delay
        is too short to explain ``latency_us``. With ``links=False``, link queues are ignored.

        The reason names every node on which this resource explains the latency, since upgrading
        only the slowest of them would leave the others as the limit. It names no followers that
        are so few that a quorum decides without them."""
        first = bisect_left(self._delays, from_us, key=lambda entry: entry[0].at_us)
        last = bisect_right(self._delays, until_us, key=lambda entry: entry[0].at_us)
        long = [
            (delay, spare)
            for delay, spare in self._delays[first:last]
            if DELAY_SHARE * delay.delay_us >= latency_us and (links or delay.queue != "link")
        ]
        slow_nodes = {delay.node for delay, _ in long}
        limiting = [delay for delay, spare in long if len(slow_nodes) > spare]
        if not limiting:
            return None
        resource = QUEUES[max(limiting, key=lambda delay: delay.delay_us).queue]
        nodes = {delay.node for delay in limiting if QUEUES[delay.queue] == resource}
        return Reason("queue-full", tuple(sorted(nodes)), subject=resource)


def _append_span(spans: list[tuple[int, int]], from_us: int, until_us: int) -> None:
    """Append an interval that ends after all ``spans``, merging it with those that it overlaps."""
    while spans and spans[-1][1] >= from_us:
        from_us = min(from_us, spans.pop()[0])
    spans.append((from_us, until_us))
