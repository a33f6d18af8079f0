"""The market view: its amounts, its keys and the cost of reading it."""

from pathlib import Path

import pytest

from chainsim.dashboard.actions import scenario_file
from chainsim.dashboard.app import App
from chainsim.dashboard.model import readings
from chainsim.results.figures.money.running import LOOK_AHEAD
from chainsim.results.figures.money.totals import summarise_settlements
from chainsim.runs.build import build
from scenarios.loader import load, load_text
from tests.cases import sized
from tests.simulation.studies.screened_day import DAY
from tests.unit.dashboard.support import (
    EVER_NS,
    HOUR_US,
    arrive,
    finish,
    in_view,
    karachi_down,
    live,
    market_text,
    screen,
    until,
)

pytestmark = pytest.mark.slow


def press(app: App, *keys: str) -> None:
    for key in keys:
        app.press(key)


def assert_totals_match_the_whole_table(app: App) -> None:
    table = app.run.simulation.measurement.tables(app.run.now_us).settlements
    assert set(app.scene().market.money.totals) == set(summarise_settlements(table).totals)


def test_running_totals_equal_the_whole_table_also_after_a_rewind() -> None:
    app = App(live(), 1_000)
    for at_us in (500_000, 1_200_000, 1_900_000, 3_000_000, 1_400_000):
        app.run.go_to(at_us)
        arrive(app.run)
        assert_totals_match_the_whole_table(app)


def test_an_unfunded_last_payment_is_overdue_when_the_run_ends_before_the_close() -> None:
    app = App(live(load_text(DAY.replace('"1.00 EUR"', '"5000.00 EUR"'))), 1_000)
    finish(app.run)
    market = app.scene().market
    assert [(item.value.value, item.is_overdue) for item in market.held] == [(5000_00, True)]
    assert not market.upcoming


def test_finished_and_distant_payments_are_not_read() -> None:
    app = App(live(), 1_000)
    assert len(app.scene().market.steps) == LOOK_AHEAD
    until(app.run, 3_800_000)
    assert app.scene().market.money.count("on_time") > 30
    app.run.step()
    assert len(app.scene().market.steps) < 5


def test_every_frame_reads_the_market_at_its_own_moment() -> None:
    app = App(live(load("programme", ['workload[0].rate="50/s"'])), 1_000)
    for at_us in range(1_000_000, sized(1_750_000, 3_000_000), 250_000):
        until(app.run, at_us)
        scene = app.scene()
        assert scene.market.table.until_us == scene.now_us
        assert scene.register.programme.height == app.run.ledger().height


def test_large_run_is_measured_over_several_frames(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(readings, "LARGE", 1)
    monkeypatch.setattr(readings, "STAGE_NS", -1)
    app = in_view(App(live(), 1_000), "consensus")
    app.scene()
    until(app.run, 1_500_000)
    scenes = [app.scene() for _ in range(40)]
    assert scenes[5].has_old_figures
    assert scenes[5].reading.requests.end_us == 0
    at_once = App(app.run, 1_000).scene()
    assert scenes[-1].figures == at_once.figures
    assert scenes[-1].reading.money.totals == at_once.reading.money.totals


@pytest.mark.parametrize(("key", "state"), [("c", "down"), ("i", "cut off")])
def test_fault_keys_act_on_the_selected_party(key: str, state: str) -> None:
    app = App(live(), 1_000)
    until(app.run, 50_000)
    press(app, "tab", "down", key)
    until(app.run, 100_000)
    party = app.scene().holders[0]
    assert (party.client, party.absence) == (app.scene().party, state)
    press(app, key)
    until(app.run, 200_000)
    assert not any(party.absence for party in app.scene().market.parties.values())


@pytest.mark.usefixtures("without_summary_runs")
def test_crash_of_a_city_is_saved_with_the_same_digest_and_amounts(tmp_path: Path) -> None:
    app = karachi_down()
    assert " 90.66 million PKR overdue; 13.63 billion PKR waiting " in market_text(app)
    assert_totals_match_the_whole_table(app)
    press(app, "f", "2")
    until(app.run, 89 * HOUR_US)
    assert_totals_match_the_whole_table(app)
    (shown,) = app.scene().market.money.totals
    saved = build(load(str(scenario_file.save(app.run, tmp_path)))).run()
    assert saved.digest == finish(app.run).digest
    (reported,) = saved.money.totals
    assert (shown.failed, shown.delayed) == (reported.failed, reported.delayed)


def test_next_event_stops_at_the_opening_of_an_auction() -> None:
    app = in_view(App(live(load("sovereign-week")), 1_000), "market")
    press(app, "n")
    app.tick(EVER_NS)
    assert "auction pib-51 is open" in screen(app, 80, 24)
    assert app.scene().footer.endswith("an auction opens")
