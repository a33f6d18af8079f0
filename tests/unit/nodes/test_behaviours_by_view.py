"""The Byzantine behaviour that acts per view: mutate-round."""

from typing import Any

import pytest

from consensus.crypto import FastScheme
from consensus.effects import Broadcast, Send
from consensus.encoding import digest_of
from consensus.messages import (
    Batch,
    Commit,
    Message,
    NewView,
    Prepare,
    PrePrepare,
    Request,
    ViewChange,
    signed,
)
from consensus.types import Committee, Member
from nodes.byzantine import Attacker, Options
from nodes.byzantine.behaviours import bogus_view_change
from nodes.byzantine.behaviours.bogus_new_view import MAX_REMEMBERED, BogusNewView
from nodes.byzantine.behaviours.mutate_round import DROPPED, MUTABLE, MutateRound
from scenarios.support.rng import Stream

SCHEME = FastScheme()
KEYS = {name: SCHEME.signer(digest_of("k", name)) for name in ("v0", "v1", "v2", "v3")}
COMMITTEE = Committee(0, tuple(Member(name, key.public_key) for name, key in KEYS.items()))
OTHERS = ("v1", "v2", "v3")


def attacker(**options: Any) -> Attacker:
    return Attacker(
        id="v0",
        chain=b"chain",
        committee=COMMITTEE,
        signer=KEYS["v0"],
        draws=Stream(1, "draws"),
        options=Options(**options),
    )


def vote(view: int, sender: str = "v0", kind: type[Any] = Prepare) -> Any:
    return signed(kind(b"chain", 0, sender, view, 7, b"d" * 32), KEYS[sender])


# mutate-round


def seen(message: Message, to: str = "v1", **options: Any) -> list[Message]:
    """The messages that ``to`` receives in place of a broadcast."""
    done = MutateRound(attacker(**options)).outbound(0, [Broadcast(OTHERS, message)])
    return [effect.message for effect in done if isinstance(effect, Send) and effect.to == to]


def proposal(count: int = 2) -> PrePrepare:
    requests = tuple(Request(b"chain", 0, "v3", number, b"op", b"key") for number in range(count))
    batch = Batch(5, requests)
    plain = PrePrepare(b"chain", 0, "v0", 1, 7, batch.digest, batch=batch)
    return signed(plain, KEYS["v0"])


def test_mutate_round_attack_alters_only_own_messages_matching_view_type_and_receiver() -> None:
    options = {"view": 1, "types": ("prepare",), "receivers": ("v1",), "field": "sequence"}
    (changed,) = seen(vote(1), **options)
    assert (changed.sequence, changed.digest) == (8, vote(1).digest)  # type: ignore[attr-defined]
    assert SCHEME.verifier().verify(
        KEYS["v0"].public_key,
        changed.signing_bytes,
        changed.signature,  # type: ignore[attr-defined]
    )
    for same in (vote(0), vote(1, kind=Commit), vote(1, "v2")):
        assert seen(same, **options) == [same]
    assert seen(vote(1), to="v2", **options) == [vote(1)]


def test_mutate_round_attack_changes_the_chosen_field_or_drops_the_message() -> None:
    assert seen(vote(1), field="view", step=-1)[0].view == 0  # type: ignore[attr-defined]
    assert seen(vote(0), field="view", step=-1)[0].view == 0  # type: ignore[attr-defined]
    assert seen(vote(1), field="digest")[0].digest != vote(1).digest  # type: ignore[attr-defined]
    assert seen(vote(1), field=DROPPED) == []
    (other,) = seen(proposal(), field="batch")
    assert other.batch.digest == other.digest != proposal().digest  # type: ignore[attr-defined]
    assert seen(proposal(0), field="batch") == [proposal(0)]
    lock = ViewChange(b"chain", 0, "v0", 1, 0, (), ("one", "two"))  # type: ignore[arg-type]
    with pytest.raises(AttributeError):  # what is signed again is without the last certificate
        seen(lock, field="prepared")
    bare = signed(ViewChange(b"chain", 0, "v0", 1, 4, (), ()), KEYS["v0"])
    assert seen(bare, field="prepared") == [bare]
    assert seen(bare, field="stable")[0].stable == 5  # type: ignore[attr-defined]


@pytest.mark.parametrize("field", [field for field in MUTABLE if field != DROPPED])
def test_mutate_round_attack_leaves_a_message_without_the_chosen_field_unchanged(
    field: str,
) -> None:
    views = (("v0", b"d" * 32), ("v1", b"e" * 32))
    bare = signed(NewView(b"chain", 0, "v0", 1, views, ()), KEYS["v0"])
    changed = seen(bare, field=field)
    assert (changed == [bare]) == (field not in ("view", "view_changes"))


def test_bogus_new_view_in_some_views_fills_the_quorum_with_the_view_change_that_it_sent() -> None:
    behaviour, filled = BogusNewView(attacker()), []
    honest = tuple((name, bytes(32)) for name in OTHERS)
    for view in range(MAX_REMEMBERED + 1):
        change = ViewChange(b"chain", 0, "v0", view, 0, (), ())
        (sent,) = behaviour.rewrite("v1", change)
        assert behaviour.rewrite("v2", change) == [sent]
        (forged,) = behaviour.rewrite("v1", NewView(b"chain", 0, "v0", view, honest, ()))
        filled.append(forged.view_changes == (("v0", sent.digest_bytes),) * 3)
    assert set(filled) == {False, True}
    assert len(behaviour._kinds) == MAX_REMEMBERED


def test_bogus_view_change_remembers_a_limited_number_of_its_unasked_calls() -> None:
    behaviour = bogus_view_change.BogusViewChange(attacker())
    for view in range(4 * bogus_view_change.MAX_REMEMBERED):
        behaviour._unasked(ViewChange(b"chain", 0, "v0", view, 0, (), ()))
        assert len(behaviour._forged) <= bogus_view_change.MAX_REMEMBERED
