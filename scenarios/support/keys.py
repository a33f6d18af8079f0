"""The keys of a run: every one derives from the seed, so the same seed signs the same bytes."""

from functools import cache

from consensus.crypto import SCHEMES, Scheme, Signer
from scenarios.support.rng import derive_bytes


class Keys:
    """The signers of all validators and parties, under one shared signature scheme.

    A validator's key and its party's key are different keys, also where the names are equal.
    """

    def __init__(self, seed: int, signatures: str) -> None:
        """``signatures`` is a name of ``consensus.crypto.SCHEMES``. Raises ``KeyError``."""
        self.scheme: Scheme = SCHEMES[signatures]()
        self._seed = seed
        self.validator = cache(self._validator)
        self.party = cache(lambda id_: self._signer("party", id_))

    def successor(self, party: str) -> Signer:
        """The new key that a party's KEY_ROTATE installs, and with which it co-signs that."""
        return self._signer("party", f"{party}/successor")

    def recovered(self, party: str, at_us: int) -> Signer:
        """The new key that a KEY_RECOVER planned for this time gives to a party."""
        return self._signer("party", f"{party}/recovered/{at_us}")

    def _validator(self, id_: str, generation: int = 0) -> Signer:
        """The key that a validator gets with its ``generation``-th rotation (0: its first)."""
        return self._signer("validator", f"{id_}/{generation}" if generation else id_)

    def _signer(self, use: str, id_: str) -> Signer:
        return self.scheme.signer(derive_bytes(self._seed, f"key/{use}/{id_}"))
