"""Keeps votes, or other messages, from some or all of its peers."""

from consensus.messages import Message
from consensus.types import NodeId
from nodes.byzantine.base import Rewriter
from nodes.byzantine.sampling import Sampling


class Withhold(Rewriter):
    """Drops messages of ``options.types`` (default: votes) for ``options.receivers`` (default:
    all). If the protocol hides its message types, every message counts as a vote."""

    NAME = "withhold"
    DEED = "withheld messages from some validators"
    OPTIONS = ("receivers", "types")
    SAMPLING = Sampling(varies=("receivers", "types"))
    READS_MESSAGES = False
    STOPPED_BY = (1, 17)  # the numbered PBFT rules that defend against it
    STEADY = True
    IDLE = "it had no such message to send"

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        options, protocol = self.attacker.options, self.attacker.protocol
        votes = protocol.messages if protocol.opaque else protocol.votes
        types = options.types or [kind.TYPE for kind in votes]
        concerned = not options.receivers or to in options.receivers
        return [] if concerned and message.is_of(types) else [message]
