"""Finds the root cause of a delay against the run without faults: an outage, or absent parties.

``causes`` asks this for each late *step* (a planned transaction) or *deal* (a trade or queued
payment). A ``Pair`` has its outcomes without faults (*undisturbed*) and with them (*disturbed*).

A step needs its own sender, the other steps of its deal, the opening of its day and of an account
that a *move* (a change of custodian) fills, and any step that it was held back for. A payment or
trade also needs its money (``funds``), and so whatever the steps that should have brought it need.

Time after a step's deadline or due time, or after an auction's ``closes_at``, doesn't count as
delay. A party is not named if it was away for only a part of the wait, and another party was absent
throughout that part. ``chainsim.results.tables.requests.censorship`` finds the waits for a censor.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.checks.context import CheckContext
from chainsim.results.comparison.funds import Funds
from chainsim.results.comparison.outcomes import NEVER
from chainsim.results.comparison.pairs import Pair
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.censorship import Censorship
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.changes import Cause, joint
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.spans import Spans
from chainsim.trace.entry_access import Troubles
from consensus.types import NodeId
from nodes.ledger.values.receipts import Posting
from scenarios.plan.refusal_causes import names_of


class Delays:
    """Explains why steps and deals came later, or never, in the run with faults."""

    def __init__(
        self, pairs: Sequence[Pair], requests: Requests, context: CheckContext, late_us: int
    ) -> None:
        """``requests`` and ``context`` belong to the run with faults."""
        self._late_us: Final = late_us
        self._requests: Final = requests
        self._censorship: Final = Censorship(requests, context.faults)
        self._funds: Final = Funds(pairs, context.opening)
        self._unserved: Final = requests.service.of_network.spans(*OUTAGE_STATES)
        self._outages: Final = requests.service.of_network.outages()
        self._openings: Final = [row for row in requests.planned if row.type == "DAY_OPEN"]
        self._new_accounts: Final[dict[str, RequestRow]] = {}
        """Account -> the first step of a move that opens it."""
        for row in requests.planned:
            if row.plan and row.plan.lane:
                self._new_accounts.setdefault(row.plan.lane.accounts[-1], row)
        self._origins: Final[dict[int | None, RequestRow]] = {}
        self._results: Final = {(row.client, row.final_us): row for row in requests.planned}
        """The steps by their client and the time of their result."""
        self._late_steps: Final = defaultdict[object, list[Pair]](list)
        """The late steps by their deal, and by the time of their block without faults."""
        for pair in pairs:
            if pair.is_late and not pair.is_deal:
                self._late_steps[pair.deal].append(pair)
                self._late_steps[pair.undisturbed.at_us].append(pair)
        self.known: Final[dict[tuple[int | None, bool], Cause | None]] = {}
        """The causes that a pair passes on to those that need its money, by its ``key``."""
        self.parts: Final[dict[tuple[tuple[int | None, bool], str], Cause]] = {}
        """(Pair's key, account) -> the cause for that account's part of a sale or payout."""
        self._fates: Final = {pair.deal: pair for pair in pairs if pair.is_deal}
        self._deals: Final = {pair.row.step: pair.deal for pair in pairs if pair.row}

    def trace(self, pairs: Iterable[Pair]) -> None:
        """Add the late deals to ``known``, each after those that funded it without faults."""
        deals = (
            pair for pair in pairs if pair.is_deal and pair.is_late and not self.known.get(pair.key)
        )
        for deal in sorted(deals, key=attrgetter("undisturbed.position")):
            self.known[deal.key] = self.root(deal, deal.deadline_us)

    def root(self, pair: Pair, until_us: int = NEVER) -> Cause | None:
        """The reason why a step or deal had not happened just before ``until_us``, or before it
        did; None if there is none. What happens after a deadline is thus not blamed for it."""
        until_us = min(until_us, pair.disturbed.at_us or NEVER, self._requests.end_us)
        postings = pair.undisturbed.postings
        if not pair.is_deal:
            if pair.differs and (fate := self._fates.get(pair.deal)):
                postings += fate.undisturbed.postings  # the deal would have needed its money too
            # Money that arrived only just before a late step would have delayed it as long.
            needed_us = (pair.disturbed.at_us or NEVER) - self._late_us * pair.is_late
            lacked = self.of_funds(postings, min(until_us, needed_us))
            return joint((self._of_step(pair, until_us), lacked))
        # ``triggers`` are the late steps of the block in which the deal ended without faults.
        own, triggers = self._late_steps[pair.deal], self._late_steps[pair.undisturbed.at_us]
        return (
            joint((self._of_missing(own, until_us), self.of_funds(postings, until_us)))
            or self._of_missing(triggers, until_us)
            or self.of_funds(postings, until_us, at_least=1)  # it may be behind a larger one
            or joint(self._of_step(step, until_us) for step in own if pair.disturbed.succeeded)
        )

    def of_funds(
        self, postings: Iterable[Posting], until_us: int, at_least: int = 0
    ) -> Cause | None:
        """The cause of the deficit that some postings had just before a time. It follows the
        missing money back through each step that lacked money itself."""
        funders = list(self._funds.lacking(postings, until_us - 1, at_least))
        causes, followed = list[Cause | None](), set[object]()
        for funder, account in funders:  # the list grows
            if known := self.parts.get((funder.key, account)) or self.known.get(funder.key):
                causes.append(known)
            elif not funder.is_deal and funder.key not in followed:
                followed.add(funder.key)
                causes.append(self._of_step(funder, until_us))
                funders += (
                    (earlier, credited)
                    for earlier, credited in self._funds.lacking(
                        funder.undisturbed.postings, until_us - 1
                    )
                    if earlier.undisturbed.position < funder.undisturbed.position
                )
        return joint(causes)

    def _of_missing(self, steps: Iterable[Pair], until_us: int) -> Cause | None:
        missing = (step for step in steps if (step.disturbed.at_us or NEVER) >= until_us)
        return next(filter(None, (self._of_step(step, until_us) for step in missing)), None)

    def _of_step(self, step: Pair, until_us: int) -> Cause | None:
        if (row := step.row) is None:
            return None
        until_us = min(until_us, step.disturbed.at_us or NEVER)
        needed = [
            row,
            *(pair.row for pair in self._late_steps[step.deal] if pair.row and pair is not step),
        ]
        cause = self._impairment(needed, step.undisturbed.at_us or row.due_us, until_us)
        origin = self._origin(row)
        ended_us = min(until_us, origin.final_us or NEVER)
        if not cause and origin is not row:
            # The backlog of an outage or absence that was over when this step became due.
            needed = [origin]
            if origin.offered_us is None:  # It only waited for its own deal, which then failed.
                needed += (
                    pair.row for pair in self._late_steps[self._deals.get(origin.step)] if pair.row
                )
            cause = self._impairment(needed, origin.due_us, ended_us)
        if not cause and origin.sent_us is not None and ended_us - origin.sent_us > self._late_us:
            cause = Cause("slow")
        # A brief absence can cost a step its turn, so that most of its wait comes afterwards.
        return cause or self._absent([row], row.due_us, until_us)[0]

    def _impairment(self, rows: list[RequestRow], from_us: int, until_us: int) -> Cause | None:
        """The outage, or else the absent senders of ``rows``, that explain most of a wait."""
        if until_us <= from_us:
            return None
        rows = [*rows, *self._awaited(rows[0]), *self._accounts_opened(rows)]
        if censored := joint(self._censored(row, from_us, until_us) for row in rows):
            return censored
        absent, away = self._absent(rows, from_us, until_us)
        absent_us, outage_us = (spans.within(from_us, until_us) for spans in (away, self._unserved))
        served_us = until_us - from_us - outage_us
        first = bisect_right(self._outages, from_us, key=attrgetter("until_us"))
        outages = self._outages[
            first : bisect_left(self._outages, until_us, key=attrgetter("from_us"))
        ]
        # Absent senders get the blame if they were away for longer than the network was down, and
        # for at least half as long as it served.
        if absent and absent_us > outage_us and 2 * absent_us >= served_us:
            last = outages[-1] if outages and outages[-1].from_us > min(away)[0] else None
            lost_us = (~away).within(last.from_us, min(until_us, last.until_us)) if last else 0
            is_then_out = last and lost_us > max(0, until_us - last.until_us)
            if last and is_then_out:
                return replace(absent, outage=last.cause_between(from_us, until_us))
            return absent
        if not outage_us or (outage_us < served_us and from_us not in self._unserved):
            return None
        longest = max(
            outages,
            key=lambda outage: min(outage.until_us, until_us) - max(outage.from_us, from_us),
        )
        return Cause("outage", outage=longest.cause_between(from_us, until_us))

    def _awaited(self, row: RequestRow) -> Iterator[RequestRow]:
        """Yields the earlier steps that ``row`` could not be sent without: the opening of its day,
        and the step of an absent client that it waited for."""
        if row.step is None or row.waited_for is None:
            return
        if days := bisect_left(self._openings, row.step, key=attrgetter("step")):
            yield self._openings[days - 1]
        earlier = self._requests.planned[row.waited_for]
        if self._requests.absent.get(row.step) == earlier.client:
            yield earlier

    def _accounts_opened(self, rows: Iterable[RequestRow]) -> Iterator[RequestRow]:
        """Yield the earlier steps of moves that open the accounts which ``rows`` name."""
        if not self._new_accounts:
            return
        for row in rows:
            for name in names_of(row.plan, None) if row.plan else ():
                opening = self._new_accounts.get(name)
                if opening and opening.due_us < row.due_us:
                    yield opening

    def _absent(
        self, rows: Iterable[RequestRow], from_us: int, until_us: int
    ) -> tuple[Cause | None, Spans]:
        """Finds the absent senders that prolonged a wait, and the spans of their absence.

        A sender counts if it was away from when its step was due until about when the last sender
        returned, or if it was away for a noticeable time that no other one covers.
        """
        absences = [
            (row, spans) for row in rows if (spans := self._away(row).between(from_us, until_us))
        ]
        last_us = max((max(spans)[1] for _, spans in absences), default=0) - self._late_us

        def suffices(row: RequestRow, spans: Spans) -> bool:
            return max(from_us, row.due_us) in spans and max(spans)[1] >= last_us

        causes, covered = list[Cause](), Spans()
        for row, spans in sorted(
            absences, key=lambda absence: (not suffices(*absence), -max(absence[1])[1])
        ):
            alone_us = (spans & ~covered).within(from_us, until_us)
            if row.plan and (not causes or suffices(row, spans) or alone_us > self._late_us):
                entry_nodes = self._failed_entry_nodes(row.client, spans) or UNSET
                causes.append(
                    Cause("absent", row.plan.party, row.plan.type, entry_nodes=entry_nodes)
                )
                covered |= spans
        return joint(causes), covered

    def _failed_entry_nodes(self, client: NodeId, away: Spans) -> Troubles:
        """The entry nodes of the client's absence that has the largest part in ``away``."""
        absences = self._requests.absences.get(client, ())
        first = bisect_right(absences, min(away)[0], key=attrgetter("until_us"))
        during = absences[first : bisect_left(absences, max(away)[1], key=attrgetter("from_us"))]
        longest = max(
            during, key=lambda absence: away.within(absence.from_us, absence.until_us), default=None
        )
        return longest.entry_nodes if longest else ()

    def _away(self, row: RequestRow) -> Spans:
        """The time in which a step had no result and its client was absent. Later steps wait for
        the result, even if the ledger has executed the step."""
        away = self._requests.away.get(row.client, Spans())
        return away.between(row.due_us, row.final_us or NEVER)

    def _censored(self, row: RequestRow, from_us: int, until_us: int) -> Cause | None:
        """The censorship of a step, if that took at least half of a wait."""
        censors = self._censorship.of(row, from_us, until_us)
        if row.plan is None or 2 * censors.total() < until_us - from_us:
            return None
        censor = censors.most_common(1)[0][0]
        cause = Cause("absent", row.plan.party, row.plan.type, censor=censor)
        return replace(cause, by_coalition=True) if censor in self._censorship.allied else cause

    def _origin(self, row: RequestRow) -> RequestRow:
        """Follows the chain of steps that mostly waited for an earlier one, and returns the step at
        its start, which was slow itself."""
        path, end_us = set(), self._requests.end_us
        while row.step not in self._origins and row.step not in path:
            path.add(row.step)
            released_us = row.offered_us or end_us
            own_us = (row.final_us or end_us) - released_us
            if released_us - row.due_us <= own_us:
                continue
            if row.waited_for is not None:
                row = self._requests.planned[row.waited_for]
            else:
                # The steps of a client that gets no answer are held until it has one. The trace
                # names no step for that wait.
                row = self._results.get((row.client, released_us), row)
        origin = self._origins.get(row.step, row)
        self._origins.update(dict.fromkeys(path, origin))
        return origin
