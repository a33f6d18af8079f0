"""A coalition keeps a payment out of the ledger, and tells the payer that it has succeeded.

A *coalition* is a group of Byzantine validators that share their keys and keep the leadership among
them.
"""

from typing import Final

from consensus.effects import Effect, Send
from consensus.encoding import encode
from consensus.messages import Message, Reply, Request
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.coalition import PAYMENTS, Coalition, requests_in
from nodes.ledger.request_execution import Result
from nodes.ledger.values.codes import OK

SUCCESS: Final = encode(Result(OK, 1, 0, ""))
"""The false result. It is fixed, because a client counts only replies that are equal."""


class FakePayment(Coalition):
    """Vetoes each targeted request, and answers it in the name of every member.

    A client believes f+1 equal replies (rule 31), a quorum of them with ``replies = "quorum"``, or
    the single reply of its entry node.
    """

    NAME = "fake-payment"
    DEED = "sent false confirmations"  # how reports describe the attack
    DEFAULT_TYPES = PAYMENTS
    STOPPED_BY = (31,)  # the numbered PBFT rules that defend against it
    ATTACKS_WITH = (Reply,)
    ONLY_DECEIVES_CLIENTS = True

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._replies: list[Effect] = []

    def hear(self, message: Message) -> None:
        # Every copy is answered, since an earlier answer may have been lost.
        for request in filter(self.is_target, requests_in(message)):
            self._confirm(request)

    def _confirm(self, request: Request) -> None:
        me = self.attacker
        for member in me.options.members:
            head = (me.chain, me.committee.epoch, member)
            reply = Reply(*head, 0, request.sender, request.number, SUCCESS)
            self._replies.append(Send(request.sender, me.sign_for(reply)))

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        replies, self._replies = self._replies, []
        return replies + super().outbound(now_us, effects)
