"""Claims and block ids that differ only in the class of a value."""

from dataclasses import dataclass, make_dataclass
from enum import Enum, IntEnum, StrEnum
from typing import Any, NamedTuple

import msgspec
import pytest

from chainsim.testing import CheckFailed, cluster
from chainsim.users_protocols.external.values import Codec
from consensus.claims import is_below, is_same
from consensus.effects import Claim
from tests.unit.protocols.external.node_classes import Blank


@dataclass(frozen=True)
class Finalise:
    round: Any


class Skip(Finalise):
    pass


class Lock(msgspec.Struct, frozen=True):
    round: int


class Ballot(NamedTuple):
    round: int


class Term(NamedTuple):
    round: int


class Colour(Enum):
    RED = 4


class Phase(IntEnum):
    PREPARE = 4
    COMMIT = 10


class Step(IntEnum):
    VOTE = 4


class Word(StrEnum):
    YES = "yes"


NAMESAKE = make_dataclass("Finalise", ["round"], frozen=True)
DIFFERENT = [
    (Finalise(4), Skip(4)),
    (Finalise(4), NAMESAKE(4)),
    (Finalise(4), Lock(4)),
    (Finalise(4), (4,)),
    (Ballot(4), Term(4)),
    (Colour.RED, 4),
    (Phase.PREPARE, Step.VOTE),
    (Finalise((1, Phase.PREPARE)), Finalise((1, Step.VOTE))),
    ({Finalise(4), 1}, {Skip(4), 1}),
    ({"a": Finalise(4)}, {"a": Skip(4)}),
    ({Finalise(4): 1}, {Skip(4): 1}),
]
EQUAL = [
    (Finalise(4), Finalise(4)),
    (Ballot(4), (4,)),
    (Phase.PREPARE, 4),
    (Word.YES, "yes"),
    ({Ballot(4), (5,)}, {(4,), Ballot(5)}),
]


def as_claimed(*values: object) -> list[Any]:
    """The values as the check gets them from a ``Node``."""
    codec = Codec()
    lines = [msgspec.json.encode(codec.comparable(value, "claim")) for value in values]
    return [Claim("key", msgspec.json.decode(line)).value for line in lines]


@pytest.mark.parametrize("pair", DIFFERENT + EQUAL, ids=str)
def test_claims_and_block_ids_differ_if_their_classes_do(pair: tuple[object, object]) -> None:
    is_equal = any(pair is equal for equal in EQUAL)
    for one, other in (pair, pair[::-1]):
        codec = Codec()
        assert is_same(*as_claimed(one, other)) == is_equal
        assert (codec.digest(1, one) == codec.digest(1, other)) == is_equal


def test_a_block_id_without_a_rival_keeps_the_digest_of_stored_runs() -> None:
    assert Codec().digest(1, Finalise((Colour.RED, b"a"))) == "[[4, '61']]"


@pytest.mark.parametrize(
    "pair",
    [
        (Finalise(9), Finalise(10)),
        (Phase.PREPARE, Phase.COMMIT),
        ((0,), Ballot(1)),
        (None, Skip(0)),
    ],
)
def test_values_with_classes_are_ordered_by_content(pair: tuple[object, object]) -> None:
    low, high = as_claimed(*pair)
    assert is_below(low, high)
    assert not is_below(high, low)


def test_values_that_differ_only_in_class_have_no_order() -> None:
    with pytest.raises(TypeError):
        is_below(*as_claimed(Finalise(4), Skip(4)))


def test_claims_of_the_lower_interface_keep_their_classes_when_stored() -> None:
    ballot, term = Claim("key", (Ballot(4), 1)), Claim("key", (Term(4), 1))
    assert not is_same(ballot.value, term.value)
    assert not is_same(Claim("key", Phase.PREPARE).value, Claim("key", Step.VOTE).value)
    assert msgspec.json.decode(msgspec.json.encode(ballot), type=Claim) == ballot


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rule", "text"), [("same", r'= \{"@Skip": \[4\]\}, but'), ("backed", "0 of the 3 votes")]
)
def test_a_claim_of_another_class_fails_the_check(
    rule: Any, text: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def on_boot(self: Blank, _records: object) -> None:
        self.claim("choice", Finalise(4))
        self.claim("ballot", Ballot(4))
        self.claim("ballot", (4,))
        self.set_timer("later", 10)

    monkeypatch.setattr(Blank, "on_boot", on_boot)
    monkeypatch.setattr(Blank, "on_timer", lambda self, _: self.claim("choice", Skip(4), rule))
    c = cluster(protocol=Blank)
    c.run_for("5us")
    c.check("claims")
    c.run_for("1ms")
    with pytest.raises(CheckFailed, match=text):
        c.check("claims")
