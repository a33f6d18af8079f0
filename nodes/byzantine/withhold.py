"""Keeps votes, or other messages, from some or all of its peers."""

from __future__ import annotations

from consensus.messages import Message
from consensus.types import NodeId
from nodes.byzantine.base import Rewriter


class Withhold(Rewriter):
    """Drops messages of ``options.types`` (default: votes) for ``options.receivers`` (default:
    all)."""

    STOPPED_BY = (1, 17)
    IDLE = "it had no such message to send"

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        options = self.attacker.options
        types = options.types or [kind.TYPE for kind in self.attacker.protocol.votes]
        concerned = not options.receivers or to in options.receivers
        return [] if concerned and message.TYPE in types else [message]
