"""``alter-messages`` builds false certificates of every form, and forges no honest vote."""

import json

import pytest

from consensus.declaring.external import Packet
from consensus.effects import Send
from nodes.byzantine.attacker import Attacker, Options
from nodes.byzantine.behaviours.alter_messages import AlterMessages
from scenarios.support.rng import Stream
from tests.unit.checks.story import Story

STORY = Story()
HONEST = ("v0", "v1", "v2")


def listed(value, signers=HONEST):
    return [{"signer": it, "value": value} for it in signers]


FORMS = {
    "votes": (listed, lambda qc: [(it["signer"], it["value"]) for it in qc]),
    "tuples": (lambda v: [[v, 0, it] for it in HONEST], lambda qc: [(it[2], it[0]) for it in qc]),
    "names": (
        lambda v: {"hash": v, "by": HONEST},
        lambda qc: [(it, qc["hash"]) for it in qc["by"]],
    ),
    "map": (
        lambda v: {"value": v, "by": dict.fromkeys(HONEST, 1)},
        lambda qc: [(it, qc["value"]) for it in qc["by"]],
    ),
    "nested": (
        lambda v: [{"signer": it, "proof": listed(v)} for it in HONEST],
        lambda qc: [(it["signer"], it["value"]) for change in qc for it in change["proof"]],
    ),
}
"""For each form: how to certify a value, and how to read the (signer, value) of all votes."""


def packet(sender, data, keys):
    message = Packet(b"", 0, sender, "v1", 0, 0, json.dumps(data).encode())
    message.__dict__.update(mutable={name: (name,) for name in data}, signer_keys=keys)
    return message


def sent(heard, own, *changes, seed=0, keys=("signer", "by", 2)):
    """The data that v3 sends in place of ``own``, after it has received ``heard``."""
    attacker = Attacker(
        id="v3",
        chain=b"",
        committee=STORY.committee,
        signer=STORY.signers["v3"],
        draws=Stream(seed, "test"),
        options=Options(changes=changes),
    )
    behaviour = AlterMessages(attacker)
    behaviour.hear(packet("v0", heard, keys))
    effects = behaviour.outbound(0, [Send("v1", packet("v3", own, keys))])
    return [json.loads(it.message.data) for it in effects if isinstance(it, Send)]


@pytest.mark.slow
@pytest.mark.parametrize("form", FORMS)
def test_random_attacker_certifies_a_false_value_in_its_own_name_only(form):
    certify, read = FORMS[form]
    true = {"value": "a", "qc": certify("a")}
    messages = [it for seed in range(60) for it in sent({"value": "b"}, true, seed=seed)]
    votes = {vote for it in messages for vote in read(it["qc"])}
    assert {signer for signer, value in votes if value != "a"} == {"v3"}
    assert any(it["value"] == "b" and ("v3", "b") in read(it["qc"]) for it in messages)


@pytest.mark.parametrize(
    ("build", "votes"),
    [
        ("own-repeated", "v3b v3b v3b"),
        ("own-alone", "v3b"),
        ("own-added", "v0a v1a v3b"),
        ("own-first", "v3b v0a v1a"),
        ("below-quorum", "v0a v1a"),
        ("reversed", "v2a v1a v0a"),
        ("borrowed", "v0b v1b v2b"),
        ("mixed", "v0a v1b v2b"),
    ],
)
def test_each_build_gives_its_votes(build, votes):
    heard, own = {"value": "b", "prepares": listed("b")}, {"value": "a", "commits": listed("a")}
    [false] = sent(heard, own, "value=another", f"commits={build}")
    assert [it["signer"] + it["value"] for it in false["commits"]] == votes.split()


def test_mutable_field_that_others_signed_changes_only_with_the_signers():
    true = {"round": 1, "by": [*HONEST]}
    assert sent({}, true, "round=next") == [true]
    assert sent({}, true, "round=next", "by=own-repeated") == [{"round": 2, "by": ["v3"] * 3}]


def test_no_certificate_is_built_without_declared_signers():
    true = {"qc": listed("a")}
    assert sent({}, true, "qc=own-alone", keys=()) == [true]


def test_proposal_on_an_older_certificate_usually_comes_with_the_matching_parent():
    older = {"hash": "a", "by": [*HONEST]}
    true = {"parent": "b", "qc": older | {"hash": "b"}}
    runs = [sent({"qc": older}, true, seed=seed) for seed in range(20)]
    assert sum({"parent": "a", "qc": older} in messages for messages in runs) > 10
