"""The wrapper of a leader that *arranges* its blocks: it reorders, postpones and adds transactions.

Every protocol fills a new block from the validator's mempool, so the attack acts there, and the
honest replica proposes the result as its own. No rule of consensus is broken, and no message needs
to be read or forged. A block that a new leader must repeat is not arranged again.
"""

from collections.abc import Callable
from typing import Final

from consensus.effects import Effect
from consensus.events import Event
from consensus.messages import Request
from nodes.byzantine.pending import read_request
from nodes.byzantine.users import UsersBehaviour
from nodes.byzantine.wrapper import Byzantine, honest_node
from nodes.ledger.settlement.contract_calls import ContractCall
from nodes.mempool import Mempool
from nodes.node import Node
from nodes.touched import ARRANGED, Deeds

type SignCall = Callable[[ContractCall], Request | None]
"""Signs a call as the party that runs the validator; None if no request number is free."""


class ArrangingLeader(Byzantine):
    """A Byzantine validator whose user's attack has the hook ``on_propose``."""

    def __init__(self, inner: Node, behaviour: UsersBehaviour, sign_call: SignCall) -> None:
        super().__init__(inner, behaviour)
        self._users: Final = behaviour
        self._sign_call: Final = sign_call
        self._postponed: Final[dict[bytes, Request]] = {}
        """The requests that the attack has left out during the present event, by digest."""

    def handle(self, event: Event) -> list[Effect]:
        validator = honest_node(self.inner)
        self._users.ledger = validator.ledger
        pool: Mempool = validator.mempool
        # The attack is in the pool only during an event, so nothing of it outlasts the fault.
        of_outer_faults = pool.arrangers
        pool.arrangers = (self._arrange, *of_outer_faults)
        try:
            return super().handle(event)
        finally:
            pool.arrangers = of_outer_faults
            # Released any earlier, they would keep a replica proposing for ever within this event.
            pool.release(self._postponed.values())
            self._postponed.clear()

    def _arrange(self, selected: tuple[Request, ...]) -> tuple[Request, ...]:
        """Return the requests to propose in place of those that an honest leader would."""
        validator = honest_node(self.inner)
        pending = [read_request(validator.ledger.genesis, request) for request in selected]
        requests: dict[bytes, Request] = {}
        for item in self._users.propose(pending):
            source = item.source
            request = source if isinstance(source, Request) else self._sign_call(source)
            if request is not None:
                requests[request.digest] = request
        limit = self._users.attacker.parameters.block_max_txs
        block: tuple[Request, ...] = validator.mempool.fitting(requests.values(), limit)
        self._postponed.update((request.digest, request) for request in selected)
        for request in block:
            self._postponed.pop(request.digest, None)
        if block != selected:
            self._count_arranged_block()
        return block

    def _count_arranged_block(self) -> None:
        touched = self.touched
        touched.add(ARRANGED)
        at_us = touched.virtual_us(self.id, self._users.now_us)
        deeds = touched.nodes.setdefault(self.id, Deeds(self.id))
        deeds.add("changed", at_us, len(self._users.attacker.peers), is_attack=True, leads=True)
