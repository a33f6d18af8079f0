"""Finds the root of a delay against the run without faults: an outage or an absent party.

A held step is late for the same reason as the step that it waited for. A trade or queued payment is
late for the same reason as the step or the money that it waited for.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from operator import attrgetter, itemgetter
from typing import Final

from msgspec import UNSET, UnsetType
from msgspec.structs import replace

from chainsim.results.changes import relations
from chainsim.results.changes.censorship import Censorship
from chainsim.results.changes.outcomes import NEVER
from chainsim.results.changes.overtaking import Overtaking
from chainsim.results.changes.pairs import Pair
from chainsim.results.changes.values import Cause
from chainsim.results.request_log import RequestRow
from chainsim.results.requests import Requests
from chainsim.results.service.periods import OUTAGE_STATES, Period
from scenarios.faults import Fault


class Delays:
    """Explains why steps and deals came later, or never, in the run with faults."""

    def __init__(
        self,
        pairs: Sequence[Pair],
        requests: Requests,
        faults: Sequence[Fault],
        funds: Overtaking,
        late_us: int,
    ) -> None:
        """``requests`` belong to the run with faults. A delay of up to ``late_us`` is normal."""
        self._pairs: Final = pairs
        self._requests: Final = requests
        self._censorship: Final = Censorship(requests, faults)
        self._funds: Final = funds
        self._late_us: Final = late_us
        self._unserved: Final = requests.service.of_network.spans(*OUTAGE_STATES)
        self._outages: Final = [
            replace(it.origin, from_us=it.from_us, until_us=it.until_us)
            for it in requests.service.of_network.outages()
        ]
        self._cut_off_us: Final = {it.id: it.cut_off_us for it in requests.service.clients}
        self._origins: Final[dict[int | None, RequestRow]] = {}

    def is_late(self, pair: Pair) -> bool:
        """Whether an outcome of the run without faults came noticeably later, or never."""
        one, other = pair.undisturbed, pair.disturbed
        if not one.code or not other.code:
            return bool(one.code)
        # A deal expires at its deadline, whichever block records that.
        return one.code != "expired" and other.at_us - one.at_us > self._late_us

    def root(self, pair: Pair, until_us: int = NEVER) -> Cause | None:
        """The outage or absence that delayed a step or deal; None if neither did. Only the delay
        before ``until_us`` counts, so that what happens after a deadline is not blamed for it."""
        step = self._awaited.get(pair.undisturbed.position) if pair.is_deal else pair
        if step is None or step.row is None:
            return None
        from_us = pair.undisturbed.at_us or step.row.due_us
        until_us = min(until_us, step.disturbed.at_us or NEVER, self._requests.end_us)
        origin = self._origin(step.row)
        found = self._impairment((step.row, origin), from_us, until_us)
        if found or (origin is step.row and step is pair):
            return found
        # The backlog of an outage or absence that was over when this step became due.
        return self._impairment((origin,), origin.due_us, min(until_us, origin.final_us or NEVER))

    def _impairment(self, rows: Sequence[RequestRow], from_us: int, until_us: int) -> Cause | None:
        """The outage, or the absence of one of the rows' senders, that explains a wait."""
        if until_us <= from_us:
            return None
        for row in rows:
            if censored := self._censored(row, from_us, until_us):
                return censored
        outage_us = self._unserved.within(from_us, until_us)
        served_us = until_us - from_us - outage_us
        absences = ((self._absent_us(row, from_us, until_us), row) for row in rows)
        absent_us, row = max(absences, key=itemgetter(0))
        if row.plan and absent_us > outage_us and 2 * absent_us >= served_us:
            outage = self._outage_after_absence(row, from_us, until_us)
            return Cause("absent", row.plan.party, row.plan.type, outage)
        if not outage_us or (outage_us < served_us and from_us not in self._unserved):
            return None
        first = bisect_right(self._outages, from_us, key=attrgetter("until_us"))
        last = bisect_left(self._outages, until_us, key=attrgetter("from_us"))
        longest = max(
            self._outages[first:last],
            key=lambda it: min(it.until_us, until_us) - max(it.from_us, from_us),
        )
        return Cause("outage", outage=longest)

    def _censored(self, row: RequestRow, from_us: int, until_us: int) -> Cause | None:
        """The censorship of a step, if that took at least half of a wait. Time in which its client
        was down or cut off doesn't count."""
        censors = self._censorship.of(row, from_us, until_us)
        if not censors or row.plan is None:
            return None
        away_us = self._down_us(row, max(from_us, row.sent_us or 0), until_us)
        away_us += self._cut_off_us.get(row.client, 0)
        if 2 * (censors.total() - away_us) < until_us - from_us:
            return None
        return Cause("absent", row.plan.party, row.plan.type, censor=censors.most_common(1)[0][0])

    def _outage_after_absence(
        self, row: RequestRow, from_us: int, until_us: int
    ) -> Period | UnsetType:
        """The outage that took up the end of an absent party's wait, while its client was up."""
        begun = bisect_left(self._outages, until_us, key=attrgetter("from_us"))
        if not begun:
            return UNSET
        outage = self._outages[begun - 1]
        start_us, end_us = max(from_us, outage.from_us), min(until_us, outage.until_us)
        lost_us = end_us - start_us - self._down_us(row, start_us, end_us)
        return outage if lost_us > until_us - end_us else UNSET

    def _down_us(self, row: RequestRow, from_us: int, until_us: int) -> int:
        downtime = self._requests.downtime.get(row.client)
        return downtime.within(from_us, until_us) if downtime else 0

    def _absent_us(self, row: RequestRow, from_us: int, until_us: int) -> int:
        """The part of an interval in which a step's client was down, cut off or censored."""
        until_us = max(from_us, min(until_us, row.final_us or NEVER))
        down_us = self._down_us(row, from_us, until_us)
        if self._origin(row) is not row:
            return down_us
        served_us = until_us - from_us - self._unserved.within(from_us, until_us)
        if not self._was_absent(row):  # only a step that others wait for is found to be absent
            served_us = min(served_us, self._cut_off_us.get(row.client, 0))
        return max(down_us, served_us)

    def _was_absent(self, row: RequestRow) -> bool:
        return row.step is not None and self._requests.absent.get(row.step) == row.client

    def _origin(self, row: RequestRow) -> RequestRow:
        """Follows the steps that each waited for, back to the one that was slow by itself."""
        path = set()
        while row.step not in self._origins and row.step not in path:
            path.add(row.step)
            row = self._held_by(row) or row
        origin = self._origins.get(row.step, row)
        self._origins.update(dict.fromkeys(path, origin))
        return origin

    def _held_by(self, row: RequestRow) -> RequestRow | None:
        """The step that ``row`` waited for, if that took most of its time."""
        if row.waited_for is None:
            return None
        earlier, end_us = self._requests.planned[row.waited_for], self._requests.end_us
        released_us = row.offered_us or end_us
        if self._was_absent(row):  # it may have been held longer, for its own client
            released_us = min(released_us, earlier.final_us or NEVER)
        own_us = (row.final_us or end_us) - released_us
        return earlier if released_us - row.due_us > own_us else None

    @cached_property
    def _awaited(self) -> dict[int, Pair]:
        """For each late deal, by its position without faults: the late step that it waited for."""
        steps: dict[object, list[Pair]] = defaultdict(list)
        for it in self._pairs:
            if not it.is_deal and self.is_late(it):
                for key in (it.deal, it.undisturbed.at_us):
                    steps[key].append(it)
        found: dict[int, Pair] = {}

        def prerequisites(deal: Pair) -> Iterator[Pair | None]:
            """The deal's own steps, its funding, and the steps of the block that ends it."""
            yield from steps[deal.deal]
            for credit in self._funds.slowest_before(deal, relations.funding(deal).missing):
                if self.is_late(credit):
                    yield found.get(credit.undisturbed.position) if credit.is_deal else credit
            yield from steps[deal.undisturbed.at_us]

        deals = (it for it in self._pairs if it.is_deal and self.is_late(it))
        for deal in sorted(deals, key=attrgetter("undisturbed.position")):
            # A prerequisite matters if it was still missing when the deal would have settled.
            due_us, end = deal.undisturbed.at_us, deal.disturbed
            late = [
                it for it in prerequisites(deal) if it and (it.disturbed.at_us or NEVER) > due_us
            ]
            if end.succeeded:
                decisive = [it for it in late if it.disturbed.at_us == end.at_us] or late
            else:
                last_us = min(deal.deadline_us, end.at_us or NEVER)
                decisive = [it for it in late if (it.disturbed.at_us or NEVER) >= last_us]
            if decisive:
                found[deal.undisturbed.position] = decisive[0]
        return found
