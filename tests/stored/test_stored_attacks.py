"""Attack tests of releases since 0.11.0, and a run and a sweep with a user's own code."""

import json
import shlex
import shutil
from pathlib import Path

import pytest

import chainsim as api
from tests.stored.outputs import json_keys
from tests.stored.releases import STORED
from tests.stored.runs import ESCAPED, LICENSOR, OWN_CHECK, RUNS, SPENT_TWICE, flat, summary_of
from tests.unit.cli.conftest import Chainsim

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

SAMPLES = STORED / "c971011"
ATTACK = json.loads((SAMPLES / "attack.json").read_bytes())
FOLDER = (SAMPLES / ATTACK["page"]).parent
LATER_SAMPLES = STORED / "54e9525"
"""An attack test of the licensor, which reports the powers of its role."""


def recorded_arguments(command: str, samples: Path = SAMPLES) -> list[str]:
    """The arguments with which the release ran ``command``, beginning with its name."""
    lines = (samples / "command.txt").read_text("utf-8").splitlines()
    (line,) = [line for line in lines if line.startswith(f"chainsim {command} ")]
    return shlex.split(line.partition(" > ")[0])[1:]


def answers(output: dict) -> set[tuple[str, str]]:
    return {(row["goal"], row["answer"]) for row in output["findings"]["goals"]}


@pytest.mark.parametrize("release", ["c971011", "4671fc2"], indirect=True)
def test_a_repeated_attack_test_keeps_its_released_fields_answers_and_files(
    chainsim: Chainsim, release: Path
) -> None:
    released = json.loads((release / "attack.json").read_bytes())
    shutil.copy(release / "bill.toml", ".")
    done = chainsim(*recorded_arguments("attack", release))
    assert done.returncode == 0, done.stderr
    current = json.loads(done.stdout)
    assert sorted(set(json_keys(released)) - set(json_keys(current))) == []
    assert answers(released) <= answers(current)
    written = {file.name for file in Path(current["page"]).parent.iterdir()}
    assert {file.name for file in (release / released["page"]).parent.iterdir()} <= written


def test_a_repeated_attack_test_keeps_the_released_powers_of_a_role(chainsim: Chainsim) -> None:
    released = json.loads((LATER_SAMPLES / "attack.json").read_bytes())
    shutil.copy(LATER_SAMPLES / "bill.toml", ".")
    done = chainsim(*recorded_arguments("attack", LATER_SAMPLES))
    assert done.returncode == 0, done.stderr
    current = json.loads(done.stdout)
    assert sorted(set(json_keys(released)) - set(json_keys(current))) == []
    assert answers(released) <= answers(current)
    assert {"mint", *released["findings"]["powers"]} <= set(current["findings"]["powers"])


def test_a_saved_demonstration_gives_the_recorded_fate_of_its_order() -> None:
    (file,) = LATER_SAMPLES.glob("bill-attack-*/delay-freeze.toml")
    for run in (api.open_run(RUNS[LICENSOR]), api.run(file)):
        assert run.summary.order_fates == ("other",)


@pytest.mark.parametrize("release", ["c971011", "4671fc2"], indirect=True)
def test_each_saved_demonstration_loads(release: Path) -> None:
    for row in json.loads((release / "attack.json").read_bytes())["findings"]["goals"]:
        assert api.load(release / row["demonstration"]["file"]).name == row["goal"]


@pytest.mark.parametrize(
    ("run", "harm"), [(SPENT_TWICE, "spent_twice"), (ESCAPED, "value_escaped")]
)
def test_a_saved_demonstration_still_does_its_recorded_harm(
    chainsim: Chainsim, run: str, harm: str
) -> None:
    summary = summary_of(run)
    recorded = {path: value for path, value in flat(summary) if harm in path}
    assert 100_000_000_00 in recorded.values()
    done = chainsim("run", str(FOLDER / f"{summary['scenario']}.toml"), "--json")
    repeated = dict(flat(json.loads(done.stdout)))
    assert {path: repeated.get(path) for path in recorded} == recorded


@pytest.mark.usefixtures("own_code")
@pytest.mark.filterwarnings("ignore:release 0.11.0 saved this file")
def test_released_checks_give_their_recorded_verdicts_under_a_released_attack() -> None:
    for run in (api.open_run(RUNS[OWN_CHECK]), api.run(RUNS[OWN_CHECK] / "scenario.toml")):
        passed = {check.name: check.ok for check in run.summary.checks}
        assert (passed["limits:NoLeaderChange"], passed["limits:CashStays"]) == (False, True)


@pytest.mark.usefixtures("own_code")
def test_resuming_a_released_sweep_with_own_code_starts_again(chainsim: Chainsim) -> None:
    (journal,) = Path(shutil.copytree(SAMPLES / "sweep", "sweep")).glob("*/journal.jsonl")
    stored = journal.read_bytes()
    done = chainsim(*recorded_arguments("explore"), "--resume", "--json")
    assert done.returncode in (0, 3), done.stderr  # Its seeds draw other faults today.
    assert json.loads(done.stdout)["sweeps"][0]["resumed"] == 0
    assert journal.read_bytes().startswith(stored)
    assert "Version 0.11.0 began a sweep" in " ".join(done.stderr.split())
