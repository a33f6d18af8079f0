"""Every key and every entry of the fault menus works under every protocol."""

from functools import cache
from pathlib import Path

import pytest

from chainsim.dashboard.actions.live_faults import LIVE_FAULTS, behaviours_for
from chainsim.dashboard.app import KEYS, App
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.trace.recorder import Recorder
from consensus.declaring.lookup import PROTOCOLS
from scenarios.loader import load_text
from tests.unit.dashboard.support import finish, press, screen, until, unwatched

pytestmark = pytest.mark.slow

NAMES = (*PROTOCOLS, "besu", "chainsim.examples.two_phase:TwoPhase")
TEXT = """
schema = 6
name = "keys"
duration = "400ms"
validators = 4
consensus = {{ protocol = "{}", signatures = "fast" }}
workload = [{{ kind = "requests", rate = "5/s", arrivals = "even", start = "0s", stop = "400ms" }}]
"""
AMNESIA = 'faults = [{ kind = "crash", node = "v0", mode = "amnesia", at = "100ms" }]'
MAX_EXECUTIONS = 60
load_once = cache(load_text)


def started(protocol: str, folder: Path, more: str = "") -> App:
    """A dashboard at 50 ms. The test fails, and doesn't hang, if it keeps executing the run."""
    recorders = (Recorder() for _ in range(MAX_EXECUTIONS))
    run = LiveRun(load_once(TEXT.format(protocol) + more), recorders.__next__)
    until(run, 50_000)
    return App(run, 1_000, folder=folder)


@pytest.mark.parametrize("protocol", NAMES)
def test_the_dashboard_draws_and_quits_after_every_key(protocol: str, tmp_path: Path) -> None:
    app = started(protocol, tmp_path)
    for key in KEYS:
        assert not app.leaving
        press(app, key)
        assert "keys" in screen(app, 80, 24)
        press(app, "escape")
        if app.run.over:
            press(app, "g", *"0.05", "enter")
    assert app.leaving


@pytest.mark.parametrize("protocol", NAMES)
def test_every_fault_of_the_menus_runs_and_can_be_undone(protocol: str, tmp_path: Path) -> None:
    behaviours = behaviours_for(started(protocol, tmp_path).run.model.info.protocol)
    for menu, entries in (("f", LIVE_FAULTS), ("b", behaviours)):
        for entry in entries:
            app = started(protocol, tmp_path)
            press(app, menu, entry.key, "g", *"0.07", "enter")
            assert (len(app.run.live_faults), app.run.now_us) == (1, 70_000), entry.label
            assert app.run.executions <= 2, entry.label
            press(app, "u", "q")
            assert (app.run.live_faults, app.leaving) == ((), True), entry.label


@pytest.mark.parametrize("protocol", NAMES)
def test_live_run_with_an_amnesia_fault_is_simulated_only_once(
    protocol: str, tmp_path: Path
) -> None:
    run = started(protocol, tmp_path, AMNESIA).run
    assert finish(run).digest == unwatched(run.scenario).digest
    assert run.executions == 1
