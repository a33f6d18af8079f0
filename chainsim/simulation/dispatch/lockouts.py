"""Makes a party's client give up its requests once KEY_RECOVER has replaced the party's key.

The client goes on signing with the old key, and validators never answer such a request. The party
is then *locked out*. Nor do they answer a request that such a party has co-signed. If the *step*
(planned transaction) stayed open, the later steps would wait for ever, and the wait would look like
a stall of the network.

The request is still sent once, so that the checks see the ledger ignore it. A later KEY_RECOVER may
restore the key, which is why the client must stop retransmitting before its step counts as failed.
"""

from collections.abc import Mapping
from typing import Final

from chainsim.simulation.dispatch.interface import Alarm, Effect, GiveUp
from chainsim.simulation.dispatch.response_times import ResponseTimes
from chainsim.simulation.dispatch.steps import DispatchStep, Sender
from consensus.types import NodeId
from nodes.block import Block
from nodes.ledger.genesis import Genesis
from nodes.ledger.transactions import KeyRecover, PartyRegister, Transaction, decode
from nodes.ledger.values.codes import E_SIG, OK

_SETS_KEY: Final = ("PARTY_REGISTER", "KEY_RECOVER")


class Lockouts:
    """The parties that are locked out. Alarms and orders to give up are appended to ``effects``."""

    def __init__(
        self,
        genesis: Genesis | None,
        clients: Mapping[NodeId, Sender],
        times: ResponseTimes,
        effects: list[Effect],
    ) -> None:
        """``clients`` has the open submissions of every client, whether ordered or not."""
        self._clients: Final = clients
        self._times: Final = times
        self._effects: Final = effects
        parties = genesis.parties if genesis else ()
        self._first_keys: Final = {party.id: party.public_key for party in parties}
        """The key with which each party joined the ledger, and with which its client signs."""
        self.parties: Final[set[str]] = set()

    def on_block(self, now_us: int, block: Block) -> None:
        """Follow the keys that a new block has set, and the signatures that it has refused."""
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            if self.parties and receipt.code == E_SIG:
                self._on_bad_signature(now_us, receipt.client, receipt.number)
            if receipt.type not in _SETS_KEY or receipt.code != OK:
                continue
            match decode(request.operation):
                case Transaction(body=PartyRegister(id=party, public_key=key)):
                    self._first_keys.setdefault(party, key)
                case Transaction(body=KeyRecover(party=party, public_key=key)):
                    if key == self._first_keys.get(party):
                        self.parties.discard(party)
                    else:
                        self.parties.add(party)
                        for client in self._clients:
                            self.review(now_us, client)

    def review(self, now_us: int, client: NodeId) -> None:
        """Set an alarm for each open request of a client that is locked out. Call this also when a
        client comes back, since it can give nothing up while it is down."""
        if not self.parties or client not in self._clients:
            return
        for step in self._clients[client].signed.values():
            if self._has_old_key(step):
                # The request may have been ordered before the key was replaced, so its replies get
                # their usual time. If it is known to have executed, they get longer.
                has_executed = step.executed_us >= step.sent_us
                wait_us = self._times.patience_us if has_executed else self._times.answer_us
                self._effects.append(Alarm(now_us + wait_us, "lockout", step))

    def on_signed(self, now_us: int, client: NodeId, number: int) -> None:
        """Give up at once a request that a client has signed while it is locked out."""
        step = self._clients[client].signed.get(number)
        if step is not None and step.plan.party in self.parties:
            # The client is still handling the submission, so it needs an event of its own.
            self._effects.append(Alarm(now_us, "lockout", step))

    def _on_bad_signature(self, now_us: int, party: str, number: int) -> None:
        """Give up a request that the ledger has refused because a co-signer is locked out. Unlike
        one under the sender's old key, it does get into a block."""
        for sender in self._clients.values():
            step = sender.signed.get(number)
            if step is not None and step.plan.party == party and self._has_old_key(step):
                self._effects.append(Alarm(now_us, "lockout", step))

    def _has_old_key(self, step: DispatchStep) -> bool:
        return not self.parties.isdisjoint((step.plan.party, *step.plan.cosigners))

    def on_alarm(self, step: DispatchStep) -> None:
        """Give up a step's request, unless it has a result by now or the key was restored."""
        if not self._has_old_key(step):
            return
        for number, signed in self._clients[step.client].signed.items():
            if signed is step:
                self._effects.append(GiveUp(step.client, number))
                return
