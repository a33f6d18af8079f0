"""Finds the time in which a fault may have stopped the service without showing as an outage.

Most outages show only while a request waits. A request that is both sent and answered during a
fault proves that the network serves despite the fault, and has met any failover that it causes.
Without such a request, the fault's time is *unobserved*, except while the service is known to be
down, or while a request is under way that meets no outage.
"""

from bisect import bisect_left
from functools import cached_property
from itertools import accumulate
from typing import Final

from msgspec.structs import replace

from chainsim.results.history.service.doubling import DEGRADING
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.spans import NEVER_US, Spans
from scenarios.faults import fault_class
from scenarios.faults.client import ClientFault
from scenarios.faults.membership import CommitteeChange, ProactiveRecovery

REQUEST_FAULTS: Final = (ClientFault, CommitteeChange, ProactiveRecovery)
"""The faults that consist of requests: an attacking client, and changes of validators or keys."""


class Observations:
    """What a run's requests show of the service during its faults."""

    def __init__(self, requests: Requests) -> None:
        self._requests: Final = requests

    def with_unobserved(self, line: FaultLine) -> FaultLine:
        """Returns a fault's period with its ``unobserved`` time, unless the default says that."""
        end_us = self._requests.service.length_us
        until_us = NEVER_US if line.until_us is None else line.until_us
        spans = Spans()
        if self._can_hide_outage(line) and self._first_result_us(line.from_us) > until_us:
            spans = self._unknown.between(line.from_us, min(until_us, end_us))
        if [*spans] == [*line.unobserved_spans.between(0, end_us)]:
            return line
        return replace(line, unobserved=tuple(spans))

    def _can_hide_outage(self, line: FaultLine) -> bool:
        """Whether a fault can cause an outage that only a request would reveal. One that spares the
        validators can do so only by degrading the machines or links of all sending clients."""
        if not line.began or issubclass(fault_class(line.kind), REQUEST_FAULTS):
            return False
        committees = self._requests.history.epochs.all()
        if not line.nodes or any(node in members for members in committees for node in line.nodes):
            return True
        return line.kind in DEGRADING and self._senders.issubset(line.nodes)

    def _first_result_us(self, from_us: int) -> int:
        """The first result of any request that was sent from ``from_us`` on. Without one, the time
        is later than ``NEVER_US``, and so after the end of every fault."""
        sent_us, first_us = self._results
        return first_us[bisect_left(sent_us, from_us)]

    @cached_property
    def _results(self) -> tuple[list[int], list[int]]:
        """The sorted times at which the answered requests were sent, and for each position the
        first result of the requests from there on."""
        rows = (row for row in self._requests.rows if row.final_us is not None)
        answered = sorted((row.sent_us or 0, row.final_us or 0) for row in rows)
        from_last = (final_us for _, final_us in reversed(answered))
        first_us = [*accumulate(from_last, min, initial=NEVER_US + 1)]
        return [sent_us for sent_us, _ in answered], first_us[::-1]

    @cached_property
    def _senders(self) -> set[str]:
        return {row.client for row in self._requests.rows}

    @cached_property
    def _unknown(self) -> Spans:
        """The times at which neither an outage nor a request that was served shows the state."""
        requests, outages = self._requests, self._requests.outages
        rows = (row for row in requests.rows if row.final_us is not None)
        waits = ((row.sent_us or 0, row.final_us or 0) for row in rows)
        return ~(outages | Spans.merged(wait for wait in waits if not outages.within(*wait)))
