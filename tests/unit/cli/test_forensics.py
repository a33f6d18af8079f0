"""``chainsim forensics``: output, evidence files and exit codes."""

import json
import shutil
from pathlib import Path

import pytest

from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import Played, run_recorded, run_timed
from chainsim.runs.follow_ups.needs import NOTHING
from scenarios.loader import load
from tests.unit.cli.conftest import Chainsim

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def forked(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder of a run in which colluding validators fork the chain."""
    runs = tmp_path_factory.mktemp("a")
    return Path(run_recorded(load("colluders-fork"), runs, "off", needs=NOTHING).run_dir)


def test_forensics_names_the_culprits_of_a_fork_with_valid_proofs(
    chainsim: Chainsim, forked: Path
) -> None:
    done = chainsim("forensics", str(forked))
    assert done.returncode == 0, done.stderr
    assert "Provably guilty: exchange-a, exchange-b." in done.stdout
    found = json.loads(chainsim("forensics", "--json", str(forked)).stdout)
    assert found["culprits"] == ["exchange-a", "exchange-b"]
    assert found["forks"][0]["views"] == [0, 0]
    assert len(found["proofs"]) == 2
    for proof in found["proofs"]:
        checked = chainsim("verify", proof["evidence"])
        assert checked.returncode == 0
        assert checked.stdout.startswith(f"Proven: {proof['node']}, {proof['kind']}")


def test_forensics_uses_qbft_terms_for_a_qbft_run(chainsim: Chainsim, tmp_path: Path) -> None:
    scenario = load("colluders-fork", ["consensus.protocol=qbft"])
    done = chainsim("forensics", run_recorded(scenario, tmp_path, "off").run_dir)
    assert done.stdout.startswith("First fork at height 1: two batches, both of round 0. Forks: ")


def test_forensics_accuses_no_validator_without_a_fork(chainsim: Chainsim, tmp_path: Path) -> None:
    summary = run_recorded(load("quick", ["workload[0].stop=2s"]), tmp_path, "off")
    done = chainsim("forensics", summary.run_dir)
    assert done.returncode == 0
    assert done.stdout == "No fork: the logs of mof, sbp, pvara, exchange-a agree on every block.\n"
    assert list((Path(summary.run_dir) / "evidence").iterdir()) == []
    assert not Path(summary.run_dir, "forensics.json").exists()


@pytest.mark.parametrize(("signatures", "level"), [("ed25519", "milestones"), ("fast", "off")])
def test_forensics_names_the_culprits_even_if_a_code_change_breaks_the_replay(
    chainsim: Chainsim, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, signatures: str, level
) -> None:
    """No validator sees both votes of a culprit here, so the run itself reports no proof."""
    scenario = load("besu-restart-forks", [f"consensus.signatures={signatures}"])
    summary = run_recorded(scenario, tmp_path, level)
    assert not summary.misbehaviour
    monkeypatch.setattr("consensus.qbft.schedule.BlockSchedule.wait_us", lambda _self: 0)
    assert chainsim("replay", summary.run_dir, "--verify").returncode == 5
    done = chainsim("forensics", summary.run_dir, "--json")
    found = json.loads(done.stdout)
    assert (done.returncode, found["culprits"], found["complete"]) == (0, ["v1", "v3"], True)
    assert [fork["sequence"] for fork in found["forks"]] == [3]
    assert [chainsim("verify", it["evidence"]).returncode for it in found["proofs"]] == [0, 0]


def test_interrupted_run_stores_the_forks_up_to_its_end(chainsim: Chainsim, tmp_path: Path) -> None:
    def until_1500_ms(scenario, new_recorder) -> Played:
        simulation = build(scenario, new_recorder())
        return Played(scenario, simulation, run_timed(simulation, until_us=1_500_000)[0])

    summary = run_recorded(load("colluders-fork"), tmp_path, "off", player=until_1500_ms)
    found = json.loads(chainsim("forensics", summary.run_dir, "--json").stdout)
    assert found["culprits"] == ["exchange-a", "exchange-b"]
    assert 0 < len(found["forks"]) < 10


@pytest.mark.parametrize(
    ("old", "new"), [('"culprit":"exchange-a"', '"culprit":"sbp"'), ('"forks":[', "")]
)
def test_forged_or_damaged_stored_forks_are_replaced_by_a_replay(
    chainsim: Chainsim, forked: Path, tmp_path: Path, old: str, new: str
) -> None:
    stored = shutil.copytree(forked, tmp_path / "copy") / "forensics.json"
    text = stored.read_text("utf-8")
    assert old in text
    stored.write_text(text.replace(old, new), "utf-8")
    assert "guilty: exchange-a, exchange-b." in chainsim("forensics", str(stored.parent)).stdout


def test_forensics_exits_5_if_the_replay_diverges_without_saved_proofs(
    chainsim: Chainsim, forked: Path, tmp_path: Path
) -> None:
    copy = tmp_path / "copy"
    copy.mkdir()
    for name in ("scenario.toml", "summary.json"):
        text = (forked / name).read_text("utf-8")
        (copy / name).write_text(text.replace("seed = 1", "seed = 2", 1), "utf-8")
    done = chainsim("forensics", str(copy))
    assert done.returncode == 5
    assert "differs from its recording" in done.stderr


def test_forensics_reports_saved_proofs_if_the_replay_diverges(
    chainsim: Chainsim, forked: Path, tmp_path: Path
) -> None:
    """Simulates a run recorded by an earlier version."""
    copy = tmp_path / "copy"
    shutil.copytree(forked, copy, ignore=shutil.ignore_patterns("forensics.json"))
    scenario = copy / "scenario.toml"
    text = scenario.read_text("utf-8")
    changed = text.replace('fsync = "2ms"', 'fsync = "3ms"', 1)
    assert changed != text
    scenario.write_text(changed, "utf-8")
    done = chainsim("forensics", str(copy))
    assert done.returncode == 0, done.stderr
    assert "differs from its recording" in done.stderr
    assert "recorded: exchange-a, exchange-b." in done.stdout
    found = json.loads(chainsim("forensics", "--json", str(copy)).stdout)
    assert (found["forks"], found["culprits"]) == (None, ["exchange-a", "exchange-b"])


def test_forensics_rejects_an_unknown_run(chainsim: Chainsim) -> None:
    done = chainsim("forensics", "nothing")
    assert done.returncode == 2
    assert "was not found" in done.stderr
