"""``chainsim show`` on the folders of runs and validators."""

import json
import sqlite3
from contextlib import closing

import pytest

from chainsim import open_run
from tests.cases import sized
from tests.properties.browsing import balances_agree, screens_agree
from tests.stored.releases import STORED
from tests.stored.runs import OWN_CHECK, RUNS
from tests.stored.upgraded import restored

FIRST_OF_EACH_RELEASE = list({path.parent: name for name, path in reversed(RUNS.items())}.values())


@pytest.mark.slow
def test_a_summary_suggests_show_first_and_a_scenario_stays_a_scenario(chainsim):
    assert "need a run" in chainsim("show", "gridlock", "3").stderr
    lines = chainsim("run", "gridlock", "--verbose").stdout.splitlines()
    assert [line.split()[0] for line in lines[-3:]] == ["browse", "verify", "replay"]
    assert chainsim("show", "gridlock", "block", "3").stdout.startswith("Block 3 of 9")
    scenario = chainsim("show", "gridlock")
    assert "show gridlock blocks" in scenario.stderr
    assert "9 blocks" not in scenario.stdout
    assert chainsim("show", "@last", "--toml").returncode == 2


@pytest.mark.slow
def test_long_lists_are_cut_unless_all_is_asked_for(chainsim):
    arguments = "show", str(RUNS["quick-1-04e00a6d"]), "transactions"
    assert "60 more are not shown; --all shows them." in chainsim(*arguments).stdout
    assert chainsim(*arguments, "--all").stdout.count(" pays ") == 80


@pytest.mark.slow
@pytest.mark.parametrize("name", sized(FIRST_OF_EACH_RELEASE[::3], list(RUNS)))
def test_a_run_of_an_earlier_release_can_be_browsed(name):
    run = open_run(RUNS[name])
    assert {*balances_agree(run), *screens_agree(run)} == {""}


def test_a_module_that_the_folder_names_is_not_imported(chainsim, tmp_path, monkeypatch):
    (tmp_path / "limits.py").write_text("open('imported', 'w').close()")
    monkeypatch.syspath_prepend(tmp_path)
    assert chainsim("show", str(RUNS[OWN_CHECK]), "tb-91").returncode == 0
    assert not (tmp_path / "imported").exists()


@pytest.mark.slow
def test_every_screen_of_a_fork_names_the_branch(chainsim):
    for what in ("", "5", "ash#2", "ash", "EUR", "waiting"):
        assert "on branch" in chainsim("show", str(RUNS["fork-bond-1-86045493"]), what).stdout


def test_a_violation_at_the_end_of_a_trace_hides_no_part_of_a_life():
    life = open_run(RUNS["colluders-fork-1-eb706c95"]).chain.transaction("ac91812b").life
    assert "sent-again" in [event.kind for event in life]


def test_a_run_of_the_protocol_alone_says_why_it_has_no_blocks(chainsim):
    done = chainsim("show", str(STORED / "e9ebb4c/lie-and-twin-1-bb1d4ec1"))
    assert (done.returncode, "the protocol ran alone" in done.stdout) == (0, True)


@pytest.mark.slow
def test_a_validator_has_the_blocks_that_its_release_recorded(chainsim, tmp_path):
    height, tip, _ = restored("c971011", "pbft", tmp_path)["blocks"][-1]
    block = json.loads(chainsim("show", "net/v0", "last", "--json").stdout)
    assert (block["kind"], block["height"], block["hash"]) == ("block", height, tip)
    assert "No client's record" in chainsim("show", "net/v0", "1.0").stdout


@pytest.mark.slow
def test_a_damaged_run_is_told_as_such(chainsim, tmp_path):
    chainsim("run", "gridlock")
    [folder] = (tmp_path / "runs").iterdir()
    with closing(sqlite3.connect(folder / "chain.sqlite")) as connection:
        connection.executescript("UPDATE balances SET amount = amount + 1")
        for what in ("bank-b", "PKR"):
            assert "don't follow from the blocks" in chainsim("show", "@last", what).stdout
        for edit in ("UPDATE receipts SET data = 7", "DELETE FROM receipts"):
            connection.executescript(edit)
            assert chainsim("show", "@last").returncode == 2
