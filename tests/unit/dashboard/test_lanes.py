"""The picture of the lanes: its labels, zoom, folds and groups. Its cells have a property test."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

import chainsim
from chainsim.dashboard.app import App
from chainsim.dashboard.panels.lanes import legend
from chainsim.dashboard.panels.rows import PLAIN
from chainsim.report.wording.names import Names
from chainsim.report.wording.network.faults import by_deed
from scenarios.loader import load, load_text
from tests.unit.dashboard.support import (
    EVENING,
    HOUR_US,
    PAYMENT,
    TEXT,
    live,
    press,
    screen,
    small,
    until,
)

DOWN = "╳"  # noqa: RUF001


def at(text: str, at_us: int) -> App:
    app = App(live(load_text(text)), 1_000)
    until(app.run, at_us)
    return app


def picture(app: App) -> str:
    return screen(app, 80, 24).partition("─ Service")[2].partition("\n─ ")[0]


def test_each_state_has_its_own_glyph_also_in_ascii() -> None:
    glyphs = [glyph.translate(PLAIN) for glyph, _, _ in legend()]
    assert len(set(glyphs)) == len(glyphs)
    assert "".join(glyphs).isascii()


def test_a_fault_is_planned_ahead_and_stays_in_sight_until_the_user_zooms_in() -> None:
    app = at(TEXT, 500_000)
    assert "┌planned: v0 down at 1 s" in picture(app)
    assert picture(app).startswith(" has not stopped")
    until(app.run, 3_500_000)
    whole = picture(app)
    assert whole.startswith(" stopped from 1")
    assert "┌v0 down, 1 s to 2 s" in whole
    assert re.findall(rf"(v\d) .*{DOWN}", whole) == ["v0"]
    press(app, *"zzzzz")
    assert " 1 ms per cell" in picture(app)
    assert DOWN not in picture(app)
    press(app, *"xxxxx")
    assert DOWN in picture(app)
    press(app, "escape")
    assert picture(app) == whole


def test_a_rewind_gives_the_picture_of_that_time() -> None:
    app = App(live(small()), 1_000)
    until(app.run, 1_500_000)
    before = picture(app)
    until(app.run, 2_500_000)
    press(app, "g", *"1.5", "enter", "escape")
    assert picture(app) == before


def test_idle_hours_fold_into_one_cell_but_a_waiting_request_does_not() -> None:
    text = EVENING.replace('for = "2h"', 'for = "7h"') + PAYMENT.format("16:30", 100)
    app = at(text, 22 * HOUR_US)
    (lane,) = re.findall(r" v1  +(\S+)$", picture(app), re.MULTILINE)
    assert lane.count("/") == 1
    assert all(until_us <= 16.5 * HOUR_US for _, until_us in app.run.lanes.idle(app.run.now_us))


@pytest.mark.slow
def test_many_validators_share_rows_with_the_troubled_ones_first() -> None:
    text = TEXT.replace("validators = 4", "validators = 31").replace('"10/s"', '"2/s"')
    app = at(text.replace('node = "v0"', 'nodes = ["v7", "v20"]'), 1_200_000)
    first, second, leader, rest = re.findall(r"^...v\d.*", picture(app), re.MULTILINE)
    assert re.match(rf"   v7 .*{DOWN}", first)
    assert re.match(rf"   v20 .*{DOWN}", second)
    assert leader.startswith("▸★ v0 ")
    assert DOWN not in leader + rest


@pytest.mark.slow
def test_unwell_validators_share_rows_by_state_if_they_do_not_fit() -> None:
    text = TEXT.replace("validators = 4", "validators = 31").replace('"10/s"', '"2/s"')
    faults = [f"crash node=v{number} at={100 * number}ms" for number in range(1, 7)]
    faults += [f"pause node=v{number} at={100 * number}ms" for number in range(7, 11)]
    app = App(live(load_text(text, overrides=[f"faults={faults}"])), 1_000)
    until(app.run, 1_200_000)
    rows = re.findall(r"^...(v\d.*?) +\S+(.)$", picture(app), re.MULTILINE)
    assert rows[:2] == [("v1..v6", DOWN), ("v7, v8, v9, v10", "‖")]


@pytest.mark.parametrize("size", [(80, 24), (200, 60)])
@pytest.mark.parametrize("now_us", [40_100_000, 44_000_000, 59_000_000])
def test_label_of_a_recent_fault_starts_in_the_column_of_its_time(
    size: tuple[int, int], now_us: int
) -> None:
    text = TEXT.replace('"20s"', '"60s"\nstop_early = false').replace('for = "1s"', "")
    lines = screen(at(text.replace('at = "1s"', 'at = "40s"'), now_us), *size).splitlines()
    (label,) = (line for line in lines if "┌v0 down since 40 s" in line)
    assert label.index("┌") == next(line for line in lines if DOWN in line).index(DOWN)


@pytest.mark.parametrize(
    "fault",
    [
        'kind = "byzantine"\nbehaviour = "silent"\nnode = "v2"',
        'kind = "link"\nnode = "v2"\nloss = "30%"',
        'kind = "diverge"\nnode = "v2"',
    ],
)
def test_label_of_a_fault_has_the_phrase_of_the_summary(fault: str, tmp_path: Path) -> None:
    path = tmp_path / "small.toml"
    path.write_text(f'{TEXT}\n[[faults]]\n{fault}\nat = "2.5s"\n')
    summary, scenario = chainsim.run(path).summary, load_text(path.read_text())
    _, (_, phrase) = by_deed(summary, Names(summary), scenario)
    text = screen(at(path.read_text(), 3_900_000), 200, 60)
    assert f"┌{phrase.replace(' was ', ' ')} " in text


def test_ordinary_waits_are_drawn_low() -> None:
    bars = re.search(r" max [\d.]+ m?s(.*)", picture(at(TEXT, 900_000)))
    assert bars is not None
    assert set(bars[1]) == {" ", "▁"}


def test_label_of_a_proposed_change_does_not_deny_its_effect_during_the_run() -> None:
    app = App(live(load("key-rotation")), 1_000)
    until(app.run, 2_100_000)
    assert "┌a new key for v0 was proposed at 2 s" in screen(app, 200, 60)
