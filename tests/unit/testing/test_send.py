"""``Cluster.send`` and ``Cluster.craft``, used as in the tests of other BFT projects: one validator
gets one crafted message, and says what it did with it."""

import pytest

from chainsim.testing import CheckFailed, WrongUse, cluster
from consensus.pbft.replica import Replica as Pbft

pytestmark = pytest.mark.slow

both = pytest.mark.parametrize("protocol", ["pbft", "qbft"])
every = pytest.mark.parametrize("protocol", ["pbft", "qbft", "besu"])
OTHER = bytes(32)
"""A digest of no block."""


def proposed(protocol, **arguments):
    """A cluster in which all have accepted r0's proposal of "a", and no vote arrives."""
    c = cluster(protocol=protocol, **arguments)
    c.hold(["prepare", "commit"])
    c.submit("a")
    c.run_until("pre-prepare-accepted", count=4)
    c.run_for("5ms")
    return c


def prepared(protocol):
    """A cluster in which all have prepared "a", and no COMMIT arrives."""
    c = cluster(protocol=protocol, messages=True)
    c.hold("commit")
    c.submit("a")
    c.run_until("prepared", count=4)
    c.run_for("5ms")
    return c


def votes(c, *senders, kind="prepare", **fields):
    return [c.craft(kind, from_=sender, **fields) for sender in senders]


def assert_sound(c):
    assert c.reproduces()
    c.check("safety")


# Votes and proposals


@both
@pytest.mark.parametrize(
    ("kind", "fields", "reason"),
    [
        ("prepare", {}, "accepted"),
        ("commit", {}, "accepted"),
        ("prepare", {"digest": OTHER}, "other-digest"),
        ("commit", {"signature": b"seal"}, "bad-signature"),
        ("commit", {"chain": OTHER}, "wrong-chain"),
        ("prepare", {"round": 1}, "future-view"),
        ("prepare", {"height": 900}, "outside-window"),
        ("prepare", {"from_": "outsider"}, "not-a-member"),
        ("commit", {"from_": "dealer-a"}, "not-a-member"),
        ("pre-prepare", {}, "not-the-leader"),
        ("pre-prepare", {"from_": "r0"}, "duplicate"),
        ("pre-prepare", {"from_": "r0", "batch": []}, "second-proposal"),
    ],
)
def test_a_message_in_an_open_slot_gets_its_reason(protocol, kind, fields, reason):
    c = proposed(protocol)
    assert c.send(kind, to="r1", **{"from_": "r2", **fields}).reason == reason
    assert_sound(c)


@every
@pytest.mark.parametrize(
    ("fields", "reason"),
    [({}, "accepted"), ({"digest": OTHER}, "wrong-digest"), ({"batch": None}, "missing-block")],
)
def test_a_proposal_of_a_leader_that_is_down_gets_its_reason(protocol, fields, reason):
    c = cluster(protocol=protocol)
    c.crash("r0")
    assert c.send("pre-prepare", from_="r0", to="r1", **fields).reason == reason


@both
def test_a_repeated_vote_is_a_duplicate_and_another_one_is_evidence(protocol):
    c = proposed(protocol)
    first = c.send("commit", from_="r2", to="r1")
    assert c.send(first, to="r1").reason == "duplicate"
    assert c.send(first, to="r1", digest=OTHER).reason == "conflicting"
    assert [proof.culprit for proof in c.evidence] == ["r2"]


@every
def test_a_crafted_quorum_decides_a_block_without_an_alarm(protocol):
    c = cluster(protocol=protocol)
    c.crash("r0", "r2", "r3")
    c.submit("a")
    c.send("pre-prepare", from_="r0", to="r1", batch=["a"])
    for kind in ("prepare", "commit"):
        for sender in ("r2", "r3"):
            c.send(kind, from_=sender, to="r1")
    assert c.history("r1") == ("a",)
    assert_sound(c)


@both
def test_two_crafted_quorums_are_reported_as_a_fork(protocol):
    c = cluster(protocol=protocol)
    c.crash("r0", "r3")
    c.isolate("r1", "r2")
    c.submit("a", "b")
    for node, label in (("r1", "a"), ("r2", "b")):
        c.send("pre-prepare", from_="r0", to=node, batch=[label])
        for kind in ("prepare", "commit"):
            for sender in ("r0", "r3"):
                # PBFT refuses its leader's PREPARE.
                c.send(kind, from_=sender, to=node, optional=protocol == "pbft")
    with pytest.raises(CheckFailed, match="agreement"):
        c.check("safety")
    assert c.result().fork.culprits == ("r0", "r3")


@both
def test_the_answer_has_left_when_send_returns(protocol):
    c = cluster(protocol=protocol, messages=True)
    rows = c.send("pre-prepare", from_="r0", to=["r2", "r1"])
    assert [(row.to, row.outcome) for row in rows] == [("r2", "accepted"), ("r1", "accepted")]
    assert all(row in c.messages for row in rows)
    assert {row.from_ for row in c.messages if row.type == "prepare"} == {"r1", "r2"}


@both
@pytest.mark.parametrize(
    ("senders", "reason"),
    [
        (("r0", "r1", "r2"), "unverified"),  # accepted for its seals, whoever has sent it
        (("r0", "r1"), "too-few-votes"),
        (("r0", "r1", "r1"), "duplicate-vote"),
        (("r0", "r1", "outsider"), "non-member-vote"),
    ],
)
def test_a_block_for_a_laggard_needs_a_quorum_of_seals(protocol, senders, reason):
    c = cluster(protocol=protocol)
    c.isolate("r3")
    c.submit("a")
    c.settle()
    seals = votes(c, *senders, kind="commit", height=1)
    assert c.send("certified-batch", from_="r0", to="r3", certificate=seals).reason == reason
    assert c.heights["r3"] == (reason == "unverified")
    assert_sound(c)


@both
def test_a_checkpoint_is_by_default_the_true_one(protocol):
    c = cluster(protocol=protocol)
    c.drop("checkpoint")
    for label in "abcd":
        c.submit(label)
        c.run_until("final")
    c.run_for("50ms")
    for sender in ("r0", "r2"):
        assert c.send("checkpoint", from_=sender, to="r1").reason == "accepted"
    assert c.replica("r1").stable == 4


@both
def test_a_false_checkpoint_of_a_quorum_is_not_held_against_its_receiver(protocol):
    c = cluster(protocol=protocol)
    for sender in ("r0", "r2", "r3"):
        row = c.send("checkpoint", from_=sender, to="r1", height=16, digest=OTHER)
        assert row.reason == "future-height"
    c.run_until(lambda c: c.replica("r1").fetching)
    c.run_for("10ms")
    assert_sound(c)


def test_money_adds_up_at_a_receiver_that_fetches_the_state_of_faulty_senders():
    c = cluster()
    for sender in ("r0", "r2", "r3"):
        c.send("checkpoint", from_=sender, to="r1", height=4, digest=OTHER)
    with c.isolate("r1"):
        for label in "abcdefghijkl":
            c.submit(label)
            c.run_until("final")
    c.run_until("state-transferred", node="r1")
    c.submit("m")
    c.settle()
    c.check()


# QBFT's round changes


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (lambda c: {}, "accepted"),
        (lambda c: {"prepares": votes(c, "r0", "r2", "r3")}, "accepted"),
        (lambda c: {"prepares": [], "prepared_view": 0}, "too-few-votes"),
        (lambda c: {"prepares": votes(c, "r0", "r2")}, "too-few-votes"),
        (lambda c: {"prepares": votes(c, "r0", "r2", "r2")}, "duplicate-vote"),
        (lambda c: {"prepares": votes(c, "r0", "r2", "outsider")}, "non-member-vote"),
        (
            lambda c: {"prepares": votes(c, "r0", "r2") + votes(c, "r3", digest=OTHER)},
            "mismatched-vote",
        ),
        (
            lambda c: {"prepares": votes(c, "r0", "r2") + votes(c, "r3", signature=b"")},
            "badly-signed-vote",
        ),
        (
            lambda c: {"prepares": votes(c, "r0", "r2", "r3", round=1), "round": 1},
            "wrong-prepared-view",
        ),
        (lambda c: {"prepared_digest": OTHER}, "wrong-digest"),
    ],
)
def test_a_round_change_must_prove_its_block(make, reason):
    c = prepared("qbft")
    assert c.send("round-change", from_="r3", to="r1", **make(c)).reason == reason
    assert_sound(c)


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (lambda c, changes: {"changes": changes}, "accepted"),
        (lambda c, changes: {"round": 1}, "missing-justification"),
        (lambda c, changes: {"changes": changes[:2]}, "too-few-changes"),
        (lambda c, changes: {"changes": [*changes[:2], changes[0]]}, "duplicate-change"),
        (
            lambda c, changes: {"changes": [*changes[:2], c.craft(changes[2], round=2)]},
            "mismatched-change",
        ),
        (lambda c, changes: {"changes": changes, "batch": []}, "not-highest-prepared"),
        (lambda c, changes: {"changes": changes, "prepares": []}, "too-few-votes"),
    ],
)
def test_a_later_proposal_must_be_justified(make, reason):
    c = prepared("qbft")
    changes = votes(c, "r0", "r1", "r3", kind="round-change")
    assert c.send("proposal", from_="r1", to="r2", **make(c, changes)).reason == reason
    assert c.views["r2"] == (reason == "accepted")
    assert_sound(c)


# PBFT's view changes


def test_a_prepare_of_the_primary_is_refused():
    assert proposed("pbft").send("prepare", from_="r0", to="r1").reason == "prepare-from-leader"


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (lambda c: votes(c, "r2", "r3"), "accepted"),
        (lambda c: votes(c, "r2"), "too-few-votes"),
        (lambda c: votes(c, "r2", "r2"), "duplicate-vote"),
        (lambda c: votes(c, "r2", "r0"), "prepare-from-leader"),
        (lambda c: votes(c, "r2") + votes(c, "r3", view=1), "mismatched-vote"),
    ],
)
def test_a_view_change_must_prove_its_blocks(make, reason):
    c = prepared("pbft")
    proposal = next(row for row in c.messages if row.type == "pre-prepare")
    row = c.send("view-change", from_="r3", to="r1", prepared=[[proposal, *make(c)]])
    assert row.reason == reason
    assert_sound(c)


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (lambda c, changes: {}, "accepted"),
        (lambda c, changes: {"from_": "r3"}, "not-the-leader"),
        (lambda c, changes: {"view_changes": changes[:2]}, "too-few-changes"),
        (lambda c, changes: {"pre_prepares": []}, "not-highest-prepared"),
        (
            lambda c, changes: {
                "pre_prepares": votes(c, "r1", kind="pre-prepare", view=1, batch=[])
            },
            "not-highest-prepared",
        ),
    ],
)
def test_a_new_view_must_follow_from_its_view_changes(make, reason):
    c = prepared("pbft")
    changes = [c.send("view-change", from_=node, to="r2") for node in ("r0", "r1", "r3")]
    assert c.send("new-view", to="r2", **{"from_": "r1", **make(c, changes)}).reason == reason
    assert c.replica("r2").active == (reason == "accepted")
    assert_sound(c)


# Who counts as faulty


def signers(c):
    return c.scenario.faults[-1].signers


def test_only_a_validator_whose_key_signs_something_new_is_faulty():
    c = prepared("qbft")
    true = next(row for row in c.messages if (row.type, row.from_) == ("commit", "r2"))
    assert c.send(true, to="r1").reason == "accepted"
    assert signers(c) == ()
    assert c.send("commit", from_="r3", to="r1", signature=b"").reason == "bad-signature"
    assert signers(c) == ()
    parts = votes(c, "r1", "r2") + votes(c, "r0", digest=OTHER)
    assert c.send("round-change", from_="r3", to="r1", prepares=parts).reason == "mismatched-vote"
    assert signers(c) == ("r0", "r3")


class Credulous(Pbft):
    DECLARATION = Pbft.DECLARATION

    def counts_vote(self, vote):
        return vote.sender in self.committee


def test_a_variant_that_counts_false_signatures_fails_the_check():
    c = proposed(Credulous)
    for kind in ("prepare", "commit"):
        for sender in ("r2", "r3"):
            c.send(kind, from_=sender, to="r1", signature=b"")
    assert c.history("r1") == ("a",)
    with pytest.raises(CheckFailed, match="r1"):
        c.check("safety")


def test_send_keeps_the_replica_that_a_test_holds():
    c = proposed("pbft")
    replica = c.replica("r1")
    c.send("prepare", from_="r2", to="r1")
    assert replica.log[1].phase == "prepared"


# Wrong use


@pytest.mark.parametrize(
    ("what", "arguments", "remedy"),
    [
        ("prepar", {}, 'did you mean "prepare"'),
        ("request", {}, "use submit"),
        (3, {}, "a row of c.messages"),
        ("prepare", {"from_": ""}, "name one sender"),
        ("prepare", {"from_": "r9"}, 'from_="outsider"'),
        ("prepare", {"to": []}, "name the receivers"),
        ("prepare", {"to": "r2"}, "name another receiver"),
        ("prepare", {"to": "dealer-a"}, "unknown validator"),
        ("prepare", {"to": "r3"}, "heal it"),
        ("prepare", {"digets": OTHER}, 'did you mean "digest"'),
        ("prepare", {"view": 1, "round": 1}, "given twice"),
        ("prepare", {"view": "1"}, "no node could decode"),
        ("prepare", {"digest": "00"}, "no node could decode"),
        ("pre-prepare", {"batch": ["b"]}, "labels of submitted requests"),
        ("view-change", {"prepared": [1]}, r"prepared=\[\[pre_prepare"),
        ("checkpoint", {}, "gives no `digest`"),
    ],
)
def test_a_wrong_call_names_its_remedy_and_adds_no_fault(what, arguments, remedy):
    c = cluster()
    c.crash("r3")
    with pytest.raises(WrongUse, match=remedy):
        c.send(what, **{"from_": "r2", "to": "r1", **arguments})
    assert len(c.scenario.faults) == 1


def test_a_part_that_would_make_the_receiver_faulty_is_refused():
    c = cluster(protocol="qbft")
    with pytest.raises(WrongUse, match="r1 would sign a part"):
        c.send("round-change", from_="r3", to="r1", prepares=votes(c, "r0", "r1", "r2"))


def test_raft_is_refused():
    with pytest.raises(WrongUse, match="only the messages of PBFT"):
        cluster(3, protocol="raft").send("vote", from_="r2", to="r1")


# Omitted fields follow the given ones


@pytest.mark.parametrize("empty", [{"prepares": []}, {"prepared_view": None}])
@pytest.mark.parametrize("is_altered", [False, True])
def test_a_prepared_sender_can_claim_that_nothing_is_prepared(empty, is_altered):
    c = prepared("qbft")
    what = c.craft("round-change", from_="r3") if is_altered else "round-change"
    row = c.send(what, from_="r3", to="r1", **empty)
    assert (row.reason, row.message.prepared_view) == ("accepted", None)


def test_a_claim_that_is_stated_without_its_proof_stays():
    c = prepared("qbft")
    reasons = [
        c.send("round-change", from_="r3", to="r1", **fields).reason
        for fields in ({"prepared_view": 0, "prepares": []}, {"batch": None})
    ]
    assert reasons == ["too-few-votes", "missing-block"]


def test_a_round_change_that_names_a_block_claims_it_with_the_true_prepares():
    c = proposed("qbft")
    digest = c.replica("r3").log[1].digest
    row = c.send("round-change", from_="r3", to="r1", prepared_digest=digest)
    assert (row.reason, row.message.prepared_view) == ("accepted", 0)
    assert c.craft("round-change", from_="r3", prepared_view=2).view == 3


def test_a_view_changes_proof_follows_its_stable_checkpoint():
    c = cluster()
    for number in range(8):
        c.submit(f"{number}")
        c.settle()
    c.run_for("100ms")
    for receiver, stable in ("r0", 0), ("r1", 4), ("r2", 8):
        row = c.send("view-change", from_="r3", to=receiver, stable=stable)
        assert row.reason == "accepted"
        assert {vote.sequence for vote in row.message.checkpoints} == {stable} - {0}


def test_a_proposal_before_the_block_period_says_how_long_to_wait():
    def besu():
        return cluster(protocol="besu", settings={"consensus.block_interval": "30s"})

    with pytest.raises(WrongUse, match="no block is valid yet") as error:
        besu().send("proposal", from_="r0", to="r1")
    c = besu()
    c.run_for(str(error.value).split('"')[1])
    assert c.send("proposal", from_="r0", to="r1").reason == "accepted"


@both
@pytest.mark.parametrize("senders", [["r3"], ["r2", "r3"]])
def test_a_test_that_only_sends_passes_a_bare_check(protocol, senders):
    c = cluster(protocol=protocol)
    for sender in senders:
        assert c.send("commit", from_=sender, to="r1").reason == "awaits-proposal"
    assert not c.check().chain


@both
def test_the_log_shows_each_phase_of_a_height(protocol):
    c = proposed(protocol)
    phases = [c.replica("r1").log[1].phase]
    for kind in "prepare", "commit":
        for sender in "r2", "r3":
            c.send(kind, from_=sender, to="r1")
        phases.append(c.replica("r1").log[1].phase)
    assert phases == ["pre-prepared", "prepared", "committed"]
    assert c.replica("r1").log[1].commits == ("r1", "r2", "r3")
