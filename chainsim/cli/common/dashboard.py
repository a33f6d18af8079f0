"""Starts the terminal dashboard for ``run --live`` and ``replay --live``.

Without a terminal, the dashboard's events are printed as plain lines. Imports are inside the
functions, so that commands without ``--live`` start quickly.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from chainsim.cli.common import output
from chainsim.support.exit_codes import Refused
from scenarios.values.units import UnitError

if TYPE_CHECKING:
    from chainsim.dashboard.app import App
    from chainsim.dashboard.playback.real_run import RealNetwork
    from chainsim.runs.build import Simulation
    from chainsim.runs.folder_writing.recorded import Player
    from scenarios.schema import Scenario
    from scenarios.tables.expect_spec import Expect


def speed_of(text: str | None, *, live: bool) -> int | None:
    """Parses ``--speed`` into thousandths of real time; None is unlimited. Raises ``Refused``."""
    from chainsim.dashboard.playback.pacing import AUTOMATIC, BadSpeed, parse_speed

    if text is None:
        return AUTOMATIC
    if not live:
        raise Refused("--speed requires --live")
    try:
        return parse_speed(text)
    except BadSpeed as error:
        raise Refused(f"--speed: {error}") from None


def time_of(text: str | None, scenario: Scenario, *, live: bool) -> int | None:
    """Parses ``--at`` into microseconds; bare numbers are seconds. Raises ``Refused``."""
    from chainsim.support.text.moments import parse_time

    if text is None:
        return None
    if not live:
        raise Refused("--at requires --live")
    try:
        return parse_time(text, scenario)
    except UnitError as error:
        raise Refused(f"--at: {error}") from None


def has_terminal() -> bool:
    """Whether there is a terminal in which the dashboard can be drawn."""
    from chainsim.dashboard.drawing import terminal

    return terminal.usable()


def can_show_dashboard(*, as_json: bool) -> bool:
    """Whether the dashboard can be shown: there is a usable terminal and no ``--json``."""
    if as_json:
        return False
    if has_terminal():
        return True
    output.note("No terminal for the dashboard: events are printed as lines.")
    return False


def dashboard_player(
    speed: int | None, *, is_lengthened: bool = False, own_expect: Expect | None = None
) -> Player:
    """Returns a ``Player`` that runs a scenario in the dashboard. Quitting saves the run; if it was
    unfinished, it counts as interrupted, which gives exit code 130.

    ``is_lengthened`` says that the scenario's duration was extended for watching.
    ``own_expect`` has the expectations that remain after a typed command.
    """
    from chainsim.dashboard.app import App
    from chainsim.dashboard.model.live_run import LiveRun
    from chainsim.runs.folder_writing.recorded import Played
    from chainsim.simulation.scheduler import gc_disabled
    from chainsim.trace.recorder import Recorder
    from scenarios.syntax.changes import SANDBOX

    def play(scenario: Scenario, new_recorder: Callable[[], Recorder]) -> Played:
        with gc_disabled():
            run = LiveRun(
                scenario, new_recorder, is_lengthened=is_lengthened, own_expect=own_expect
            )
            app = App(run, speed)
            if scenario.name == SANDBOX:
                app.say("for bills, a sukuk, investors and a cap: chainsim run programme --live")
            _watch(app)
        return Played(run.scenario, run.simulation, run.leave())

    return play


def watch_real_network(network: RealNetwork, own_expect: Expect | None = None) -> Scenario:
    """Shows a real network until the user quits; returns its scenario, including live faults."""
    from chainsim.dashboard.app import App
    from chainsim.dashboard.playback.pacing import NORMAL
    from chainsim.dashboard.playback.real_run import RealLiveRun

    run = RealLiveRun(network, own_expect)
    _watch(App(run, NORMAL))
    return run.scenario


def _watch(app: App) -> None:
    from chainsim.dashboard.live import watch

    watch(app)


def print_events(simulation: Simulation) -> None:
    """Subscribes to the simulation and prints each dashboard event to standard error."""
    from chainsim.dashboard.model.facts import column_time, run_info
    from chainsim.dashboard.model.notices import Business
    from chainsim.dashboard.model.view_model import ViewModel
    from chainsim.dashboard.panels.deals import line_for_refusal
    from chainsim.dashboard.sentences.wording import describe_record, sentence
    from chainsim.trace.records import Record

    info = run_info(simulation)
    model = ViewModel(info, simulation.measurement.log, simulation.context)

    def on_record(record: Record) -> None:
        model.on_record(record)
        while model.news:
            event = model.news.popleft()
            time, day = column_time(info.clock, event.at_us), info.clock.date(event.at_us)
            if info.clock.is_real:  # days last 24 virtual hours, so there is a time of day
                time = f"{day} {time}"
            else:
                time = f"{time:>10} s" + (f" ({day})" if day else "")
            # The only business events among the news are transactions that the ledger refused.
            if isinstance(event, Business):
                text = f"✗ refused {line_for_refusal(event, info, model.subjects).wordings[0]}"
            else:
                text = f"{describe_record(event, info)[0]} {sentence(event, info)}"
            output.note(f"{time} {text}")

    for kind in model.readers:
        simulation.recorder.subscribe(kind, on_record)


def replay_live(
    scenario: Scenario, folder: Path, at_us: int | None, speed: int | None
) -> tuple[int, str]:
    """Replays a run in the dashboard; returns the exit code and a text on whether it matched. The
    code is that of the recorded run, or 5 if the replay differed from it."""
    from chainsim.dashboard.app import App
    from chainsim.dashboard.model.live_run import LiveRun
    from chainsim.dashboard.playback.replay_check import ReplayCheck
    from chainsim.simulation.scheduler import gc_disabled

    check = ReplayCheck(folder)
    with gc_disabled():
        run = LiveRun(scenario, check.recorder, check.legacy, cut_us=check.cut_us)
        app = App(run, speed, replay=check.statement)
        if at_us is not None:
            app.player.playing = False
            run.go_to(at_us)
        _watch(app)
    return check.exit_code(run), check.status(run)
