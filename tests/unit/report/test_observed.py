"""The data collected by a replay agrees with the recorded run."""

import json
import shutil
from pathlib import Path
from typing import Any

import pytest

from chainsim.report.pages import ledger
from chainsim.report.replay.observed import Diverged, NoSummary, Observed, Stopped, observe
from chainsim.report.replay.workload import Workload
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.simulation.status import Progress
from chainsim.support.exit_codes import Interrupted
from chainsim.trace.records import Worked
from scenarios.loader import load, load_text
from tests.unit.report.conftest import scenario_text

pytestmark = pytest.mark.slow


def test_collected_message_counts_match_the_summary(observed: Observed, summary: Any) -> None:
    messages = summary["messages"]
    assert observed.messages.sent.total() == len(observed.messages.flights) == messages["sent"]
    by_type = {kind: sum(bins) for kind, bins in observed.workload.sent.items()}
    assert by_type == messages["by_type"]
    assert sum(observed.workload.lost.values()) == messages["dropped"]
    lost = [flight for flight in observed.messages.flights.values() if flight.lost]
    copies = sum(len(flight.copies) for flight in observed.messages.flights.values())
    assert copies
    assert len(lost) <= messages["dropped"]
    assert {flight.lost for flight in lost} >= {"down", "link"}


def test_a_long_cpu_task_is_spread_over_its_time_bins() -> None:
    workload = Workload(240 * 10, (1, 1, 1))  # pieces of 10 us
    workload.on_work(Worked(5, "a", 22, 22, 0, 0))
    workload.on_work(Worked(2395, "a", 9, 9, 0, 0))
    assert workload.busy["a"][:4] == [5, 10, 7, 0]
    assert workload.busy["a"][-1] == 9


def test_collected_request_counts_match_the_summary(observed: Observed, summary: Any) -> None:
    work = summary["transactions"]
    rows, took = observed.requests.rows, observed.requests.finalities_us
    assert sum(observed.workload.counted(row.sent_us for row in rows)) == work["submitted"]
    assert sum(observed.workload.counted(row.final_us for row in rows)) == work["final"]
    assert (len(took), max(took)) == (work["final"], summary["finality_us"]["max"])


def test_timeline_ends_at_the_final_height_and_view_of_each_validator(
    observed: Observed, summary: Any
) -> None:
    for node in summary["nodes"]:
        assert observed.timeline.heights[node["id"]][-1][1] == node["height"]
        *_, (_, _, view, active) = observed.timeline.history.view_spans(node["id"], 10**9)
        assert (view, active) == (node["view"], node["active"])


def test_timeline_lists_faults_outages_view_changes_and_evidence(observed: Observed) -> None:
    events = [(moment.kind, moment.node, moment.text) for moment in observed.timeline.moments]
    assert ("fault", "", "crash begins (v0)") in events
    assert ("process", "v0", "went down") in events
    assert any(kind == "view change" and "wants view 1" in text for kind, _, text in events)
    assert any(kind == "evidence" and "against v1" in text for kind, _, text in events)
    assert [*observed.timeline.outages(10**9)] == [("v0", "down", 1_000_000, 3_000_000)]


def test_cpu_time_by_kind_adds_up_to_busy_time(observed: Observed) -> None:
    for node, work in observed.workload.work.items():
        busy = sum(observed.workload.busy[node])
        assert 0 <= busy - sum(work) <= busy // 1000
        assert work[1] > 0


def test_ledger_measures_cover_the_receipts_in_the_summary(
    observed: Observed, summary: Any
) -> None:
    found = ledger.read_ledger_measures(observed.folder, observed.scenario)
    assert found is not None
    codes: dict[str, int] = {}
    for type_, code, count in found.receipts:
        if type_ != "DAY_OPEN":
            codes[code] = codes.get(code, 0) + count
    assert codes["OK"] >= summary["transactions"]["by_code"]["OK"]
    assert found.totals
    assert ledger.read_ledger_measures(observed.folder / "nowhere", observed.scenario) is None


def test_a_series_that_a_transaction_defines_is_shown_in_major_units(shipped_run) -> None:
    folder = Path(shipped_run("sealed-sukuk-auction").run_dir)
    found = ledger.read_ledger_measures(folder, load(str(folder / "scenario.toml")))
    assert found is not None
    assert any(type_ == "SERIES_DEFINE" for type_, _, _ in found.receipts)
    assert [text for _, text, _ in found.totals if "minor units" in text] == []


def test_observe_refuses_a_summary_with_a_wrong_digest(folder: Path, tmp_path: Path) -> None:
    copy = tmp_path / "copy"
    shutil.copytree(folder, copy)
    changed = json.loads((copy / "summary.json").read_text("utf-8"))
    changed["digest"] = "0" * 64
    (copy / "summary.json").write_text(json.dumps(changed))
    with pytest.raises(Diverged, match="differs"):
        observe(load(str(copy / "scenario.toml")), copy)


def test_observe_refuses_a_missing_or_unreadable_summary(folder: Path, tmp_path: Path) -> None:
    copy = tmp_path / "copy"
    shutil.copytree(folder, copy)
    (copy / "summary.json").write_text("{")
    with pytest.raises(NoSummary, match="can't be read"):
        observe(load(str(copy / "scenario.toml")), copy)
    (copy / "summary.json").unlink()
    with pytest.raises(NoSummary, match="has no summary"):
        observe(load(str(copy / "scenario.toml")), copy)


def stop_after(us: int) -> Any:
    def progress(now: Progress) -> None:
        if now.now_us > us:
            raise Interrupted

    return progress


@pytest.fixture
def frequent_progress(monkeypatch: pytest.MonkeyPatch) -> None:
    """The shared scenario is so short that it would end before its first report of progress."""
    monkeypatch.setattr("chainsim.simulation.scheduler.CHUNK", 64)


@pytest.mark.usefixtures("frequent_progress")
def test_an_interrupted_run_is_replayed_only_up_to_the_interruption(tmp_path: Path) -> None:
    scenario = load_text(scenario_text())
    summary = run_recorded(scenario, tmp_path, "milestones", stop_after(2_000_000))
    assert summary.ended == "interrupted"
    observed = observe(scenario, Path(summary.run_dir))
    flights = observed.messages.flights.values()
    assert max(flight.sent_us for flight in flights) <= summary.virtual_time_us
    heights = observed.timeline.heights["v2"]
    assert heights[-1][1] == next(node.height for node in summary.nodes if node.id == "v2")


@pytest.mark.usefixtures("frequent_progress")
def test_ctrl_c_during_the_replay_raises_stopped(folder: Path) -> None:
    with pytest.raises(Stopped):
        observe(load(str(folder / "scenario.toml")), folder, stop_after(1_000_000))
