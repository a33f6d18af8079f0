"""``flood``: more valid requests than the network can order."""

from consensus.effects import Effect
from nodes.hostile_clients.base import Attack


class Flood(Attack):
    """Each step sends one payment of the smallest amount to every validator."""

    def act(self) -> list[Effect]:
        target = self.attacker.draws.pick(self.attacker.purse.others)
        return self.to_all(self.attacker.payment(self.claim(), target))
