"""Explains why something happened later in a run with faults than in the same run without them.

The answer is a ``Cause``: usually an outage of the network, or *absent* parties, whose clients
could not reach it. ``causes`` asks for one for each late *step* (a planned transaction) or *deal*
(a trade or queued payment, which steps open). A ``Pair`` holds the outcome of a step or deal
without faults (*undisturbed*) and with them (*disturbed*). ``merge_causes`` merges several causes
into one.

The cause is often indirect: B pays late because it waited for money from A, which was down. So the
search follows everything that a step depends on:

- its sender, the other steps of its deal, and any step that it was held back for;
- the opening of its business day, and of any new account that it uses;
- for a payment or trade, the steps that should have brought in the money (``Funds``).

Only the time up to a deadline counts, because later faults can't have made a step miss it.
"""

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
from chainsim.results.values.changes import Cause, merge_causes
from chainsim.results.values.normal_wait import NormalWait
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.spans import Spans
from chainsim.trace.entry_access import Troubles
from consensus.types import NodeId
from nodes.ledger.values.receipts import Posting
from scenarios.plan.refusal_causes import ids_named_by


class Delays:
    """Explains why steps and deals came later, or never, in the run with faults."""

    def __init__(
        self,
        pairs: Sequence[Pair],
        requests: Requests,
        context: CheckContext,
        normal_wait: NormalWait,
    ) -> None:
        """``requests`` and ``context`` belong to the run with faults."""
        self._normal_wait: Final = normal_wait
        """A wait is noticeable if it is longer than this."""
        self._requests: Final = requests
        self._censorship: Final = Censorship(requests, context.faults)
        self._funds: Final = Funds(pairs, context.opening)
        self._unserved: Final = requests.service.of_network.spans(*OUTAGE_STATES)
        self._outages: Final = requests.service.of_network.outages()
        self._openings: Final = [row for row in requests.planned if row.type == "DAY_OPEN"]
        self._new_accounts: Final[dict[str, RequestRow]] = {}
        """Account -> the step that opens it when an investor moves to a new custodian."""
        for row in requests.planned:
            if row.plan and row.plan.lane:
                self._new_accounts.setdefault(row.plan.lane.accounts[-1], row)
        self._origins: Final[dict[int | None, RequestRow]] = {}  # the cache of ``_origin``
        self._results: Final = {(row.client, row.final_us): row for row in requests.planned}
        """The steps by their client and the time of their result."""
        self._late_steps: Final = defaultdict[object, list[Pair]](list)
        """The late steps, indexed twice: by deal, and by the time of their block without faults."""
        for pair in pairs:
            if pair.is_late and not pair.is_deal:
                self._late_steps[pair.deal].append(pair)
                self._late_steps[pair.undisturbed.at_us].append(pair)
        self.known: Final[dict[tuple[int | None, bool], Cause | None]] = {}
        """``Pair.key`` -> its cause, which whatever needed that pair's money inherits. ``causes``
        adds entries here and to ``parts``."""
        self.parts: Final[dict[tuple[tuple[int | None, bool], str], Cause]] = {}
        """(``Pair.key``, account) -> the cause for that account's share of a sale or payout."""
        self._deal_pairs: Final = {pair.deal: pair for pair in pairs if pair.is_deal}
        self._deal_of_step: Final = {pair.row.step: pair.deal for pair in pairs if pair.row}

    def trace(self, pairs: Iterable[Pair]) -> None:
        """Store the cause of each late deal in ``known``. Deals are taken in the order in which
        they settled without faults, so that each can inherit from those that funded it."""
        deals = (
            pair for pair in pairs if pair.is_deal and pair.is_late and not self.known.get(pair.key)
        )
        for deal in sorted(deals, key=attrgetter("undisturbed.position")):
            self.known[deal.key] = self.root(deal, deal.deadline_us)

    def root(self, pair: Pair, until_us: int = NEVER) -> Cause | None:
        """Return the cause that held up a step or deal, or None if there is none. Only the time
        before ``until_us``, such as a deadline, is examined."""
        until_us = min(until_us, pair.disturbed.at_us or NEVER, self._requests.end_us)
        postings = pair.undisturbed.postings
        if not pair.is_deal:
            if pair.differs and (deal := self._deal_pairs.get(pair.deal)):
                postings += deal.undisturbed.postings  # the deal would have needed its money too
            # Check the funds a little before a late step: money that came just then delayed it too.
            needed_us = pair.disturbed.at_us or NEVER
            if pair.is_late:
                needed_us -= self._normal_wait.at(needed_us)
            lacked = self.of_funds(postings, min(until_us, needed_us))
            return merge_causes((self._of_step(pair, until_us), lacked))
        # A deal is held up by its own steps or its money, or else by the steps that triggered its
        # settlement without faults: those of the same block.
        own, triggers = self._late_steps[pair.deal], self._late_steps[pair.undisturbed.at_us]
        return (
            merge_causes((self._of_missing(own, until_us), self.of_funds(postings, until_us)))
            or self._of_missing(triggers, until_us)
            or self.of_funds(postings, until_us, at_least=1)  # it may queue behind a larger payment
            or merge_causes(
                self._of_step(step, until_us) for step in own if pair.disturbed.succeeded
            )
        )

    def of_funds(
        self, postings: Iterable[Posting], until_us: int, at_least: int = 0
    ) -> Cause | None:
        """Return why the accounts that ``postings`` debit lacked money just before ``until_us``.

        If the missing money's sender lacked money itself, the search continues with its funders.
        ``at_least`` assumes a deficit of that size, even if the balance was sufficient.
        """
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
        return merge_causes(causes)

    def _of_missing(self, steps: Iterable[Pair], until_us: int) -> Cause | None:
        """Return the first cause among those ``steps`` that had not happened before
        ``until_us``."""
        missing = (step for step in steps if (step.disturbed.at_us or NEVER) >= until_us)
        return next(filter(None, (self._of_step(step, until_us) for step in missing)), None)

    def _of_step(self, step: Pair, until_us: int) -> Cause | None:
        """Return what held up one step, apart from a lack of money."""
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
            # The step may be in the backlog of an outage or absence that ended before it was due.
            needed = [origin]
            if origin.offered_us is None:  # never sent: it waited for its deal, which then failed
                steps = self._late_steps[self._deal_of_step.get(origin.step)]
                needed += (pair.row for pair in steps if pair.row)
            cause = self._impairment(needed, origin.due_us, ended_us)
        sent_us = origin.sent_us
        if not cause and sent_us is not None and self._normal_wait.is_exceeded(sent_us, ended_us):
            cause = Cause("slow")
        # Last, accept even a brief absence: the step may have lost its place in the queue by it.
        return cause or self._blame_absent_senders([row], row.due_us, until_us)[0]

    def _impairment(self, rows: list[RequestRow], from_us: int, until_us: int) -> Cause | None:
        """Return what explains most of a wait: censorship, absent senders of ``rows``, or an
        outage."""
        if until_us <= from_us:
            return None
        rows = [*rows, *self._awaited_steps(rows[0]), *self._account_opening_steps(rows)]
        if censored := merge_causes(self._censorship_cause(row, from_us, until_us) for row in rows):
            return censored
        absent, away = self._blame_absent_senders(rows, from_us, until_us)
        absent_us, outage_us = (spans.within(from_us, until_us) for spans in (away, self._unserved))
        served_us = until_us - from_us - outage_us
        first = bisect_right(self._outages, from_us, key=attrgetter("until_us"))
        outages = self._outages[
            first : bisect_left(self._outages, until_us, key=attrgetter("from_us"))
        ]
        # Absent senders get the blame if they were away for longer than the network was down, and
        # for at least half as long as it served.
        if absent and absent_us > outage_us and 2 * absent_us >= served_us:
            # Also name an outage that began after the absence did, if it added more to the wait
            # than the time that followed it.
            last = outages[-1] if outages and outages[-1].from_us > min(away)[0] else None
            lost_us = (~away).within(last.from_us, min(until_us, last.until_us)) if last else 0
            if last and lost_us > max(0, until_us - last.until_us):
                return replace(absent, outage=last.cause_between(from_us, until_us))
            return absent
        if not outage_us or (outage_us < served_us and from_us not in self._unserved):
            return None
        longest = max(
            outages,
            key=lambda outage: min(outage.until_us, until_us) - max(outage.from_us, from_us),
        )
        return Cause("outage", outage=longest.cause_between(from_us, until_us))

    def _awaited_steps(self, row: RequestRow) -> Iterator[RequestRow]:
        """Yields the earlier steps that ``row`` could not be sent without: the opening of its day,
        and the step of an absent client that it waited for."""
        if row.step is None or row.waited_for is None:
            return
        if days := bisect_left(self._openings, row.step, key=attrgetter("step")):
            yield self._openings[days - 1]
        earlier = self._requests.planned[row.waited_for]
        if self._requests.absent.get(row.step) == earlier.client:
            yield earlier

    def _account_opening_steps(self, rows: Iterable[RequestRow]) -> Iterator[RequestRow]:
        """Yield the earlier steps of moves that open the accounts which ``rows`` name."""
        if not self._new_accounts:
            return
        for row in rows:
            if row.plan:
                for name in ids_named_by(row.plan, None):
                    opening = self._new_accounts.get(name)
                    if opening and opening.due_us < row.due_us:
                        yield opening

    def _blame_absent_senders(
        self, rows: Iterable[RequestRow], from_us: int, until_us: int
    ) -> tuple[Cause | None, Spans]:
        """Finds the absent senders that prolonged a wait, and the spans of their absence.

        A sender is blamed if its absence alone explains the wait: it was away when its step was
        due, and was among the last to return. It is also blamed if it was away for a noticeable
        time while the senders blamed so far were present.
        """
        absences = [
            (row, spans) for row in rows if (spans := self._away(row).between(from_us, until_us))
        ]
        late_us = self._normal_wait.during(from_us, until_us)
        last_us = max((max(spans)[1] for _, spans in absences), default=0) - late_us

        def explains_wait(row: RequestRow, spans: Spans) -> bool:
            return max(from_us, row.due_us) in spans and max(spans)[1] >= last_us

        causes, covered = list[Cause](), Spans()
        for row, spans in sorted(
            absences, key=lambda absence: (not explains_wait(*absence), -max(absence[1])[1])
        ):
            alone_us = (spans & ~covered).within(from_us, until_us)
            if row.plan and (not causes or explains_wait(row, spans) or alone_us > late_us):
                entry_nodes = self._failed_entry_nodes(row.client, spans) or UNSET
                causes.append(
                    Cause("absent", row.plan.party, row.plan.type, entry_nodes=entry_nodes)
                )
                covered |= spans
        return merge_causes(causes), covered

    def _failed_entry_nodes(self, client: NodeId, away: Spans) -> Troubles:
        """The failed entry nodes (the client's gateways) of its longest absence within ``away``."""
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

    def _censorship_cause(self, row: RequestRow, from_us: int, until_us: int) -> Cause | None:
        """The censorship of a step, if that took at least half of a wait."""
        censors = self._censorship.of(row, from_us, until_us)
        if row.plan is None or 2 * censors.total() < until_us - from_us:
            return None
        censor = censors.most_common(1)[0][0]
        cause = Cause("absent", row.plan.party, row.plan.type, censor=censor)
        return replace(cause, by_coalition=True) if censor in self._censorship.allied else cause

    def _origin(self, row: RequestRow) -> RequestRow:
        """Return the step at the head of the queue in which ``row`` waited.

        A step that spent longer waiting for an earlier step than in the network is traced back to
        that step, and so on. The result is ``row`` itself if it was slow on its own.
        """
        path, end_us = set(), self._requests.end_us
        while row.step not in self._origins and row.step not in path:
            path.add(row.step)
            released_us = row.offered_us or end_us
            own_us = (row.final_us or end_us) - released_us
            if released_us - row.due_us <= own_us:
                continue  # this ends the loop, since the step is in ``path``
            if row.waited_for is not None:
                row = self._requests.planned[row.waited_for]
            else:
                # The steps of a client that gets no answer are held until it has one. The trace
                # names no step for that wait.
                row = self._results.get((row.client, released_us), row)
        origin = self._origins.get(row.step, row)
        self._origins.update(dict.fromkeys(path, origin))
        return origin
