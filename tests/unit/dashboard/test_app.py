"""The dashboard's key handling, panel cache, breakpoints and view model."""

import re
from pathlib import Path
from unittest.mock import patch

import pytest

from chainsim.dashboard.actions.live_faults import LIVE_BEHAVIOURS, LIVE_FAULTS
from chainsim.dashboard.app import KEYS, App
from chainsim.dashboard.model.facts import column_time
from chainsim.dashboard.panels.footer import LEGEND
from chainsim.dashboard.playback.breakpoints import EVENTS, BadBreakpoint, parse
from chainsim.dashboard.sentences.view_causes import view_change_cause
from chainsim.dashboard.sentences.wording import bar
from chainsim.support.text.moments import Clock
from chainsim.trace.records import Executed, FaultChanged, Reached
from scenarios.loader import load, load_text
from tests.unit.dashboard.support import TEXT, arrive, live, screen, small, until

NODES = ("v0", "v1", "v2", "v3")
SPLIT = (
    '[[faults]]\nkind = "partition"\ngroups = [["v0", "v1"], ["v2", "v3"]]\nat = "3s"\nfor = "1s"'
)


def app_at(at_us: int, *lines: str) -> App:
    app = App(live(small(*lines)), 1_000)
    until(app.run, at_us)
    return app


@pytest.mark.slow
def test_cached_panels_equal_freshly_drawn_panels() -> None:
    watched = App(live(small(SPLIT)), 1_000)
    for at_us in range(900_000, 4_800_000, 390_000):
        until(watched.run, at_us)
        fresh = App(watched.run, 1_000)
        assert screen(watched, 200, 60) == screen(fresh, 200, 60)
        assert watched.frame(200, 60) == watched.frame(200, 60)
    with patch.object(watched._panels, "_draw", wraps=watched._panels._draw) as draw:
        watched.frame(200, 60)
    assert {call.args[0] for call in draw.call_args_list} == {"history", "votes"}  # show the clock


@pytest.mark.slow
def test_rewinding_invalidates_the_panel_cache() -> None:
    app = app_at(3_500_000, SPLIT)
    later = screen(app, 200, 60)
    app.press("p")
    arrive(app.run)
    assert screen(app, 200, 60) != later
    assert screen(app, 200, 60) == screen(app_again(app), 200, 60)


def app_again(app: App) -> App:
    again = App(app.run, 1_000)
    again.player.playing = False
    return again


@pytest.mark.slow
def test_keys_pressed_during_a_seek_are_handled_after_it() -> None:
    app = app_at(2_500_000)
    app.press("space")
    for key in (*"bg", ">", ".", "k", *"height 12", "enter"):
        app.press(key)
    # Making v0 Byzantine re-executes the run; the other keys are queued.
    assert app.run.goal is not None
    height = app.run.model.height
    for _ in range(10_000):
        app.tick(1 << 62)
        if app.run.goal is None:
            break
    assert app.run.model.height >= max(height, 12)
    assert "stops at: height 12" in screen(app, 200, 60)
    assert [type(f).__name__ for f in app.run.live_faults] == ["ByzantineFault"]


@pytest.mark.slow
def test_prompt_keeps_the_end_of_long_input_visible() -> None:
    app = app_at(1_000_000)
    for key in ("k", *"new-view-entered at v3 view 12345"):
        app.press(key)
    last = screen(app, 60, 16).splitlines()[-1]
    assert last.endswith("entered at v3 view 12345")
    assert len(last) < 60


@pytest.mark.slow
def test_escape_cancels_a_forward_seek() -> None:
    app = app_at(1_000_000)
    app.press("n")
    assert app.run.goal is not None
    app.press("escape")
    assert app.run.goal is None
    assert not app.player.playing


@pytest.mark.slow
def test_every_key_can_be_pressed_at_any_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)  # where w writes to
    app = app_at(0)
    for at_us in (0, 1_500_000, 20_000_000):
        until(app.run, at_us)
        for key in KEYS:
            app.press(key)
            app.press("escape")
            arrive(app.run)
            assert "╭ quorum " in screen(app, 80, 24), key
    assert len(list(tmp_path.iterdir())) == 3


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "entries"),
    [
        ("?", [entry.help for entry in KEYS.values()] + [*LEGEND]),
        ("b", [choice.label for choice in LIVE_BEHAVIOURS]),
        ("f", [choice.label for choice in LIVE_FAULTS]),
    ],
)
@pytest.mark.parametrize("size", [(80, 24), (200, 60), (40, 10)])
def test_paging_shows_every_help_and_menu_entry(
    key: str, entries: list[str], size: tuple[int, int]
) -> None:
    app = app_at(900_000)
    app.press(key)
    shown: list[str] = []
    while True:
        lines = screen(app, *size).partition("\n─ ")[2].splitlines()[1:-1]  # below the title
        last = re.fullmatch(r"  page (\d+) of (\d+): ↑↓ for more", lines[-1])
        shown += lines[:-1] if last else lines
        if last is None or last[1] == last[2]:
            break
        app.press("down")
    words = " ".join(" ".join(shown).split())
    assert [entry for entry in entries if " ".join(entry.split()) not in words] == []
    app.press("down")  # after the last page comes the first
    assert screen(app, *size).partition("\n─ ")[2].splitlines()[1] == shown[0]
    app.press("escape")
    assert app.scene().selected == 0


@pytest.mark.parametrize(
    ("text", "record", "holds"),
    [
        ("prepared", Reached(1, "v1", "prepared", 0, 3, b""), True),
        ("prepared at v1", Reached(1, "v1", "prepared", 0, 3, b""), True),
        ("prepared at v2", Reached(1, "v1", "prepared", 0, 3, b""), False),
        ("prepared view 1", Reached(1, "v1", "prepared", 0, 3, b""), False),
        ("prepared sequence 3", Reached(1, "v1", "prepared", 0, 3, b""), True),
        ("prepared sequence 2", Reached(1, "v1", "prepared", 0, 3, b""), False),
        ("height 2", Executed(1, "v1", 3, b"", b"", b"", b"", 1, False), True),
        ("height 4", Executed(1, "v1", 3, b"", b"", b"", b"", 1, False), False),
        ("executed", Executed(1, "v1", 3, b"", b"", b"", b"", 1, True), False),
        ("view-change", Reached(1, "v1", "view-change-started", 1, 3, b""), True),
        ("fault", FaultChanged(1, "", 0, "crash", True), True),
        ("fault", Reached(1, "v1", "prepared", 0, 3, b""), False),
    ],
)
def test_breakpoint_matches_only_the_specified_records(
    text: str, record: Reached, holds: bool
) -> None:
    assert parse(text, NODES)(record) is holds


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("prepaired", 'unknown event "prepaired"; did you mean "prepared"?'),
        ("prepared at v", "one of v0, v1, v2, v3"),
        ("prepared at", "expected EVENT [at NODE] [view N] [sequence N]"),
        ("prepared view x", 'can\'t read "view x"'),
        ("", f"one of {', '.join(EVENTS)}"),
    ],
)
def test_invalid_breakpoint_is_rejected_with_a_hint(text: str, message: str) -> None:
    with pytest.raises(BadBreakpoint) as error:
        parse(text, NODES)
    assert message in str(error.value)


def test_view_change_records_its_first_requester_and_the_primarys_fault() -> None:
    run = live(load_text(TEXT, overrides=["faults=['byzantine node=v0 behaviour=silent at=1s']"]))
    seen = run.model
    for record in (
        FaultChanged(5, "", 0, "byzantine", True, ("v0",)),
        Reached(9, "v2", "view-change-started", 1, 0, b"", "v3.desk waits"),
        Reached(9, "v3", "view-change-started", 1, 0, b"", "2 others changed view"),
    ):
        run.simulation.recorder.record(record)
    (change,) = seen.view_changes
    assert (change.node, change.callers) == ("v2", {"v2", "v3"})
    assert view_change_cause(App(run, 1_000).scene(), change) == "as v0 was Byzantine"
    assert seen.notable == [5, 9]


def test_times_and_bars_are_formatted_compactly() -> None:
    assert [column_time(Clock(), 1_234_567, digits) for digits in (3, 6)] == ["1.234", "1.234567"]
    assert [bar(part, 4, 4) for part in (0, 1, 4, 9)] == ["□□□□", "■□□□", "■■■■", "■■■■"]


@pytest.mark.slow
def test_dashboard_help_uses_qbft_terms_for_a_qbft_run() -> None:
    app = App(live(load("quick", ["consensus.protocol=qbft"])), 1_000)
    until(app.run, 1_500_000)
    assert " in round 0, " in screen(app, 160, 48)
    app.press("?")
    text = screen(app, 120, 60)
    assert "★ proposer" in text
    assert "A block needs a quorum of PREPAREs and of COMMITs." in text


@pytest.mark.slow
def test_last_entered_view_is_shown_while_all_nodes_change_view() -> None:
    crash = '{kind="crash", node="v0", at="1s", for="3s"}'
    split = '{kind="partition", groups=[["v0", "v1"], ["v2", "v3"]], at="7s"}'
    run = live(load("partition-heal", [f"faults=[{crash}, {split}]"]))
    until(run, 11_000_000)
    scene = App(run, None).scene()
    assert (len(scene.callers), scene.view, scene.primary) == (4, 1, "v1")
