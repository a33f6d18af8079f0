"""Holds back the steps (planned transactions) whose signer the ledger has not registered yet.

Validators don't answer such a request, so sending it would look like a stall of the network. The
steps of *verbs*, a scenario's actions such as ``pay``, are not held here: a verb fails once no
registration is under way.
"""

from typing import Final

from chainsim.simulation.dispatch.steps import DispatchStep
from scenarios.verbs.register import Register


class Newcomers:
    """The steps that wait for the registration of a signer."""

    def __init__(self, register: Register) -> None:
        self._register: Final = register
        self.awaited: Final[dict[DispatchStep, str]] = {}
        """The party for whose registration each step waits."""

    def wait(self, step: DispatchStep) -> str:
        """Make a step wait for a signer that is not registered; return that party, if any."""
        if step.plan.verb:
            return ""
        for party in (step.plan.party, *step.plan.cosigners):
            if not self._register.has_party(party):
                self.awaited[step] = party
                return party
        return ""

    def released(self) -> list[DispatchStep]:
        """Remove and return the steps whose signer is registered by now."""
        has_party = self._register.has_party
        released = [step for step, party in self.awaited.items() if has_party(party)]
        for step in released:
            del self.awaited[step]
        return released
