"""Byzantine behaviours that alter exactly one field of a message."""

from typing import Any, ClassVar

import msgspec
import pytest

from consensus.crypto import FastScheme
from consensus.declaring.lookup import declaration_of
from consensus.effects import Broadcast, Effect, Send
from consensus.encoding import digest_of
from consensus.events import Receive
from consensus.messages import (
    Batch,
    Checkpoint,
    Commit,
    Message,
    NewView,
    Prepare,
    PreparedCertificate,
    PrePrepare,
    Request,
    ViewChange,
    signed,
)
from consensus.types import Committee, Member
from nodes.byzantine import Attacker, Options
from nodes.byzantine.behaviours.equivocate import Equivocate
from nodes.byzantine.behaviours.stale_replay import StaleReplay
from nodes.byzantine.behaviours.usurp_view import UsurpView
from nodes.byzantine.behaviours.wrong_field import WrongField
from nodes.byzantine.forging.one_change import changed, changes_of, protocol_corruptions
from scenarios.support.rng import PPM, Stream

SCHEME = FastScheme()
VERIFIER = SCHEME.verifier()
IDS = ("v0", "v1", "v2", "v3")
KEYS = {name: SCHEME.signer(digest_of("k", name)) for name in IDS}
COMMITTEE = Committee(0, tuple(Member(name, key.public_key) for name, key in KEYS.items()))
REQUESTS = tuple(Request(b"chain", 0, "c", number, b"op", b"key") for number in range(3))
BATCH = Batch(5, REQUESTS)


def attacker(id_: str = "v1", **options: Any) -> Attacker:
    return Attacker(
        id=id_,
        chain=b"chain",
        committee=COMMITTEE,
        signer=KEYS[id_],
        draws=Stream(1, "draws"),
        options=Options(**options),
    )


def by(sender: str, message: Any) -> Any:
    return signed(message, KEYS[sender])


def commit(sender: str = "v1", sequence: int = 7) -> Commit:
    return by(sender, Commit(b"chain", 0, sender, 2, sequence, bytes([sequence]) * 32))


def verifies(message: Any) -> bool:
    return VERIFIER.verify(KEYS["v1"].public_key, message.signing_bytes, message.signature)


def proof(sequence: int = 4) -> tuple[Checkpoint, ...]:
    return tuple(by(v, Checkpoint(b"chain", 0, v, sequence, b"s" * 32)) for v in IDS[:3])


def view_change(sender: str, view: int = 1) -> ViewChange:
    """A VIEW-CHANGE for ``view`` that shows slot 5 prepared in view 0."""
    proposal = by("v0", PrePrepare(b"chain", 0, "v0", 0, 5, BATCH.digest))
    votes = tuple(by(v, Prepare(b"chain", 0, v, 0, 5, BATCH.digest)) for v in ("v1", "v2"))
    prepared = (PreparedCertificate(proposal, votes),)
    return by(sender, ViewChange(b"chain", 0, sender, view, 4, proof(), prepared))


def different(before: Any, after: Any) -> list[str]:
    """The fields that differ, besides signatures."""
    names = before.__struct_fields__
    return [n for n in names if n != "signature" and getattr(before, n) != getattr(after, n)]


@pytest.mark.parametrize(
    ("value", "epoch"), [("next", 1), ("previous", -1), ("far", 4), ("another", 9)]
)
def test_field_change_alters_only_that_field_and_signs_again(value: str, epoch: int) -> None:
    heard = msgspec.structs.replace(commit("v2"), epoch=9)
    forgery: Any = changed(commit(), f"commit.epoch={value}", attacker(), heard, None)
    assert (forgery.epoch, different(commit(), forgery)) == (epoch, ["epoch"])
    assert verifies(forgery)


def test_inapplicable_field_change_returns_none() -> None:
    assert changed(commit(), "commit.epoch=empty", attacker(), None, None) is None
    assert changed(commit(), "commit.digest=another", attacker(), None, None) is None
    first = by("v1", ViewChange(b"chain", 0, "v1", 1, 0, (), ()))
    forgery = changed(first, "view-change.checkpoints.sequence=next", attacker(), None, None)
    assert forgery is None, "it has none"


def test_nested_change_alters_the_attackers_own_item_and_signs_both_levels() -> None:
    before = view_change("v1")
    forgery: Any = changed(before, "view-change.checkpoints.sequence=next", attacker(), None, None)
    assert different(before, forgery) == ["checkpoints"]
    assert [c.sequence for c in forgery.checkpoints] == [4, 5, 4]
    assert verifies(forgery)
    assert verifies(forgery.checkpoints[1])
    assert forgery.checkpoints[0] is before.checkpoints[0]


def test_nested_change_to_a_peers_message_keeps_its_old_signature() -> None:
    before = view_change("v1")
    name = "view-change.prepared.pre_prepare.view=next"
    forgery: Any = changed(before, name, attacker(), None, None)
    inside = forgery.prepared[0].pre_prepare
    assert inside.view == 1
    assert inside.signature == before.prepared[0].pre_prepare.signature
    assert verifies(forgery)


@pytest.mark.parametrize(
    ("change", "numbers", "time_us"),
    [
        ("batch.requests=reversed", [2, 1, 0], 5),
        ("batch.requests=previous", [0, 1], 5),
        ("batch.requests=repeated", [0, 0, 0], 5),
        ("batch.time_us=next", [0, 1, 2], 6),
    ],
)
def test_changing_a_batch_updates_the_proposals_digest(
    change: str, numbers: list[int], time_us: int
) -> None:
    before = by("v1", PrePrepare(b"chain", 0, "v1", 1, 7, BATCH.digest)).with_batch(BATCH)
    forgery: Any = changed(before, f"pre-prepare.{change}", attacker(), None, None)
    assert ([r.number for r in forgery.batch.requests], forgery.batch.time_us) == (numbers, time_us)
    assert forgery.digest == forgery.batch.digest
    assert verifies(forgery)


class Ballot(msgspec.Struct, frozen=True):
    """A part of a message that PBFT doesn't have."""

    weight: int


class Tender(Message, frozen=True, dict=True, tag="tender"):
    """A message of another protocol."""

    TYPE: ClassVar[str] = "tender"
    turn: int
    ballots: tuple[Ballot, ...]
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.turn, tuple(b.weight for b in self.ballots)


def test_field_changes_are_derived_for_a_custom_message_type() -> None:
    known = changes_of(Tender)
    fields = {name.partition("=")[0].removeprefix("tender.") for name in known}
    assert fields >= {"chain", "epoch", "sender", "turn", "ballots", "ballots.weight", "signature"}
    before = by("v1", Tender(b"chain", 0, "v1", 3, (Ballot(1), Ballot(2))))
    forgeries = [changed(before, name, attacker(), None, None) for name in known]
    output = [forgery for forgery in forgeries if forgery is not None]
    assert len(output) > 15
    assert all(
        len(different(before, forgery)) == (forgery.signature != b"") for forgery in output[:-2]
    )


def test_field_changes_cover_nested_fields_of_pbft_messages() -> None:
    known = protocol_corruptions(declaration_of("pbft"))
    for name in (
        "new-view.view=far",
        "new-view.view_changes.1=another",
        "view-change.prepared.prepares.view=next",
        "certified-batch.certificate.commits.epoch=next",
        "status.slots.sequence=far",
    ):
        assert name in known


# wrong-field


def output(behaviour: Any, *messages: Message) -> list[Message]:
    effects: list[Effect] = [Broadcast(("v0", "v2", "v3"), message) for message in messages]
    done = behaviour.outbound(0, effects)
    return [e.message for e in done if isinstance(e, Send | Broadcast)]


def test_wrong_field_attack_sends_the_altered_copy_before_the_original() -> None:
    adversary = WrongField(attacker(changes=("commit.view=next", "prepare.view=next")))
    forgery, truth = output(adversary, commit())
    assert truth == commit()
    assert different(truth, forgery) == ["view"]
    assert output(adversary, commit("v2")) == [commit("v2")], "others' messages are let be"


def test_wrong_field_attack_with_older_copies_the_value_from_an_earlier_slot() -> None:
    adversary = WrongField(attacker(changes=("commit.digest=older",)))
    assert output(adversary, commit(sequence=7)) == [commit(sequence=7)]
    for _ in range(2):  # said again, it is still of the same slot
        forgery, _ = output(adversary, commit(sequence=8))
        assert (forgery.sequence, forgery.digest) == (8, commit(sequence=7).digest)  # type: ignore[attr-defined]


def test_wrong_field_attack_sends_altered_copies_only_to_configured_receivers() -> None:
    adversary = WrongField(attacker(changes=("commit.view=next",), receivers=("v3",)))
    forgery, truth = adversary.outbound(0, [Broadcast(("v0", "v2", "v3"), commit())])
    assert isinstance(forgery, Broadcast)
    assert forgery.to == ("v3",)
    assert truth == Broadcast(("v0", "v2", "v3"), commit())


def test_wrong_field_attack_picks_random_changes_by_default() -> None:
    adversary = WrongField(attacker(chance_ppm=PPM))
    forgeries = {forgery for _ in range(40) for forgery in output(adversary, commit())} - {commit()}
    assert len(forgeries) > 10


# The others


def test_stale_replay_attack_relabels_the_view_and_signs_only_its_own_messages() -> None:
    adversary = StaleReplay(attacker(chance_ppm=PPM, changes=("view",)))
    output(adversary, msgspec.structs.replace(commit(sequence=9), view=6))
    adversary._kept = [commit()]
    (mine,) = output(adversary)
    assert mine == by("v1", msgspec.structs.replace(commit(), view=6))
    adversary._kept = [commit("v2")]
    (theirs,) = output(adversary)
    assert theirs == msgspec.structs.replace(commit("v2"), view=6), "it can't re-sign that"


def test_equivocator_sends_different_new_views_to_two_groups() -> None:
    """Both follow from their VIEW-CHANGEs; in the second, the attacker's shows nothing prepared."""
    adversary = Equivocate(attacker(changes=("certificate",), groups=(("v0",), ("v2", "v3"))))
    changes = [view_change(id_) for id_ in ("v1", "v2", "v3")]
    for each in changes[1:]:
        adversary.inbound(Receive(0, each))
    offered = by("v1", PrePrepare(b"chain", 0, "v1", 1, 5, BATCH.digest))
    named = tuple((each.sender, each.digest_bytes) for each in changes)
    honest = by("v1", NewView(b"chain", 0, "v1", 1, named, (offered,)))
    effects = adversary.outbound(
        0, [Broadcast(IDS[2:], changes[0]), Broadcast(("v0", "v2"), honest)]
    )
    shown = {id_: [e.message for e in effects if getattr(e, "to", "") == id_] for id_ in IDS}
    assert shown["v0"] == [honest]
    other, modest = shown["v2"][1:3]
    assert isinstance(other, NewView)
    assert isinstance(modest, ViewChange)
    assert modest.prepared == ()
    assert ("v1", modest.digest_bytes) in other.view_changes
    assert [p.digest for p in other.pre_prepares] == [BATCH.digest], "the others show it"
    assert verifies(other)


def test_usurper_forges_new_view_messages_for_the_next_view_and_a_distant_one() -> None:
    adversary = UsurpView(attacker("v2"))
    for id_ in ("v0", "v3"):
        adversary.inbound(Receive(0, view_change(id_)))
    assert adversary.outbound(0, []) == []
    _, *opened = output(adversary, view_change("v2"))
    near, far = opened
    assert isinstance(near, NewView)
    assert isinstance(far, NewView)
    assert near.view == 1
    assert far.view > 1
    assert COMMITTEE.primary(far.view) == "v2"
    for new_view in (near, far):
        assert [p.view for p in new_view.pre_prepares] == [new_view.view]
    assert output(adversary, view_change("v2")) == [view_change("v2")], "once for each view"
