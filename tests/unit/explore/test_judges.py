"""The specification check in sweeps, replay and shrinking."""

import json
from pathlib import Path

import pytest

from chainsim.checks.suite import SPECIFICATION
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.outcome import judges, judges_of
from consensus.pbft.replica import Replica
from scenarios.loader import load
from tests.unit.cli.conftest import Chainsim
from tests.unit.explore.support import QUICK

WEAK = Planted("tests.mutants", 2)
"""Quorums of 2f: each run prepares on too few votes, and few of them fork."""
OTHER = "consensus.protocol=chainsim.examples.two_phase:TwoPhase"
UNJUDGED = "No specification judged the runs; chainsim has one only for PBFT."


class Derived(Replica):
    """A subclass that doesn't declare PBFT's rules."""


@pytest.fixture
def base(tmp_path: Path) -> str:
    (tmp_path / "base.toml").write_text(QUICK)
    return "./base.toml"


def asked(base: str, *more: str) -> tuple[str, ...]:
    return ("explore", base, "--seeds", "1", "--kinds", "slow", *more)


@pytest.mark.slow
def test_a_specification_only_failure_is_saved_replayed_and_shrunk(
    chainsim: Chainsim, base: str
) -> None:
    with planted(WEAK):
        assert chainsim(*asked(base, "--no-spec")).returncode == 0
        done = chainsim(*asked(base, "--save-regressions", "--json"))
        assert done.returncode == 3
        (sweep,) = json.loads(done.stdout)["sweeps"]
        (group,) = sweep["groups"]
        assert (group["check"], group["also"], sweep["specification"]) == (SPECIFICATION, [], True)
        assert group["category"] == "rule 4"

        folder = Path(group["run_dir"])
        assert "rule 4" in chainsim("replay", str(folder), "--verbose").stdout
        assert chainsim("replay", str(folder)).returncode == 3
        assert group["shrunk"] == f"{folder.as_posix()}/smallest.toml"
        assert chainsim("run", group["shrunk"], "--spec").returncode == 3
        assert [path.name.rpartition("-")[0] for path in Path("regressions").iterdir()] == [
            f"quick-base-{SPECIFICATION}"
        ]

        shrunk = chainsim("shrink", str(folder), "--limit", "2s").stdout
        assert f"{SPECIFICATION} stays violated" in shrunk
        assert "smallest.toml --spec" in shrunk.splitlines()[-1], "the command to run it"
        likely = chainsim("when", str(folder), "--points", "2", "--tries", "1", "--json")
        assert json.loads(likely.stdout)["check"] == SPECIFICATION


@pytest.mark.slow
def test_a_sweep_without_the_specification_says_so_in_its_output(
    chainsim: Chainsim, base: str
) -> None:
    assert "No specification" not in chainsim(*asked(base)).stdout
    assert "judged the runs; it is turned off" in chainsim(*asked(base, "--no-spec")).stdout
    done = chainsim(*asked(base, "--set", OTHER, "--no-shrink"))
    assert UNJUDGED in done.stdout
    refused = chainsim(*asked(base, "--set", OTHER, "--spec"))
    assert refused.returncode == 2
    assert "the specification is of PBFT" in " ".join(refused.stderr.split())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "reason"),
    [
        ("consensus.quorum=3", "sets consensus.quorum"),
        (f"consensus.protocol={__name__}:Derived", "DECLARATION = Replica.DECLARATION"),
    ],
)
def test_a_changed_pbft_gets_the_true_reason_for_having_no_specification(
    chainsim: Chainsim, base: str, setting: str, reason: str
) -> None:
    command = asked(base, "--set", setting, "--sizes", "4", "--strategy", "random")
    remark = " ".join(chainsim(*command).stdout.split()).partition("No specification judged")[2]
    assert reason in remark
    assert reason in " ".join(chainsim(*command, "--spec").stderr.split())


@pytest.mark.slow
def test_a_resumed_sweep_keeps_its_original_spec_setting(chainsim: Chainsim, base: str) -> None:
    def sweep(*more: str) -> tuple[int, bool]:
        (found,) = json.loads(chainsim(*asked(base, "--json", *more)).stdout)["sweeps"]
        return found["resumed"], found["specification"]

    assert sweep("--no-spec") == (0, False)
    assert sweep("--resume") == (1, False)
    assert sweep("--resume", "--spec") == (0, True)
    assert sweep("--resume") == (1, True), "there is one of either kind now"


def test_reproducing_a_failure_enables_the_specification_only_if_needed() -> None:
    scenario = load("quick")
    assert judges(scenario) == judges_of(scenario, "") == (SPECIFICATION,)
    assert judges_of(scenario, SPECIFICATION) == (SPECIFICATION,)
    assert judges_of(scenario, "liveness") == ()
    assert judges(load("quick", (OTHER,))) == ()


def test_a_protocol_derived_from_pbft_is_not_checked_against_the_specification() -> None:
    derived = "consensus.protocol=tests.unit.goals.hash_dependent:HashDependent"
    assert judges(load("quick", (derived,))) == ()
