"""Verdicts, sweeps, the dashboard and the report state only what is true of the protocol."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from chainsim.checks.base import CheckResult
from chainsim.dashboard.app import App
from chainsim.report.replay.timeline import TimelineCollector
from chainsim.results.history.run_history import History
from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from chainsim.users_protocols.external import commands
from consensus.types import Committee, Member
from scenarios.derived_facts import protocol_declaration
from tests.simulation.consensus import elections as raft
from tests.unit.dashboard.support import live, screen
from tests.unit.protocols.external.support import SCENARIO, cli, command, scenario

pytestmark = pytest.mark.slow

ISOLATED = 'faults = [{ kind = "isolate", node = "d", at = "1s", until = "3s" }]'
"""Cuts a follower off until the workload is over."""


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    yield
    commands.revoke()


def liveness(bug: str, more: str) -> tuple[CheckResult, int]:
    """The verdict, and the number of blocks that the follower lacks at the end."""
    result = build(scenario(bug, more)).run()
    nodes = result.end.nodes
    return raft.check(result, "liveness"), nodes["a"].executed - nodes["d"].executed


def test_catching_up_is_reported_as_not_judged_if_the_cluster_is_idle() -> None:
    verdict, lag = liveness("no-poll", ISOLATED)
    statement = f"catching up is not judged for d ({lag} blocks behind): no block was decided"
    assert verdict.ok
    assert statement in verdict.detail
    assert any(statement in note for note in verdict.notes)


def test_liveness_is_fully_judged_if_the_isolated_follower_catches_up() -> None:
    verdict, lag = liveness("", ISOLATED)
    assert (verdict.ok, verdict.judged, lag) == (True, True, 0)
    assert "not judged" not in " ".join((verdict.detail, *verdict.notes))


def test_sweep_does_not_mention_pbft(capsys: pytest.CaptureFixture[str]) -> None:
    cli(
        "explore", "explore-base", "--exec", command(), "--seeds", "1", "--jobs", "1", "--no-shrink"
    )
    printed = capsys.readouterr().out
    assert "digest" in printed
    assert "PBFT" not in printed


def test_dashboard_offers_no_byzantine_behaviour_under_the_crash_model() -> None:
    app = App(live(scenario()), 1_000)
    assert "b Byzantine" not in screen(app, 130, 38)
    app.press("?")
    frame = screen(app, 130, 60)
    assert "Legend" in frame
    assert "validator Byzantine" not in frame
    assert "PREPARE" not in frame
    app.press("b")
    assert "tolerates only crashes" in screen(app, 130, 38)


def test_dashboard_offers_only_behaviours_that_work_on_opaque_messages() -> None:
    app = App(live(scenario("byzantine")), 1_000)
    assert "b Byzantine" in screen(app, 130, 38)
    app.press("b")
    frame = screen(app, 200, 60)
    offered = ("silent", "withhold", "delay-proposals", "false-reply", "twins", "stall-view")
    assert all(f"{name}: " in frame for name in offered)
    assert "equivocate" not in frame


def test_report_timeline_ends_with_each_validator_in_its_final_term() -> None:
    crash = raft.scenario('kind = "crash"; node = "primary"; at = "2s"; for = "1s"')
    names, recorder = ("v0", "v1", "v2"), Recorder()
    committee = Committee(0, (Member(name, b"") for name in names))
    timeline = TimelineCollector(names, History(committee, protocol_declaration(crash)))
    timeline.listen(recorder)
    nodes = build(crash, recorder).run().end.nodes
    assert nodes["v0"].view >= 2
    assert [timeline.history.views[it][-1][1] for it in names] == [nodes[it].view for it in names]


def test_report_under_the_crash_model_makes_no_claim_of_pbft() -> None:
    Path("s.toml").write_text(SCENARIO)
    assert cli("run", "s.toml", "--exec", command()) == 0
    assert cli("report", "@last", "--exec", command(), "-o", "r.html") == 0
    page = Path("r.html").read_text()
    assert "to the first reply" in page
    for claim in ("f+1 equal", "lane of the primary", "primary of view", "waits for that view"):
        assert claim not in page
    assert "No misbehaviour was proven" not in page
