"""Sends nothing, but receives and works as usual."""

from consensus.effects import Broadcast, Effect, Send
from nodes.byzantine.base import Behaviour
from nodes.byzantine.sampling import Sampling


class Silent(Behaviour):
    """Sends no message at all, or none of ``options.types``."""

    NAME = "silent"
    DEED = "stayed silent on purpose"
    OPTIONS = ("types",)
    SAMPLING = Sampling(varies=("types",))
    READS_MESSAGES = False
    MUTES = True
    STOPPED_BY = (18,)  # the numbered PBFT rules that defend against it
    STEADY = True
    IDLE = "it had no such message to send"

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        types = self.attacker.options.types
        return [
            effect
            for effect in effects
            if not isinstance(effect, Send | Broadcast)
            or (types and not effect.message.is_of(types))
        ]
