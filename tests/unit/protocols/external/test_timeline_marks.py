"""Every timeline of a failed run marks where its first check failed."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from chainsim import run
from chainsim.explore.mutants import planted
from chainsim.results.values.summary import FirstViolation
from chainsim.runs.replay import replay
from chainsim.testing import CheckFailed, cluster
from chainsim.users_protocols.timeline import view
from chainsim.users_protocols.timeline.collector import Collector
from chainsim.users_protocols.timeline.steps import Item, Timeline, TimelineStep
from chainsim.users_protocols.timeline.violation import violating_steps, with_failed_invariant
from tests.mutants.counterexamples import COUNTEREXAMPLES
from tests.unit.protocols.external.support import cli

ROWS = {row.name: row for row in COUNTEREXAMPLES}
VIOLATION = FirstViolation(check="true-votes", at_us=9, node="a", height=3, meaning="")


def step(number, index, traced_us=(), lane="a"):
    effects = [Item("send", index=index)]
    return TimelineStep(number, 2 * number, lane, Item("timer"), effects, traced_us=[*traced_us])


def marked_numbers(*steps):
    summary = SimpleNamespace(first_violation=VIOLATION, byzantine=(), schedule=())
    return [step.number for step in violating_steps(Timeline([*steps]), summary)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "effect"),
    [
        ("517", ("send", "commit")),  # too few PREPAREs; the vote waits for the disk
        ("320", ("send", "view-change")),  # a check of liveness that blames one step
        ("613", ("decide", "")),  # a check of money
        ("505", ("send", "checkpoint")),  # the blamed validator counts as Byzantine
    ],
)
def test_the_marked_step_is_the_one_whose_effect_broke_the_rule(name, effect, tmp_path: Path):
    row, collector = ROWS[name], Collector()
    scenario = row.load(str(row.path), has_bug=True)
    with planted(row.mutant):
        summary = replay(scenario, tmp_path, listen=collector.listen).summary
    (marked,) = violating_steps(collector.timeline, summary)
    assert marked.lane == summary.first_violation.node
    assert effect in {(item.what, item.kind) for item in marked.effects}


@pytest.mark.slow
def test_the_step_after_which_a_predicate_of_always_failed_is_marked(capsys, tmp_path: Path):
    c, collector = cluster(), Collector()
    c.always(lambda c: c.heights["r2"] == 0)
    c.submit("a")
    with pytest.raises(CheckFailed):
        c.settle()
    c.run_for("1s")
    summary = replay(c.scenario, tmp_path, listen=collector.listen).summary
    summary = with_failed_invariant(summary, c.scenario.expect)
    (marked,) = violating_steps(collector.timeline, summary)
    assert marked.lane == "r2"
    assert marked.has("decide")
    c.save(tmp_path / "saved.toml")
    folder = run(tmp_path / "saved.toml", out=tmp_path / "runs").folder
    assert cli("replay", str(folder), "--timeline") == 0
    assert "··✗· r2" in capsys.readouterr().out


def test_a_step_is_marked_for_the_time_of_its_effects_and_not_for_being_the_last():
    assert marked_numbers(step(1, 3, [9]), step(2, 3, [9], lane="b"), step(3, 3, [12])) == [1]
    assert marked_numbers(step(1, 3, [8]), step(2, 3)) == []


def test_of_the_steps_behind_one_sync_only_those_about_the_violated_index_are_marked():
    assert marked_numbers(step(1, 2, [9]), step(2, 3, [9]), step(3, 4, [9])) == [2]


def test_a_step_that_only_resends_is_not_marked_beside_one_that_does_something_new():
    first, resend, new = step(1, 3), step(2, 3, [9]), step(3, 3, [9])
    new.effects.append(Item("send", kind="round-change", index=3))
    assert marked_numbers(first, resend, new) == [3]
    assert marked_numbers(first, resend) == [2]


def test_a_timer_that_did_nothing_is_marked_beside_another_of_the_same_microsecond():
    ignored, other = TimelineStep(1, 9, "a", Item("timer")), step(2, 3)
    other.at_us = 9
    assert marked_numbers(ignored, other) == [1, 2]


def test_both_sides_of_a_fork_by_twins_are_marked_and_each_copy_has_its_own_fate(tmp_path):
    c = cluster()
    leader, backup = c.twin("r0"), c.twin("r1")
    c.partition(["r0", "r1", "r2"], [leader, backup, "r3"])
    c.submit("a", via="r0")
    c.submit("b", via=leader)
    c.run_for("200ms")
    assert c.result().fork.culprits == ("r0", "r1")
    collector = Collector()
    summary = replay(c.scenario, tmp_path, listen=collector.listen).summary
    marked = {step.lane: step for step in violating_steps(collector.timeline, summary)}
    assert marked.keys() == {"r2", "r3"}
    is_lost = {item.peer: bool(item.fate) for item in marked["r2"].effects if item.peer}
    assert is_lost == {"r0": False, "r0'": True, "r1": False, "r1'": True, "r3": True}


@pytest.mark.parametrize(
    ("shown", "place", "gap"), [((4, 5), 2, " "), ((1, 5), 2, "⋮"), ((1, 4), 4, " ")]
)
def test_a_violation_without_a_step_has_a_line_at_its_time(shown, place, gap):
    steps = [step(number, 3, lane="ab"[number % 2]) for number in range(1, 6)]
    printer = view.View(steps, [], 80, view.BRIEF, VIOLATION)
    lines = [*printer.lines([steps[number - 1] for number in shown])]
    assert [line for line in lines if "✗" in line] == [lines[place]]
    assert lines[place] == f"0.000009{gap}✗✗ the check true-votes fails at a"
