"""Liveness rules 12, 14, 16, 17, 19 and 21: when a validator has missed a duty."""

from functools import partial

import pytest

from chainsim.checks.pbft_specification.duties import (
    FORWARD,
    REMINDERS,
    discharge_duty,
    owes_execution,
    owes_forwarding,
    owes_joining,
    owes_new_view,
    owes_opening,
    owes_view_change,
)
from chainsim.checks.pbft_specification.facts import Era, Moment
from tests.unit.checks.pbft_specification.scene import Scene


def remind(scene, owes, name, *about, times=REMINDERS, moment=Moment) -> str:
    """Send ``times`` reminders; return the last verdict, after asserting that the others pass."""
    *earlier, last = (owes(scene.facts, scene[name], *about, moment(n)) for n in range(times))
    assert not any(earlier)
    return last


def request_view(scene, owes, name, *senders) -> str:
    """Each sender repeats its VIEW-CHANGE for view 1; return the last verdict."""
    *earlier, last = (remind(scene, owes, name, scene.leaves(sender, 1)) for sender in senders)
    assert not any(earlier)
    return last


def restart(node) -> None:
    node.booted = True
    node.restarted()


@pytest.mark.parametrize("status_us", [1_000, 1_000_000, 1_000_000_000])
def test_reminders_of_an_overdue_action_count_at_most_once_per_half_status_interval(
    status_us,
) -> None:
    def verdict(step_us: int) -> str:
        scene = Scene(status_us=status_us)
        return remind(scene, owes_forwarding, "r1", "alice", moment=lambda n: Moment(n * step_us))

    assert verdict(status_us // 2).startswith("rule 21")
    assert verdict(status_us // 2 - 1) == ""


def test_reminders_do_not_count_while_the_answer_waits_for_an_fsync() -> None:
    stuck = partial(Moment, written=1, durable=0)
    assert remind(Scene(), owes_forwarding, "r1", "alice", times=100, moment=stuck) == ""
    assert remind(Scene(), owes_forwarding, "r1", "alice", moment=lambda n: Moment(n, n + 1, n))


def test_a_validator_has_no_duty_during_state_transfer() -> None:
    scene = Scene()
    scene["r3"].stopped = True
    assert request_view(scene, owes_joining, "r3", "r1", "r2") == ""


def test_restart_resets_the_count_of_reminders_of_an_overdue_action() -> None:
    scene = Scene()
    assert remind(scene, owes_execution, "r3", 1, times=REMINDERS - 1) == ""
    restart(scene["r3"])
    assert remind(scene, owes_execution, "r3", 1).startswith("rule 12")


def test_rule_12_requires_executing_only_the_next_batch() -> None:
    scene = Scene()
    scene.decided(0, 1, b"a")
    assert [bool(remind(scene, owes_execution, "r3", n)) for n in (1, 2, 3)] == [False, True, False]


def test_rule_12_requires_no_execution_before_the_epoch_is_entered() -> None:
    scene = Scene()
    scene.decided(0, 1, b"a")
    scene.facts.eras.append(Era(1, 2, scene.names))
    assert remind(scene, owes_execution, "r3", 2) == ""


def test_rule_17_requires_resending_a_view_change_only_for_the_pending_view() -> None:
    scene = Scene()
    scene.leaves("r1", 1)
    assert remind(scene, owes_view_change, "r1", "r2", 1).startswith("rule 17")
    assert remind(scene, owes_view_change, "r1", "r2", 2) == ""
    scene["r1"].place = (0, 1, True)
    assert remind(scene, owes_view_change, "r1", "r2", 1) == ""


@pytest.mark.parametrize(("n", "turns"), [(4, 2), (31, 20)])
def test_rule_16_requires_relaying_the_new_view_once_other_members_had_their_turn_to_relay_it(
    n, turns
) -> None:
    scene = Scene(n)
    ask = partial(remind, scene, owes_new_view, "r1", "r2", times=REMINDERS + turns)
    assert ask(1, 0) == "", "view 0 has no NEW-VIEW"
    scene["r1"].place = (0, 1, True)
    assert ask(2, 0) == ""
    assert ask(1, 0).startswith("rule 16")


def test_rule_21_requires_no_forwarding_from_the_primary() -> None:
    assert remind(Scene(), owes_forwarding, "r0", "alice") == ""


def test_rule_21_a_reply_resets_only_the_reminders_of_its_client() -> None:
    scene = Scene()
    for client in ("alice", "bob"):
        remind(scene, owes_forwarding, "r1", client, times=REMINDERS - 1)
    discharge_duty(scene["r1"], FORWARD, "alice")
    assert owes_forwarding(scene.facts, scene["r1"], "alice", Moment(9)) == ""
    assert owes_forwarding(scene.facts, scene["r1"], "bob", Moment(9)).startswith("rule 21")


def test_rule_19_requires_joining_a_weak_quorum_for_a_higher_view() -> None:
    assert request_view(Scene(), owes_joining, "r3", "r1", "r2").startswith("rule 19")
    scene = Scene()
    scene.leaves("r3", 1)
    assert request_view(scene, owes_joining, "r3", "r1", "r2") == ""


@pytest.mark.parametrize("restarted", [False, True])
def test_rule_14_requires_the_primary_to_open_a_view_that_a_quorum_requests(restarted) -> None:
    scene = Scene()
    scene.leaves("r1", 1)
    if restarted:
        restart(scene["r1"])
    assert request_view(scene, owes_opening, "r1", "r2", "r3").startswith("rule 14")


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda s: s["r1"].entered.add((0, 2)), id="later view"),
        pytest.param(lambda s: s.facts.eras.append(Era(1, 9, s.names)), id="later epoch"),
        pytest.param(lambda s: s.sends("r1", "new-view", 1, 0, b"n"), id="already sent"),
        pytest.param(lambda s: s["r1"].wanted.update({0: {"r2": 2}}), id="peer moved on"),
    ],
)
def test_rule_14_requires_no_new_view_once_the_view_change_is_over(change) -> None:
    scene = Scene()
    scene.leaves("r1", 1)
    restart(scene["r1"])
    change(scene)
    assert request_view(scene, owes_opening, "r1", "r2", "r3") == ""
