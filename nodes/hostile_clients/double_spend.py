"""``double-spend``: pays with the same money again and again."""

from consensus.effects import Effect, Send
from nodes.hostile_clients.base import Attack


class DoubleSpend(Attack):
    """Each step sends three payments of the full genesis balance: two under one request number to
    different validators, and one under the next number to all. The balance covers only one."""

    def act(self) -> list[Effect]:
        attacker = self.attacker
        amount = attacker.purse.amount
        # Two payees, or the same one twice if there is only one.
        first, second = (attacker.purse.others * 2)[:2]
        number = self.claim()
        payments = attacker.payment(number, first, amount), attacker.payment(number, second, amount)
        validators = attacker.tactics.receivers or attacker.validators
        sides = [attacker.draws.below(2) for _ in validators]
        if len(set(sides)) == 1:  # both payments must be sent
            sides[0] = 1 - sides[0]
        effects: list[Effect] = [
            Send(to, payments[side]) for to, side in zip(validators, sides, strict=True)
        ]
        return effects + self.to_all(attacker.payment(self.claim(), first, amount))
