"""The markets that ``--live`` lengthens: typing into them, and saving, replaying and rewinding."""

import gc
import re
import weakref
from pathlib import Path

import pytest

from chainsim.cli.common import dashboard
from chainsim.dashboard.actions import scenario_file
from chainsim.dashboard.actions.commands import execute
from chainsim.dashboard.app import App
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.playback.replay_check import ReplayCheck
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import Played, run_recorded
from chainsim.runs.replay import replay
from chainsim.simulation.scheduler import gc_disabled
from chainsim.support.exit_codes import ExitCode
from chainsim.trace.recorder import Recorder
from scenarios.schema import Scenario
from scenarios.syntax.changes import Purpose
from tests.cases import sized
from tests.options import load
from tests.unit.dashboard.support import (
    finish,
    in_view,
    live,
    press,
    screen,
    small,
    until,
    unwatched,
)

pytestmark = pytest.mark.slow

SECOND_US = 1_000_000
VERBS = (
    "pay 10 USD from bank-a to mallory",
    "issue 1m USD SUKUK to asia-fund",
    "sell 10 oz GOLD from ministry to bank-b",
    "redeem 5 tonnes WHEAT from asia-fund",
    "freeze mallory",
    "unfreeze mallory",
    "restrict BOND max_abroad 20% hold_days 7 max_share none",
    "attest 500,000 tonnes WHEAT",
    "halt WHEAT",
    "resume WHEAT",
    "license exchange-c",
    "onboard ann by exchange-c country AE",
    "admit exchange-c",
    "expel regulator",
    "suspend exchange-a",
    "revoke exchange-b",
)


def market(*settings: str, name: str = "programme") -> Scenario:
    return load(name, ["consensus.signatures=fast", *settings])


def saved(run: LiveRun, folder: Path) -> RunResult:
    return build(load(str(scenario_file.save(run, folder)))).run()


@pytest.mark.parametrize("protocol", sized(["pbft"], ["pbft", "qbft"]))
def test_all_verbs_succeed_in_the_programme_and_repeat(protocol: str) -> None:
    # The verbs fall between the trades, so that a halt or a suspension stops none.
    app = App(live(market(f"consensus.protocol={protocol}", "workload[0].arrivals=even")), 1_000)
    for number, line in enumerate(VERBS):
        until(app.run, (10 + 2 * number) * SECOND_US)
        press(app, ":", *line, "enter")
    watched, again = finish(app.run), unwatched(app.run.scenario)
    results = [row.got for row in again.expectations if row.subject == "verb"]
    assert results[7:] == ["OK"] * len(VERBS)
    assert (watched.digest, watched.exit_code, again.exit_code) == (again.digest, 0, 0)


@pytest.mark.parametrize("end_ms", sized([0, 1_300, 2_070, 5_400], range(0, 12_000, 230)))
def test_saved_run_ends_at_the_time_reached_and_judges_no_later_step(
    end_ms: int, tmp_path: Path
) -> None:
    run = LiveRun(market(), Recorder, is_lengthened=True)
    until(run, end_ms * 1_000)
    assert "digest" not in scenario_file.promise(run)
    result = saved(run, tmp_path)
    assert (result.virtual_time_us, result.exit_code) == (max(1, end_ms * 1_000), 0)
    assert list(result.chain) == list(run.leave().chain)
    assert (result.value_date.unsettled, result.value_date.refused) == (0, 0)
    assert [row.got for row in result.expectations if "no result" in row.got] == []


def test_typed_verb_that_spoils_a_balance_fails_there_and_in_the_saved_file(tmp_path: Path) -> None:
    balance = 'expect.balance=[{account="mallory", amount="0 USD BOND"}]'
    app = App(live(market(balance, "workload=[]")), 1_000)
    until(app.run, SECOND_US)
    press(app, ":", *"pay 1m USD BOND from bank-a to mallory", "enter")
    for result in (finish(app.run), saved(app.run, tmp_path)):
        assert result.exit_code == 1
        assert [row.subject for row in result.expectations if not row.ok] == ["balance"]


def test_typed_command_drops_only_the_shipped_expectations_until_it_is_undone() -> None:
    limit = "--limit=longest outage <= 1s"
    scenario, own = load("quick", [limit]), load("quick", [limit], purpose=Purpose.TYPED).expect
    run = LiveRun(scenario, Recorder, own_expect=own)
    assert "usual results are no longer required" in execute(run, "crash v1", None)
    assert (run.scenario.expect.min_height, len(run.scenario.expect.metric)) == (None, 1)
    run.undo()
    assert run.scenario.expect == scenario.expect


@pytest.mark.parametrize("name", ["sandbox", "programme"])
def test_run_saved_after_a_rewind_repeats_every_watched_block(name: str, tmp_path: Path) -> None:
    app = App(LiveRun(market(name=name), Recorder, is_lengthened=True), 1_000)
    until(app.run, 3 * SECOND_US)
    press(app, ":", *"crash leader for 1m; pay 1 USD from bank-a to bank-b", "enter")
    until(app.run, 12 * SECOND_US)
    press(app, *"g2", "enter")
    result = saved(app.run, tmp_path)
    until(app.run, 12 * SECOND_US)
    assert (list(result.chain), result.exit_code) == (list(app.run.leave().chain), 0)


@pytest.mark.parametrize("events", sized([3], range(0, 40, 3)))
def test_replay_of_an_interrupted_run_stops_where_it_did(events: int, tmp_path: Path) -> None:
    def play(scenario: Scenario, new_recorder) -> Played:
        run = LiveRun(scenario, new_recorder)
        until(run, 3 * SECOND_US)
        for _ in range(events):
            run.step()
        return Played(scenario, run.simulation, run.leave())

    scenario = market("--fault=crash exchange-b at=2s for=10s")
    recorded = run_recorded(scenario, tmp_path, "milestones", player=play)
    replayed = replay(scenario, Path(recorded.run_dir), compares_results=True)
    assert (replayed.equal, replayed.interrupted) == (True, False)
    assert replayed.summary.virtual_time_us == recorded.virtual_time_us

    check = ReplayCheck(Path(recorded.run_dir))
    run = LiveRun(scenario, check.recorder, cut_us=check.cut_us)
    assert finish(run).virtual_time_us == recorded.virtual_time_us
    assert check.status(run).startswith("equal as far as it was recorded")
    assert check.exit_code(run) == ExitCode.INTERRUPTED


@pytest.mark.usefixtures("collector", "without_summary_runs")
@pytest.mark.parametrize("is_replay", [False, True])
def test_rewinding_frees_earlier_executions_and_scans_nothing_older(
    is_replay: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def rewind_twice(app: App) -> None:
        with gc_disabled():  # as in ``watch``
            for _ in range(2):
                until(app.run, SECOND_US)
                earlier = weakref.ref(app.run.simulation)
                app.run.go_to(0)
                observed.append((earlier() is None, gc.get_freeze_count() > 0))

    observed, scenario = [], small()
    monkeypatch.setattr(dashboard, "_watch", rewind_twice)
    if is_replay:
        folder = Path(run_recorded(scenario, tmp_path, "milestones").run_dir)
        dashboard.replay_live(scenario, folder, None, None)
    else:
        dashboard.dashboard_player(None)(scenario, Recorder)
    assert observed == [(True, True), (True, True)]


def test_header_says_that_the_duration_was_extended() -> None:
    scenario = load("programme", ["consensus.signatures=fast"], purpose=Purpose.LIVE)
    app = App(LiveRun(scenario, Recorder, is_lengthened=True), 1_000)
    assert "until 2027-03-01 00:45:00 (extended by --live)" in screen(app, 200, 60)


def test_totals_of_the_whole_run_are_those_of_the_cash_and_not_of_a_commodity() -> None:
    app = in_view(App(live(market()), 1_000), "market")
    until(app.run, 6 * SECOND_US)
    shown = screen(app, 200, 60)
    [total] = re.findall(r"so far \d+ on time \((.*?)\)", shown)
    assert total.endswith("USD")
