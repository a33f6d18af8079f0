"""Finds the clients that wait only because Byzantine nodes censor their requests.

The dispatcher sends the planned transactions (*steps*), and holds a step until the earlier ones
that it depends on have results. If one client gets no result while others do, it goes on without
that client. But when there is little traffic, it can't tell censorship from an outage, and would
wait forever. This module tells it which clients are censored.

Censorship takes more than f validators; fewer only cost a change of leader. A request that is sent
through one particular *entry node* can also be kept out by that node alone.
"""

from collections import defaultdict, deque
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.simulation.dispatch.interface import Answer
from chainsim.trace.availability import Availability
from chainsim.trace.records import Offered, Submitted
from consensus.types import NodeId
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.plan.censoring import censors_step, picks_own_victim, stops_all
from scenarios.plan.order import opens_day
from scenarios.workload.base import Submission


class Censored:
    """Matches the open requests with the Byzantine faults that are active."""

    def __init__(
        self,
        availability: Availability,
        fault: Callable[[int], Fault],
        plan: Sequence[Submission],
        parties: Mapping[NodeId, str],
    ) -> None:
        self._availability: Final = availability
        self._voting: Final = availability.voting
        self._has_seen_via = False
        """Whether any request so far had an entry node of its own."""
        self._fault: Final = fault
        self._plan: Final = plan
        self._parties: Final = parties
        self._unsigned: Final[dict[NodeId, deque[Submission]]] = defaultdict(deque)
        """Client -> the steps that it was given and has not sent yet."""
        self._open: Final[dict[NodeId, dict[int, Submission]]] = defaultdict(dict)
        """Client -> its sent steps without a result, by request number."""
        self._censors: dict[int, ByzantineFault] = {}
        self._is_selective: Final[dict[int, bool]] = {}
        """Fault index -> whether that Byzantine fault censors some transactions, but not all."""
        self._victims: Final[dict[int, str]] = {}
        """Fault index -> the party that it censors, for faults that choose their own victim."""
        self._holds_up: Final[dict[NodeId, bool]] = {}
        """Censored client -> whether other steps may be waiting for one of its open steps."""

    @property
    def clients(self) -> frozenset[NodeId]:
        """The censored clients; empty unless one of them holds up other steps."""
        return frozenset(self._holds_up if any(self._holds_up.values()) else ())

    @property
    def has_seen_attack(self) -> bool:
        """Whether any Byzantine fault has been active so far."""
        return bool(self._is_selective)

    def on_conditions(self) -> None:
        """Update the censors and their victims after the state of the network has changed."""
        self._censors.clear()
        for index in self._voting.hit:
            if not isinstance(fault := self._fault(index), ByzantineFault):
                continue
            if index not in self._is_selective:
                # An attack that forks (``CONFLICTS``) censors only briefly, so it doesn't count.
                censors = fault.traits.CENSORS and not fault.traits.CONFLICTS
                parties = self._parties.values()
                self._is_selective[index] = censors and not stops_all(fault, self._plan, parties)
            if self._is_selective[index]:
                self._censors[index] = fault
        for client in list(self._open if self._censors or self._has_seen_via else self._holds_up):
            self._review_client(client)

    def on_offered(self, record: Offered) -> None:
        if record.step is UNSET:  # a request outside the plan, such as a test of the network
            party = self._parties.get(record.node, "")
            step = Submission(record.at_us, party, "NOOP", b"", ordering="none")
        else:
            step = self._plan[record.step]
        self._unsigned[record.node].append(step)

    def on_answer(self, answer: Answer) -> bool:
        """Follow a client's open requests; return whether ``clients`` may have changed."""
        client = answer.node
        unsigned = self._unsigned[client]
        if isinstance(answer, Submitted) and unsigned:
            step = self._open[client][answer.number] = unsigned.popleft()
            if answer.via:  # the entry node; for a request outside the plan, only the answer has it
                self._open[client][answer.number] = replace(step, via=answer.via)
                self._has_seen_via = True
            for index, fault in self._censors.items():
                if picks_own_victim(fault):
                    self._victims.setdefault(index, step.party)
        elif not answer.number and unsigned:  # its queue was full
            unsigned.pop()
        else:
            self._open[client].pop(answer.number, None)
        return bool(self._censors or self._has_seen_via) and self._review_client(client)

    def _review_client(self, client: NodeId) -> bool:
        """Decide again whether a client is censored; return whether its entry changed."""
        before = self._holds_up.pop(client, None)
        steps = self._open[client].values()
        if steps and all(self._is_kept_out(client, step) for step in steps):
            self._holds_up[client] = any(
                step.ordering != "none" and not opens_day(step) for step in steps
            )
        return before != self._holds_up.get(client)

    def _is_kept_out(self, client: NodeId, step: Submission) -> bool:
        """Whether a step's entry node, or the running censors together, can keep it from a
        block."""
        if step.via and self._availability.has_trouble_via(client, step.via):
            return True
        voting = self._voting
        censors: set[NodeId] = set()
        for index, fault in self._censors.items():
            if picks_own_victim(fault) and self._victims.get(index) != step.party:
                continue
            members = voting.hit.get(index, ())
            if censors_step(fault, members, step, voting.committee.quorum):
                censors.update(node for node in members if not voting.failure(node))
        return voting.can_keep_out(censors)
