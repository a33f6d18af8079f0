"""With observers and reconfiguration, the dashboard shows the committee of the displayed time."""

import pytest

from chainsim.dashboard.app import App
from chainsim.dashboard.model.probe import take_probe
from scenarios.loader import load
from tests.unit.dashboard.support import (
    arrive,
    cause,
    finish,
    first_line,
    in_view,
    label,
    live,
    note,
    screen,
    small,
    table_row,
    tile,
    until,
    unwatched,
)

pytestmark = pytest.mark.slow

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


def reconfiguring_app(at_us: int) -> App:
    """An app in which exchange-b joins the committee at 3 s and v0 leaves at 14 s."""
    scenario = load("add-and-remove-validator", ["workload[0].arrivals=even"])
    app = in_view(App(live(scenario), 1_000), "consensus")
    until(app.run, at_us)
    return app


def five_member_app() -> App:
    """An app in which the observer ``joiner`` has joined the committee."""
    app = App(live(small(OBSERVERS, JOINS)), 1_000)
    until(app.run, 3_500_000)
    assert "joiner" in app.run.model.committee
    return app


def press(app: App, *keys: str) -> None:
    for key in keys:
        app.press(key)
        arrive(app.run)


@pytest.mark.parametrize("more", ["", JOINS])
def test_dashboard_lists_validators_and_full_observers(more: str) -> None:
    run = live(small(OBSERVERS, more))
    result = finish(run)
    assert result.ok
    assert result.watchers[0].height > 0
    info = run.model.info
    assert info.ids == ("v0", "v1", "v2", "v3", "joiner")
    assert tuple(node.id for node in take_probe(run.simulation.world).nodes) == info.ids
    # The genesis committee has four members.
    assert (info.committee.quorum, info.committee.primary(4)) == (3, "v0")
    assert run.model.committee.n == (5 if more else 4)


def test_observer_does_not_affect_the_quorum_margin() -> None:
    app = in_view(App(live(small(OBSERVERS)), 1_000), "consensus")
    until(app.run, 900_000)
    press(app, "v")
    text = screen(app, 80, 24)
    assert tile(text, "quorum") == "1 SPARE; 4 vote, need 3"
    assert table_row(text, "needed") == ["2", "3"]
    assert table_row(text, "joiner")[0] == "observer"
    press(app, "up", "c")
    until(app.run, 950_000)
    text = screen(app, 80, 24)
    assert tile(text, "quorum") == "1 SPARE; 4 vote, need 3"
    assert first_line(text).startswith("HEALTHY from the start: All 4 validators take part")
    assert table_row(text, "joiner") == ["observer, down"]


def test_observer_adds_no_vote_to_its_side_of_a_partition() -> None:
    app = in_view(App(live(small(OBSERVERS, SPLIT)), 1_000), "consensus")
    until(app.run, 3_500_000)
    press(app, "v")
    text = screen(app, 120, 40)
    assert cause(text) == "No quorum: the network is split 2 | 2, and no side has 3."
    assert [table_row(text, id_)[0] for id_ in ("v0", "v3")] == ["split: side of 2"] * 2


def test_crash_of_a_removed_validator_does_not_lower_the_margin() -> None:
    app = reconfiguring_app(16_000_000)
    press(app, "v", "c", "down", "down", "down", "c")  # v0, which has left, and v3
    until(app.run, 19_000_000)
    text = screen(app, 80, 24)
    assert label(text, "NOW").startswith("v1 leads view 0. Block 115 became final")
    assert tile(text, "quorum") == "NO SPARE; 3 vote, need 3"
    assert first_line(text) == "DEGRADED since 00:00:16: v3 is down."
    assert table_row(text, "votes") == ["2 ✓", "3 ✓"]
    press(app, "c", "down", "c")
    until(app.run, 19_500_000)
    assert tile(screen(app, 80, 24), "quorum") == "NO SPARE; 3 vote, need 3"


def test_seeking_shows_the_committee_of_the_target_time() -> None:
    app = reconfiguring_app(14_500_000)
    for at_us, members, primary in (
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
        assert label(text, "NOW").startswith(f"{primary} leads view 0")
        assert f"; {members} vote, need " in tile(text, "quorum")


def test_current_committee_is_shown_while_all_nodes_are_down() -> None:
    app = reconfiguring_app(16_000_000)
    press(app, *("c", "down") * 5)
    until(app.run, 17_000_000)
    text = screen(app, 80, 24)
    assert label(text, "NOW").startswith("v1 leads view 0, but is down.")
    assert tile(text, "quorum") == "LOST; 0 vote, need 3"


def test_dashboard_tracks_view_changes_separately_per_committee() -> None:
    # The new committee keeps its leader, v1, and begins again at view 0.
    again = '[[faults]]\nkind = "crash"\nnode = "v1"\nat = "3500ms"\nfor = "1s"'
    app = App(live(small(OBSERVERS, JOINS, again)), 1_000)
    until(app.run, 5_000_000)
    changes = app.run.model.view_changes
    found = [(change.committee.epoch, change.view, change.primary) for change in changes]
    assert found == [(0, 1, "v1"), (1, 1, "v2")]
    assert note(app, "NOW", (120, 40)).startswith("v2 leads view 1. It took over at 4.")


def test_run_can_be_rewound_after_a_former_observer_loses_fsyncs() -> None:
    app = five_member_app()
    press(app, "up", "f", "l")
    until(app.run, 3_900_000)
    app.run.go_to(3_700_000)
    app.run.seek(1 << 62)
    assert app.run.goal is None
    assert app.run.now_us == 3_700_000


def test_byzantine_count_warning_covers_later_committees() -> None:
    app = five_member_app()
    press(app, "down", "b", "q", "up", "up", "f", "l")  # v1, and joiner of the second committee
    assert "2 are Byzantine, the protocol tolerates 1; a control run now" in screen(app, 120, 40)
    result = finish(app.run)
    assert unwatched(app.run.scenario).digest == result.digest


def test_byzantine_behaviour_is_refused_for_a_former_observer() -> None:
    app = five_member_app()
    press(app, "up", "b", "q")
    assert "joiner can't be made Byzantine" in screen(app, 120, 40)
    assert not app.run.live_faults
