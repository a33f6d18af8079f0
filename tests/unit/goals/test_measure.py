"""Tests of the acceptance measurements and of the ``goals`` command."""

import json
from functools import cache, partial
from pathlib import Path

import pytest

from consensus.accountability.forensics import Findings
from consensus.types import max_faulty
from scenarios.loader import load
from tests.unit.cli.conftest import Chainsim
from tools.acceptance import forks, measure
from tools.goals.command import command
from tools.goals.rating import GOALS, PARTLY, SHORT, rate
from tools.program import run_program


@pytest.fixture
def goals(chainsim: Chainsim) -> Chainsim:
    return partial(chainsim, main=partial(run_program, command))


@pytest.mark.acceptance
def test_forensics_convicts_f_plus_1_validators_and_no_honest_one_after_random_forks() -> None:
    found = measure.forensics(0, 12, jobs=1)
    assert found["seeds"] == 12
    assert found["forks"] >= 4
    assert rate({"forensics/0": found})["forensics"].state == PARTLY


@pytest.mark.slow
def test_fork_scenarios_cover_all_sizes_and_both_attacks() -> None:
    scenarios = [forks.attack_scenario(seed) for seed in range(40)]
    assert {len(s.validators) for s in scenarios} == set(forks.SIZES)
    kinds = [{type(f).__struct_config__.tag for f in s.faults} for s in scenarios]
    assert any("byzantine" in each for each in kinds)
    assert any("lost-fsync" in each for each in kinds)
    for scenario, found in zip(scenarios, kinds, strict=True):
        f = max_faulty(len(scenario.validators))
        byzantine = {
            n for fault in scenario.faults if fault.makes_hostile() for n in fault.selectors()
        }
        assert len(byzantine) > f, found


@cache
def a_fork() -> int:
    return next(seed for seed in range(40) if forks.judged(seed).forked)


@pytest.mark.slow
@pytest.mark.parametrize("wrong", ["innocents", "escaped", "refused"])
def test_wrong_forensics_result_fails_the_forensics_goal(
    wrong: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    seed = a_fork()
    investigate = forks.investigate_scenario

    def erring(scenario: object) -> object:
        found = investigate(scenario)  # type: ignore[arg-type]
        culprits = {"innocents": (*found.findings.culprits, found.honest[0])}.get(wrong, ())
        findings = _Claims(found.findings, culprits)
        return _Swapped(found, findings)

    if wrong == "refused":
        monkeypatch.setattr(forks, "judge", lambda *_: _Refused())
    else:
        monkeypatch.setattr(forks, "investigate_scenario", erring)
    found = measure.forensics(seed, seed + 1, jobs=1)
    assert found[wrong] == [seed]
    assert rate({"forensics/0": found})["forensics"].state == SHORT


class _Refused:
    holds = False


class _Claims:
    """Findings that name other culprits."""

    def __init__(self, real: Findings, culprits: tuple[str, ...]) -> None:
        self.forks, self.proofs, self.culprits = real.forks, real.proofs, culprits


class _Swapped:
    def __init__(self, real: object, findings: _Claims) -> None:
        self._real, self.findings = real, findings

    def __getattr__(self, name: str) -> object:
        return getattr(self._real, name)


@pytest.mark.acceptance
def test_sweep_of_correct_code_has_no_alarm_and_one_digest_across_hash_seeds() -> None:
    here = measure.clean(measure.TWICE, 1, 4, jobs=1)
    assert (here["runs"], here["alarms"]) == (3, [])
    assert "agreement" in here["checks"]
    once = measure.determinism(1, 4, hash_seed="77")
    assert once == {name: here[name] for name in ("runs", "digest", "python")}
    other = measure.clean(measure.TWICE, 4, 7, jobs=1)
    assert other["digest"] != once["digest"]
    results = {"determinism/once/0": once, "determinism/again/0": other}
    assert rate(results)["twice"].state == SHORT


def test_quick_sample_includes_every_kind_of_measurement() -> None:
    names = {name.partition("/")[0] for name, _ in measure.samples(4, 1)}
    assert names == {"sweep", "bench", "determinism", "forensics", "shrink", "exhaust"}


# -- the command -------------------------------------------------------------------------


def test_goals_without_measurements_exits_1_and_names_the_measuring_command(
    goals: Chainsim, tmp_path: Path
) -> None:
    empty = tmp_path / "none"
    empty.mkdir()
    (tmp_path / "bugs.json").write_text("{}")
    asked = ("--journals", str(empty), "--bugs", str(tmp_path / "bugs.json"))
    done = goals(*asked, COLUMNS="200")
    assert done.returncode == 1
    assert done.stdout.splitlines()[-1] == "no goal was measured"
    assert "make acceptance AREA=harness" in done.stdout
    lines = json.loads(goals(*asked, "--json").stdout)["goals"]
    assert [line["goal"] for line in lines] == [goal for _, goal, _ in GOALS.values()]


@pytest.mark.parametrize(
    ("seeds", "tally"),
    [
        (10_000, "1 of 1 measured goals reached"),
        (1, "0 of 1 measured goals reached, and 1 only partly measured"),
    ],
)
def test_goals_counts_unmeasured_goals_apart_and_still_exits_1(
    goals: Chainsim, tmp_path: Path, seeds: int, tally: str
) -> None:
    result = {"seeds": seeds, "forks": 1, "escaped": [], "innocents": [], "refused": []}
    (tmp_path / "harness.jsonl").write_text(json.dumps(["forensics/0", result]))
    no_table = tmp_path / "bugs.json"
    no_table.write_text("{}")
    done = goals("--journals", str(tmp_path), "--bugs", str(no_table), COLUMNS="200")
    assert done.stdout.splitlines()[-1] == f"{tally}; {len(GOALS) - 1} more not measured"
    assert done.returncode == 1


def test_goals_names_a_missed_goal_and_its_failing_seed(goals: Chainsim, tmp_path: Path) -> None:
    journal = ["forensics/0", {"seeds": 1, "forks": 1, "escaped": [7], "innocents": [],
                               "refused": []}]  # fmt: skip
    (tmp_path / "harness.jsonl").write_text(json.dumps(journal))
    done = goals("--journals", str(tmp_path), COLUMNS="200")
    assert "too few at 7" in done.stdout
    assert "falls short      forensics: f+1 culprits in every fork" in done.stdout


def test_goals_with_measure_quick_reports_newly_measured_samples(
    goals: Chainsim, monkeypatch: pytest.MonkeyPatch
) -> None:
    step = ("bench/twins", lambda: {"name": "twins", "per_s": 123})
    monkeypatch.setattr(measure, "samples", lambda *_: [step])
    assert "123 schedules/s" in goals("--measure", "quick").stdout


def test_goals_exits_2_for_missing_input_paths(goals: Chainsim) -> None:
    assert goals("--journals", "nowhere").returncode == 2
    assert goals("--bugs", "nowhere.json").returncode == 2


def test_exhaustive_measurement_searches_one_and_two_views_of_four_validators(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    asked: list[tuple[str, ...]] = []

    def command(*arguments: str) -> dict[str, object]:
        scenario = load(arguments[1])
        asked.append(arguments[2:4])
        assert len(scenario.validators) == 4
        kept = ("bound", "complete", "stop", "states", "states_per_min", "violations")
        return dict.fromkeys((*kept, "depth"), 1)

    monkeypatch.setattr(measure, "_command", command)
    found = {name: measure.exhaustive(name, "1s") for name in measure.EXHAUSTIVE}
    assert asked == [("--views", "1"), ("--views", "2")]
    assert all(set(result) >= {"complete", "states", "violations"} for result in found.values())
    assert all("depth" not in result for result in found.values())


@pytest.mark.slow
def test_exhaustive_search_of_view_0_with_one_equivocator_finds_no_violation() -> None:
    found = measure.exhaustive("view 0, one equivocator", "60s")
    assert (found["complete"], found["violations"]) == (True, 0)
    assert found["states"] > 10
