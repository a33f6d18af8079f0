"""Finds out for how long each Byzantine validator kept a request waiting by censoring it.

A validator can censor while it leads, while it belongs to a coalition of more than f that controls
the lead, or while it is the *entry node* through which the client sends. The report uses this to
blame delays. ``Spans`` are sets of time intervals, with the operators ``&``, ``|`` and ``~``.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import cache, partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.service.periods import HALTED_STATES, absence_spans
from chainsim.results.values.spans import NEVER_US, Spans
from consensus.types import NodeId
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.plan.censoring import censors_step, picks_own_victim
from scenarios.workload import Submission


class _Censor(NamedTuple):
    """A validator, the requests that it drops, and the times at which it did so."""

    node: NodeId
    fault: int
    """The index of the fault that makes it a censor."""
    drops: Callable[[Submission], bool]
    active: Spans
    """The times at which it was running and Byzantine, and the network could have served."""
    leading: Spans
    """The part of ``active`` in which it led, or in which it stands for its whole coalition."""
    is_allied: bool
    """Whether it is in a coalition of more than f, which can censor whoever leads."""


class Censorship:
    """The censors of a run, and the time for which each of them delayed a given request."""

    def __init__(self, requests: Requests, faults: Sequence[Fault]) -> None:
        self._censors: Final = list(_censors(requests, faults))
        self.allied: Final = frozenset(censor.node for censor in self._censors if censor.is_allied)
        """The censors that act for a coalition."""
        # The times at which each client could not send anyway. The state "degraded" is left out,
        # because censorship by an entry node causes that state itself.
        self._away: Final = {
            client: absence_spans(absences, "down", "paused", "cut-off", "entry")
            for client, absences in requests.absences.items()
        }
        self._sent_through: Final = cache(requests.history.sent_through)

    def of(
        self, row: RequestRow, from_us: int, until_us: int, fault: int | None = None
    ) -> Counter[NodeId]:
        """Return the microseconds of an interval for which each censor kept a request waiting.

        This includes the view change that replaced a censoring leader, but not the time in which
        the client was away. ``fault`` limits the answer to the fault with that index.
        """
        censored_us = Counter[NodeId]()
        if not self._censors or row.plan is None:
            return censored_us
        until_us = min(until_us, row.executed_us or NEVER_US)
        # A leader can censor only a request that was sent. An entry node does so from when it is
        # due, because a client that gets no answers stops sending.
        due = max(from_us, row.due_us), until_us
        sent = max(from_us, NEVER_US if row.sent_us is None else row.sent_us), until_us
        present = ~self._away.get(row.client, Spans()).between(*due)
        for censor in self._censors:
            if fault in (None, censor.fault) and censor.drops(row.plan):
                entering = self._sent_through(row.client, censor.node).between(*due) & censor.active
                censored = censor.leading.between(*sent) | entering
                censored_us[censor.node] += (censored & present).within(*due)
        return +censored_us


def _censors(requests: Requests, faults: Sequence[Fault]) -> Iterator[_Censor]:
    history, by_index = requests.history, dict(enumerate(faults))
    for period in history.faults:
        fault = by_index.get(period.index)
        if not isinstance(fault, ByzantineFault) or not fault.traits.CENSORS:
            continue
        if picks_own_victim(fault):
            fault = replace(fault, clients=tuple(_first_sender(requests, period.from_us)))
            if not fault.clients:
                continue
        committee = history.epochs.all()[0]
        drops = partial(censors_step, fault, period.nodes, quorum=committee.quorum)
        possible = ~requests.service.spans(*HALTED_STATES)
        if fault.traits.CONFLICTS:  # a double-spender censors only until it has equivocated
            splits_us = (deeds.first_us or 0 for deeds in period.deeds or () if deeds.attacked)
            possible = possible.between(0, min(splits_us, default=NEVER_US))
        ends = [*(lead.at_us for lead in history.leads[1:]), NEVER_US]
        terms = [
            (lead.node, (lead.at_us, end)) for lead, end in zip(history.leads, ends, strict=True)
        ]
        is_allied = fault.traits.TAKES_LEAD and len(period.nodes) > committee.f
        if is_allied:
            # The coalition censors under honest leaders too. Charge that time to its first member.
            terms = [(id_ if id_ in period.nodes else period.nodes[0], span) for id_, span in terms]
        for node in period.nodes:
            leading = Spans(span for leader, span in terms if leader == node)
            at_site = history.at_site(period, node, hits_both=fault.hits_both_sites)
            active = at_site & possible & ~history.downtime(node)
            yield _Censor(node, period.index, drops, active, leading & active, is_allied)


def _first_sender(requests: Requests, from_us: int) -> list[str]:
    """The victim of a censor that names none: the first party to send after ``from_us``, if any."""
    sent = ((row.sent_us, row.plan.party) for row in requests.rows if row.plan and row.sent_us)
    first = min((sending for sending in sent if sending[0] >= from_us), default=None)
    return [first[1]] if first else []
