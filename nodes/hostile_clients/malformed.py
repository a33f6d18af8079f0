"""``malformed``: requests that no honest client would send, and messages that aren't a client's.

This is one of the attacks of a Byzantine client. Each function below spoils a valid request in one
way. ``attacker.draws`` is the seeded source of random numbers, and ``attacker.purse`` has the
attacker's account and other parties' accounts.
"""

from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from consensus.effects import Effect
from consensus.limits import MAX_COSIGNATURES, MAX_NAME, MAX_OPERATION_BYTES
from consensus.messages import Commit, CoSignature, Message, Reply, Request, signed
from nodes.hostile_clients.base import Attack, ClientAttacker

ODD_NUMBERS: Final = (0, -1, (1 << 62) + 1, (1 << 63) - 1)
"""Invalid request numbers. The largest valid number is not tried, because it would leave the client
no numbers for later requests."""


def _garbage_operation(attacker: ClientAttacker, request: Request) -> Request:
    operation = bytes(attacker.draws.below(256) for _ in range(attacker.draws.below(64)))
    return replace(request, operation=operation)


def _truncated_operation(attacker: ClientAttacker, request: Request) -> Request:
    return replace(request, operation=request.operation[: -1 - attacker.draws.below(8)])


def _oversized_operation(attacker: ClientAttacker, request: Request) -> Request:
    return replace(request, operation=bytes(MAX_OPERATION_BYTES + 1))


def _too_many_cosigners(attacker: ClientAttacker, request: Request) -> Request:
    """Add about a thousand valid co-signatures, each of which would cost a verification."""
    times, identity = 16 * MAX_COSIGNATURES, (attacker.party, attacker.signer.public_key)
    request = replace(request, cosignatures=(CoSignature(*identity, b""),) * times)
    signature = attacker.signer.sign(request.signing_bytes)
    return replace(request, cosignatures=(CoSignature(*identity, signature),) * times)


def _odd_number(attacker: ClientAttacker, request: Request) -> Request:
    return replace(request, number=attacker.draws.pick(ODD_NUMBERS))


def _wrong_chain_or_epoch(attacker: ClientAttacker, request: Request) -> Request:
    """Give the request a wrong chain id or a non-zero epoch."""
    return (
        replace(request, chain=bytes(32)) if attacker.draws.below(2) else replace(request, epoch=3)
    )


def _bad_sender(attacker: ClientAttacker, request: Request) -> Request:
    return replace(request, sender="x" * (MAX_NAME + 1) if attacker.draws.below(2) else "")


def _validator_message(attacker: ClientAttacker, request: Request) -> Message:
    """Build a COMMIT or REPLY, which only validators may send."""
    if attacker.draws.below(2):
        return Commit(attacker.chain, 0, attacker.party, 0, request.number, request.digest)
    return Reply(attacker.chain, 0, attacker.party, 0, attacker.party, request.number, b"")


SHAPES: Final[tuple[Callable[[ClientAttacker, Request], Message], ...]] = (
    _garbage_operation,
    _truncated_operation,
    _oversized_operation,
    _too_many_cosigners,
    _odd_number,
    _wrong_chain_or_epoch,
    _bad_sender,
    _validator_message,
)
"""The ways to malform a request, all equally likely."""


class Malformed(Attack):
    """Each step malforms a payment in one of eight ways and then signs it.

    If such a request gets into a block, its only effect is a receipt with an error code.
    """

    def act(self) -> list[Effect]:
        attacker = self.attacker
        purse = attacker.purse
        operation = attacker.transfer(
            purse.account or "a", attacker.draws.pick(purse.others or ("b",))
        )
        request = attacker.request(self.claim(), operation)  # claim() takes the next request number
        spoilt = attacker.draws.pick(SHAPES)(attacker, request)
        return self.to_all(signed(spoilt, attacker.signer))
