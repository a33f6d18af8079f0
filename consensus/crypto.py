"""Signatures: Ed25519 (RFC 8032), and a keyed hash as a fast stand-in for simulations.

Both are used through ``Scheme``: it derives a ``Signer`` from a 32-byte seed and makes a
``Verifier``. The stand-in is unforgeable *inside one process*: a public key is the hash of a secret
that only the signer and the scheme's own verifier hold, so a node that was given one ``Signer``
can't sign for another.
"""

from collections.abc import Iterable, Mapping
from hashlib import blake2b, sha256
from typing import Final, Protocol

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from consensus.encoding import canonical

MEMO_LIMIT: Final = 1 << 16
"""Maximum number of cached verification results; the cache is cleared when full."""
FAST_MEMO_LIMIT: Final = 1 << 11
"""The cache limit of the fast scheme, where a large cache is slower than verifying again."""
MEMO_BYTES: Final = 1 << 26
"""Maximum total size of the payloads in the verification cache: 64 MiB."""
_UNSTORED: Final = (canonical("reply")[1:], canonical("packet")[1:])
"""The prefixes that identify the signed bytes of a reply or of an external protocol's packet; they
start at the second byte, as the first counts the fields. The signatures of these messages are never
stored in a block or proof, so a simulation may replace them (see ``Ed25519Scheme.vouch_to``)."""

_FIELD_PRIME: Final = 2**255 - 19
_ORDER_8_Y: Final = 0x05FC536D880238B13933C6D305ACDFD5F098EFF289F4C345B027B2C28F95E826
_WEAK_KEYS: Final = frozenset(
    (encoded_y | sign << 255).to_bytes(32, "little")
    for y in (1, _FIELD_PRIME - 1, 0, _ORDER_8_Y, _FIELD_PRIME - _ORDER_8_Y)
    for encoded_y in range(y, 2**255, _FIELD_PRIME)
    for sign in (0, 1)
)
"""Every encoding of the eight points of order 1, 2, 4 or 8. A key is the coordinate y and the sign
of x (RFC 8032, 5.1.2). Libraries also accept a y that isn't reduced, and a sign for x = 0."""


def is_weak_key(public_key: bytes) -> bool:
    """Whether anybody can sign for this Ed25519 key, because it is a point of small order. A
    placeholder of zeros is such a key; one that derives from a private key never is."""
    return public_key in _WEAK_KEYS


class Signer(Protocol):
    """Holds one private key."""

    @property
    def public_key(self) -> bytes:
        """The 32-byte public key that verifies this signer's signatures."""
        ...

    def sign(self, payload: bytes) -> bytes:
        """Signature over ``payload``; the same payload always gives the same bytes."""
        ...


class Verifier(Protocol):
    """Checks signatures; holds no secrets that its owner could sign with."""

    def verify(self, public_key: bytes, payload: bytes, signature: bytes) -> bool:
        """True if ``signature`` is valid. Never raises, whatever the bytes."""
        ...


class Scheme(Protocol):
    """A signature scheme: makes signers and the verifier that goes with them."""

    name: str

    def signer(self, seed: bytes) -> Signer:
        """The signer whose key derives from ``seed`` (32 bytes)."""
        ...

    def verifier(self) -> Verifier:
        """A verifier for every key of this scheme."""
        ...


class _MemoisingVerifier:
    """Remembers verdicts per (key, payload, signature): one message reaches many receivers.

    The modelled CPU cost is still charged to each of them; see ``effects.Compute``.
    """

    def __init__(self, limit: int) -> None:
        self._limit: Final = limit
        self._verdicts: dict[tuple[bytes, bytes, bytes], bool] = {}
        self._bytes = 0

    def verify(self, public_key: bytes, payload: bytes, signature: bytes) -> bool:
        key = (public_key, payload, signature)
        verdict = self._verdicts.get(key)
        if verdict is None:
            verdict = self._is_vouched_for(*key) or self._check(*key)
            self.remember(key, verdict)
        return verdict

    def remember(self, key: tuple[bytes, bytes, bytes], verdict: bool) -> None:
        """Cache the verification result for (public key, payload, signature)."""
        size = len(key[1])
        self._bytes += size
        if len(self._verdicts) >= self._limit or self._bytes > MEMO_BYTES:
            self._verdicts.clear()
            self._bytes = size
        self._verdicts[key] = verdict

    def _is_vouched_for(self, _public_key: bytes, _payload: bytes, _signature: bytes, /) -> bool:
        """Whether the signature is a keyed hash that ``Ed25519Scheme.vouch_to`` allows instead."""
        return False

    def _check(self, public_key: bytes, payload: bytes, signature: bytes) -> bool:
        raise NotImplementedError


def _keyed_hash(keyed: blake2b, payload: bytes) -> bytes:
    state = keyed.copy()
    state.update(payload)
    return state.digest()


class _Ed25519Signer:
    """``trusting`` lists the verifiers to which the scheme vouches; usually there are none."""

    def __init__(self, seed: bytes, trusting: list[_MemoisingVerifier]) -> None:
        self._trusting: Final = trusting
        self._private = Ed25519PrivateKey.from_private_bytes(seed)
        self.public_key: Final = self._private.public_key().public_bytes_raw()
        self.keyed_hash: Final = blake2b(key=sha256(b"chainsim/keyed-hash" + seed).digest())
        self._latest: tuple[bytes | None, bytes] = None, b""
        """The latest payload and its signature, since an idle validator repeats one heartbeat."""

    def sign(self, payload: bytes) -> bytes:
        if self._trusting and payload.startswith(_UNSTORED, 1):
            return _keyed_hash(self.keyed_hash, payload)
        signed, signature = self._latest
        if payload != signed:
            signature = self._private.sign(payload)
            self._latest = payload, signature
        for verifier in self._trusting:
            verifier.remember((self.public_key, payload, signature), True)
        return signature


class _Ed25519Verifier(_MemoisingVerifier):
    keyed_hashes: Mapping[bytes, blake2b] = {}
    """The keyed hash for each public key; empty unless a scheme vouches for them."""

    def _is_vouched_for(self, public_key: bytes, payload: bytes, signature: bytes) -> bool:
        keyed = self.keyed_hashes.get(public_key) if payload.startswith(_UNSTORED, 1) else None
        return keyed is not None and _keyed_hash(keyed, payload) == signature

    def _check(self, public_key: bytes, payload: bytes, signature: bytes) -> bool:
        try:
            Ed25519PublicKey.from_public_bytes(public_key).verify(signature, payload)
        except InvalidSignature, ValueError:
            return False
        return True


class Ed25519Scheme:
    """RFC 8032 signatures by the ``cryptography`` package."""

    name = "ed25519"

    def __init__(self) -> None:
        self._trusting: Final[list[_MemoisingVerifier]] = []
        self._keyed_hashes: Final[dict[bytes, blake2b]] = {}

    def signer(self, seed: bytes) -> Signer:
        signer = _Ed25519Signer(seed, self._trusting)
        self._keyed_hashes[signer.public_key] = signer.keyed_hash
        return signer

    def vouch_to(self, verifier: Verifier) -> None:
        """Speed up a simulation, by letting ``verifier`` trust this scheme's signers.

        Each new signature goes straight into the verifier's cache as valid. Anything else, such as
        a forgery, is still verified. Replies and packets are most of what a validator signs, and
        are never stored. So they get a cheap keyed hash instead, which only ``verifier`` accepts.
        """
        assert isinstance(verifier, _Ed25519Verifier)
        self._trusting.append(verifier)
        verifier.keyed_hashes = self._keyed_hashes

    def verifier(self) -> Verifier:
        return _Ed25519Verifier(MEMO_LIMIT)


class _FastSigner:
    """Signs with a keyed hash and primes the verifier's cache, so each hash is computed once."""

    def __init__(self, secret: bytes, public_key: bytes, verifier: _FastVerifier) -> None:
        self._keyed: Final = blake2b(key=secret, digest_size=16)
        """The keyed hash state; copying it takes half as long as keying a new one."""
        self.public_key: Final = public_key
        self._remember: Final = verifier.remember

    def sign(self, payload: bytes) -> bytes:
        state = self._keyed.copy()
        state.update(payload)
        signature = state.digest()
        self._remember((self.public_key, payload, signature), True)
        return signature


class _FastVerifier(_MemoisingVerifier):
    def __init__(self, secrets: dict[bytes, bytes]) -> None:
        super().__init__(FAST_MEMO_LIMIT)
        self._secrets = secrets

    def _check(self, public_key: bytes, payload: bytes, signature: bytes) -> bool:
        secret = self._secrets.get(public_key)
        if secret is None:
            return False
        return blake2b(payload, key=secret, digest_size=16).digest() == signature


class FastScheme:
    """Keyed BLAKE2b in place of signatures. Only for simulation within one process."""

    name = "fast"

    def __init__(self, secrets: Iterable[bytes] = ()) -> None:
        """``secrets`` are those of another instance, whose signatures this one can then verify."""
        self._secrets: Final = {_fast_public_key(secret): secret for secret in secrets}
        self._verifier: Final = _FastVerifier(self._secrets)

    def signer(self, seed: bytes) -> Signer:
        secret = sha256(b"chainsim/fast/secret" + seed).digest()
        public_key = _fast_public_key(secret)
        self._secrets[public_key] = secret
        return _FastSigner(secret, public_key, self._verifier)

    def verifier(self) -> Verifier:
        return self._verifier

    def secrets(self) -> tuple[bytes, ...]:
        """The secrets of all keys that were derived so far."""
        return tuple(sorted(self._secrets.values()))


def _fast_public_key(secret: bytes) -> bytes:
    return sha256(b"chainsim/fast/public" + secret).digest()


SCHEMES: Final[dict[str, type[Ed25519Scheme] | type[FastScheme]]] = {
    "ed25519": Ed25519Scheme,
    "fast": FastScheme,
}
