"""Replies to clients at once that their request succeeded, whatever its real outcome."""

from typing import Final

from consensus.effects import Effect, Send
from consensus.encoding import encode
from consensus.messages import Message, Proposal, Reply, Request
from consensus.types import NodeId
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Behaviour, put_bounded
from nodes.byzantine.sampling import Drawn, Sampling
from nodes.ledger.request_execution import Result
from nodes.ledger.values.codes import OK

MAX_REMEMBERED: Final = 4_096
"""Maximum number of answered requests that are remembered."""


class FalseReply(Behaviour):
    """Answers each targeted request at once with a false OK (first position of block 1, a later
    view), and drops the real reply. ``clients`` and ``transactions`` select the requests; default:
    all.

    All validators with this behaviour send equal results. A client accepts f+1 equal replies and
    the lowest of their views (rule 31), so f such validators cannot deceive it, but f+1 can.
    """

    NAME = "false-reply"
    DEED = "sent false results to users"
    OPTIONS = ("clients", "transactions")
    SAMPLING = Sampling(Drawn.SOMETIMES)
    READS_MESSAGES = False
    ONLY_DECEIVES_CLIENTS = True
    STOPPED_BY = (31,)  # the numbered PBFT rules that defend against it
    STEADY = True

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._answered: dict[tuple[NodeId, int], None] = {}
        self._replies: list[Effect] = []
        self._view = 0
        """The highest view seen in a proposal."""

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
        if key in self._answered or not self.is_target(request):
            return
        put_bounded(self._answered, key, None, MAX_REMEMBERED)
        result = encode(Result(OK, 1, 0, ""))
        fields = (self._view + me.committee.n, request.sender, request.number, result)
        reply = me.sign(Reply(me.chain, me.committee.epoch, me.id, *fields))
        self._replies.append(Send(request.sender, reply))

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        replies, self._replies = self._replies, []
        return [*replies, *(effect for effect in effects if not self._is_true_answer(effect))]

    def _is_true_answer(self, effect: Effect) -> bool:
        if not isinstance(effect, Send) or not isinstance(effect.message, Reply):
            return False
        return (effect.message.client, effect.message.number) in self._answered
