"""Rules 12 to 15, 18 to 20 and 27: view changes and epochs, one refused step each."""

from chainsim.checks.pbft_specification.views import view_change_violation
from tests.unit.checks.pbft_specification.scene import NULL, Scene

A, B = b"a", b"b"


def test_a_view_change_that_carries_a_prepared_batch_is_accepted() -> None:
    scene = Scene()
    scene.prepared(0, 1, A)
    changes = [scene.leaves(n, 1, scene.certificate(0, 1, A)) for n in ("r1", "r2", "r3")]
    assert scene.rules.enters(scene["r1"], 1) == ""
    message = scene.new_view(1, changes, A)
    assert scene.rules.accepts(scene["r1"], 1, 1, A) == ""
    assert scene.rules.sends(scene["r1"], "new-view", 0, 1, 0, message.name) == ""
    assert scene.rules.sends_new_view(scene["r1"], message) == ""
    scene.receives_new_view(message)
    for name in ("r0", "r2", "r3"):
        assert scene.rules.enters(scene[name], 1) == ""
        assert scene.rules.accepts(scene[name], 1, 1, A) == ""


def test_rules_18_to_20_leaving_a_view_without_a_time_out_needs_f_plus_1_others() -> None:
    scene = Scene(byzantine=["r3"])
    assert scene.rules.leaves(scene["r1"], 1).startswith("rules 18 to 20")
    scene.leaves("r3", 1)
    assert scene.rules.leaves(scene["r1"], 1).startswith("rules 18 to 20")
    scene.leaves("r2", 1)
    scene.leaves("r2", 2)
    assert scene.rules.leaves(scene["r1"], 2).startswith("rules 18 to 20")
    assert scene.rules.leaves(scene["r1"], 1) == ""
    assert scene.rules.leaves(scene["r1"], 1).startswith("rule 12")


def test_rule_20_a_timer_leads_to_the_next_view_only() -> None:
    scene = Scene()
    scene.rules.timer(scene["r1"], "status")
    assert scene.rules.leaves(scene["r1"], 1)
    scene.rules.timer(scene["r1"], "new-view")
    assert scene.rules.leaves(scene["r1"], 2)
    assert scene.rules.leaves(scene["r1"], 1) == ""
    assert scene.rules.leaves(scene["r1"], 2), "one expiry, one view"


def test_rule_15_a_restarted_validator_may_leave_after_an_invalid_new_view() -> None:
    scene = Scene(byzantine=["r1"])
    scene["r2"].restarted()
    scene["r2"].restarted()
    assert scene.rules.leaves(scene["r2"], 2).startswith("rules 18 to 20")
    scene.receives_new_view(scene.new_view(1, []))
    assert scene.rules.leaves(scene["r2"], 3).startswith("rules 18 to 20")
    assert scene.rules.leaves(scene["r2"], 2) == ""


def test_rule_23_a_restarted_validator_may_re_enter_its_view_after_a_checkpoint() -> None:
    scene = Scene()
    for sequence, digest in enumerate((A, B), 1):
        scene.decided(0, sequence, digest)
    held = [scene.certificate(0, sequence, digest) for sequence, digest in ((1, A), (2, B))]
    changes = [scene.leaves(n, 1, *held) for n in ("r1", "r2", "r3")]
    assert scene.rules.enters(scene["r1"], 1) == ""
    assert scene.rules.accepts(scene["r1"], 1, 1, A) == ""
    message = scene.new_view(1, changes, A, B)
    assert scene.rules.sends(scene["r1"], "new-view", 0, 1, 0, message.name) == ""
    scene.receives_new_view(message)
    node = scene["r2"]
    assert scene.rules.enters(node, 1) == ""
    assert scene.rules.enters(node, 1).startswith("rule 15: entered view 1 while in view 1")
    for _ in range(2):
        node.restarted()
    assert scene.rules.accepts(node, 1, 1, A) == "", "which shows where it is"
    scene.vouched(2, "r2")
    assert scene.rules.enters(node, 1) == ""
    assert scene.rules.enters(node, 1).startswith("rule 15: entered view 1 while in view 1")


def test_rule_12_voting_in_a_view_after_leaving_it_is_rejected() -> None:
    scene = Scene()
    scene.proposes(0, 1, A)
    assert scene.rules.accepts(scene["r1"], 0, 1, A) == ""
    scene.leaves("r1", 1)
    assert scene.sends("r1", "prepare", 0, 1, A).startswith("rule 12")
    assert scene.rules.accepts(scene["r1"], 0, 1, A).startswith("rule 3")
    scene["r1"].restarted()
    scene["r1"].restarted()
    assert scene.rules.accepts(scene["r1"], 0, 1, A).startswith("rule 12")


def test_rule_13_a_view_change_that_omits_a_committed_batch_is_rejected() -> None:
    scene = Scene()
    scene.prepared(0, 1, A)
    node = scene["r1"]
    lacking = scene.view_change("r1", 1)
    assert scene.rules.sends_view_change(node, lacking).startswith(
        "rule 13: its VIEW-CHANGE omits 1"
    )
    whole = scene.view_change("r1", 1, scene.certificate(0, 1, A))
    assert scene.rules.sends_view_change(node, whole) == ""


def test_rule_13_a_view_change_with_an_invalid_certificate_is_rejected() -> None:
    scene = Scene(byzantine=["r0"])
    scene.proposes(0, 1, A)
    assert scene.rules.accepts(scene["r1"], 0, 1, A) == ""
    real = scene.certificate(0, 1, A, "r1", "r2")
    assert "1 distinct backups" in view_change_violation(
        scene.facts, scene.view_change("r0", 1, real)
    )
    assert scene.rules.accepts(scene["r2"], 0, 1, A) == ""
    assert view_change_violation(scene.facts, scene.view_change("r0", 1, real)) == ""
    for wrong in (
        scene.certificate(0, 1, A, "r1", "r1"),  # one signer, twice
        scene.certificate(0, 1, A, "r0", "r1"),  # the primary's own
        scene.certificate(0, 1, B),  # never proposed
        scene.certificate(0, 5, A),  # beyond the window
        scene.certificate(1, 1, A),  # of the view that it is for
    ):
        assert view_change_violation(scene.facts, scene.view_change("r0", 1, wrong))


def test_rule_13_a_checkpoint_proof_needs_a_quorum() -> None:
    scene = Scene(byzantine=["r3"])
    scene.decided(0, 1, A)
    scene.decided(0, 2, A)
    scene.vouched(2, "r0", "r1")
    short = scene.view_change("r3", 1, stable=2)
    assert "has 2 CHECKPOINTs" in view_change_violation(scene.facts, short)
    scene.vouched(2, "r2")
    assert view_change_violation(scene.facts, short) == ""


def test_rule_14_a_new_view_must_re_propose_prepared_batches_and_fill_gaps_with_null() -> None:
    scene = Scene(byzantine=["r0"])
    scene.proposes(0, 3, A)
    for name in ("r1", "r2"):
        assert scene.rules.accepts(scene[name], 0, 3, A) == ""
    entry = scene.certificate(0, 3, A, "r1", "r2")
    changes = [scene.leaves("r1", 1, entry), scene.leaves("r2", 1), scene.leaves("r3", 1)]
    for wrong in ((), (NULL, NULL), (NULL, NULL, B), (A, NULL, A), (NULL, NULL, A, NULL)):
        message = scene.new_view(1, changes, *wrong)
        assert scene.rules.sends_new_view(scene["r1"], message).startswith("rule 14")
    message = scene.new_view(1, changes, NULL, NULL, A)
    assert scene.rules.sends_new_view(scene["r1"], message) == ""


def test_rule_15_entering_a_new_view_that_contradicts_its_view_changes_is_rejected() -> None:
    scene = Scene(byzantine=["r1"])
    scene.prepared(0, 1, A)
    entry = scene.certificate(0, 1, A, "r2", "r3")
    changes = [scene.leaves(n, 1, entry) for n in ("r0", "r2", "r3")]
    scene.receives_new_view(scene.new_view(1, changes, B))
    assert scene.rules.enters(scene["r2"], 1).startswith("rule 14: the NEW-VIEW has a wrong digest")
    scene.receives_new_view(scene.new_view(1, [*changes[:2], changes[0]], A))
    assert scene.rules.enters(scene["r2"], 1).startswith("rule 1")
    scene.receives_new_view(scene.new_view(1, changes, A))
    assert scene.rules.enters(scene["r2"], 1) == ""
    scene.proposes(1, 1, B)
    assert scene.rules.accepts(scene["r2"], 1, 1, B).startswith("rule 15")


def test_rule_15_a_new_view_needs_a_quorum_of_distinct_senders() -> None:
    scene = Scene(byzantine=["r1"])
    changes = [scene.leaves("r2", 1), scene.leaves("r3", 1)]
    scene.receives_new_view(scene.new_view(1, [*changes, changes[0]]))
    assert "has 2 of 3 needed" in scene.rules.enters(scene["r2"], 1)


def test_rule_15_entering_a_view_below_an_own_view_change_is_rejected() -> None:
    scene = Scene(byzantine=["r1"])
    changes = [scene.leaves(n, 1) for n in ("r0", "r2", "r3")]
    scene.receives_new_view(scene.new_view(1, changes))
    scene.leaves("r2", 2)
    assert scene.rules.enters(scene["r2"], 1).startswith("rule 15")
    scene["r2"].restarted()
    scene["r2"].restarted()
    assert scene.rules.enters(scene["r2"], 1).startswith("rule 15")
    assert scene.rules.enters(scene["r3"], 1) == ""


def test_rule_33_halting_is_rejected_with_at_most_f_byzantine_validators() -> None:
    cause = "NEW-VIEW for 1 contradicts what was executed"
    scene, overrun = Scene(byzantine=["r1"]), Scene(byzantine=["r1", "r2"])
    assert scene.rules.halts(scene["r0"], cause).startswith("rules 11 and 33")
    assert overrun.rules.halts(overrun["r0"], cause) == ""


def test_rule_14_the_new_primary_needs_a_quorum() -> None:
    scene = Scene()
    scene.leaves("r2", 1)
    scene.leaves("r1", 1)
    assert "opened view 1 on 2" in scene.rules.enters(scene["r1"], 1)


def test_rule_27_proposing_or_executing_beyond_the_epoch_boundary_is_rejected() -> None:
    scene = Scene()
    for sequence in range(1, 7):
        scene.prepared(0, sequence, A)
        for name in scene.names:
            assert scene.executes(name, sequence, A, schedules=sequence == 3) == ""
        if sequence % 2 == 0:
            digest = b"cp%d" % sequence
            scene.vouched(sequence, *scene.names, digest=digest)
            for name in scene.names:
                assert scene.rules.stabilises(scene[name], sequence, digest) == ""
    assert scene.facts.scheduled == 6, "the least multiple of 2 that is at least 3 + 4 - 1"
    assert scene.proposes(0, 7, A).startswith(
        "rule 27: accepted a proposal after the epoch's last block, 6"
    )
    assert scene.executes("r0", 7, A).startswith("rule 27")


def test_rule_27_sequences_after_the_boundary_belong_to_the_next_committee() -> None:
    scene = Scene()
    scene.facts.scheduled = 2
    scene.decided(0, 1, A)
    scene.prepared(0, 2, A)
    assert scene.executes("r0", 2, A, successors=("r0", "r1", "r2", "r3", "r4")) == ""
    assert scene.facts.era_at(3).quorum == 4
    assert scene.rules.changes_epoch(scene["r0"], 2) == ""
    assert scene.rules.changes_epoch(scene["r1"], 2).endswith("executed 1")
    late = scene.rules.sends(scene["r0"], "prepare", 0, 0, 3, A)
    assert late.startswith("rule 27: prepare at 3 under epoch 0")
    assert scene.facts.scheduled is None
    scene.facts.scheduled = 6
    assert scene.executes("r0", 4, A, successors=("r0", "r1", "r2", "r3"))


def test_rule_19_an_early_view_change_counts_once_its_epoch_begins() -> None:
    scene = Scene(byzantine=["r3"])
    node = scene["r0"]
    early = scene.view_change("r3", 1)._replace(epoch=1)
    scene.rules.receives_view_change(node, early)
    scene.facts.scheduled = 2
    scene.decided(0, 1, A)
    scene.prepared(0, 2, A)
    assert scene.executes("r0", 2, A, successors=scene.names) == ""
    assert scene.rules.changes_epoch(node, 2) == ""
    assert scene.rules.leaves(node, 1).startswith("rules 18 to 20"), "that is one of two"
    node.wanted[1]["r2"] = 1
    assert scene.rules.leaves(node, 1) == ""


def test_rule_23_a_restarted_validator_may_re_enter_a_partly_stored_view_once() -> None:
    scene = Scene()
    for sequence in (1, 2):
        scene.prepared(0, sequence, A)
    proofs = [scene.certificate(0, sequence, A) for sequence in (1, 2)]
    changes = [scene.leaves(n, 1, *proofs) for n in ("r1", "r2", "r3")]
    assert scene.rules.enters(scene["r1"], 1) == ""
    message = scene.new_view(1, changes, A, A)
    for sequence in (1, 2):
        assert scene.rules.accepts(scene["r1"], 1, sequence, A) == ""
    assert scene.rules.sends(scene["r1"], "new-view", 0, 1, 0, message.name) == ""
    assert scene.rules.sends_new_view(scene["r1"], message) == ""
    scene.receives_new_view(message)
    r2 = scene["r2"]
    assert scene.rules.enters(r2, 1) == ""
    assert scene.rules.enters(r2, 1).startswith("rule 15: entered view 1 while in view 1")
    r2.restarted()  # the first time it starts at all
    r2.restarted()
    assert scene.rules.accepts(r2, 1, 1, A) == ""
    assert scene.rules.sends(r2, "prepare", 0, 1, 1, A) == ""
    assert scene.rules.enters(r2, 1) == ""
    assert scene.rules.accepts(r2, 1, 2, A) == ""
    assert scene.rules.enters(r2, 1).startswith("rule 15: entered view 1 while in view 1")
