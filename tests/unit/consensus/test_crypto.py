"""Ed25519 against RFC 8032's vectors, and what the fast double promises."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consensus.crypto import MEMO_LIMIT, SCHEMES, Ed25519Scheme, FastScheme, Scheme, is_weak_key
from consensus.encoding import canonical
from consensus.messages import MESSAGE_TYPES, Reply, signed

# RFC 8032, section 7.1: secret key, public key, message, signature.
VECTORS = [
    (
        "9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60",
        "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a",
        "",
        (
            "e5564300c360ac729086e2cc806e828a84877f1eb8e5d974d873e065224901555fb8821590a33bac"
            "c61e39701cf9b46bd25bf5f0595bbe24655141438e7a100b"
        ),
    ),
    (
        "4ccd089b28ff96da9db6c346ec114e0f5b8a319f35aba624da8cf6ed4fb8a6fb",
        "3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c",
        "72",
        (
            "92a009a9f0d4cab8720e820b5f642540a2b27b5416503f8fb3762223ebdb69da085ac1e43e15996e"
            "458f3613d0f11d8c387b2eaeb4302aeeb00d291612bb0c00"
        ),
    ),
    (
        "c5aa8df43f9f837bedb7442f31dcb7b166d38535076f094b85ce3a2e0b4458f7",
        "fc51cd8e6218a1a38da47ed00230f0580816ed13ba3303ac5deb911548908025",
        "af82",
        (
            "6291d657deec24024827e69c3abe01a30ce548a284743a445e3680d7db5ac3ac18ff9b538d16f290"
            "ae67f760984dc6594a7c15e9716ed28dc027beceea1ec40a"
        ),
    ),
    (
        "833fe62409237b9d62ec77587520911e9a759cec1d19755b7da901b96dca3d42",
        "ec172b93ad5e563bf4932c70e1245034c35467ef2efd4d64ebf819683467e2bf",
        (
            "ddaf35a193617abacc417349ae20413112e6fa4e89a97ea20a9eeee64b55d39a"
            "2192992a274fc1a836ba3c23a3feebbd454d4423643ce80e2a9ac94fa54ca49f"
        ),
        (
            "dc2a4459e7369633a52b1bf277839a00201009a3efbf3ecb69bea2186c26b58909351fc9ac90b3ec"
            "fdfbc7c66431e0303dca179c138ac17ad9bef1177331a704"
        ),
    ),
]


@pytest.mark.parametrize(("secret", "public", "message", "signature"), VECTORS)
def test_ed25519_matches_the_rfc_8032_vectors(
    secret: str, public: str, message: str, signature: str
) -> None:
    scheme = Ed25519Scheme()
    signer = scheme.signer(bytes.fromhex(secret))
    assert signer.public_key.hex() == public
    assert signer.sign(bytes.fromhex(message)).hex() == signature
    verifier = scheme.verifier()
    key, payload, proof = (bytes.fromhex(text) for text in (public, message, signature))
    assert verifier.verify(key, payload, proof)
    for position in (0, 31, 32, 63):  # in R and in S
        broken = bytearray(proof)
        broken[position] ^= 1
        assert not verifier.verify(key, payload, bytes(broken))
    assert not verifier.verify(key, payload + b"\0", proof)


SEEDS = st.binary(min_size=32, max_size=32)


@pytest.fixture(params=sorted(SCHEMES))
def scheme(request: pytest.FixtureRequest) -> Scheme:
    made: Scheme = SCHEMES[request.param]()
    return made


def test_scheme_name_matches_its_registry_key(scheme: Scheme) -> None:
    assert isinstance(scheme, SCHEMES[scheme.name])


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(SCHEMES))
@given(one=SEEDS, other=SEEDS, payload=st.binary(max_size=80), changed=st.binary(max_size=80))
def test_signature_verifies_only_for_its_key_and_payload(
    name: str, one: bytes, other: bytes, payload: bytes, changed: bytes
) -> None:
    scheme = SCHEMES[name]()
    mine, theirs = scheme.signer(one), scheme.signer(other)
    verifier = scheme.verifier()
    signature = mine.sign(payload)
    assert mine.sign(payload) == signature
    assert verifier.verify(mine.public_key, payload, signature)
    assert verifier.verify(theirs.public_key, payload, signature) == (one == other)
    assert verifier.verify(mine.public_key, changed, signature) == (changed == payload)
    assert len(mine.public_key) == 32


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(SCHEMES))
@given(key=st.binary(max_size=40), payload=st.binary(max_size=9), signature=st.binary(max_size=70))
def test_junk_signatures_never_verify_and_never_raise(
    name: str, key: bytes, payload: bytes, signature: bytes
) -> None:
    scheme = SCHEMES[name]()
    own = scheme.signer(bytes(32))
    verifier = scheme.verifier()
    assert not verifier.verify(key, payload, signature)
    assert verifier.verify(own.public_key, payload, signature) == (signature == own.sign(payload))


def test_fast_signature_cannot_be_forged_from_public_data() -> None:
    scheme = FastScheme()
    victim, attacker = scheme.signer(b"v" * 32), scheme.signer(b"a" * 32)
    public = [name for name in dir(victim) if not name.startswith("_")]
    assert public == ["public_key", "sign"]
    verifier = scheme.verifier()
    guesses = [
        attacker.sign(b"pay"),
        victim.sign(b"other"),
        victim.public_key,
        victim.public_key[:16],
        b"",
        FastScheme().signer(b"w" * 32).sign(b"pay"),
    ]
    assert not any(verifier.verify(victim.public_key, b"pay", guess) for guess in guesses)


def test_fast_key_of_another_scheme_instance_does_not_verify() -> None:
    stranger = FastScheme().signer(b"s" * 32)
    assert not FastScheme().verifier().verify(stranger.public_key, b"x", stranger.sign(b"x"))


def test_verifier_cache_stays_within_its_entry_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("consensus.crypto.FAST_MEMO_LIMIT", 8)
    scheme = FastScheme()
    signer, verifier = scheme.signer(bytes(32)), scheme.verifier()
    for index in range(100):
        payload = bytes([index])
        assert verifier.verify(signer.public_key, payload, signer.sign(payload))
        assert len(verifier._verdicts) <= 8  # type: ignore[attr-defined]
    assert MEMO_LIMIT >= 1 << 10


def test_cached_verification_gives_the_same_result_as_the_first(scheme: Scheme) -> None:
    signer, verifier = scheme.signer(bytes(32)), scheme.verifier()
    good = signer.sign(b"x")
    for _ in range(2):
        assert verifier.verify(signer.public_key, b"x", good)
        assert not verifier.verify(signer.public_key, b"y", good)


def test_trusting_verifier_skips_verification_only_for_signatures_its_own_scheme_made(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    scheme = Ed25519Scheme()
    signer, other, verifier = scheme.signer(bytes(32)), scheme.signer(b"1" * 32), scheme.verifier()
    scheme.vouch_to(verifier)
    signature = signer.sign(b"pay")
    assert not verifier.verify(signer.public_key, b"pay more", signature)
    assert not verifier.verify(other.public_key, b"pay", signature)
    monkeypatch.setattr(type(verifier), "_check", lambda *_: False)
    assert verifier.verify(signer.public_key, b"pay", signature)
    assert not scheme.verifier().verify(signer.public_key, b"pay", signature)


def test_simulated_reply_has_a_keyed_hash_that_no_other_node_can_forge() -> None:
    scheme, real = Ed25519Scheme(), Ed25519Scheme().signer(bytes(32))
    signer, other, verifier = scheme.signer(bytes(32)), scheme.signer(b"1" * 32), scheme.verifier()
    scheme.vouch_to(verifier)
    paid, refused = (Reply(b"c", 0, "v0", 1, "alice", 2, it).signing_bytes for it in (b"1", b"0"))
    key, hashed = signer.public_key, signer.sign(paid)
    assert len(hashed) == len(real.sign(paid))
    assert verifier.verify(key, paid, hashed)
    assert not verifier.verify(key, refused, hashed)
    assert not verifier.verify(key, paid, other.sign(paid))
    assert not scheme.verifier().verify(key, paid, hashed)
    assert scheme.verifier().verify(key, paid, real.sign(paid))
    for kind in MESSAGE_TYPES:
        payload = canonical(kind.TYPE, paid)
        assert (signer.sign(payload) == real.sign(payload)) == (kind is not Reply)


def test_a_reply_signed_in_place_equals_a_signed_copy() -> None:
    signer = Ed25519Scheme().signer(bytes(32))
    reply = Reply(b"chain", 0, "v0", 1, "alice", 2, b"result", b"", b"padding")
    copy = signed(reply, signer)
    reply.sign_in_place(signer.sign)
    assert reply == copy
    for name in ("signing_bytes", "digest_bytes", "wire_size"):
        assert getattr(reply, name) == getattr(copy, name)


def test_signer_reuses_its_latest_signature_only_for_the_same_payload() -> None:
    signer, verifier = Ed25519Scheme().signer(bytes(32)), Ed25519Scheme().verifier()
    assert signer.sign(b"status") is signer.sign(b"status")
    for payload in (b"", b"vote", b"status"):
        assert verifier.verify(signer.public_key, payload, signer.sign(payload))


def small_order_encodings() -> set[bytes]:
    """Derives the points whose order divides 8 from the curve -x² + y² = 1 + d·x²·y² alone."""
    p = 2**255 - 19
    d = -121665 * pow(121666, -1, p)

    def roots(square: int) -> set[int]:  # RFC 8032, 5.1.3
        guess = pow(square, (p + 3) // 8, p)
        guesses = (guess * pow(2, turn * (p - 1) // 4, p) % p for turn in range(4))
        return {root for root in guesses if (root * root - square) % p == 0}

    # Doubling a point of order 8 gives y = 0, so x² = -y², and d·y⁴ + 2·y² - 1 = 0.
    squares = {(root - 1) * pow(d, -1, p) % p for root in roots(1 + d)}
    ys = {1, p - 1, 0}.union(*map(roots, squares))
    unreduced = {y + p for y in ys if y + p < 2**255}
    return {(y + sign).to_bytes(32, "little") for y in ys | unreduced for sign in (0, 2**255)}


def test_every_encoding_of_a_point_of_small_order_is_a_weak_key() -> None:
    encodings = small_order_encodings()
    assert (len(encodings), all(map(is_weak_key, encodings))) == (14, True)
    assert not is_weak_key(Ed25519Scheme().signer(bytes(32)).public_key)
