"""Observers, evidence, proofs and ``show`` follow an epoch's settings and its first leader."""

import json

import msgspec
import pytest
from msgspec import UNSET
from msgspec.structs import replace

import chainsim
from chainsim.cli.find_failures.evidence import judged
from chainsim.results.history.evidence import read_evidence
from chainsim.runs.folder_writing.chain_forks import stored_forks
from consensus.settings import EpochSettings
from tests.properties.proofs import outsiders_facts
from tests.unit.cli.printed import invoke

pytestmark = pytest.mark.slow

BASE = """
schema = 6
name = "changed"
duration = "60s"
validators = 4
observers = [{ id = "auditor", light = true, watch = ["dealer-a/cash"] }]
workload = [{ kind = "transfers", rate = "2/s", arrivals = "even", stop = "16s" }]
consensus.signatures = "ed25519"
"""
# In both stories, the leader of epoch 1 crashes, and its successor forges a NEW-VIEW. Under the
# order of the genesis, that successor would not lead view 1, and the evidence would prove nothing.
STORIES = {
    "new list": (
        """steps = [{ at = "1s", configure = { leaders = ["v3", "v2", "v1"] } }]
        faults = ["crash node=v3 at=8s for=6s", "byzantine node=v2 behaviour=bogus-new-view at=7s"]
        """,
        EpochSettings(leaders=("v3", "v2", "v1")),
        "v3",
    ),
    "moved lead": (
        """steps = [{ at = "7s", configure = { request_timeout = "1s" } }]
        faults = [
          "crash node=v0 at=0s for=6s",
          "crash node=v1 at=11s for=6s",
          "byzantine node=v2 behaviour=bogus-new-view at=10s",
        ]""",
        EpochSettings(request_timeout_us=1_000_000, first_leader="v1"),
        "v1",
    ),
}


@pytest.fixture(scope="module", params=STORIES)
def story(request, tmp_path_factory):
    """The run, the settings of its epoch 1, and that epoch's first leader."""
    text, settings, leader = STORIES[request.param]
    return chainsim.run(BASE + text, out=tmp_path_factory.mktemp("runs")), settings, leader


def test_a_light_observer_follows_the_new_epoch(story) -> None:
    run, _, _ = story
    [auditor] = run.summary.watchers
    assert (auditor.committee_changes, auditor.liars, auditor.stopped) == (1, (), "")
    assert run.chain.block(auditor.height).epoch == 1


def test_evidence_is_judged_by_the_signed_order_of_its_epoch(story) -> None:
    run, settings, _ = story
    [path] = run.folder.glob("evidence/*v2-bogus-new-view*")
    content = read_evidence(path)
    assert (content.epoch, content.beginning.state.settings) == (1, settings)
    # This list keeps v2 the leader of view 1, so only the signatures can refute it.
    state = replace(content.beginning.state, settings=EpochSettings(leaders=("v0", "v2")))
    edited = replace(content, beginning=replace(content.beginning, state=state))
    for scenario in (run.scenario, None):
        assert judged(content, scenario)[0].holds
        assert "no quorum signed" in judged(edited, scenario)[0].why
        assert not judged(replace(content, beginning=UNSET), scenario)[0].holds
    assert "lacks the checkpoint" in judged(replace(content, beginning=UNSET), run.scenario)[0].why


def test_show_names_the_settings_and_the_first_leader(story) -> None:
    run, settings, leader = story
    first = next(line.height for line in run.chain.blocks if line.epoch == 1)
    assert run.chain.block(first).proposer == leader
    [end] = run.chain.block(first - 1).actions
    [change] = [it for it in run.chain.find("transactions").transactions if "SETTINGS" in it.type]
    written = "leaders = [v3, v2, v1]" if settings.leaders else "request_timeout = 1s"
    assert change.line.endswith(f"schedules a change of settings: {written}")
    assert end.line.endswith(f", with {written}")
    assert ("led first by v1" in end.line) == bool(settings.first_leader)
    assert invoke("verify", str(run.folder))[0] == 0


@pytest.mark.parametrize(
    "edit", [{}, {"first_leader": "v0"}, {"leaders": []}, {"block_max_txs": 1}, {"other": 1}, None]
)
def test_both_verifiers_accept_a_proof_only_with_the_signed_settings(story, tmp_path, edit) -> None:
    run, _, _ = story
    path, genesis = tmp_path / "proof.json", tmp_path / "genesis.json"
    invoke("show", str(run.folder), "dealer-a", "--proof", str(path))
    invoke("export", str(run.folder), "--format", "genesis", "-o", str(genesis))
    proof = json.loads(path.read_bytes())
    state = proof["segments"][0]["checkpoint"]["state"]
    settings = state.pop("settings")
    if edit is not None:
        state["settings"] = settings | edit
    path.write_text(json.dumps(proof))
    is_accepted = invoke("verify", str(path), "--genesis", str(genesis))[0] == 0
    facts = outsiders_facts(proof, json.loads(genesis.read_bytes()))
    assert (is_accepted, facts is not None) == (edit == {}, edit == {})


@pytest.mark.usefixtures("without_summary_runs")
def test_the_stored_findings_of_a_fork_keep_the_settings_of_its_epoch(tmp_path) -> None:
    text = """steps = [{ at = "1s", configure = { leaders = ["v3", "v2"] } }]
    faults = [
      "byzantine node=v3 behaviour=equivocate at=6s groups=[[v2,v0],[v2,v1]]",
      "byzantine node=v2 behaviour=accomplice at=6s",
    ]
    expect = { safety = "violated", liveness = "ignore" }
    """
    run = chainsim.run(BASE + text, out=tmp_path)
    found = stored_forks(run.folder, run.scenario)
    assert set(found.findings.culprits) == {"v2", "v3"}
    assert found.origin.committees[1].leaders == ("v3", "v2")
    path = run.folder / "forensics.json"
    stored = msgspec.json.decode(path.read_bytes())
    stored["beginnings"]["1"]["state"]["settings"]["leaders"].reverse()
    path.write_bytes(msgspec.json.encode(stored))
    assert stored_forks(run.folder, run.scenario) is None
