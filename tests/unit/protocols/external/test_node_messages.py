"""The values that a ``Node`` sends and stores, their forgeries, and the order of its actions."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from enum import IntFlag
from typing import Any, NamedTuple

import msgspec
import pytest

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.forging import Grammar
from chainsim.users_protocols.external.node_class import greeting_of
from chainsim.users_protocols.external.port import Port
from chainsim.users_protocols.external.values import Codec
from nodes.byzantine.forging.signed_parts import Layout
from tests.unit.protocols.external.node_classes import Blank, Block, Colour, Commit, Vote

GREETING = greeting_of(Blank)
LAYOUT = Layout(GREETING.signers, ("a", "b", "c"))
A = Vote("a", 1, b"x")
B = Vote("b", 1, b"x")


class Bits(IntFlag):
    ONE = 1
    TWO = 2


class Joint(NamedTuple):
    round: int
    voters: Any


@dataclass(frozen=True, slots=True)
class Evidence:
    pair: tuple[Vote, Vote]


@dataclass
class Envelope:
    kind: str
    body: Any


@pytest.fixture
def node() -> Blank:
    """A node in the middle of a handler."""
    port = Port(wire.Boot(1, 0, "a", LAYOUT.ids, 7, 1, 0, ()), GREETING, Codec(GREETING.signers))
    port.is_handling = True
    made = Blank()
    made._chainsim = port
    return made


def effects_of(node: Blank) -> list[Any]:
    return wire.EFFECTS.decode(node._chainsim.take_answer())


@pytest.mark.parametrize(
    "value",
    [
        (None, True, 1, 1.0, float("inf"), 2**256, -(2**70), "@bytes:00", "", b"\xff"),
        [Colour.RED, Bits.ONE | Bits.TWO, Bits(0), (), [], {}, set(), frozenset({(1, 2)})],
        {(1, b"x"): {2: [A]}, A: None, "@": 1},
        {"@list": [1]},
        {"voters": ["a"], "inner": Joint(1, frozenset("a"))},
        Envelope("x", (Evidence((A, B)), Block(1, "t", None), wire.Cancel("struct"))),
    ],
)
def test_a_value_is_restored_with_its_types(value: object) -> None:
    codec = Codec(GREETING.signers)
    line = msgspec.json.encode(codec.encode(value, "message"))
    assert repr(codec.decode(msgspec.json.decode(line))) == repr(value)


@pytest.mark.parametrize("voters", [("a", "b"), ["a", "b"], {"a", "b"}, {"a": [1], "b": [2]}])
def test_the_attacker_recognises_signers_in_any_collection(voters: object) -> None:
    document = Codec(GREETING.signers).encode(Joint(1, voters), "message")
    assert [signer for signer, _ in LAYOUT.signatures(document)] == ["a", "b"]


@pytest.mark.parametrize(
    ("true", "forged", "is_admitted"),
    [
        (1, 2, True),
        (1, True, False),
        (1, None, False),
        ("token", "hash", False),
        ("a", "hash", False),
        (b"x", "hash", False),
        (Colour.RED, Colour.BLUE, True),
        ((1, 2), (1,), False),
        ((1, "x"), (1, 1), False),
        (["x", 1], ["x"], False),
        ([1, 2], [], True),
        ({"x": 1}, {"y": 1}, False),
        ((A, B), (A,), True),
        ((A, B), (), True),
        (Evidence((A, B)), Evidence((A,)), False),  # type: ignore[arg-type]
    ],
)
def test_a_forgery_needs_the_types_of_a_true_message_of_its_kind(
    true: object, forged: object, is_admitted: bool
) -> None:
    codec = Codec(GREETING.signers)
    grammar = Grammar(codec, LAYOUT, {"token"})
    grammar.learn(msgspec.json.encode(codec.encode(Envelope("one", true), "")))
    grammar.learn(msgspec.json.encode(codec.encode(Envelope("other", None), "")))
    assert grammar.admits(codec.encode(Envelope("one", forged), "")) == is_admitted


@pytest.mark.parametrize(
    ("message", "listed", "kind", "names"),
    [
        (A, None, "Vote", "height value"),
        (A, ["height"], "Vote", "height"),
        (Envelope("x", B), None, "Envelope", "body"),
        (Commit(Block(1, "t", None), [A]), None, "Commit", "block votes height value parent"),
        ({"type": "ack", "at": (1, 2)}, ["at"], "ack", "at at.0 at.1"),
        (["ack", [4]], {"round": [1, 0]}, "ack", "round"),
    ],
)
def test_a_message_names_its_kind_and_mutable_fields(
    node: Blank, message: object, listed: Any, kind: str, names: str
) -> None:
    node.send("b", message, mutable=listed)
    [send] = effects_of(node)
    assert (send.kind, list(send.mutable)) == (kind, names.split())


def test_a_repeated_message_has_the_labels_of_each_call(node: Blank) -> None:
    node.send("b", A, term=7, index=0)
    node.send("b", A, mutable=["value"])
    node.send("b", A)
    labels = [(send.term, send.index, len(send.mutable)) for send in effects_of(node)]
    assert labels == [(7, 0, 2), (None, 1, 1), (None, 1, 2)]


def test_actions_wait_for_earlier_writes_only(node: Blank) -> None:
    node.store(1)
    node.claim("vote", A)
    node.send("b", A)
    node.store(2)
    node.decide(1, None)
    node.send("c", A, wait=False)
    at_once = [wire.Write, wire.Sync, wire.Write, wire.Sync, wire.Send]
    assert list(map(type, effects_of(node))) == at_once
    for expected in ([wire.Claim, wire.Send], [wire.Decide]):
        node._chainsim.on_synced()
        assert list(map(type, effects_of(node))) == expected


def test_different_ids_of_blocks_have_different_digests(node: Blank) -> None:
    ids = [0, 2**300, 2**300 + 1, b"x" * 64, "b7", (1, "a"), (1, "b"), A, B]
    for block in ids:
        node.decide(1, None, block=block)
    assert len({decide.digest for decide in effects_of(node)} - {None}) == len(ids)


@pytest.mark.parametrize(
    ("act", "text"),
    [
        (lambda n: n.send("b", Envelope("x", [object()])), r"message.body\[…\] has the type obj"),
        (lambda n: n.store(Counter()), r"Convert it with dict\("),
        (lambda n: n.send(0, A), "can't send to 0: the peers are a, b, c"),
        (lambda n: n.send("b", {"round": 1}), "must list the fields of plain data"),
        (lambda n: n.send("b", A, mutable=["round"]), "has voter, height, value"),
        (lambda n: n.send("b", Joint(1, (0, 1))), r"listed in signers, but holds \(0, 1\)"),
        (lambda n: n.decide(0, None), "count from 1"),
        (lambda n: n.decide(1, A), "pass a token"),
        (lambda n: n.set_timer(("round", 1), 5), "Expected `str`.*name"),
        (lambda n: n.claim("vote", 1, "equal"), "unknown rule"),
        (lambda _: Blank().id, "belongs to no run"),
    ],
)
def test_a_wrong_call_raises_at_once(node: Blank, act: Callable[[Any], None], text: str) -> None:
    with pytest.raises(Exception, match=text):
        act(node)
