"""The signed encoding: domain separation, round trips, and what a decoder makes of junk."""

from itertools import combinations

import msgspec
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from consensus.crypto import Ed25519Scheme, FastScheme
from consensus.declaring.external import field_at
from consensus.encoding import canonical, digest_of, encode
from consensus.messages import (
    MESSAGE_TYPES,
    NULL_BATCH,
    NULL_DIGEST,
    Batch,
    Checkpoint,
    Commit,
    CoSignature,
    Message,
    Prepare,
    PrePrepare,
    Request,
    decode,
    signed,
)
from tests.cases import sized
from tests.reach import must_reach, reached
from tests.unit.consensus.strategies import BATCHES, BY_TYPE, MESSAGES, PRE_PREPARES, REQUESTS

D = b"\x05" * 32


def test_every_message_type_has_a_hypothesis_strategy_and_a_unique_type_tag() -> None:
    assert set(BY_TYPE) == set(MESSAGE_TYPES)
    assert len({kind.TYPE for kind in MESSAGE_TYPES}) == len(MESSAGE_TYPES)


@pytest.mark.parametrize("scheme", [Ed25519Scheme(), FastScheme()], ids=lambda s: s.name)
def test_a_prepare_never_verifies_as_a_commit(scheme: Ed25519Scheme | FastScheme) -> None:
    signer, verifier = scheme.signer(bytes(32)), scheme.verifier()
    votes: list[Message] = [
        kind(b"c" * 32, 0, "v0", 1, 2, D) for kind in (PrePrepare, Prepare, Commit)
    ]
    votes.append(Checkpoint(b"c" * 32, 0, "v0", 2, D))
    for original in votes:
        signature = signer.sign(original.signing_bytes)
        for claimed in votes:
            valid = verifier.verify(signer.public_key, claimed.signing_bytes, signature)
            assert valid == (claimed is original)


def statement(message: Message) -> tuple[object, ...]:
    """The signed content of ``message``."""
    return (type(message), message.chain, message.epoch, message.sender, message.body())


@pytest.mark.slow
@settings(max_examples=40)
@given(st.lists(MESSAGES, min_size=6, max_size=6))
@example([Prepare(b"", 0, "", 0, 1, D), Commit(b"", 0, "", 0, 1, D)])
@example([Prepare(b"", 0, "", 0, 1, D), Prepare(b"", 0, "", 1, 0, D)])
@example([Prepare(b"", 0, "", 0, 1, D), Prepare(b"", 1, "", 0, 0, D)])
def test_messages_have_equal_signing_bytes_only_if_their_signed_content_is_equal(
    messages: list[Message],
) -> None:
    for one, other in combinations(messages, 2):
        equal = statement(one) == statement(other)
        assert (one.signing_bytes == other.signing_bytes) == equal
        assert (one.digest_bytes == other.digest_bytes) == equal


@pytest.mark.slow
@given(st.sampled_from(MESSAGE_TYPES), st.data())
def test_changing_any_signed_field_changes_the_signed_bytes(
    kind: type[Message], data: st.DataObject
) -> None:
    """Field by field; what isn't signed is listed here, and why."""
    one, other = data.draw(BY_TYPE[kind]), data.draw(BY_TYPE[kind])
    unsigned = {
        "signature",
        "cosignatures",  # covered by the request's digest
        "batch",  # the digest commits to it
        "certificate",  # proves itself
        "states",  # by sequence and digest; their proofs prove themselves
        "checkpoints",  # by digest and signature, below
        "prepared",
        "pre_prepares",
    }
    for name in kind.__struct_fields__:
        mixed = msgspec.structs.replace(one, **{name: getattr(other, name)})
        same = getattr(one, name) == getattr(other, name)
        if name not in unsigned:
            assert (mixed.signing_bytes == one.signing_bytes) == same
        elif name == "signature":
            assert mixed.signing_bytes == one.signing_bytes


@pytest.mark.slow
@given(MESSAGES)
def test_every_message_round_trips_through_the_wire_encoding(message: Message) -> None:
    data = encode(message)
    back = decode(data)
    assert back == message
    assert type(back) is type(message)
    assert back.signing_bytes == message.signing_bytes
    assert encode(back) == data
    assert message.wire_size == len(data)


@pytest.mark.slow
@settings(max_examples=sized(150, 400))
@given(st.binary(max_size=200))
def test_random_bytes_raise_nothing_but_decode_errors(data: bytes) -> None:
    with pytest.raises(msgspec.MsgspecError):
        decode(data)


@pytest.mark.slow
@must_reach(decoded=500)
@given(MESSAGES, st.integers(1, 255), st.integers(0, 3))
def test_damaged_bytes_decode_to_a_message_or_raise_a_decode_error(
    message: Message, flip: int, cut: int
) -> None:
    whole = encode(message)
    for at in range(len(whole)):
        data = bytearray(whole)
        data[at] ^= flip
        try:
            read = decode(bytes(data[: len(data) - cut]))
        except msgspec.MsgspecError:
            continue
        reached("decoded")
        assert isinstance(read, MESSAGE_TYPES)
        assert isinstance(read.signing_bytes, bytes)


def test_broken_text_in_a_tag_and_deep_nesting_are_decode_errors_too() -> None:
    good = encode(Prepare(b"", 0, "", 0, 0, b""))
    broken = good.replace(b"prepare", b"\xf0repare")
    deep = bytes([good[0] + 1]) + good[1:] + b"\xa1x" + b"\x91" * 1_000_000 + b"\xc0"
    for data in (broken, deep):
        assert data != good
        with pytest.raises(msgspec.DecodeError):
            decode(data)


def test_signed_message_verifies_and_keeps_its_content() -> None:
    scheme = FastScheme()
    signer = scheme.signer(bytes(32))
    vote = Prepare(b"c", 0, "v0", 1, 2, D)
    proven = signed(vote, signer)
    assert statement(proven) == statement(vote)
    verifier = scheme.verifier()
    assert verifier.verify(signer.public_key, vote.signing_bytes, proven.signature)
    assert verifier.verify(signer.public_key, proven.signing_bytes, proven.signature)
    fresh = decode(encode(proven))
    assert verifier.verify(signer.public_key, fresh.signing_bytes, proven.signature)


@pytest.mark.slow
@given(REQUESTS, REQUESTS)
def test_a_requests_digest_covers_its_payload_and_all_signatures(
    one: Request, other: Request
) -> None:
    assert (one.digest == other.digest) == (one == other)


def test_request_signature_covers_the_list_of_cosigners() -> None:
    """Otherwise a relay could alter the co-signatures and use up the client's number."""
    bare = Request(b"c", 0, "a", 1, b"op", b"key", b"sig")
    full = msgspec.structs.replace(bare, cosignatures=(CoSignature("b", b"k", b"s"),))
    unsigned = msgspec.structs.replace(bare, cosignatures=(CoSignature("b", b"k", b""),))
    assert full.signing_bytes != bare.signing_bytes
    assert full.signing_bytes == unsigned.signing_bytes
    assert full.digest != unsigned.digest


@pytest.mark.slow
@must_reach(reordered=5)
@given(BATCHES, BATCHES)
def test_a_batchs_digest_covers_time_and_order(one: Batch, other: Batch) -> None:
    # Two drawn batches hardly ever differ in nothing but their time or their order.
    requests = one.requests + other.requests
    digest = Batch(0, requests).digest
    assert (Batch(1, requests).digest != digest) == bool(requests)
    if requests[::-1] != requests:
        reached("reordered")
        assert Batch(0, requests[::-1]).digest != digest
    if one.requests and other.requests:
        assert (one.digest == other.digest) == (one == other)
    else:
        assert (one.digest == other.digest) == (one.requests == other.requests)


def test_null_batch_has_a_fixed_digest_that_differs_from_other_batches() -> None:
    assert NULL_BATCH.digest == NULL_DIGEST == digest_of("null-batch")
    assert len(NULL_DIGEST) == 32
    requests = tuple(Request(b"", 0, "a", number, b"", b"") for number in (1, 2))
    assert Batch(1, requests).digest != Batch(1, requests[::-1]).digest != NULL_DIGEST


@pytest.mark.slow
@given(PRE_PREPARES)
def test_pre_prepare_header_drops_the_batch_and_keeps_the_signature(message: PrePrepare) -> None:
    assert message.header.batch is None
    assert message.header.signing_bytes == message.signing_bytes
    assert message.header.signature == message.signature
    assert message.header.header is message.header
    assert message.header.with_batch(NULL_BATCH).batch == NULL_BATCH


SCALARS = st.one_of(
    st.none(),
    st.booleans(),
    st.integers(-(2**63), 2**64 - 1),
    st.text(max_size=4),
    st.binary(max_size=4),
)
FIELDS = st.lists(st.one_of(SCALARS, st.lists(SCALARS, max_size=3).map(tuple)), max_size=4).map(
    tuple
)


def typed(value: object) -> object:
    """``value`` with types spelt out: in Python True == 1."""
    if isinstance(value, tuple):
        return tuple(typed(item) for item in value)
    return type(value).__name__, value


@pytest.mark.slow
@settings(max_examples=sized(150, 400))
@given(st.text(max_size=3), FIELDS, st.text(max_size=3), FIELDS)
@example("a", ("bc",), "ab", ("c",))
@example("t", ((), ("a",)), "t", (("a",), ()))
@example("t", ("a", b"b"), "t", (b"a", "b"))
@example("t", (1,), "t", (True,))
def test_the_canonical_encoding_is_injective(
    tag: str, fields: tuple[object, ...], other_tag: str, others: tuple[object, ...]
) -> None:
    equal = (tag, typed(fields)) == (other_tag, typed(others))
    assert (canonical(tag, *fields) == canonical(other_tag, *others)) == equal
    assert (digest_of(tag, *fields) == digest_of(other_tag, *others)) == equal


@pytest.mark.parametrize("path", [("votes", "first"), ("votes", 0, 0), ("votes", 1), (0,)])
def test_path_that_does_not_fit_a_packets_data_is_a_lookup_error(path: tuple) -> None:
    assert field_at({"votes": ["yes"]}, ("votes", 0)) == "yes"
    with pytest.raises(LookupError):
        field_at({"votes": ["yes"]}, path)
