"""Sends light observers false or incomplete headers, receipts and balances.

A *light observer* doesn't execute blocks. It asks validators for results and verifies their proofs,
so it should reject every one of these forgeries.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, Final

import msgspec

from consensus.encoding import digest_of, encode
from consensus.messages import BalanceProof, Headers, Message, ReceiptProof, StateProof
from consensus.types import NodeId
from nodes.block import HEADERS
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Rewriter
from nodes.byzantine.forging.malformed import SHAPE, malformed
from nodes.byzantine.sampling import Drawn, Sampling
from nodes.ledger.store.state import value_bytes
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import Balance
from nodes.wal import decode_or_none

_RECEIPTS: Final = msgspec.msgpack.Decoder(Receipt)
_BALANCES: Final = msgspec.msgpack.Decoder(Balance)
_MILLION: Final = 1_000_000


class FalseProofs(Rewriter):
    """Falsifies and signs a response to a light observer, with probability ``chance``.

    With ``changes = ["shape"]``, malformed copies precede the true response instead, and receipts
    come one block at a time.
    """

    NAME = "false-proofs"
    DEED = "sent forged proofs to an observer"
    OPTIONS = ("types", "chance", "changes")
    SAMPLING = Sampling(Drawn.NEVER)  # it needs a light observer
    STOPPED_BY = (29,)  # the numbered PBFT rules that defend against it
    CHANGES = (SHAPE,)
    IDLE = "it served no light observer, or no response was drawn for forgery"

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._forgeries: dict[type[Message], tuple[Callable[[Any], Message], ...]] = {
            StateProof: (self._other_state,),
            Headers: (partial(self._other_root, -1), partial(self._other_root, 0), self._short),
            ReceiptProof: (self._other_receipt, self._left_out),
            BalanceProof: (self._richer, self._other_account),
        }

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        draws = self.attacker.draws
        types = self.attacker.options.types
        forgeries = (
            self._forgeries.get(type(message)) if not types or message.TYPE in types else None
        )
        if forgeries is None or not draws.chance(self.attacker.options.chance_ppm):
            return [message]
        if SHAPE not in self.attacker.options.changes:
            return [self.attacker.sign(draws.pick(forgeries)(message))]
        if isinstance(message, ReceiptProof) and message.first < message.through:
            # Answer for the first block only, so that the observer has to ask again for the rest.
            first = tuple(
                receipt for receipt in message.receipts if receipt.height == message.first
            )
            return [self.attacker.sign(message, through=message.first, receipts=first)]
        return [*malformed(message), message]

    def _other_state(self, proof: StateProof) -> Message:
        """Alter the last state so that it no longer matches its CHECKPOINTs."""
        if not proof.states:
            return proof
        last = proof.states[-1]
        state = msgspec.structs.replace(last.state, header_hash=digest_of("lie", last.sequence))
        states = (*proof.states[:-1], msgspec.structs.replace(last, state=state))
        return msgspec.structs.replace(proof, states=states)

    def _other_root(self, index: int, answer: Headers) -> Message:
        """Alter the state root of the header at ``index``: 0 for the first, -1 for the last."""
        if not answer.headers:
            return answer
        headers = list(answer.headers)
        header = decode_or_none(headers[index], HEADERS)
        if header is None:  # another behaviour has garbled it
            return answer
        root = digest_of("lie", header.state_root)
        headers[index] = encode(msgspec.structs.replace(header, state_root=root))
        return msgspec.structs.replace(answer, headers=tuple(headers))

    def _short(self, answer: Headers) -> Message:
        """Omit the newest header."""
        return msgspec.structs.replace(answer, headers=answer.headers[:-1])

    def _other_receipt(self, answer: ReceiptProof) -> Message:
        """Alter the result code of the first receipt."""
        if not answer.receipts:
            return answer
        first = answer.receipts[0]
        receipt = decode_or_none(first.receipt, _RECEIPTS)
        if receipt is None:
            return answer
        code = "E_FROZEN" if receipt.code == "OK" else "OK"
        forged = encode(msgspec.structs.replace(receipt, code=code))
        receipts = (msgspec.structs.replace(first, receipt=forged), *answer.receipts[1:])
        return msgspec.structs.replace(answer, receipts=receipts)

    def _left_out(self, answer: ReceiptProof) -> Message:
        """Omit the last receipt."""
        return msgspec.structs.replace(answer, receipts=answer.receipts[:-1])

    def _richer(self, answer: BalanceProof) -> Message:
        """Add a million minor units to the balance."""
        balance = decode_or_none(answer.value, _BALANCES) or Balance()
        more = value_bytes(msgspec.structs.replace(balance, free=balance.free + _MILLION))
        return msgspec.structs.replace(answer, value=more)

    def _other_account(self, answer: BalanceProof) -> Message:
        """Claim that the balance does not exist."""
        return msgspec.structs.replace(answer, value=b"", neighbour=None)
