"""A client that reaches the ledger through one *entry node* at a time, and trusts its answers.

An entry node forwards the client's requests to the validators and reports their results. The client
signs, stores and retransmits like any other. When its oldest request times out at the present node,
it moves to the next one, and stays there for as long as that answers. The request keeps its number,
so the ledger executes it once, however many nodes have forwarded it.

A single request may instead name an entry node for itself (``_via``), and then always goes there.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from consensus.crypto import Signer
from consensus.effects import Effect, Send
from consensus.events import Boot, Event
from consensus.idle import Idle
from consensus.messages import Reply, Request
from consensus.types import NodeId
from nodes.chain_spec import ChainSpec
from nodes.client import Client
from nodes.client_retries import RETRANSMIT, Outstanding
from nodes.effects import EntryChosen
from nodes.entry import EntryRequest


class EntryClient(Client):
    """The client of a party for which the scenario lists entry nodes (``via``).

    ``nodes`` are these nodes, in the order in which they are tried. The client needn't know the
    validators, so it doesn't track their changes.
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
        super().__init__(id_, party, spec, signer, cosigners, keys_of)
        self._nodes: Final = nodes
        self._switches = 0
        """The number of times that the client has switched to its next node."""
        self._sent_through: Final[dict[int, set[NodeId]]] = {}
        """For each open request, the nodes that have been given it and whose answer counts."""
        self._tried_here: Final[set[int]] = set()
        """The open requests that were sent since the client moved to its present node."""

    @property
    def entry_node(self) -> NodeId:
        """The node through which the client sends at present."""
        return self._nodes[self._switches % len(self._nodes)]

    def handle(self, event: Event) -> list[Effect]:
        effects = super().handle(event)
        return [EntryChosen(self.entry_node), *effects] if isinstance(event, Boot) else effects

    def _entry_node_of(self, number: int) -> NodeId:
        return self._via(number) or self.entry_node

    def idle(self, now_us: int) -> Idle | None:
        """Describe the client's periodic retransmissions, so that the simulator can skip idle time.
        The period is a full cycle through the nodes: a shorter skip might miss a recovered node."""
        idle = super().idle(now_us)
        if idle is None:
            return None
        return replace(idle, timers={RETRANSMIT: len(self._nodes) * idle.timers[RETRANSMIT]})

    def _send(self, request: Request) -> list[Effect]:
        self._sent_through.setdefault(request.number, set()).add(self.entry_node)
        self._tried_here.add(request.number)
        return [Send(self.entry_node, EntryRequest.of(request))]

    def _retransmit(self, now_us: int) -> list[Effect]:
        """Resend overdue requests. Switch nodes first if the oldest timed out at this node."""
        effects: list[Effect] = []
        due = [open_.request for open_ in self._retries.take_due(now_us)]
        # Only a request that was sent through the present node can show that this node has failed.
        oldest = next((number for number in self._outstanding if not self._via(number)), None)
        has_timed_out = oldest in self._tried_here and any(r.number == oldest for r in due)
        if has_timed_out and len(self._nodes) > 1:
            self._switches += 1
            self._tried_here.clear()
            effects.append(EntryChosen(self.entry_node))
        for request in due:
            effects += self._send_addressed(request) or self._send(request)
        return effects + self._retries.set_timer(now_us)

    def _on_reply(self, reply: Reply, now_us: int) -> list[Effect]:
        return self._on_entry_reply(reply, now_us, self._sent_through.get(reply.number, ()))

    def _close(self, number: int) -> Outstanding:
        self._sent_through.pop(number, None)
        self._tried_here.discard(number)
        return super()._close(number)
