"""Keeps the steps that are signed by a party which the ledger has not registered yet.

Validators don't answer such a request, so sending it would look like a stall of the network.
"""

from __future__ import annotations

from typing import Final

from chainsim.simulation.dispatch.steps import Step
from nodes.block import Block
from nodes.ledger.codes import OK
from nodes.ledger.genesis import Genesis
from nodes.ledger.transactions import PartyRegister, Transaction, decode


class Newcomers:
    """The parties that were registered during the run, and the steps that wait for others."""

    def __init__(self, genesis: Genesis | None) -> None:
        self._genesis: Final = genesis
        self._registered: Final[set[str]] = set()
        self.awaited: Final[dict[Step, str]] = {}
        """The party for whose registration each step waits."""

    def wait(self, step: Step) -> str:
        """Make a step wait for a signer that is not registered; return that party, if any."""
        if self._genesis is None:
            return ""
        for party in (step.plan.party, *step.plan.cosigners):
            if party not in self._genesis.roles and party not in self._registered:
                self.awaited[step] = party
                return party
        return ""

    def on_block(self, block: Block) -> list[Step]:
        """Note a block's registrations; return the steps that waited for them."""
        known = len(self._registered)
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            if receipt.type == "PARTY_REGISTER" and receipt.code == OK:
                match decode(request.operation):
                    case Transaction(body=PartyRegister(id=party)):
                        self._registered.add(party)
        if len(self._registered) == known:
            return []
        released = [step for step, party in self.awaited.items() if party in self._registered]
        for step in released:
            del self.awaited[step]
        return released
