"""Finds what caused an outage, so that a run's outages can be matched with those of its probe.

The *probe* is a second simulation of the run's faults, in which a request is always waiting. It
meets a fault at once. The run may be idle, and meet the same fault much later. A fault is
*unnoticed* from its start, and again from its end, until a request that was sent later is answered.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable
from itertools import accumulate
from operator import itemgetter
from typing import Final, NamedTuple

from chainsim.results.history.request_log import RequestRow
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.service.periods import Outage
from chainsim.results.values.spans import NEVER_US


class OutageCause(NamedTuple):
    """One active period of a fault. A fault that repeats is a new cause each time."""

    from_us: int
    until_us: int
    fault_index: int


NETWORK: Final = OutageCause(-1, NEVER_US, -1)
"""The cause of the outages that the network has by itself, as on lossy links."""


class OutageCauses:
    """Names the causes of outages, given the ``faults`` and ``requests`` of the run."""

    def __init__(
        self, faults: Iterable[FaultLine], requests: Iterable[RequestRow], *, is_lossy: bool
    ) -> None:
        self._is_lossy: Final = is_lossy
        self._by_fault: Final[dict[int, list[OutageCause]]] = {}
        self._changes: Final[list[tuple[int, OutageCause]]] = []
        """The start and the end of each cause, in order of time."""
        for line in faults:
            if line.began:
                until_us = NEVER_US if line.until_us is None else line.until_us
                cause = OutageCause(line.from_us, until_us, line.index)
                self._by_fault.setdefault(line.index, []).append(cause)
                self._changes.extend(((cause.from_us, cause), (cause.until_us, cause)))
        self._changes.sort()

        answered = sorted((row.final_us, row.sent_us or 0) for row in requests if row.final_us)
        self._results_us: Final = [final_us for final_us, _ in answered]
        self._noticed_us: Final = list(accumulate((us for _, us in answered), max, initial=0))
        """For each number of results: the latest time at which one of their requests was sent."""

    def in_probe(self, outage: Outage) -> set[OutageCause]:
        """The causes of an outage of the probe; there is at least one.

        Of the faults that were active, only the last to begin is a cause, because the probe has
        met the others before. Faults that began during the outage may have prolonged it.
        """
        if active := self._active(outage):
            changed = self._changed(outage.from_us, outage.until_us)
            return {max(active), *(cause for cause in changed if cause.from_us >= outage.from_us)}
        # On sound links, the probe sends only after a fault has begun or ended.
        if not self._is_lossy and (changed := self._changed(0, outage.until_us)):
            return {changed[-1]}
        return {NETWORK}

    def in_run(self, outage: Outage, *, is_overloaded: bool) -> set[OutageCause]:
        """The possible causes of an outage of the run; none if only its load explains it.

        Besides the faults that the outage names, these are the unnoticed ones that are still
        active: one late request may meet two dead leaders in a row.
        """
        noticed_us = self._noticed_us[bisect_right(self._results_us, outage.from_us)]
        unnoticed = self._changed(noticed_us, outage.until_us)
        causes = self._active(outage)
        is_unexplained = not causes
        causes.update(cause for cause in unnoticed if cause.until_us > outage.from_us)
        if not is_overloaded:
            # A fault may be over and still stop a request, as when its validator must boot.
            causes.update(unnoticed[-1:])
            if is_unexplained:
                causes.add(NETWORK)
        return causes

    def _active(self, outage: Outage) -> set[OutageCause]:
        """The faults that were active in an outage, on the nodes that its reasons name."""
        causes = set()
        for period in outage.periods:
            for index in period.reason.faults:
                of_fault = self._by_fault.get(index, [])
                if begun := bisect_left(of_fault, period.until_us, key=itemgetter(0)):
                    causes.add(of_fault[begun - 1])
        return causes

    def _changed(self, from_us: int, until_us: int) -> list[OutageCause]:
        """The causes that began or ended between two times, in that order."""
        first = bisect_left(self._changes, from_us, key=itemgetter(0))
        last = bisect_left(self._changes, until_us, key=itemgetter(0))
        return [cause for _, cause in self._changes[first:last]]
