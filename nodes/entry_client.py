"""A client that reaches the ledger through one entry node at a time, and trusts its answers.

It signs, stores and retransmits like any client. When its oldest request times out at the present
node, it moves to the next one, and stays there for as long as that answers. The request keeps its
number, so the ledger executes it once, however many nodes have forwarded it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from consensus.crypto import Signer
from consensus.effects import Compute, Effect, Send
from consensus.events import Boot, Event
from consensus.idle import Idle
from consensus.messages import Reply, Request
from consensus.types import NodeId
from nodes.chain_spec import ChainSpec
from nodes.client import Client
from nodes.client_retries import RETRANSMIT
from nodes.effects import EntryChosen
from nodes.entry import EntryRequest


class EntryClient(Client):
    """The ``Node`` of a party with ``via``.

    ``nodes`` are its entry nodes in the order of trial. ``keys_of`` returns a node's present public
    keys: the client follows no committees, so it relies on each operator to announce them.
    """

    def __init__(
        self,
        id_: NodeId,
        party: str,
        spec: ChainSpec,
        signer: Signer,
        cosigners: Mapping[str, Signer],
        nodes: tuple[NodeId, ...],
        keys_of: Callable[[NodeId], Iterable[bytes]],
    ) -> None:
        super().__init__(id_, party, spec, signer, cosigners)
        self._nodes: Final = nodes
        self._keys_of: Final = keys_of
        self._turn = 0
        self._sent_through: Final[dict[int, set[NodeId]]] = {}
        """For each open request, the nodes that have been given it and whose answer counts."""
        self._tried_here: Final[set[int]] = set()
        """The open requests that were sent since the client moved to its present node."""

    @property
    def entry_node(self) -> NodeId:
        """The node through which the client sends at present."""
        return self._nodes[self._turn % len(self._nodes)]

    def handle(self, event: Event) -> list[Effect]:
        effects = super().handle(event)
        return [EntryChosen(self.entry_node), *effects] if isinstance(event, Boot) else effects

    def waits_for(self) -> str:
        if not self._outstanding:
            return "nothing"
        number, first = next(iter(self._outstanding.items()))
        return (
            f"the reply of its entry node {self.entry_node} to request {number}, "
            f"after sending {first.sent} times; {self.outstanding} submissions are open"
        )

    def idle(self, now_us: int) -> Idle | None:
        """Describe the retransmissions. They repeat only after a turn of all nodes, and skipping
        less could pass over the one node that has come back."""
        idle = super().idle(now_us)
        if idle is None:
            return None
        return replace(idle, timers={RETRANSMIT: len(self._nodes) * idle.timers[RETRANSMIT]})

    def _send(self, request: Request) -> list[Effect]:
        self._sent_through.setdefault(request.number, set()).add(self.entry_node)
        self._tried_here.add(request.number)
        return [Send(self.entry_node, EntryRequest.of(request))]

    def _retransmit(self, now_us: int) -> list[Effect]:
        """Resend overdue requests, through the next node if the present one had its chance."""
        effects: list[Effect] = []
        due = [open_.request for open_ in self._retries.take_due(now_us)]
        oldest = next(iter(self._outstanding), None)
        # A request that went through an earlier node says nothing about the present one.
        has_timed_out = bool(due) and due[0].number == oldest and oldest in self._tried_here
        if has_timed_out and len(self._nodes) > 1:
            self._turn += 1
            self._tried_here.clear()
            effects.append(EntryChosen(self.entry_node))
        for request in due:
            effects += self._send(request)
        return effects + self._retries.set_timer(now_us)

    def _on_reply(self, reply: Reply, now_us: int) -> list[Effect]:
        """Accept the signed answer of any node that was given the request."""
        if reply.client != self.party or reply.chain != self._chain:
            return []
        node = reply.sender
        if node not in self._sent_through.get(reply.number, ()):
            return []
        effects: list[Effect] = [Compute(verifications=1)]
        verify = self._verifier.verify
        if not any(
            verify(key, reply.signing_bytes, reply.signature) for key in self._keys_of(node)
        ):
            return effects
        del self._sent_through[reply.number]
        self._tried_here.discard(reply.number)
        return effects + self._accept(reply, now_us, via=node) + self._send_next(now_us)
