"""The dashboard's figures and verdict, which must be those of the summary."""

import re
from pathlib import Path

import pytest

from chainsim.dashboard.app import App
from chainsim.dashboard.model import readings
from chainsim.dashboard.model.scene import Statement
from chainsim.report.wording.summary.figure_texts import GAP, figure_rows
from chainsim.results.figures.formulas import FORMULAS
from chainsim.runs.folder_writing.recorded import run_recorded
from scenarios.loader import load, load_text
from scenarios.schema import Scenario
from scenarios.tables.metrics import METRICS, Metric
from tests.unit.dashboard.support import (
    TEXT,
    arrive,
    baseline,
    finish,
    in_view,
    label,
    live,
    note,
    screen,
    small,
    until,
)

pytestmark = pytest.mark.slow

ENDS_WITH_WORK = ["consensus.signatures=fast", "ends_with_work=true"]
EVEN = "workload[1].arrivals=even"


def outage(length: str = 'for = "12s"', expect: str = "") -> Scenario:
    """The small scenario without a quorum from 1 s on."""
    text = TEXT.replace('node = "v0"', 'nodes = ["v0", "v1"]').replace('for = "1s"', length)
    return load_text(text + expect)


def result_style(app: App) -> str:
    """The style of the result, which ends the row of keys."""
    *_, (_, _, _, keys) = app.frame(120, 40)
    return keys[-2][1]


@pytest.mark.parametrize(
    "scenario",
    [small(), outage(), outage(""), load("coupon-day-partition", [*ENDS_WITH_WORK, EVEN])],
    ids=["crash", "outage", "endless-outage", "coupons"],
)
@pytest.mark.usefixtures("shared_runs", "without_trials")
def test_final_frame_shows_the_figures_of_the_summary(scenario: Scenario, tmp_path: Path) -> None:
    app = in_view(App(live(scenario), 1_000), "consensus")
    for at_us in range(0, scenario.duration, scenario.duration // 7):
        until(app.run, at_us)
        screen(app, 200, 60)  # reading the tables early must not change them
    finish(app.run)
    text = screen(app, 200, 60)
    rows = figure_rows(run_recorded(scenario, tmp_path, "off"))
    assert {"finality", "service", "load", "users"} <= set(rows)
    for name, words in rows.items():
        assert (
            f" {words.replace(GAP, ', ')}"
            in text.partition(f" {name.upper():<8}")[2].partition("\n")[0]
        )


def test_open_requests_count_with_their_wait_so_far_during_an_outage() -> None:
    app = in_view(App(live(outage()), 1_000), "consensus")
    until(app.run, 11_000_000)
    text = screen(app, 80, 24)
    assert "p99 at least 10 s" in label(text, "FINALITY")
    assert "no quorum; uptime " in label(text, "SERVICE")
    assert ", time down at least 10" in label(text, "SERVICE")
    assert re.search(
        r" wait for finality +peak 10 s +.*█ │\n", screen(in_view(app, "overview"), 80, 30)
    )


def test_newly_declared_figure_is_shown(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(METRICS, "answer", Metric("count", "", row="novel", label="answer"))
    monkeypatch.setitem(FORMULAS, "answer", lambda _: 42)
    assert "NOVEL    answer 42" in screen(in_view(App(live(), 1_000), "consensus"), 200, 60)


def test_figures_of_a_large_run_refresh_rarely_but_are_exact_when_paused(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(readings, "ROWS_PER_FRAME", baseline().transactions.offered // 4)
    app = in_view(App(live(), 1_000), "consensus")
    read_us = []
    for at_us in range(500_000, 1_300_000, 100_000):
        until(app.run, at_us)
        read_us.append(app.scene().reading.requests.end_us)
    assert read_us == [500_000] * 5 + [1_000_000] * 3
    assert note(app, "FINALITY").startswith("at 1 s: finality p50 ")
    app.press("space")
    assert app.scene().reading.requests.end_us == 1_200_000
    assert app.scene().reading is app.scene().reading
    app.run.go_to(300_000)
    assert app.scene().reading.requests.end_us < 300_000
    arrive(app.run)


@pytest.mark.parametrize(
    ("scenario", "style", "start"),
    [
        (small(), "calm", "✓ everything holds, exit code 0; digest "),
        (outage(), "warn", "! no service for 13.65 s"),
        (outage(expect='finality_p99 = "2s"'), "bad", "✗ an expectation fails, exit code 1"),
    ],
    ids=["good", "warning", "bad"],
)
def test_result_line_shows_the_text_and_colour_of_the_run_outcome(
    scenario: Scenario, style: str, start: str
) -> None:
    app = App(live(scenario), 1_000)
    digest = finish(app.run).digest[:8]
    assert result_style(app) == style
    assert f"exit {int(style == 'bad')} ╯" in screen(app, 80, 24)
    text = screen(in_view(app, "consensus"), 80, 30)
    assert label(text, "RESULT").startswith(start)
    assert digest in text
    assert ("everything holds" in text) == (style == "calm")
    assert ("no service for 13.65 s" in text) == (style != "calm")


def test_replay_line_takes_its_colour_from_the_tone_and_not_from_the_text() -> None:
    app = App(live(), 1_000, replay=lambda _: Statement("REPLAY", "bad", "equal"))
    assert result_style(app) == "bad"
