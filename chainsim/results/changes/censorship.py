"""Finds the leader or entry node that kept a request waiting by censoring it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache
from typing import Final, NamedTuple

from chainsim.results.service.periods import spans_of
from chainsim.results.spans import NEVER_US, Spans
from chainsim.results.transactions.request_log import RequestRow
from chainsim.results.transactions.requests import Requests
from consensus.types import NodeId
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault


class _Censor(NamedTuple):
    """A validator, the requests that it drops, and the times at which it did so."""

    node: NodeId
    parties: Sequence[str]
    types: Sequence[str]
    active: Spans
    leading: Spans
    """The part of ``active`` in which it was the leader."""


class Censorship:
    """The periods of a run in which a censoring validator led a quorum."""

    def __init__(self, requests: Requests, faults: Sequence[Fault]) -> None:
        self._censors: Final = list(_censors(requests, faults))
        # A client whose entry node censors it is only degraded, and that time is what counts here.
        self._away: Final = {
            client: spans_of(own, "down", "paused", "cut-off", "entry")
            for client, own in requests.absences.items()
        }
        self._sent_through: Final = cache(requests.history.sent_through)

    def of(self, row: RequestRow, from_us: int, until_us: int) -> Counter[NodeId]:
        """For each leader or entry node, the part of an interval in which it censored a request.
        That includes the change of view that replaced a leader, but not the time in which the
        client was away."""
        found = Counter[NodeId]()
        if not self._censors or row.plan is None:
            return found
        until_us = min(until_us, row.executed_us or NEVER_US)
        # A client whose entry node censors it is absent, so its later steps are never even sent.
        due = max(from_us, row.due_us), until_us
        sent = max(from_us, NEVER_US if row.sent_us is None else row.sent_us), until_us
        present = ~self._away.get(row.client, Spans()).between(*due)
        for it in self._censors:
            if row.plan.party in it.parties or row.type in it.types:
                entering = self._sent_through(row.client, it.node).between(*due) & it.active
                censored = it.leading.between(*sent) | entering
                found[it.node] += (censored & present).within(*due)
        return +found


def _censors(requests: Requests, faults: Sequence[Fault]) -> Iterator[_Censor]:
    history, by_index = requests.history, dict(enumerate(faults))
    for period in history.faults:
        fault = by_index.get(period.index)
        if not isinstance(fault, ByzantineFault) or not fault.traits.CENSORS:
            continue
        is_aimed = fault.clients or fault.transactions
        parties = fault.clients if is_aimed else _first_sender(requests, period.from_us)
        has_quorum = ~requests.service.spans("no-quorum")
        ends = [*(it.at_us for it in history.leads[1:]), NEVER_US]
        for node in period.nodes:
            terms = zip(history.leads, ends, strict=True)
            leading = Spans((it.at_us, end) for it, end in terms if it.node == node)
            at_site = history.at_site(period, node, hits_both=fault.hits_both_sites)
            active = at_site & has_quorum & ~history.downtime(node)
            yield _Censor(node, parties, fault.transactions, active, leading & active)


def _first_sender(requests: Requests, from_us: int) -> list[str]:
    """The party that a censor without a filter picks: the first, if any, to send a request."""
    sent = ((it.sent_us, it.plan.party) for it in requests.rows if it.plan and it.sent_us)
    first = min((it for it in sent if it[0] >= from_us), default=None)
    return [first[1]] if first else []
