"""``wrong-signature``: spends others' money with invalid signatures.

This is one of the attacks of a Byzantine client. Each function below forges a request to pay from
an account of ``owner``, the victim. ``attacker.draws`` is the seeded source of random numbers, and
``attacker.purse`` has the attacker's account and the victims' accounts.
"""

from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from consensus.effects import Effect
from consensus.messages import CoSignature, Request
from nodes.hostile_clients.base import Attack, ClientAttacker


def _signed_with_wrong_key(attacker: ClientAttacker, request: Request, owner: str) -> Request:
    """Sign in the owner's name with the attacker's key. The signature is valid for that key, so
    only the ledger notices that the key isn't the owner's."""
    return attacker.sign(replace(request, sender=owner))


def _reused_signature(attacker: ClientAttacker, request: Request, owner: str) -> Request:
    """Attach the valid signature of a different request."""
    other = attacker.request(request.number + 1, request.operation)
    return replace(request, sender=owner, signature=other.signature)


def _damaged_signature(attacker: ClientAttacker, request: Request, owner: str) -> Request:
    signature = bytearray(request.signature)
    signature[attacker.draws.below(len(signature))] ^= 1 << attacker.draws.below(8)
    return replace(request, signature=bytes(signature))


def _missing_signature(attacker: ClientAttacker, request: Request, owner: str) -> Request:
    return replace(request, sender=owner, signature=b"")


def _countersigned_for_another(attacker: ClientAttacker, request: Request, owner: str) -> Request:
    """Add a co-signature in the owner's name, made with the attacker's key."""
    key = attacker.signer.public_key
    claimed = replace(request, cosignatures=(CoSignature(owner, key, b""),))
    signature = attacker.signer.sign(claimed.signing_bytes)
    return attacker.sign(replace(claimed, cosignatures=(CoSignature(owner, key, signature),)))


FORGERIES: Final[tuple[Callable[[ClientAttacker, Request, str], Request], ...]] = (
    _signed_with_wrong_key,
    _reused_signature,
    _damaged_signature,
    _missing_signature,
    _countersigned_for_another,
)
"""The ways to forge a signature, all equally likely."""


class WrongSignature(Attack):
    """Each step tries to transfer another party's money to the attacker, with a signature forged in
    one of five ways. Any such request that gets ordered must fail."""

    def act(self) -> list[Effect]:
        attacker = self.attacker
        purse = attacker.purse
        victim = attacker.draws.below(len(purse.others))
        operation = attacker.transfer(purse.others[victim], purse.account)
        request = attacker.request(self.claim(), operation)  # claim() takes the next request number
        forge = attacker.draws.pick(FORGERIES)
        return self.to_all(forge(attacker, request, purse.owners[victim]))
