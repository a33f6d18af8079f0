"""The explanations that the author of an external protocol gets: stalls, traces, shrunk files."""

import json
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from chainsim.dashboard.model.facts import run_info
from chainsim.dashboard.panels.detail import detail
from chainsim.explore.generate.model import model_of
from chainsim.explore.shrink import shrinker
from chainsim.explore.sweep import runner
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.report.replay.messages import MessageLog, to_display_json
from chainsim.runs.build import build
from chainsim.support import wall_clock
from chainsim.support.stopping import Abandoned
from chainsim.trace.recorder import Recorder, read_trace
from chainsim.trace.records import Final, MessageMoved
from chainsim.users_protocols.external import commands, setting
from consensus.declaring.external import MAX_SHOWN, Packet
from scenarios.loader import load, load_text
from tests.unit.protocols.external.support import (
    RESTART,
    SCENARIO,
    cli,
    command,
    scenario,
    stalling,
)

pytestmark = pytest.mark.slow

FORK = """faults = [
  { kind = "restart", node = "a", at = "1s", downtime = "100ms" },
  { kind = "slow-fsync", node = "b", at = "1ms", for = "1ms", factor = 2 },
  { kind = "isolate", node = "c", at = "1900ms", for = "500ms" },
]"""
"""A fault that forks the bug ``no-sync``, one without effect, and one after the fork."""


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    yield
    commands.revoke()


def test_deciding_only_no_ops_is_neither_a_deadlock_nor_a_leader_change() -> None:
    result = build(stalling("no-ops"), Recorder()).run()
    finding = next(it for it in result.checks if it.name == "liveness").findings[0]
    assert finding.category == "empty-blocks"
    assert " blocks were empty" in finding.what
    last = result.service.periods[-1]
    assert (last.state, last.cause) == ("stalled", "only empty blocks are decided")
    assert last.from_us <= 300_000


def test_overdue_request_finding_says_when_the_wait_began_and_that_recovery_was_due() -> None:
    crash = 'faults = [{ kind = "crash", node = "a", at = "1s" }]'
    result = build(stalling(more=crash), Recorder()).run()
    finding = next(it for it in result.checks if it.name == "liveness").findings[0]
    assert finding.category == "deadlock"
    assert finding.what.startswith("From 1 s on, ")
    assert "a was down. A stable quorum had time to recover" in finding.what


def test_latency_of_an_external_protocol_includes_two_fsyncs() -> None:
    sparse = 'workload=[{kind="transfers",rate="2/s",start="1s",stop="9s"}]'
    overrides = [setting(command()), sparse, 'disk.fsync="50ms"']
    recorder, latencies = Recorder(), list[int]()
    recorder.subscribe(Final, lambda record: latencies.append(record.latency_us))
    build(load_text(SCENARIO, overrides=overrides), recorder).run()
    trips_us = 2 * 5_000
    assert trips_us + 100_000 <= min(latencies) < 150_000 < max(latencies) <= trips_us + 205_000


def test_trace_and_report_show_the_data_of_packets() -> None:
    Path("s.toml").write_text(SCENARIO)
    assert cli("run", "s.toml", "--exec", command(), "--trace", "messages") == 0
    log = MessageLog()
    for record in read_trace(next(Path("runs").glob("*/trace.jsonl.gz"))):
        if isinstance(record, MessageMoved):
            log.on_message(record)
    data = [json.loads(it["content"]) for it in log.contents if it["type"] == "packet"]
    assert {"wanted": 1} in data
    assert any("token" in it for it in data)


def test_dashboard_detail_lists_received_packets() -> None:
    simulation = build(scenario(), Recorder())
    simulation.world.run(50_000)
    rows = detail(simulation.world, run_info(simulation), "a", 120, 40)
    assert 'from b, term 1, index 0: {"wanted": 1}' in str(rows)


def test_long_packet_is_shown_as_bounded_text() -> None:
    packet = Packet(b"", 0, "a", "b", 1, 2, ('"' + "é" * 9_000 + '"').encode())
    assert to_display_json(packet)["data"] == '"' + "é" * (MAX_SHOWN - 1) + "…"


def test_default_sizes_for_crash_faults_are_often_even() -> None:
    sizes = model_of(load("explore-base", [setting(command())])).sizes
    assert 1 / 3 <= sum(n % 2 == 0 for n in sizes) / len(sizes) <= 2 / 3


def test_failure_is_saved_in_the_grace_after_the_time_limit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    Path("s.toml").write_text(SCENARIO)
    chunks = list[object]()

    def counted(*args: Any) -> object:
        chunks.append(run_chunk(*args))
        return chunks[-1]

    monkeypatch.setattr(runner, "run_chunk", counted)
    monkeypatch.setattr(wall_clock, "now_ns", lambda: 99 * 10**9 * len(chunks))
    options = ("--time", "30s", "--stop-on-failure", "--kinds", "crash", "--jobs", "1")
    assert cli("explore", "s.toml", "--exec", command("invent"), *options) == 3
    assert list(Path("runs").glob("piped-*/summary.json"))


def test_first_shrinking_step_removes_ineffective_faults_and_steps_after_the_violation() -> None:
    steps: list[shrinker.ShrinkStep] = []

    def stop_after_one(step: shrinker.ShrinkStep) -> None:
        steps.append(step)
        if len(steps) > 1:
            raise Abandoned

    small = shrinker.shrink(scenario("no-sync", FORK), "agreement", tell=stop_after_one)
    assert [fault.kind for fault in small.scenario.faults] == ["restart"]
    assert small.size_after < small.size_before - 4, "later transfers are gone too"
    assert run_scenario(small.described()).digest == small.outcome.digest


def test_partly_shrunk_scenario_file_names_its_failure_and_the_command_to_continue(
    capsys: pytest.CaptureFixture[str],
) -> None:
    Path("s.toml").write_text(SCENARIO + RESTART)
    bug = command("no-sync")
    assert cli("shrink", "s.toml", "--exec", bug, "--limit", "1ms", "-o", "my small.toml") == 0
    first, second = Path("my small.toml").read_text().splitlines()[:2]
    assert first.startswith("# Unfinished")
    words = shlex.split(second.removeprefix("#"))
    commands.revoke()
    assert cli(*words[words.index("shrink") :], "--limit", "1ms") == 0
    assert not Path("smallest.toml").exists()
    capsys.readouterr()
    assert cli("show", "./my small.toml") == 0
    text = "".join(capsys.readouterr().out.split())
    for part in ("(unfinished)", "Violates agreement", f"--exec {shlex.quote(bug)}"):
        assert "".join(part.split()) in text
    assert "Afewtransfers" not in text


def test_cpu_time_of_a_seed_includes_the_child(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(wall_clock, "cpu_ns", lambda: 0)  # chainsim's own time
    base = load_text(SCENARIO, overrides=[setting(command(""))])
    commands.revoke()  # so that the seed starts a child, which takes many clock ticks
    commands.allow(command(""))
    job = Job(base=base, strategy="random", model=model_of(base))
    assert run_chunk(job, 0, 1).busy_ns > 0
