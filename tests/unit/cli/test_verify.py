"""``chainsim verify``: output and exit codes."""

import json
import shutil
from pathlib import Path

import msgspec
import pytest

from chainsim.results.history.evidence import EvidenceFile, Malformed, judge, read_evidence
from chainsim.runs.folder_writing.recorded import run_recorded
from consensus.accountability.evidence import Verdict
from consensus.crypto import SCHEMES, Ed25519Scheme
from consensus.messages import signed
from consensus.misbehaviour import Misbehaviour
from consensus.types import Member
from scenarios.loader import load_text
from tests.unit.cli.conftest import Chainsim

EQUIVOCATION = """
schema = 6
name = "lies"
seed = 2
duration = "10s"
validators = 4
[consensus]
signatures = "{signatures}"
[genesis]
include = "cash"
[[workload]]
kind = "transfers"
rate = "10/s"
start = "1s"
stop = "2s"
[[faults]]
kind = "byzantine"
node = "v2"
behaviour = "conflicting-votes"
[expect]
culprits = ["v2"]
"""


def recorded_evidence(signatures: str, where: Path, seed: int | None = None) -> Path:
    """The evidence of a run in which v2 signed two COMMITs."""
    scenario = load_text(EQUIVOCATION.format(signatures=signatures), seed=seed)
    summary = run_recorded(scenario, where, "off")
    folder = Path(summary.run_dir)
    found = [line for line in summary.misbehaviour if line.kind == "conflicting-commit"]
    return folder / found[0].evidence


@pytest.fixture(scope="module")
def public(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return recorded_evidence("ed25519", tmp_path_factory.mktemp("public"))


@pytest.fixture(scope="module")
def private(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return recorded_evidence("fast", tmp_path_factory.mktemp("private"))


@pytest.mark.slow
def test_ed25519_evidence_verifies_without_its_run(
    chainsim: Chainsim, public: Path, tmp_path: Path
) -> None:
    copy = shutil.copy(public, tmp_path / "copy.json")
    done = chainsim("verify", str(copy))
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("Proven: v2, conflicting-commit\n  v2 signed two different")
    assert "Anybody can check this" in done.stdout
    assert "compare them" in done.stdout


@pytest.mark.slow
def test_evidence_in_a_run_folder_verifies_against_the_runs_keys(
    chainsim: Chainsim, public: Path
) -> None:
    done = chainsim("verify", "--json", str(public))
    found = json.loads(done.stdout)
    assert (done.returncode, found["exit_code"], found["proven"]) == (0, 0, True)
    assert (found["culprit"], found["kind"], found["signatures"]) == (
        "v2",
        "conflicting-commit",
        "ed25519",
    )
    assert found["chain"] == read_evidence(public).chain.hex()
    assert "anyone could have forged" in found["keys_used"]


@pytest.mark.slow
def test_evidence_with_fast_signatures_verifies_only_with_its_run(
    chainsim: Chainsim, private: Path, tmp_path: Path
) -> None:
    inside = chainsim("verify", str(private))
    assert inside.returncode == 0, inside.stderr
    assert "convinces nobody outside of the run" in inside.stdout
    copy = shutil.copy(private, tmp_path / "copy.json")
    outside = chainsim("verify", str(copy))
    assert outside.returncode == 2
    assert "--run RUN" in outside.stderr
    named = chainsim("verify", str(copy), "--run", str(private.parent.parent))
    assert named.returncode == 0, named.stderr


@pytest.mark.slow
def test_verify_rejects_evidence_from_another_chain(
    chainsim: Chainsim, public: Path, private: Path, tmp_path: Path
) -> None:
    other = recorded_evidence("ed25519", tmp_path / "runs", seed=3)
    copy = shutil.copy(other, tmp_path / "copy.json")
    assert chainsim("verify", str(copy)).returncode == 0
    for run in (public, private):
        foreign = chainsim("verify", str(copy), "--run", str(run.parent.parent))
        assert foreign.returncode == 1
        assert foreign.stdout.startswith("Not a valid proof: the file belongs to another chain")
    assert chainsim("verify", str(copy), "--run", str(other.parent.parent)).returncode == 0


@pytest.mark.slow
def test_verify_rejects_evidence_with_a_forged_committee(public: Path) -> None:
    """The file has the real chain id, but the forger's key for v2."""
    from chainsim.cli.find_failures.evidence import _run_mismatch

    scenario = load_text(EQUIVOCATION.format(signatures="ed25519"))
    content = read_evidence(public)
    assert _run_mismatch(content, scenario) is None
    forger = Ed25519Scheme().signer(bytes(32))
    members = tuple(
        Member(m.id, forger.public_key if m.id == "v2" else m.public_key) for m in content.committee
    )
    what = content.misbehaviour
    forged = msgspec.structs.replace(
        content,
        committee=members,
        misbehaviour=Misbehaviour(
            what.kind,
            "v2",
            signed(what.first, forger),  # type: ignore[type-var]
            signed(what.second, forger),  # type: ignore[type-var]
        ),
    ).sealed()
    assert judge(forged, Ed25519Scheme()).holds  # under its own keys
    later = msgspec.structs.replace(forged, epoch=1, committee_before=content.committee)
    for attempt in (forged, later):
        refused = _run_mismatch(attempt, scenario)
        assert refused is not None
        assert not refused.holds


LATER = """
[[faults]]
kind = "rotate-key"
node = "v1"
at = "1s"
[[faults]]
kind = "byzantine"
node = "v2"
behaviour = "conflicting-votes"
at = "6s"
[[workload]]
kind = "transfers"
rate = "10/s"
start = "2s"
stop = "9s"
"""


@pytest.mark.slow
@pytest.mark.parametrize("signatures", ["ed25519", "fast"])
def test_evidence_of_a_later_epoch_is_checked_under_that_epochs_keys(
    signatures: str, chainsim: Chainsim, tmp_path: Path
) -> None:
    """A key rotation of v1 starts a new epoch, in which v2 equivocates."""
    text = EQUIVOCATION.format(signatures=signatures).split("[[faults]]")[0] + LATER
    text = text.replace('duration = "10s"', 'duration = "30s"').replace(
        "[genesis]", "checkpoint_interval = 5\nwindow = 10\n[genesis]"
    )
    summary = run_recorded(load_text(text), tmp_path, "off")
    assert {line.node for line in summary.misbehaviour} == {"v2"}
    for line in summary.misbehaviour:
        path = Path(summary.run_dir) / line.evidence
        content = read_evidence(path)
        assert content.epoch == 1
        assert content.committee[1] != content.committee_before[1]
        done = chainsim("verify", str(path))
        assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.slow
def test_evidence_with_any_flipped_byte_is_rejected(public: Path, tmp_path: Path) -> None:
    text = public.read_bytes()
    target = tmp_path / "flipped.json"
    target.touch()
    for index in range(len(text)):
        flipped = ord("\n") if text[index] == ord(" ") else text[index] ^ (1 << index % 8)
        with target.open("r+b") as file:  # in place: to truncate a file waits for the disk
            file.write(text[:index] + bytes([flipped]) + text[index + 1 :])
        assert not verdict(target).holds, index
    for cut in (text[:-1], text + b"\n", text[: len(text) // 2], b""):
        target.write_bytes(cut)
        assert not verdict(target).holds
    target.write_bytes(text)
    assert verdict(target).holds


def verdict(path: Path) -> Verdict:
    try:
        content: EvidenceFile = read_evidence(path)
    except Malformed as error:
        return Verdict(False, str(error))
    return judge(content, SCHEMES[content.signatures]())


@pytest.mark.parametrize(
    ("text", "word"),
    [
        ("", "not an evidence file"),
        ("[]", "not an evidence file"),
        ('{"culprit": "v2"}', "missing required field"),
        ("\x00\xff", "not an evidence file"),
        ("[" * 100_000, "not an evidence file"),
    ],
)
def test_verify_exits_2_for_a_file_that_is_not_evidence(
    chainsim: Chainsim, tmp_path: Path, text: str, word: str
) -> None:
    target = tmp_path / "wrong.json"
    target.write_bytes(text.encode("latin-1"))
    done = chainsim("verify", str(target))
    assert done.returncode == 2
    assert word in done.stderr
    assert "Traceback" not in done.stderr


@pytest.mark.slow
def test_evidence_with_an_oversized_integer_is_rejected(public: Path, tmp_path: Path) -> None:
    target = tmp_path / "huge.json"
    huge = public.read_text().replace('"view": 0', f'"view": {2**70}', 1)
    target.write_text(huge)
    assert not verdict(target).holds


def test_verify_exits_2_for_a_missing_file(chainsim: Chainsim, tmp_path: Path) -> None:
    done = chainsim("verify", str(tmp_path / "nothing.json"))
    assert done.returncode == 2
    assert "nothing.json: No such file" in done.stderr
    assert chainsim("verify", str(tmp_path)).returncode == 2
