"""Rules 3 to 6, 9, 10, 12, 24, 30 and 31, one refused step each."""

import pytest

from chainsim.checks.pbft_specification import Request
from chainsim.checks.pbft_specification.facts import quorum, weak_quorum
from tests.unit.checks.pbft_specification.scene import Scene

A, B = b"a", b"b"


def test_rule_01_quorums_share_f_plus_1_validators_and_honest_validators_alone_form_one() -> None:
    for n in range(1, 101):
        f = (n - 1) // 3
        assert 2 * quorum(n) - n >= f + 1
        assert quorum(n) <= n - f
        assert weak_quorum(n) == f + 1
    assert [quorum(n) for n in (4, 5, 6, 7, 10)] == [3, 4, 4, 5, 7]


def test_normal_case_steps_through_a_checkpoint_are_accepted() -> None:
    scene = Scene()
    for sequence in (1, 2):
        scene.decided(0, sequence, b"%d" % sequence)
    scene.vouched(2, *scene.names)
    for name in scene.names:
        assert scene.rules.stabilises(scene[name], 2, b"cp") == ""
    scene.decided(0, 3, b"3")


def test_rule_03_accepting_needs_a_proposal_received_from_the_primary() -> None:
    scene = Scene()
    scene.proposes(0, 1, A, to=("r1",))
    assert scene.rules.accepts(scene["r1"], 0, 1, A) == ""
    assert scene.rules.accepts(scene["r2"], 0, 1, A).startswith("rule 3: accepted a batch that r0")
    scene.heard("r1", "pre-prepare", 0, 1, B)
    assert scene.rules.accepts(scene["r3"], 0, 1, B).startswith("rule 3: accepted a batch that r0")


def test_rule_03_accepting_a_second_digest_for_one_slot_is_rejected() -> None:
    scene = Scene(byzantine=["r0"])
    scene.proposes(0, 1, A)
    scene.proposes(0, 1, B)
    assert scene.rules.accepts(scene["r1"], 0, 1, A) == ""
    assert scene.rules.accepts(scene["r1"], 0, 1, A) == ""
    assert "second digest" in scene.rules.accepts(scene["r1"], 0, 1, B)


def test_rule_03_accepting_outside_the_window_or_view_is_rejected() -> None:
    scene = Scene(byzantine=["r0"])
    scene.proposes(0, 5, A)
    assert "high watermark 4" in scene.rules.accepts(scene["r1"], 0, 5, A)
    scene.proposes(1, 1, A)
    assert "while in view 0" in scene.rules.accepts(scene["r2"], 1, 1, A)


def test_rule_03_a_restarted_validator_may_switch_digests_only_before_it_has_voted() -> None:
    scene = Scene(byzantine=["r0"])
    scene["r1"].restarted()  # its first start
    scene.proposes(0, 1, A)
    scene.proposes(0, 1, B)
    assert scene.rules.accepts(scene["r1"], 0, 1, A) == ""
    scene["r1"].restarted()
    assert scene.rules.accepts(scene["r1"], 0, 1, B) == ""
    assert scene.sends("r1", "prepare", 0, 1, B) == ""
    scene["r1"].restarted()
    assert scene.rules.accepts(scene["r1"], 0, 1, A) == ""
    assert scene.sends("r1", "prepare", 0, 1, A).startswith("rule 24")


@pytest.mark.parametrize(("n", "backups"), [(4, 2), (5, 3), (6, 3), (7, 4)])
def test_rule_04_prepared_requires_quorum_minus_one_prepares_from_distinct_backups(
    n: int, backups: int
) -> None:
    scene = Scene(n)
    scene.proposes(0, 1, A)
    for name in scene.names[1:]:
        assert scene.rules.accepts(scene[name], 0, 1, A) == ""
    scene.votes("prepare", 0, 1, A, *scene.names[1:backups])
    for _ in range(3):  # repeating a vote makes it no more
        scene.votes("prepare", 0, 1, A, "r1")
    last = scene[scene.names[-1]]
    last_counts = backups - 1 + 1
    assert last_counts == backups
    assert scene.rules.prepares(last, 0, 1, A) == ""
    fault = scene.rules.prepares(scene["r1"], 0, 1, A)
    assert fault.startswith(f"rule 4: prepared at (0, 1) with {backups - 1} PREPAREs")


def test_rule_04_the_primarys_prepare_never_counts() -> None:
    scene = Scene(byzantine=["r0"])
    scene.proposes(0, 1, A)
    assert scene.rules.accepts(scene["r1"], 0, 1, A) == ""
    scene.votes("prepare", 0, 1, A, "r0", "r1")
    assert "with 1 PREPAREs" in scene.rules.prepares(scene["r1"], 0, 1, A)


def test_rule_02_vote_forged_in_the_name_of_an_honest_validator_does_not_count() -> None:
    scene = Scene(byzantine=["r0"])
    scene.proposes(0, 1, A)
    assert scene.rules.accepts(scene["r1"], 0, 1, A) == ""
    scene.heard("r2", "prepare", 0, 1, A)  # r2 never accepted it
    assert "with 1 PREPAREs" in scene.rules.prepares(scene["r1"], 0, 1, A)


def test_rule_05_commit_requires_a_prepared_certificate_and_a_quorum_of_commits() -> None:
    scene = Scene(byzantine=["r3"])
    scene.proposes(0, 1, A)
    for name in ("r1", "r2"):
        assert scene.rules.accepts(scene[name], 0, 1, A) == ""
    assert scene.sends("r1", "commit", 0, 1, A).startswith("rules 4 and 5")
    scene.votes("prepare", 0, 1, A, "r1", "r2")
    assert scene.rules.prepares(scene["r1"], 0, 1, A) == ""
    scene.heard("r2", "commit", 0, 1, A)  # it isn't prepared there
    scene.heard("r3", "commit", 0, 1, A)
    assert "with 2 COMMITs" in scene.rules.commits(scene["r1"], 0, 1, A)
    assert "had not prepared" in scene.rules.commits(scene["r2"], 0, 1, A)
    assert "on 2 COMMITs" in scene.executes("r1", 1, A, signers=("r1", "r2", "r3"))


def test_rule_06_executing_out_of_order_is_rejected() -> None:
    scene = Scene()
    scene.decided(0, 1, A)
    scene.prepared(0, 3, A)
    assert scene.executes("r0", 3, A).startswith("rule 6")


def test_rule_07_a_different_result_for_the_same_batch_is_rejected() -> None:
    scene = Scene()
    scene.prepared(0, 1, A)
    assert scene.executes("r0", 1, A) == ""
    assert scene.executes("r1", 1, A, state=b"other").startswith("rule 7")
    assert scene.executes("r2", 1, A, state=b"other", replayed=True).startswith("rule 7")


def test_rules_09_and_10_premature_conflicting_or_unproven_checkpoints_are_rejected() -> None:
    scene = Scene()
    scene.decided(0, 1, A)
    assert scene.sends("r0", "checkpoint", 0, 1, b"cp").startswith("rule 9")
    assert "executed only 1" in scene.sends("r0", "checkpoint", 0, 2, b"cp")
    scene.decided(0, 2, A)
    scene.vouched(2, "r1")
    assert "differs" in scene.sends("r0", "checkpoint", 0, 2, b"another")
    assert "with 2 CHECKPOINTs" in scene.rules.stabilises(scene["r0"], 2, b"cp")
    scene.vouched(2, "r2")
    assert scene.rules.stabilises(scene["r0"], 2, b"cp") == ""
    assert scene.rules.accepts(scene["r0"], 0, 2, B).startswith(
        "rule 3: accepted a proposal at or below"
    )


def test_rule_22_installing_a_state_that_no_validator_executed_is_rejected() -> None:
    scene = Scene()
    scene.prepared(0, 1, A)
    assert scene.executes("r0", 1, A) == ""
    assert scene.rules.installs(scene["r1"], 1, b"h1", (b"s1", b"r1")) == ""
    assert scene.rules.installs(scene["r2"], 1, b"h1", (b"s1", b"?")).startswith("rule 22")
    assert scene.rules.installs(scene["r3"], 1, b"h?", (b"s1", b"r1")).startswith("rule 22")


def test_rule_24_signing_a_second_digest_for_one_slot_is_rejected() -> None:
    scene = Scene()
    scene.prepared(0, 1, A)
    for kind in ("pre-prepare", "commit"):
        assert scene.sends("r0", kind, 0, 1, B).startswith("rule 24")


def test_rules_03_and_30_requests_are_signed_and_take_effect_once() -> None:
    scene = Scene()
    for sequence in (1, 2, 3):
        scene.prepared(0, sequence, A)
    ours = Request("alice", 1, "OK", of_honest=True, submitted=True)
    again = ours._replace(code="E_NONCE")
    assert scene.executes("r0", 1, A, requests=(ours,)) == ""
    assert scene.executes("r0", 2, A, requests=(again,)) == ""
    assert scene.executes("r0", 3, A, requests=(ours,)).startswith("rule 30")
    never = ours._replace(number=2, submitted=False)
    assert scene.executes("r0", 3, A, requests=(never,)).startswith("rule 3:")


def test_rule_31_a_client_needs_f_plus_1_matching_replies_from_members() -> None:
    scene = Scene()
    answers = scene.facts.replies.setdefault(("alice", 1, b"OK"), set())
    answers.update(("r0", "a stranger"))
    assert scene.rules.confirms("alice", 1, b"OK").startswith("rule 31")
    answers.add("r1")
    assert scene.rules.confirms("alice", 1, b"OK") == ""
    assert scene.rules.confirms("alice", 1, b"no").startswith("rule 31")


def test_rule_33_accusing_an_honest_validator_is_rejected() -> None:
    scene = Scene(byzantine=["r3"])
    assert scene.rules.accuses("r3") == ""
    assert scene.rules.accuses("r2").startswith("rule 33")


def test_rule_5_an_honest_vote_counts_only_with_the_signature_that_was_sent() -> None:
    scene = Scene(byzantine=["r3"])
    scene.prepared(0, 1, A)
    vote = ("commit", 0, 0, 1, A)
    scene.facts.sent["r1", vote] = {b"sound"}
    assert scene.rules.commits(scene["r0"], 0, 1, A) == ""
    assert "on 2 COMMITs" in scene.executes("r0", 1, A, signers=("r0", "r1", "r2"))
    assert scene.executes("r1", 1, A, signers=("r0", "r1", "r2")) == "", "its own needn't be out"
    assert scene.executes("r2", 1, A, signers=("r0", "r2", "r3")) == "", "r3 signs anything"
