"""A waived rule lets a step pass and counts it as taken, while the other rules still bind."""

import pytest

from chainsim.checks.pbft_specification.waivers import rule_numbers
from tests.unit.checks.pbft_specification.scene import L, Scene


@pytest.mark.parametrize(
    ("fault", "numbers"),
    [
        ("rule 15: the VIEW-CHANGE of r1 is invalid: rule 13: it has 2 CHECKPOINTs", [15]),
        ("rules 11 and 33: halted", [11, 33]),
        ("rules 18 to 20: left for view 2", [18, 19, 20]),
    ],
)
def test_a_fault_names_the_rules_at_its_beginning(fault: str, numbers: list[int]) -> None:
    assert rule_numbers(fault) == numbers


def test_a_waived_fault_does_not_hide_another_fault_of_the_same_step() -> None:
    scene = Scene(waived=(6,))
    assert scene.executes("r1", 2, b"x", signers=()).startswith("rule 5:")
    scene = Scene(waived=(5,))
    assert scene.executes("r1", 2, b"x", signers=()).startswith("rule 6:")
    scene = Scene(waived=(5, 6))
    assert scene.executes("r1", 2, b"x", signers=()) == ""


def test_later_steps_build_on_a_step_that_a_waiver_allowed() -> None:
    assert Scene().proposes(0, L + 1, b"x").startswith("rule 3:")
    Scene(waived=(3,)).prepared(0, L + 1, b"x")


def test_a_vote_that_a_waiver_allowed_counts_at_its_receivers() -> None:
    scene = Scene(waived=(5,))
    assert scene.proposes(0, 1, b"x") == ""
    assert scene.votes("prepare", 0, 1, b"x", "r1", "r2") == ""  # before they accept the batch
    assert scene.rules.prepares(scene["r0"], 0, 1, b"x") == ""


def test_a_view_that_a_waiver_let_a_validator_enter_has_proposals() -> None:
    assert Scene().rules.enters(Scene()["r2"], 1).startswith("rule 15:")
    scene = Scene(waived=(14, 15))
    for name in scene.honest:
        assert scene.rules.enters(scene[name], 1) == ""
    scene.decided(1, 1, b"x")


def test_a_new_view_with_too_few_view_changes_must_still_propose_their_batches() -> None:
    scene = Scene(byzantine=["r1"], waived=(15,))
    scene.prepared(0, 1, b"x")
    change = scene.leaves("r0", 1, scene.certificate(0, 1, b"x", "r2", "r3"))
    scene.receives_new_view(scene.new_view(1, [change], b"y"))
    assert scene.rules.enters(scene["r2"], 1).startswith("rule 14:")
    scene.receives_new_view(scene.new_view(1, [change], b"x"))
    assert scene.rules.enters(scene["r2"], 1) == ""
