"""A sweep passes only what its runs have tested, and its digest covers all of them."""

from xml.etree import ElementTree

import pytest
from msgspec.structs import replace

import chainsim as api
from chainsim.explore.sweep import protocol_runs, strategies
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.outcome import Outcome
from tests.known_bugs.paxos import Paxos
from tests.unit.explore.support import a_job
from tests.unit.protocols.protocol_run.small_nodes import Idle

IDLE = f"{Idle.__module__}:Idle"
PAXOS = f"{Paxos.__module__}:Paxos"


@pytest.fixture(autouse=True)
def _short_seeds(monkeypatch):
    monkeypatch.setattr(protocol_runs, "EVENTS", 500)


@pytest.mark.slow
def test_only_the_sweep_without_a_decision_fails_and_skips_safety(chainsim):
    varied = ("--vary", f"consensus.protocol={IDLE},{PAXOS}")
    asked = ("explore", "explore-protocol", *varied, "--strategy", "protocol", "--seeds", "1")
    for resume in ((), ("--resume",)):
        done = chainsim(*asked, *resume, "--junit", "out.xml", COLUMNS="300")
        assert done.returncode == 1
        assert done.stdout.count("no honest validator decided anything in 1 seed") == 1
        idle, paxos = (
            {case.get("name"): [verdict.tag for verdict in case] for case in suite.iter("testcase")}
            for suite in ElementTree.parse("out.xml").getroot()
        )
        assert (idle["safety"], idle["run"]) == (["skipped"], ["failure"])
        assert (paxos["safety"], paxos["run"]) == ([], [])


@pytest.mark.slow
def test_default_sweep_without_a_decision_fails_even_if_liveness_is_ignored(tmp_path):
    settings = {"consensus.protocol": IDLE, "expect.liveness": "ignore"}
    found = api.sweep("explore-protocol", settings, seeds=1, out=tmp_path)
    assert (found.exit_code, found.report.nothing_decided) == (1, True)
    with pytest.raises(AssertionError, match="safety is not tested"):
        found.check()


UNDECIDED = Outcome(seed=0, found=(), digest="a", unjudged=("safety", "money", "liveness"))
DECIDED = Outcome(seed=0, found=(), digest="b", unjudged=("money", "liveness"))
LEDGER = Outcome(seed=0, found=(), digest="c", unjudged=("liveness",), ledger_only=True)


@pytest.fixture
def seed_of(monkeypatch):
    """Runs one seed of the default strategy, whose parts have the given outcomes."""

    def run(*parts: Outcome):
        monkeypatch.setattr(strategies, "parts_of", lambda *_: [("x", n) for n in range(2)])
        monkeypatch.setattr(strategies, "_run", lambda _job, _name, place: parts[place])
        return run_chunk(a_job(), 0, 1)

    return run


@pytest.mark.parametrize(
    ("parts", "unjudged"),
    [
        ((UNDECIDED, DECIDED), {"money", "liveness"}),
        ((DECIDED, UNDECIDED), {"money", "liveness"}),
        ((UNDECIDED, LEDGER), {"safety", "liveness"}),
    ],
)
def test_a_seed_judges_safety_if_any_of_its_runs_with_consensus_decides(seed_of, parts, unjudged):
    assert set(seed_of(*parts).unjudged) == unjudged


def test_a_seeds_digest_changes_with_each_of_its_runs(seed_of):
    other = replace(DECIDED, digest="other")
    seeds = seed_of(DECIDED, DECIDED), seed_of(DECIDED, other), seed_of(other, DECIDED)
    assert len({chunk.digests for chunk in seeds}) == 3
