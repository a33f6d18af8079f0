"""A tour of the commands and of the Python API."""

import sys
from pathlib import Path

import pytest

import chainsim as api
from chainsim.cli.group import COMMANDS
from scenarios.support import shell
from tests.sources import ROOT

PAXOS = "consensus.protocol=chainsim.examples.paxos:Paxos"
TOURS = {
    "scenario": [
        ("list", 0, "programme"),
        ("schema", 0, "validators"),
        ("new bill", 0, "bill.toml"),
        ("validate bill.toml", 0, "bill"),
        ("seats bill.toml", 0, "halt"),
        ("costs small.toml", 0, "disk"),
        ("run small.toml --vary validators=4,7 --jobs 2", 0, "validators"),
        ("bench decide-4", 0, "decide-4"),
    ],
    "run": [
        ("run programme", 0, "everything holds"),
        ("show last programme", 0, "72.00 %"),
        ("verify last", 0, "is intact"),
        ("replay last --verify", 0, "digest"),
        ("show last bank-a#1 --proof proof.json", 0, "proof.json"),
        ("export last --format genesis -o genesis.json", 0, ""),
        ("verify proof.json --genesis genesis.json", 0, "✓"),
        ("export last --format csv -o tables", 0, "tables"),
        ("export last --format xlsx -o tables.xlsx", 0, "tables.xlsx"),
        ("report last", 0, "report.html"),
        ("report last --format png -o chart.png", 0, ".png"),
        ("run programme --seed 2", 0, "everything holds"),
        ("compare programme-1 programme-2", 1, "finality"),
    ],
    "fork": [
        ("run colluders-fork", 0, "fork"),
        ("forensics last", 0, "guilty"),
        ("run small.toml --set consensus.quorum=n --fault crash", 4, "liveness"),
        ("when last --points 2 --tries 2 --jobs 2", 0, ""),
        ("shrink last", 0, "smallest.toml"),
    ],
    "search": [
        ("attack sandbox role:exchange --jobs 2", 0, "halt"),
        ("designs sovereign-week week-standby --jobs 2", 0, "is best at"),
        ("stress sovereign-week --targets bank-a --every 8h --jobs 1", 0, "stress.html"),
        (f"explore explore-protocol --set {PAXOS} --seeds 2 --jobs 2", 3, "agreement"),
        (f'exhaust "{ROOT}/docs/examples/equivocator.toml" --set faults=[]', 0, "states"),
    ],
}
"""Commands that run in order, each with its exit code and a part of its output."""
REAL = ("deploy quick", "node v0", "submit bank", "collect net", "calibrate", "run quick --real")


@pytest.mark.parametrize("tour", TOURS)
def test_commands_end_as_on_linux(chainsim, small, tour):
    for command, code, text in TOURS[tour]:
        done = chainsim(*shell.split(command))
        output = done.stdout + done.stderr
        assert (done.returncode, text in output) == (code, True), f"{command}\n{output}"


def test_the_tours_leave_out_no_command():
    lines = [*REAL, *(command for tour in TOURS.values() for command, _, _ in tour)]
    assert set(COMMANDS) - {line.split()[0] for line in lines} == set()


@pytest.mark.parametrize("command", REAL)
def test_commands_for_real_nodes_name_wsl_and_write_nothing(chainsim, command):
    done = chainsim(*command.split())
    assert (done.returncode, "WSL" in done.stderr, list(Path().iterdir())) == (2, True, [])


def test_a_protocol_in_another_program_is_explored(process):
    program = shell.join([sys.executable, str(ROOT / "chainsim/examples/tendermint.py")])
    done = process("explore", "explore-protocol", "--exec", program, "--seeds", "3", "--jobs", "1")
    assert (done.returncode, "seeds 0 to 2" in done.stdout) == (0, True), done.stderr


def test_the_api_runs_and_varies_a_scenario(small, tmp_path):
    assert api.run(tmp_path / small).ok
    assert len(api.vary(tmp_path / small, {"validators": [4, 7]}, jobs=2).rows) == 2
