"""Comparison of a run with its fault-free baseline."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from chainsim.cli.group import cli
from chainsim.exit_codes import Interrupted
from chainsim.results.measures import Measures
from chainsim.results.summary import ExpectationLine
from chainsim.runs.build import build
from chainsim.runs.recorded import play
from chainsim.simulation import scheduler
from chainsim.simulation.world import Progress
from scenarios.loader import load, load_text
from scenarios.schema import Scenario
from scenarios.workload import Submission
from tests.unit.results.traces import UP, final, measured, sent, wanted

BASE = """
schema = 1
name = "attacked"
duration = "40s"
validators = 4
[consensus]
signatures = "fast"
request_timeout = "500ms"
view_change_timeout = "500ms"
checkpoint_interval = 5
window = 10
[network]
latency = { kind = "uniform", low = "5ms", high = "25ms" }
[genesis]
include = "cash"
[[workload]]
kind = "transfers"
rate = "20/s"
stop = "4s"
[[faults]]
kind = "isolate"
node = "primary"
at = "1s"
for = "2s"
[[faults]]
kind = "rotate-key"
node = "v2"
at = "500ms"
[expect]
beside = "undisturbed"
"""


def attacked(*overrides: str) -> Scenario:
    return load_text(BASE, overrides=overrides)


@pytest.mark.slow
def test_baseline_figures_equal_those_of_two_separate_runs() -> None:
    scenario = attacked()
    alone = replace(scenario, expect=replace(scenario.expect, beside=None))
    disturbed, fault_free = build(alone).run(), build(replace(alone, faults=())).run()
    result = build(scenario).run()
    assert result.exit_code == 0
    assert result.digest == disturbed.digest
    found = result.beside
    assert found is not None
    assert found.digest == fault_free.digest != disturbed.digest
    assert found.undisturbed.finality_us == fault_free.measures.finality
    assert (found.disturbed.view_changes, found.undisturbed.view_changes) == (1, 0)
    # The key's rotation is the fault's transaction, not the workload's.
    assert disturbed.metrics["transactions_final"] == 61
    for pace in (found.disturbed, found.undisturbed):
        assert (pace.submitted, pace.final) == (60, 60)
    rows = fault_free.measures.tables.requests.rows
    took_us = max(row.final_us for row in rows) - rows[0].due_us
    assert found.undisturbed.throughput_per_hour == round(59 * 3_600_000_000 / took_us)
    assert fault_free.metrics["throughput"] == found.undisturbed.throughput_per_hour
    one, other = found.disturbed.finality_us, found.undisturbed.finality_us
    assert one.p99 is not None
    assert other.p99 is not None
    assert one.p99 > 5 * other.p99
    assert result.metrics["beside_finality_p99_ppm"] == one.p99 * 1_000_000 // other.p99
    assert "beside_finality_p99_ppm" not in disturbed.metrics


@pytest.mark.slow
def test_expecting_slower_finality_than_the_baseline_fails_if_the_fault_is_harmless() -> None:
    metric = '[[expect.metric]]\nname = "{}"\nop = "{}"\nvalue = {}\n'
    costs = metric.format("beside_finality_p99_ppm", ">=", 3_000_000)
    costs += metric.format("throughput", ">=", '"10/s"')
    assert build(load_text(BASE + costs)).run().exit_code == 0
    harmless = build(load_text(BASE + costs, overrides=['faults[0].node="v3"'])).run()
    bad = {row.name: row.got for row in harmless.expectations if not row.ok}
    assert list(bad) == ["metric beside_finality_p99_ppm"]
    too_much = costs.replace('"10/s"', '"21/s"')
    failing = [row for row in build(load_text(BASE + too_much)).run().expectations if not row.ok]
    assert [row.name for row in failing] == ["metric throughput"]
    assert failing[0].wanted == ">= 21/s"
    assert failing[0].got.endswith("/s")


@pytest.mark.slow
def test_json_and_text_output_show_the_run_and_its_baseline(tmp_path: Path) -> None:
    path = tmp_path / "attacked.toml"
    path.write_text(BASE)
    run = ("run", str(path), "--out", str(tmp_path / "runs"))
    told = json.loads(CliRunner().invoke(cli, [*run, "--json"]).stdout)["beside"]
    assert told["disturbed"]["view_changes"] == 1
    assert told["undisturbed"]["finality_us"]["p99"] < told["disturbed"]["finality_us"]["p99"]
    assert len(told["digest"]) == 64
    text = CliRunner().invoke(cli, list(run)).stdout
    section = text.partition("Compared with the same run without faults")[2].partition("Checks")[0]
    rows = {line[:16].strip(): line[16:].split() for line in section.splitlines() if line.strip()}
    assert rows["view changes"] == ["1", "0"]
    assert rows["final"] == ["60", "of", "60", "60", "of", "60"]
    assert rows["throughput"][0].endswith("/s")


@pytest.mark.parametrize("after", [5, 10_000])
def test_ctrl_c_interrupts_the_run_or_its_baseline(
    after: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scheduler, "CHUNK", 100)
    simulation = build(attacked())
    calls, last_us, second = 0, 0, False

    def watch(progress: Progress) -> None:
        nonlocal calls, last_us, second
        calls += 1
        second = second or progress.now_us < last_us
        last_us = progress.now_us
        if calls == after or second:
            raise Interrupted

    result, _ = play(simulation, watch)
    assert second == (after == 10_000)
    assert result.ended == "interrupted"
    assert result.exit_code == 130
    assert result.beside is None


def test_a_run_without_final_transactions_has_only_lower_bounds_as_finality_ratios() -> None:
    due = UP, *wanted(0, 10)
    some = measured(*due, sent(0, 1), final(5, 1), sent(10, 2), final(15, 2)).tables
    nothing = measured(*due, end_us=100).tables
    for tables in (some, nothing):
        for row in tables.requests.rows:
            row.plan = Submission(row.due_us, "a", "TRANSFER", b"", workload=0)
    some, nothing = replace(some), replace(nothing)  # without what they have cached
    stopped = Measures(replace(nothing, baseline=some)).figures
    assert stopped["beside_throughput_ppm"].value == 0
    assert str(stopped["beside_finality_p99_ppm"]) == "at least 2000.00 %"
    assert not [it for it in Measures(replace(some, baseline=nothing)).figures if "beside" in it]


@pytest.mark.acceptance
@pytest.mark.parametrize("name", ["forced-view-changes", "delayed-proposals"])
def test_performance_attack_scenarios_fail_their_baseline_ratios_without_the_attack(
    name: str,
) -> None:
    scenario = load(name, ["consensus.signatures=fast", 'workload[0].stop="3s"'])
    compared = {m.name for m in scenario.expect.metric if m.name.startswith("beside_")}
    assert "beside_finality_p99_ppm" in compared
    # With the attack they hold (test_library.py). Without it they fail, however short the run.
    harmless = replace(scenario, faults=(), expect=replace(scenario.expect, sometimes=()))
    bad = {row.name.removeprefix("metric ") for row in _bad(harmless)}
    assert compared <= bad


def _bad(scenario: Scenario) -> list[ExpectationLine]:
    return [row for row in build(scenario, memoise=True).run().expectations if not row.ok]
