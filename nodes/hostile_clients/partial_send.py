"""``partial-send``: sends requests to some of the validators only, and never again."""

from consensus.effects import Effect, Send
from nodes.hostile_clients.base import Attack


class PartialSend(Attack):
    """Each step sends a valid payment once, to the receivers or to one random validator, which must
    forward it to the primary (rule 21)."""

    def act(self) -> list[Effect]:
        attacker = self.attacker
        request = attacker.payment(self.claim(), attacker.draws.pick(attacker.purse.others))
        if attacker.tactics.receivers:
            return self.to_all(request)
        return [Send(attacker.draws.pick(attacker.validators), request)]
