"""Replaying under another PYTHONHASHSEED detects a nondeterministic node."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.mutants.by_hand import written
from tests.unit.cli.conftest import environment

pytestmark = pytest.mark.slow

FLAKY = "tests.unit.goals.hash_dependent:HashDependent"


def chainsim(folder: Path, hash_seed: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", "chainsim", *arguments],
        cwd=folder,
        env=environment(PYTHONHASHSEED=hash_seed),
        capture_output=True,
        text=True,
        check=False,
    )


def digest(folder: Path, hash_seed: str, protocol: str) -> str:
    asked = ("run", "./small.toml", "--set", f"consensus.protocol={protocol}", "--json")
    done = chainsim(folder, hash_seed, *asked)
    assert done.returncode == 0, done.stderr
    found: str = json.loads(done.stdout)["digest"]
    return found


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (tmp_path / "small.toml").write_text(written(""))
    return tmp_path


def test_replay_diverges_if_a_replica_depends_on_the_hash_seed(folder: Path) -> None:
    assert digest(folder, "1", FLAKY) != digest(folder, "2", FLAKY)
    again = chainsim(folder, "3", "replay", "@last", "--verify")
    assert again.returncode == 5, "the replay diverges"
