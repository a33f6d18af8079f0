"""Golden frames of the dashboard in typical states and several sizes."""

import re
from collections.abc import Callable

import pytest

from chainsim.dashboard.app import App
from scenarios.loader import load, load_text, resolved_toml
from tests.unit.dashboard.support import (
    HOUR_US,
    finish,
    first_line,
    in_view,
    karachi_down,
    live,
    press,
    screen,
    small,
    table_row,
    tile,
    until,
)

pytestmark = pytest.mark.slow

Golden = Callable[[str, str], None]
HASHES = re.compile(r"\b[0-9a-f]{8}\b(?!\.\d)")
"""Block hashes, which are masked because the frames test layout and not block contents."""


def frame(app: App, width: int, height: int) -> str:
    return HASHES.sub("########", screen(app, width, height))


SPLIT = """
[[faults]]
kind = "partition"
groups = [["v0", "v1"], ["v2", "v3"]]
at = "3s"
for = "1s"
"""


@pytest.mark.parametrize(
    ("name", "at_us", "size"),
    [
        ("down", 1_500_000, (80, 24)),
        ("changing", 2_040_000, (80, 24)),
        ("recovered", 2_600_000, (80, 24)),
        ("recovered", 2_600_000, (120, 40)),
        ("halted", 3_500_000, (100, 30)),
    ],
)
def test_frames_during_crash_and_partition_match_golden_files(
    golden: Golden, name: str, at_us: int, size: tuple[int, int]
) -> None:
    app = App(live(small(SPLIT)), 1_000)
    until(app.run, at_us)
    golden(f"dashboard-{name}-{size[0]}.txt", frame(app, *size))


def test_frame_of_a_finished_run_matches_golden_file(golden: Golden) -> None:
    app = App(live(), 1_000)
    finish(app.run)
    golden("dashboard-over-120.txt", frame(app, 120, 40))


def test_three_column_frame_matches_golden_file(golden: Golden) -> None:
    app = in_view(App(live(load("sovereign-day")), 1_000), "consensus")
    until(app.run, 52_000_000)
    golden("dashboard-wide-200.txt", frame(app, 200, 60))


def test_market_frames_during_and_after_an_outage_match_golden_files(golden: Golden) -> None:
    app = karachi_down()
    golden("dashboard-market-held-80.txt", frame(app, 80, 24))
    golden("dashboard-market-held-200.txt", frame(app, 200, 60))
    for key in ("f", "2", "escape"):
        app.press(key)
    until(app.run, app.run.now_us + HOUR_US // 60)
    golden("dashboard-market-settled-80.txt", frame(app, 80, 24))


def test_programme_frames_in_calm_and_in_a_partition_match_golden_files(golden: Golden) -> None:
    app = App(live(load("programme")), 1_000)
    until(app.run, 12_500_000)
    golden("dashboard-programme-80.txt", frame(app, 80, 24))
    golden("dashboard-programme-160.txt", frame(app, 160, 48))
    golden("dashboard-market-160.txt", frame(in_view(app, "market"), 160, 48))
    in_view(app, "programme")
    press(app, *":partition ministry,central-bank", "enter", "escape")
    until(app.run, 25_000_000)
    golden("dashboard-programme-halted-80.txt", frame(app, 80, 24))


@pytest.mark.parametrize("key", ["?", "b", "f", "enter"])
def test_overlays_match_golden_files(golden: Golden, key: str) -> None:
    app = App(live(), 1_000)
    until(app.run, 2_600_000)
    app.press("down")
    app.press(key)
    names = {"?": "help", "b": "byzantine", "f": "faults", "enter": "detail"}
    golden(f"dashboard-{names[key]}-100.txt", frame(app, 100, 36))


@pytest.mark.parametrize(("key", "name"), [("?", "help"), ("b", "byzantine")])
def test_last_overlay_page_matches_golden_file(golden: Golden, key: str, name: str) -> None:
    app = App(live(), 1_000)
    until(app.run, 2_600_000)
    app.press(key)
    app.press("up")
    golden(f"dashboard-{name}-80.txt", frame(app, 80, 24))


@pytest.mark.parametrize("size", [(40, 10), (60, 16), (79, 23), (109, 33), (170, 45), (300, 90)])
def test_tiles_are_shown_at_every_supported_size(size: tuple[int, int]) -> None:
    app = App(live(small(SPLIT)), 1_000)
    for at_us in (0, 1_500_000, 3_500_000):
        until(app.run, at_us)
        text = screen(app, *size)
        assert first_line(text).startswith(("STARTING", "HEALTHY", "STOPPED"))
        assert tile(text, "money").startswith("SAFE; ")
        assert " need 3" in tile(text, "quorum")
        for key in ("?", "enter", "b"):
            app.press(key)
            screen(app, *size)
            app.press("escape")


def test_too_small_terminal_shows_a_size_notice() -> None:
    assert "too small: 39x9" in screen(App(live(), 1_000), 39, 9)


def test_selected_validator_leaves_its_joined_row() -> None:
    text = resolved_toml(small()).partition("[[validators]]")[0]
    scenario = load_text(f"validators = 40\n{text}")
    app = in_view(App(live(scenario), 1_000), "consensus")
    until(app.run, 400_000)
    app.press("v")
    assert not table_row(screen(app, 80, 24), "v39")
    app.press("up")  # from the first to the last
    assert "\n▸  v39  " in screen(app, 80, 24)
    screen(app, 200, 60)
