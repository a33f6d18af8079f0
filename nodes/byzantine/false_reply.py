"""Tells clients at once that their request succeeded, whatever becomes of it."""

from __future__ import annotations

from typing import Final

from consensus.effects import Effect, Send
from consensus.encoding import encode
from consensus.messages import Message, Proposal, Reply, Request
from consensus.types import NodeId
from nodes.byzantine.base import Attacker, Behaviour, remember
from nodes.ledger.codes import OK
from nodes.ledger.request_execution import Result

KEPT: Final = 4_096
"""Requests that it remembers having answered."""


class FalseReply(Behaviour):
    """Answers each request (of ``clients`` and of the types in ``transactions``; left out: all) as
    soon as it sees the request or a proposal with it: OK, at the first position of the first
    block, in a view far ahead. It sends no other reply.

    All validators with this behaviour say the same. A client believes f+1 equal replies (rule 31)
    and the lowest of their views: f liars are too few, f+1 are enough.
    """

    STOPPED_BY = (31,)
    IDLE = "it heard of no such request"

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._told: dict[tuple[NodeId, int], None] = {}
        self._lies: list[Effect] = []
        self._view = 0

    def hear(self, message: Message) -> None:
        if isinstance(message, Request):
            self._answer(message)
        elif isinstance(message, Proposal) and message.batch is not None:
            self._view = max(self._view, message.view)
            for request in message.batch.requests:
                self._answer(request)

    def _answer(self, request: Request) -> None:
        me = self.attacker
        key = (request.sender, request.number)
        if key in self._told or not me.concerns(request):
            return
        remember(self._told, key, None, KEPT)
        result = encode(Result(OK, 1, 0, ""))
        fields = (self._view + me.committee.n, request.sender, request.number, result)
        lie = me.sign(Reply(me.chain, me.committee.epoch, me.id, *fields))
        self._lies.append(Send(request.sender, lie))

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        lies, self._lies = self._lies, []
        return [*lies, *(effect for effect in effects if not self._is_true_answer(effect))]

    def _is_true_answer(self, effect: Effect) -> bool:
        if not isinstance(effect, Send) or not isinstance(effect.message, Reply):
            return False
        return (effect.message.client, effect.message.number) in self._told
