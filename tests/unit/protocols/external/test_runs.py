"""Runs of an external protocol: decisions, disks, failing children and permission."""

import os
import select
import shlex
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chainsim.dashboard.app import App
from chainsim.explore.sweep.outcome import Outcome, run_scenario
from chainsim.explore.sweep.pools import Workers
from chainsim.runs.build import build
from chainsim.testing import cluster
from chainsim.testing.strategies import schedules
from chainsim.trace.recorder import Recorder
from chainsim.users_protocols.external import child, commands, setting, wire
from chainsim.users_protocols.external.session import Session
from scenarios.loader import load_text
from tests.unit.dashboard.support import finish, live, note, screen, until, validator_rows
from tests.unit.protocols.external.support import (
    RESTART,
    SCENARIO,
    cli,
    command,
    scenario,
    stalling,
)

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _no_permission() -> Iterator[None]:
    yield
    commands.revoke()


def checks(outcome: Outcome) -> set[str]:
    return {found.check for found in outcome.found}


@pytest.mark.parametrize("bug", ["", "twice", "drop", "snapshot"])
def test_repeated_lost_and_snapshotted_tokens_pass_all_checks(bug: str) -> None:
    outcome = run_scenario(scenario(bug, RESTART))
    assert outcome.found == ()
    assert outcome.height >= 5


def test_restart_after_missing_sync_violates_agreement() -> None:
    assert "agreement" in checks(run_scenario(scenario("no-sync", RESTART)))


@pytest.mark.parametrize("is_torn", [False, True])
def test_crash_keeps_a_prefix_of_unsynced_writes_only_if_the_disk_tears(
    is_torn: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    written: list[bytes] = []
    disks: list[list[bytes]] = []
    ask = Session.ask

    def watch(session: Session, event: wire.Event) -> list[wire.Effect]:
        if isinstance(event, wire.Boot) and event.id == "a":
            disks.append([bytes(record) for record in event.disk])
        effects = ask(session, event)
        if len(disks) == 1:
            written.extend(bytes(it.data) for it in effects if isinstance(it, wire.Write))
        return effects

    monkeypatch.setattr(Session, "ask", watch)
    torn = '{ kind = "torn-write", node = "a", at = "1ms", for = "2s" }, ' if is_torn else ""
    crash = '{ kind = "crash", node = "a", at = "1900ms", for = "10ms" }'
    run_scenario(scenario("no-sync", f"faults = [{torn}{crash}]"))
    kept = disks[1]
    assert kept == written[: len(kept)] != written
    assert bool(kept) == is_torn


def test_lost_leader_that_is_never_replaced_violates_liveness() -> None:
    crash = 'faults = [{ kind = "crash", node = "primary", at = "300ms" }]'
    assert checks(run_scenario(stalling(more=crash))) == {"liveness"}


def test_token_that_was_never_submitted_violates_validity() -> None:
    assert checks(run_scenario(scenario("invent"))) == {"validity"}


def test_twins_of_the_sequencer_violate_agreement() -> None:
    groups = 'groups = [["b"], ["c", "d"]]'
    twins = f'faults = [{{ kind = "byzantine", node = "a", behaviour = "twins", {groups} }}]'
    assert "agreement" in checks(run_scenario(scenario("byzantine", twins)))


def test_run_in_a_reused_child_has_the_same_digest() -> None:
    loaded = scenario(more=RESTART)
    assert run_scenario(loaded).digest == run_scenario(loaded).digest != ""


@pytest.mark.parametrize(
    ("bug", "kind", "text"),
    [
        ("hang", "hang", "no answer within 0.1 s. Look for an endless loop"),
        ("exit", "exit", "exited with code 3"),
        ("text", "malformed", "answer: hello"),
        ("long", "oversized", "more than 8,388,608 bytes"),
        ("unknown", "malformed", "shout"),
        ("panic", "panic", "log is corrupt"),
        ("gap", "misuse", "decided index 5"),
        ("stranger", "misuse", "nobody"),
        ("pid", "nondeterminism", "second: "),
    ],
)
def test_failing_child_is_reported_with_event_and_stderr(
    bug: str, kind: str, text: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    read_stderr = child.Child._read_stderr

    def shorten_limit_once_hanging(process: child.Child) -> None:
        # A short limit from the start would also end a child that a busy machine starts late.
        read_stderr(process)
        if bug == "hang" and b"about to misbehave" in process._stderr:
            process._timeout_s = 0.1

    monkeypatch.setenv(child.TIMEOUT_VARIABLE, "300")
    monkeypatch.setattr(child.Child, "_read_stderr", shorten_limit_once_hanging)
    failure = run_scenario(scenario(bug)).worst
    assert (failure.check, failure.category) == ("child-failure", kind)
    for part in (text, 'event: {"type":"submit"', "stderr: about to misbehave"):
        assert part in failure.detail
    idle = load_text(SCENARIO, overrides=["workload=[]", setting(command(bug))])
    assert run_scenario(idle).found == ()


def test_timers_that_stop_virtual_time_are_a_livelock(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chainsim.users_protocols.external.limits.MAX_EVENTS_AT_ONCE", 50)
    assert run_scenario(scenario("spin")).worst.category == "livelock"


def test_child_and_grandchild_end_when_chainsim_is_killed(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "fifo")
    fifo = os.open(tmp_path / "fifo", os.O_RDONLY | os.O_NONBLOCK)
    program = (
        "import os, sys; from chainsim.users_protocols.external import setting; "
        "setting(sys.argv[1]); os.kill(os.getpid(), 9)"
    )
    lingering = command("linger", str(tmp_path / "fifo"))
    assert subprocess.run([sys.executable, "-c", program, lingering], check=False).returncode == -9
    assert select.select([fifo], [], [], 20)[0]
    assert os.read(fifo, 1) == b""
    os.close(fifo)


def test_stored_run_starts_its_external_command_only_if_exec_is_given(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("s.toml").write_text(SCENARIO)
    assert cli("run", "s.toml", "--exec", command()) == 0
    commands.revoke()
    stored = str(next(Path("runs").glob("piped-*/scenario.toml")))
    with monkeypatch.context() as patch:
        patch.setattr(child, "_start_process", lambda _: pytest.fail("a command was started"))
        for reader in (("show", stored), ("export", "@last", "--format", "csv")):
            assert cli(*reader) == 0
        capsys.readouterr()
        for runner in (("replay", "@last"), ("run", stored), ("explore", stored)):
            assert cli(*runner) == 2
            assert f"--exec {shlex.quote(command())}" in capsys.readouterr().err
        for other in (("run", stored, "--real"), ("forensics", "@last"), ("exhaust", stored)):
            assert cli(*other) == 2
            assert "doesn't work with an external protocol" in capsys.readouterr().err
    assert cli("replay", "@last", "--verify", "--exec", command()) == 0


def test_test_cluster_runs_an_external_protocol() -> None:
    network = cluster(protocol=f"exec:{command()}", scenario=SCENARIO)
    network.run_for("3s")
    assert network.check("agreement", "validity").height >= 5


def test_worker_may_start_the_command_that_its_parent_allows() -> None:
    loaded = scenario()
    with Workers(1) as workers:
        assert workers.submit(run_scenario, loaded).result().digest == run_scenario(loaded).digest


def test_digest_on_ordered_links_depends_on_neither_trace_level_nor_dashboard(
    tmp_path: Path,
) -> None:
    ordered = scenario("ordered", RESTART)
    digests = set()
    for level in ("off", "milestones", "messages"):
        with closing(Recorder(level, tmp_path / level)) as recorder:
            digests.add(build(ordered, recorder).run().digest)
    app = App(live(ordered), 1_000)
    for at_us in (333_333, 1_050_000):
        until(app.run, at_us)
        screen(app, 130, 38)
        app.run.step()
    app.run.go_to(500_000)
    assert digests == {finish(app.run).digest}


def test_dashboard_shows_the_elected_leader_and_no_votes() -> None:
    app = App(live(scenario()), 1_000)
    until(app.run, 1_000_000)
    frame = screen(app, 130, 38)
    assert validator_rows(frame)["a"][0] == "leads"
    app.press("v")
    assert "this protocol shows no votes" in screen(app, 130, 38)
    assert note(app, "NOW").startswith("a leads view 1")


def test_schedules_of_a_crash_tolerant_command_have_no_byzantine_or_mangle_faults() -> None:
    @settings(max_examples=20, deadline=None, database=None)
    @given(st.data())
    def check(data: st.DataObject) -> None:
        faults = data.draw(schedules(protocol=f"exec:{command()}"))
        assert not {fault.kind for fault in faults} & {"byzantine", "mangle"}

    setting(command())  # starting the child would count as slow data generation
    check()
