"""Judging or interrupting a run during an fsync records no step that is not yet durable."""

from pathlib import Path

import pytest

from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import run_timed
from chainsim.runs.replay import Comparison
from chainsim.testing import CheckFailed, cluster
from chainsim.testing.failure_reports import kept_runs
from chainsim.trace.recorder import Recorder

pytestmark = pytest.mark.slow

STEPS = 80
"""The number of 100 us steps within which the first batch is accepted and synced."""


def test_check_during_an_fsync_does_not_change_the_digest() -> None:
    judged, left_alone = cluster(n=4), cluster(n=4)
    for kit in (judged, left_alone):
        kit.submit("a")
    for _ in range(STEPS):
        for kit in (judged, left_alone):
            kit.run_for("100us")
        judged.check("safety")
        assert judged.digest == left_alone.digest
    assert judged.reproduces()


def test_trace_interrupted_during_an_fsync_is_a_prefix_of_the_complete_trace(
    tmp_path: Path,
) -> None:
    kit = cluster(n=4)
    kit.submit("a")
    kit.run_for("1s")
    for step in range(1, STEPS, 3):
        trace = tmp_path / f"{step}.jsonl.gz"
        recorder = Recorder("milestones", trace)
        result, _ = run_timed(build(kit.scenario, recorder), None, until_us=step * 100)
        recorder.close()
        assert result.ended == "interrupted"
        complete = Recorder()
        comparison = Comparison(trace, prefix=True)
        comparison.listen_to(complete)
        run_timed(build(kit.scenario, complete), None, None)
        assert comparison.finish() is None


@pytest.mark.filterwarnings("ignore:`drop` can't lose single messages")
def test_saved_run_of_a_test_with_an_unhealed_fault_stops_soon_after_the_test(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(kept_runs, "SETTLING_US", 0)
    kit = cluster(n=3, protocol="raft")
    kit.drop("append-reply", probability="99.99%")  # a block stays possible, so no check fails
    kit.submit("a")
    kit.run_for("1s")
    assert kept_runs.kept(kit).endswith("no property is broken. It was stopped with work left.")


def test_mistake_in_a_test_during_a_partition_is_no_violation_of_liveness(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    kit = cluster(n=4)
    kit.partition(["r0", "r1"], ["r2", "r3"])
    kit.submit("a")
    kit.run_for("5s")
    assert "liveness" not in kept_runs.kept(kit, AssertionError())
    assert "liveness" not in kept_runs.kept(kit, AttributeError())
    with pytest.raises(CheckFailed) as failure:
        kit.check()
    assert "breaks liveness" in kept_runs.kept(kit, failure.value)


@pytest.mark.parametrize("held", ["prepare", "reply"])
def test_assertion_that_fails_during_a_hold_is_no_violation_of_liveness(
    held: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    kit = cluster(protocol="qbft")
    kit.hold(held)
    kit.submit("a")
    kit.run_for("80ms")
    assert kept_runs.kept(kit, AssertionError()).endswith(
        "no property is broken. The replay stalls under faults that the test ended without healing."
    )


def test_condition_without_parameters_ends_the_wait() -> None:
    kit = cluster(n=4)
    kit.submit("a")
    kit.run_until(lambda: bool(kit.history("r1")))
    assert kit.history("r1") == ("a",)
