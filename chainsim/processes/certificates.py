"""TLS certificates derived from node keys, so that operators need not exchange any.

Each process generates a TLS key. Its certificate carries a claim: the node's name and, for each of
the node's Ed25519 keys, a signature over that name and the TLS key. TLS proves that the peer holds
the TLS key, and the claim binds it to node keys; ``gate`` decides whether those are admitted. A
fixed list of authorities can't follow committee changes, so all certificates are issued by a
publicly known key, which proves nothing.
"""

import datetime
import ssl
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Final, NamedTuple

import msgspec
from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

from consensus.crypto import Signer
from consensus.encoding import digest_of, encode
from consensus.limits import MAX_NAME
from consensus.types import NodeId

MAX_KEYS: Final = 64
"""Limit on node keys per certificate."""
VALIDITY: Final = (
    datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC),
    datetime.datetime(9999, 12, 31, 23, 59, 59, tzinfo=datetime.UTC),
)
"""Unlimited validity (RFC 5280, 4.1.2.5): keys expire by reconfiguration, not by date."""
_CLAIM: Final = x509.ObjectIdentifier("2.999.1")
"""OID of the claim extension, under the example arc, which needs no registration."""
_ISSUER: Final = Ed25519PrivateKey.from_private_bytes(bytes(32))
"""The key that signs all certificates. It is all zeros, and deliberately no secret."""


class PeerRejected(Exception):
    """A peer failed authentication or admission; the message gives the reason."""


class ProvenPeer(NamedTuple):
    """A peer's claimed name, and the public keys that it has proven to hold."""

    id: NodeId
    keys: tuple[bytes, ...]


class _Claim(msgspec.Struct, array_like=True):
    id: Annotated[str, msgspec.Meta(max_length=MAX_NAME)]
    signatures: Annotated[list[tuple[bytes, bytes]], msgspec.Meta(max_length=MAX_KEYS)]
    """(public key, signature) for each of the node's keys."""


class Identity:
    """TLS contexts whose certificate proves a node's keys to its peers."""

    def __init__(self, id_: NodeId, signers: Sequence[Signer], scratch: Path | None = None) -> None:
        """``scratch`` is a folder for a temporary key file, because ``ssl`` loads only files."""
        key = Ed25519PrivateKey.generate()
        payload = _to_sign(id_, key.public_key())
        claim = _Claim(id_, [(s.public_key, s.sign(payload)) for s in signers[-MAX_KEYS:]])
        certificate = _issue_certificate(
            "node", key.public_key(), x509.UnrecognizedExtension(_CLAIM, encode(claim))
        )
        with tempfile.NamedTemporaryFile(prefix=".tls-", dir=scratch) as file:
            file.write(
                key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()) + certificate
            )
            file.flush()
            self.answering: Final = _tls_context(ssl.PROTOCOL_TLS_SERVER, file.name)
            """Context for inbound connections."""
            self.calling: Final = _tls_context(ssl.PROTOCOL_TLS_CLIENT, file.name)
            """Context for outbound connections."""


def peer_of(der: bytes | None) -> ProvenPeer:
    """Verifies the claim in a DER certificate and returns its peer. Raises ``PeerRejected``."""
    try:
        shown = x509.load_der_x509_certificate(der or b"")
        tls_key = shown.public_key()
        if not isinstance(tls_key, Ed25519PublicKey):
            raise TypeError
        data = shown.extensions.get_extension_for_oid(_CLAIM).value.public_bytes()
        claim = msgspec.msgpack.decode(data, type=_Claim)
        for key, signature in claim.signatures:
            Ed25519PublicKey.from_public_bytes(key).verify(signature, _to_sign(claim.id, tls_key))
    except InvalidSignature:
        raise PeerRejected("the peer's certificate isn't signed by the key that it names") from None
    except Exception:  # untrusted bytes, and the parser's errors have no common base
        raise PeerRejected("the peer's certificate is not a chainsim node certificate") from None
    return ProvenPeer(claim.id, tuple(key for key, _ in claim.signatures))


def _to_sign(id_: NodeId, tls_key: Ed25519PublicKey) -> bytes:
    """The digest that each node key signs to vouch for a TLS key."""
    return digest_of("tls-key", id_, tls_key.public_bytes_raw())


def _issue_certificate(subject: str, key: Ed25519PublicKey, extension: x509.ExtensionType) -> bytes:
    """Builds and signs a certificate, in PEM."""
    return (
        x509.CertificateBuilder()
        .subject_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, subject)]))
        .issuer_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "anybody")]))
        .public_key(key)
        .serial_number(1)
        .not_valid_before(VALIDITY[0])
        .not_valid_after(VALIDITY[1])
        .add_extension(extension, critical=False)
        .sign(_ISSUER, None)
        .public_bytes(Encoding.PEM)
    )


def _tls_context(side: int, file: str) -> ssl.SSLContext:
    context = ssl.SSLContext(side)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False  # the claim has the name
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_cert_chain(file)
    anchor = _issue_certificate("anybody", _ISSUER.public_key(), x509.BasicConstraints(True, 0))
    context.load_verify_locations(cadata=anchor.decode())
    if side == ssl.PROTOCOL_TLS_SERVER:
        context.num_tickets = 0  # every connection proves the keys again
    return context
