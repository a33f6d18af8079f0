"""Observers and changes of the committee: who leads, what decides and who has a seat are those of
the committee in force at the moment shown."""

from __future__ import annotations

import pytest

from chainsim.dashboard.app import App
from chainsim.dashboard.probe import look
from scenarios.loader import load
from tests.unit.dashboard.support import arrive, finish, live, screen, small, until, unwatched
from tests.unit.dashboard.test_answers import label

OBSERVERS = """
[[observers]]
id = "joiner"

[[observers]]
id = "auditor"
light = true
watch = ["dealer-a/cash"]
"""
JOINS = """
[[faults]]
kind = "add-validator"
node = "joiner"
at = "2500ms"
"""
SPLIT = """
[[faults]]
kind = "partition"
groups = [["v0", "v1", "joiner"], ["v2", "v3"]]
at = "3s"
for = "1s"
"""


def changing_seats(at_us: int) -> App:
    """exchange-b got a seat at 3 s, and v0 loses its own at 14 s."""
    app = App(live(load("add-and-remove-validator")), 1_000)
    until(app.run, at_us)
    return app


def five_seats() -> App:
    """joiner, which began as an observer, has a seat."""
    app = App(live(small(OBSERVERS, JOINS)), 1_000)
    until(app.run, 3_500_000)
    assert "joiner" in app.run.model.committee
    return app


def press(app: App, *keys: str) -> None:
    for key in keys:
        app.press(key)
        arrive(app.run)


@pytest.mark.parametrize("more", ["", JOINS])
def test_all_who_keep_the_ledger_have_a_row(more: str) -> None:
    run = live(small(OBSERVERS, more))
    result = finish(run)
    assert result.ok
    assert result.watchers[0].height > 0
    cast = run.model.cast
    assert cast.ids == ("v0", "v1", "v2", "v3", "joiner")
    assert tuple(node.id for node in look(run.simulation.world).nodes) == cast.ids
    # The quorum and the primary of the beginning are those of four.
    assert (cast.committee.quorum, cast.committee.primary(4)) == (3, "v0")
    assert run.model.committee.n == (5 if more else 4)


def test_an_observer_counts_for_nothing() -> None:
    app = App(live(small(OBSERVERS)), 1_000)
    until(app.run, 900_000)
    text = screen(app, 80, 24)
    assert label(text, "QUORUM").startswith("4 of 4 take part, 3 needed; 2 more failures halt it")
    assert "4/4         ■■■■■ 3/2 ✓ ★●●● ■■■■■ 4/3 ✓ ●●●● 4/4" in text
    assert "joiner    other · observer" in text
    press(app, "up", "c")
    until(app.run, 950_000)
    text = screen(app, 80, 24)
    assert label(text, "QUORUM").startswith("4 of 4 take part, 3 needed; 2 more failures halt it")
    assert label(text, "OUT") == "joiner (no seat) DOWN"


def test_an_observer_gives_its_side_of_a_split_no_weight() -> None:
    app = App(live(small(OBSERVERS, SPLIT)), 1_000)
    until(app.run, 3_500_000)
    text = screen(app, 120, 40)
    assert "HALTED: 3 must take part, but the network is split 2 | 2" in text
    assert label(text, "OUT") == "v0, v1, v2, v3, joiner (no seat) CUT OFF"


def test_who_lost_its_seat_is_missed_by_nobody() -> None:
    app = changing_seats(16_000_000)
    press(app, "c", "down", "down", "down", "c")  # v0, which has no seat any more, and v3
    until(app.run, 19_000_000)
    text = screen(app, 80, 24)
    assert label(text, "PRIMARY").startswith("★ v1 leads view 0; height 116 is next")
    assert label(text, "QUORUM") == "3 of 4 take part, 3 needed; 1 more failure halts it (any)"
    assert label(text, "OUT") == "v0 (no seat), v3 DOWN"
    assert "3/4         ■■■■■ 2/2 ✓ ★●·● ■■■■■ 3/3 ✓ ●●·● 3/4" in text
    press(app, "c", "down", "c")
    until(app.run, 19_500_000)
    assert label(screen(app, 80, 24), "QUORUM").startswith("3 of 4 take part")


def test_the_committee_is_that_of_the_moment_shown() -> None:
    app = changing_seats(14_500_000)
    for at_us, seats, primary in (
        (14_500_000, 4, "v1"),
        (13_000_000, 5, "v0"),
        (2_000_000, 4, "v0"),
        (16_000_000, 4, "v1"),
    ):
        app.run.go_to(at_us)
        arrive(app.run)
        text = screen(app, 80, 24)
        world = app.run.simulation.world
        committee = world.committee()
        assert committee is not None
        assert app.run.model.committee == committee
        assert world.primary().id == primary
        assert label(text, "PRIMARY").startswith(f"★ {primary} leads view 0")
        assert label(text, "QUORUM").startswith(f"{seats} of {seats} take part")


def test_the_committee_is_known_while_nobody_runs_who_knows_it() -> None:
    app = changing_seats(16_000_000)
    press(app, *("c", "down") * 5)
    until(app.run, 17_000_000)
    text = screen(app, 80, 24)
    assert label(text, "PRIMARY").startswith("★ v1 of view 0 is DOWN")
    assert label(text, "QUORUM").startswith("HALTED: 3 must take part, 0 do")


def test_each_committee_has_view_changes_of_its_own() -> None:
    again = '[[faults]]\nkind = "crash"\nnode = "v0"\nat = "3500ms"\nfor = "1s"'
    app = App(live(small(OBSERVERS, JOINS, again)), 1_000)
    until(app.run, 5_000_000)
    changes = app.run.model.view_changes
    found = [(change.committee.epoch, change.view, change.primary) for change in changes]
    assert found == [(0, 1, "v1"), (1, 1, "v1")]
    assert "5/5 entered" in screen(app, 120, 40)


def test_a_hostile_observer_can_be_gone_back_on() -> None:
    app = five_seats()
    press(app, "up", "f", "l")
    until(app.run, 3_900_000)
    app.run.go_to(3_700_000)
    app.run.seek(1 << 62)
    assert app.run.goal is None
    assert app.run.now_us == 3_700_000


def test_too_many_liars_are_counted_in_every_committee() -> None:
    app = five_seats()
    press(app, "down", "b", "q", "up", "up", "f", "l")  # v1, and joiner of the second committee
    assert "2 are hostile, PBFT tolerates 1; a control run now" in screen(app, 120, 40)
    result = finish(app.run)
    assert unwatched(app.run.scenario).digest == result.digest


def test_only_what_a_file_can_say_is_done_to_an_observer() -> None:
    app = five_seats()
    press(app, "up", "b", "q")
    assert "joiner began as an observer" in screen(app, 120, 40)
    assert not app.run.live_faults
