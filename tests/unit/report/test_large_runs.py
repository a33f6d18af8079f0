"""The report of a large run comes from its recording, and from a replay of its start."""

import gzip
import shutil
from pathlib import Path

import pytest

from chainsim.report.replay import observed as observing
from chainsim.report.replay import recording
from chainsim.report.replay.observed import Diverged, Observed, observe
from scenarios.loader import load
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _every_run_is_large(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(observing, "MAX_BLOCKS", 0)
    monkeypatch.setattr(observing, "FIRST_REQUESTS", 3)


def observed_again(folder: Path, *settings: str, slices: bool = False) -> Observed:
    return observe(load(str(folder / "scenario.toml"), settings), folder, slices=slices)


def test_large_run_has_all_its_timelines_but_only_its_first_messages(folder, observed) -> None:
    large = observed_again(folder)
    until_us = observed.requests.rows[3].sent_us
    first = {n for n, each in observed.messages.flights.items() if 0 <= each.ended_us < until_us}
    assert large.messages.flights.keys() == first != set()
    assert large.timeline.heights == observed.timeline.heights
    assert large.timeline.moments == observed.timeline.moments
    assert large.requests.finalities_us == observed.requests.finalities_us
    assert large.nodes == observed.nodes
    assert large.plan == observed.plan
    assert told(large.summary, large.scenario) == told(observed.summary, observed.scenario)


@pytest.mark.usefixtures("no_figures")
def test_page_of_a_large_run_says_what_it_lacks_and_claims_no_divergence(folder) -> None:
    from chainsim.report.pages.page import page

    text = page(observed_again(folder))
    assert "its replay stops after 3 requests" in text
    assert "The digest must be" in text
    assert "replay diverges" not in text


def test_signatures_after_a_fault_are_not_thinned_out(folder, monkeypatch) -> None:
    monkeypatch.setattr(recording, "MAX_MARKS", 20)
    monkeypatch.setattr(recording, "MARKS_AFTER_FAULT", 10)
    large = observed_again(folder)
    assert large.recording is not None
    from_us = min(fault.from_us for fault in large.summary.faults)
    drawn, signed = (
        sorted(mark.at_us for marks in by_type.values() for mark in marks if mark.at_us >= from_us)
        for by_type in (large.recording.marks(), large.recording.signed)
    )
    assert drawn[:10] == signed[:10]
    assert len(drawn) < len(signed) / 2


def test_perfetto_trace_of_a_large_run_is_replayed_in_full(folder) -> None:
    assert observed_again(folder, slices=True).recording is None


def test_large_run_with_the_scenario_of_another_is_refused(folder) -> None:
    with pytest.raises(Diverged):
        observed_again(folder, "seed=99")


def test_incomplete_trace_is_not_taken_for_that_of_a_large_run(folder, tmp_path) -> None:
    copy = Path(shutil.copytree(folder, tmp_path / "run"))
    trace = copy / "trace.jsonl.gz"
    lines = gzip.decompress(trace.read_bytes()).splitlines(keepends=True)
    trace.write_bytes(gzip.compress(b"".join(lines[:-20])))
    source = observed_again(copy).recording
    assert source is not None
    assert not source.is_abridged
