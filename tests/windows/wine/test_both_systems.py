"""Linux and Windows get the same results, and each reads the other's runs."""

import json
import subprocess
import sys

import pytest

from tests.sources import ROOT
from tests.unit.cli.conftest import environment
from tests.unit.cli.stress_market import MARKET, RATE

PYTHONS = {"linux": sys.executable, "windows": ROOT / "build/windows/python"}
POSIX_ONLY = (
    "chainsim/processes/",
    "chainsim/runs/paired_runs/child_processes.py",
    "chainsim/runs/paired_runs/paired_run.py",
    "chainsim/studies/stress/shared_run.py",
    "chainsim/testing/failure_reports/black_box.py",
    "tools/",
)


@pytest.fixture
def chainsim(tmp_path):
    def run(system, *arguments):
        words = [PYTHONS[system], "-m", "chainsim", *arguments]
        done = subprocess.run(
            words, cwd=tmp_path, env=environment(), input=b"", capture_output=True, check=False
        )
        assert done.returncode == 0, (done.stdout + done.stderr).decode()
        return done.stdout.decode()

    return run


@pytest.mark.parametrize(
    "arguments",
    [
        ("programme", "--fault", "crash node=primary at=5s for=10s"),
        ("sovereign-day",),
        ("sovereign-week",),
        ("quick", "--set", "consensus.protocol=qbft", "--fault", "link loss=10% at=1s for=5s"),
        ("primary-crash", "--set", "consensus.protocol=raft"),
    ],
    ids=lambda arguments: arguments[0],
)
def test_a_run_has_one_digest_and_verifies_and_replays_on_the_other_system(chainsim, arguments):
    digests, verdicts = set(), set()
    for writer, reader in (("linux", "windows"), ("windows", "linux")):
        summary = json.loads(chainsim(writer, "run", *arguments, "--out", writer, "--json"))
        digests.add(summary["digest"])
        verdicts.add(chainsim(reader, "verify", summary["run_dir"]))
        chainsim(reader, "replay", summary["run_dir"], "--verify")
    assert len(digests) == len(verdicts) == 1


def test_a_sweep_has_one_digest(chainsim):
    sweep = ("explore", "explore-base", "--seeds", "12", "--jobs", "2", "--json")
    linux, windows = (json.loads(chainsim(system, *sweep))["sweeps"][0] for system in PYTHONS)
    assert linux["digest"] == windows["digest"]


def test_a_stress_test_has_the_same_rows(chainsim, tmp_path):
    (tmp_path / "market.toml").write_text(MARKET)
    rows = {}
    for system in PYTHONS:
        test = ("stress", "market.toml", "--set", RATE, "--jobs", "2", "--out", system, "--json")
        runs = json.loads(chainsim(system, *test))["runs"]
        rows[system] = [(run["screening"], run["money"]) for run in runs]
    assert rows["linux"] == rows["windows"] != []


def test_redirected_tables_have_the_same_bytes(chainsim):
    assert chainsim("linux", "seats", "programme") == chainsim("windows", "seats", "programme")


def test_types_hold_for_windows_outside_the_parts_that_need_posix():
    mypy = [sys.executable, "-m", "mypy", "--platform=win32", "--cache-dir=build/windows/mypy"]
    done = subprocess.run(mypy, cwd=ROOT, capture_output=True, text=True, check=False)
    *errors, summary = done.stdout.splitlines()
    assert "source files" in summary
    assert [error for error in errors if not error.startswith(POSIX_ONLY)] == []
