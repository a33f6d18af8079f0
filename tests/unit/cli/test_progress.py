"""Progress goes to standard error: one line that redraws itself, or plain lines."""

import os
import signal

import pytest

from chainsim.cli.common import output
from chainsim.cli.common.progress import (
    LINE_NS,
    _bar_position_us,
    estimating,
    run_progress_callback,
)
from chainsim.cli.common.sweep_progress import watching_sweep
from chainsim.explore.sweep.runner import Sweep
from chainsim.runs.build import build
from chainsim.simulation.status import BaselineProgress, Progress
from chainsim.support import wall_clock
from chainsim.support.exit_codes import Interrupted
from scenarios import loader

HERE = Progress(12_345_678, 45, 1, 38_120)


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    now = [1_000]
    monkeypatch.setattr(wall_clock, "now_ns", lambda: now[0])
    return now


def test_progress_without_a_terminal_prints_one_line_per_interval(
    clock: list[int], capsys: pytest.CaptureFixture[str]
) -> None:
    with run_progress_callback(loader.load("quick")) as show:
        clock[0] += 29 * 10**9
        show(HERE)
        assert capsys.readouterr() == ("", "")
        clock[0] += 10**9
        show(HERE)
        show(HERE)
    assert capsys.readouterr() == (
        "",
        "12.3 s simulated, height 45, view 1, 38,120 messages, 1,270/s\n",
    )


def test_progress_names_the_run_without_faults_and_counts_its_messages_anew(
    clock: list[int], capsys: pytest.CaptureFixture[str]
) -> None:
    reports = [
        Progress(
            9_000_000, 45, 1, 38_120, baseline=BaselineProgress(4_000_000, 5_000_000, "parallel")
        ),
        Progress(6_000_000, 8, 0, 900, baseline=BaselineProgress(4_000_000, 6_000_000, "last")),
        Progress(7_000_000, 9, 0, 1_500, baseline=BaselineProgress(4_000_000, 7_000_000, "last")),
    ]
    with run_progress_callback(loader.load("quick")) as show:
        for progress in reports:
            clock[0] += LINE_NS
            show(progress)
    assert capsys.readouterr().err.splitlines() == [
        "9.0 s simulated (5.0 s without faults), height 45, view 1, 38,120 messages, 1,270/s",
        "run without faults: 7.0 s simulated, height 9, view 0, 1,500 messages, 20/s",
    ]


@pytest.mark.parametrize(
    ("now_us", "baseline_us", "turn", "completed"),
    [(60, 60, "later", 42), (100, 60, "later", 71), (80, 80, "last", 85), (100, 100, "last", 100)],
)
def test_the_bar_covers_the_run_and_the_rest_of_its_baseline(now_us, baseline_us, turn, completed):
    progress = Progress(now_us, 0, 0, 0, baseline=BaselineProgress(60, baseline_us, turn))
    assert _bar_position_us(progress, 100) == completed


def test_progress_uses_qbft_terms_for_a_qbft_run(
    clock: list[int], capsys: pytest.CaptureFixture[str]
) -> None:
    with run_progress_callback(loader.load("quick", ["consensus.protocol=qbft"])) as show:
        clock[0] += LINE_NS
        show(HERE)
    assert ", round 1, " in capsys.readouterr().err


def test_progress_of_a_dated_run_shows_the_date(
    clock: list[int], capsys: pytest.CaptureFixture[str]
) -> None:
    with run_progress_callback(
        loader.load("quick", ["calendar.start=2027-03-30", "calendar.day=24h"])
    ) as show:
        clock[0] += LINE_NS
        show(HERE)
    assert capsys.readouterr().err.startswith("2027-03-30 00:00:12 simulated, height 45")


@pytest.mark.parametrize(("seconds", "speed"), [(15, "0.8/s"), (1, "12/s")])
def test_sweep_progress_shows_a_decimal_for_low_rates(
    clock: list[int], capsys: pytest.CaptureFixture[str], seconds: int, speed: str
) -> None:
    found = Sweep()
    found.runs, found.wall_ns = 12, seconds * 10**9
    with watching_sweep("quick", 12) as report:
        clock[0] += LINE_NS
        report(found)
    assert capsys.readouterr().err == f"quick: 12 of 12 seeds, {speed}\n"


def test_ctrl_c_ends_the_run_between_two_events() -> None:
    # A shell without job control starts background processes with SIGINT ignored.
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        _interrupt_twice()
    finally:
        signal.signal(signal.SIGINT, before)


def _interrupt_twice() -> None:
    with run_progress_callback(loader.load("quick")) as show:
        show(HERE)
        os.kill(os.getpid(), signal.SIGINT)
        with pytest.raises(Interrupted):
            show(HERE)
        with pytest.raises(KeyboardInterrupt):  # the second one doesn't wait
            os.kill(os.getpid(), signal.SIGINT)
    with pytest.raises(KeyboardInterrupt):  # the default handler is restored
        os.kill(os.getpid(), signal.SIGINT)


def test_ctrl_c_after_the_last_report_of_progress_still_ends_the_command() -> None:
    def interrupt_late() -> None:
        with run_progress_callback(loader.load("quick")) as show:
            show(HERE)
            signal.raise_signal(signal.SIGINT)
            saved.append("folder")

    saved: list[str] = []
    with pytest.raises(KeyboardInterrupt):
        interrupt_late()
    assert saved == ["folder"]


def test_ctrl_c_before_the_first_event_interrupts_immediately() -> None:
    """Planning the workload may take minutes."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with run_progress_callback(loader.load("quick")), pytest.raises(KeyboardInterrupt):
            os.kill(os.getpid(), signal.SIGINT)
    finally:
        signal.signal(signal.SIGINT, before)


def test_a_dumb_terminal_is_not_animated(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.stderr.isatty", lambda: True, raising=False)
    monkeypatch.setenv("TERM", "xterm")
    assert output.can_redraw_progress()
    monkeypatch.setenv("TERM", "dumb")
    assert not output.can_redraw_progress()


def test_progress_names_a_violation_at_once_and_in_every_later_line(
    clock: list[int], capsys: pytest.CaptureFixture[str]
) -> None:
    coalition = '{ kind = "byzantine", nodes = ["v0", "v1"], behaviour = "collude" }'
    scenario = loader.load_text(f"""
        schema = 6
        name = "fork"
        duration = "5s"
        calendar.day = "20s"  # With short days, times are given in seconds.
        validators = 4
        workload = [{{ kind = "transfers", rate = "2/s", start = "1s", stop = "2s" }}]
        faults = [{coalition}]
        expect = {{ safety = "violated", liveness = "ignore" }}
    """)
    simulation = build(scenario)
    with run_progress_callback(scenario) as watch:
        show = estimating(watch, simulation)
        show(simulation.world.progress())
        assert capsys.readouterr().err == ""
        simulation.world.run(2_000_000)
        show(simulation.world.progress())
        show(simulation.world.progress())
        (alarm,) = capsys.readouterr().err.splitlines()
        assert alarm.startswith("agreement violated at 1.")
        clock[0] += LINE_NS
        show(simulation.world.progress())
    assert capsys.readouterr().err.startswith("agreement violated; 2.0 s simulated, ")
