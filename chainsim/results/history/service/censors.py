"""Tells censorship from outages, so that a censored request doesn't lower a run's uptime.

A *censor* is a Byzantine validator that ignores certain requests. If it leads, it keeps them out of
the ledger until the validators replace it. More than f censors, or all validators that may lead,
can keep them out for good. Meanwhile the network serves everybody else, so such a request is
*singled out*, and its wait is no outage. The same holds if only the request's *entry node*, through
which its client sends, has failed.

Faults are identified by their index in the scenario.
"""

from collections.abc import Callable, Iterator
from functools import cache
from typing import Final, NamedTuple

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.results.history.request_log import RequestLog
from chainsim.trace.availability import Availability
from consensus.types import NodeId
from nodes.block import Block
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.plan.censoring import censors_step, picks_own_victim, stops_all


class KeptOut(NamedTuple):
    """An open request, and the validators that keep it out."""

    party: str
    type: str
    sent_us: int
    by: tuple[NodeId, ...]


class Censors:
    """Matches the open requests with the censoring faults that are active."""

    def __init__(
        self,
        cluster: ClusterState,
        log: RequestLog,
        availability: Availability,
        fault: Callable[[int], Fault],
    ) -> None:
        self._requests: Final = cluster.requests
        self._context: Final = cluster.context
        self._log: Final = log
        self._availability: Final = availability
        self._voting: Final = availability.voting
        self._fault: Final = fault
        self.victims: Final[dict[int, NodeId]] = {}
        """For a fault that names no victim: its victim, the first client that sent a request."""
        self._spent: Final[set[int]] = set()
        """The faults that have stopped censoring. A double-spending attack holds back its victim's
        payment only until a block has a payment of that victim."""
        self._has_steered = False
        """Whether more than f colluding validators could force view changes at some time since the
        last block."""
        self._stops_all: Final = cache(self._aims_at_all_business)
        """Tells whether a fault censors all business. That is an outage, and singles nobody out."""

    def on_request(self, client: NodeId) -> None:
        for index, fault in self._active_censor_faults():
            if picks_own_victim(fault):
                self.victims.setdefault(index, client)

    def on_block(self, block: Block) -> None:
        for index, fault in self._active_censor_faults():
            targets = (fault.selects(receipt.client, receipt.type) for receipt in block.receipts)
            if fault.traits.CONFLICTS and any(targets):
                self._spent.add(index)
        self._has_steered = False
        self.on_fault()

    def on_fault(self) -> None:
        for index, members in self._voting.hit.items():
            fault = self._fault(index)
            takes_lead = isinstance(fault, ByzantineFault) and fault.traits.TAKES_LEAD
            if takes_lead and len(members) > self._voting.committee.f:
                self._has_steered = True

    def of(self, client: NodeId, number: int) -> dict[NodeId, int]:
        """Returns the censors of an open request, as running node -> index of its fault."""
        row, voting = self._log.sent(client, number), self._voting
        if row is None or row.step is None or row.batch or not self._context.plan:
            return {}
        step, censors = self._context.plan[row.step], dict[NodeId, int]()
        for index, fault in self._active_censor_faults():
            if picks_own_victim(fault) and self.victims.get(index) != client:
                continue
            members = voting.hit[index]
            if censors_step(fault, members, step, voting.committee.quorum):
                censors.update((node, index) for node in members if not voting.failure(node))
        return censors

    def singles_out(self, client: NodeId, number: int) -> bool:
        """Whether an open request waits for a reason that spares other requests: censorship, or a
        failed entry node."""
        via = self._requests.via.get((client, number))
        if via and self._availability.has_trouble_via(client, via):
            return True
        censors = self.of(client, number)
        # If the leader is cut off or being replaced, all requests wait, censored or not.
        leader, voting = self._acting_leader(), self._voting
        is_serving = leader in voting.working
        is_kept_out = (is_serving and leader in censors) or voting.can_keep_out(censors)
        return is_kept_out and not any(map(self._stops_all, censors.values()))

    def _acting_leader(self) -> NodeId:
        """The leader that may propose now; empty while the validators are replacing theirs.

        Under QBFT, the trace shows that a round has begun only with its first proposal, which a
        censor withholds. But its leader may propose as soon as a quorum has called for the round.
        """
        history = self._log.history
        if not self._voting.is_changing:
            return history.leads[-1].node
        called = history.called_round(self._voting.committee.quorum)
        return called.primary if called and not called.entered else ""

    def may_have_singled_out(self, client: NodeId, number: int) -> bool:
        """Whether a request may have been singled out at some time, regardless of who leads now."""
        censors = self.of(client, number)
        is_selected = bool(censors) and not any(map(self._stops_all, censors.values()))
        return is_selected or self.singles_out(client, number)

    def explain_wait(self, client: NodeId) -> bool:
        """Whether censors single out each open request of a waiting client."""
        if not (self._requests.via or any(self._active_censor_faults())):
            return False
        return all(self.singles_out(client, number) for number in self._requests.sent[client])

    def explain_view_change(self) -> bool:
        """Whether censorship explains the present view change, so that it is no outage. Either the
        censors forced it, or all the requests that have timed out are singled out."""
        waiting = self._requests.sent
        return self._has_steered or (bool(waiting) and all(map(self.explain_wait, waiting)))

    def kept_out(self) -> Iterator[KeptOut]:
        """Yields the open requests that censors are in a position to keep out: the censors are more
        than f, or include the leader or one of the client's entry nodes."""
        if not any(self._active_censor_faults()):
            return
        history = self._log.history
        for client, requests in self._requests.sent.items():
            gatekeepers = {history.leads[-1].node, *self._requests.entry_nodes.get(client, ())}
            for number, sent_us in requests.items():
                censors, row = tuple(self.of(client, number)), self._log.sent(client, number)
                if len(censors) <= self._voting.committee.f:
                    censors = tuple(node for node in censors if node in gatekeepers)
                if censors and row and row.step is not None:
                    step = self._context.plan[row.step]
                    yield KeptOut(step.party, step.type, sent_us, censors)

    def _active_censor_faults(self) -> Iterator[tuple[int, ByzantineFault]]:
        for index in self._voting.hit:
            fault = self._fault(index)
            is_spent = index in self._spent
            if isinstance(fault, ByzantineFault) and fault.traits.CENSORS and not is_spent:
                yield index, fault

    def _aims_at_all_business(self, index: int) -> bool:
        fault = self._fault(index)
        assert isinstance(fault, ByzantineFault)
        return stops_all(fault, self._context.plan, self._context.clients.values())
