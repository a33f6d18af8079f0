"""The preview shown while rewinding, and the header of a saved scenario."""

from pathlib import Path

import pytest

from chainsim.dashboard.actions import scenario_file
from chainsim.dashboard.app import App
from chainsim.dashboard.drawing.screen import MAX_FRAMES, FrameHistory
from scenarios.loader import load_text
from tests.unit.dashboard.support import arrive, live, screen, until

pytestmark = pytest.mark.slow


def watched(*times_us: int) -> tuple[App, dict[int, list[str]]]:
    """Runs an app through the given times; returns it and each frame without its header."""
    app = App(live(), 1_000)
    app.player.playing = False
    shown = {}
    for at_us in times_us:
        until(app.run, at_us)
        shown[at_us] = screen(app, 100, 30).splitlines()[1:]
    return app, shown


def go(app: App, text: str) -> list[str]:
    """Starts a seek to the typed time and returns the screen before anything is executed."""
    for key in ("g", *text, "enter"):
        app.press(key)
    return screen(app, 100, 30).splitlines()


def test_rewinding_immediately_shows_the_nearest_cached_frame() -> None:
    app, shown = watched(500_000, 1_500_000, 3_000_000)
    first, *rest = go(app, "1.4")
    assert "as it was at 1.5 s  executing again: 0 s" in first
    assert rest[:-1] == shown[1_500_000][:-1]  # the row of keys is that of the seek
    arrive(app.run)
    assert "1.400" in screen(app, 100, 30).splitlines()[0]
    assert "as it was" not in screen(app, 100, 30)


def test_rewinding_ignores_cached_frames_of_another_size() -> None:
    app, _ = watched(500_000, 3_000_000)
    go(app, "0.5")
    assert "as it was" not in screen(app, 120, 30)


def test_injecting_or_undoing_a_fault_drops_outdated_frames() -> None:
    app, shown = watched(500_000, 1_500_000, 3_000_000)
    go(app, "0.5")
    arrive(app.run)
    app.press("c")
    until(app.run, 2_000_000)
    first, *_ = go(app, "1.5")
    assert "as it was at 500 ms" in first
    arrive(app.run)
    assert screen(app, 100, 30).splitlines()[1:] != shown[1_500_000]
    app.press("u")
    assert "as it was" not in screen(app, 100, 30)


def test_frame_history_is_bounded_and_keeps_the_first_frame() -> None:
    kept = FrameHistory()
    for at_us in range(3 * MAX_FRAMES):
        kept.keep(at_us, (80, 24), [(0, 0, 1, ())])
    assert len(kept._frames) <= MAX_FRAMES
    found = kept.nearest(0, (80, 24))
    assert found is not None
    assert found[0] == 0


def test_saved_scenario_lists_live_faults_in_its_header(tmp_path: Path) -> None:
    app, _ = watched(500_000)
    assert "# No faults were injected live." in scenario_file.save(app.run, tmp_path).read_text(
        "utf-8"
    )
    app.press("c")
    until(app.run, 1_200_000)
    app.press("c")
    app.press("down")
    app.press("i")
    text = scenario_file.save(app.run, tmp_path).read_text("utf-8")
    assert text.splitlines()[1:4] == [
        "# Injected live (the last faults listed below):",
        "#   0.500001 s: crash v0, until 1.200001 s",
        "#   1.200001 s: isolate v1, to the end",
    ]
    assert load_text(text) == app.run.scenario
