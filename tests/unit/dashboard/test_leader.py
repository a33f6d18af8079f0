"""The view and the primary that the dashboard shows are those of the quorum."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from chainsim.cli.common import dashboard
from chainsim.dashboard.app import App
from chainsim.dashboard.sentences.situation import leader
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.trace.records import Reached
from scenarios.loader import load_text
from tests.unit.dashboard.support import TEXT, finish, in_view, label, live, screen, small, until


@pytest.mark.parametrize(
    ("views", "changing", "shown"),
    [
        ((1, 1, 200, 1), (), "v1 leads view 1."),
        ((0, 1, 1, 1), (), "v1 leads view 1."),
        ((0, 0, 0, 9), (3,), "v0 leads view 0."),
        ((2, 2, 200, 2), (0, 1, 3), "3 validators want view 2, "),
        ((2, 2, 200, 2), (0, 1, 2, 3), "3 validators want view 2, "),
    ],
)
def test_displayed_view_does_not_follow_a_single_validator_that_is_ahead(
    views: tuple[int, ...], changing: tuple[int, ...], shown: str
) -> None:
    app = App(live(small()), 1_000)
    until(app.run, 300_000)
    scene = app.scene()
    nodes = tuple(
        replace(node, view=views[number], active=number not in changing)
        for number, node in enumerate(scene.probe.nodes)
    )
    for node in nodes:
        scene.model.history.views[node.id] = [(0, node.view, node.active)]
    assert shown in leader(replace(scene, probe=replace(scene.probe, nodes=nodes)))


def test_view_that_one_validator_entered_without_a_cause_changes_no_leader() -> None:
    app = App(live(small()), 1_000)
    until(app.run, 300_000)
    app.run.simulation.recorder.record(Reached(300_000, "v2", "new-view-entered", 200, 0, b""))
    text = screen(in_view(app, "consensus"), 120, 40)
    assert label(text, "NOW").startswith("v0 leads view 0. ")
    assert "entered view 200" in text
    assert not [line for line in text.splitlines() if line.endswith(":")]


@pytest.mark.slow
@pytest.mark.parametrize("to_the_end", [False, True])
def test_a_live_replay_exits_with_the_code_of_the_run(
    to_the_end: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    scenario = load_text(TEXT.replace('"holds"', '"violated"').replace('"4s"', '"1s"'))
    summary = run_recorded(scenario, tmp_path, "milestones")
    monkeypatch.setattr(dashboard, "_watch", lambda app: to_the_end and finish(app.run))
    exit_code, _ = dashboard.replay_live(scenario, Path(summary.run_dir), None, None)
    assert exit_code == summary.exit_code == 1
