"""Tests that each goal is rated as reached, short, partly measured or missing."""

import json
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from tests.mutants import MUTANTS
from tests.unit.cli.conftest import Chainsim
from tools.campaigns.search import Hunt
from tools.campaigns.table import BugTable, Row, row_of
from tools.goals import command
from tools.goals.rating import (
    GOALS,
    MISSING,
    PARTLY,
    REACHED,
    SHORT,
    rate,
    read_journals,
    read_table,
)
from tools.program import run_program

SAFETY, MEDIAN, LIVENESS, QUICK, FULL, CLEAN, SPEED, TWINS, TWICE = list(GOALS)[:9]
SHRINK, EXHAUST, STATES, ACCEPTS, REJECTS, FORENSICS = list(GOALS)[9:]


def a_sweep(runs: int, *alarms: str, checks: tuple[str, ...] = ("specification",)) -> Any:
    return {"runs": runs, "alarms": list(alarms), "checks": list(checks)}


def a_chunk(digest: str, python: str, runs: int = 10_000) -> Any:
    return {"runs": runs, "digest": digest, "python": python, "alarms": []}


def some_forks(**changes: Any) -> Any:
    nothing: dict[str, Any] = {"innocents": [], "escaped": [], "refused": []}
    return {"seeds": 10_000, "forks": 7_000, **nothing, **changes}


def a_search(**changes: Any) -> Any:
    found = {"complete": True, "states": 10_000, "violations": 0, "states_per_min": 60_000}
    return {**found, **changes}


def explored(per_s: float, deliveries: int) -> Any:
    return {"name": "explore", "per_s": per_s, "detail": {"median_deliveries": deliveries}}


ALL = {f"determinism/{v}/0": a_chunk("a", v) for v in ("3.14", "3.15")}
SMALL = {"size": 9, "by_hand": 7, "wall_s": 10.0, "of": 1}
PASS = {"wall_s": 600, "cores": 2, "found": 1, "of": 9, "planted": 9}

CASES: list[tuple[str, str, dict[str, Any]]] = [
    (CLEAN, REACHED, {"sweep/random/0": a_sweep(60_000), "sweep/swarm/0": a_sweep(40_000)}),
    (CLEAN, PARTLY, {"sweep/random/0": a_sweep(99_999)}),
    (CLEAN, SHORT, {"sweep/random/0": a_sweep(100_000, "liveness at seed 3")}),
    (ACCEPTS, REACHED, {"sweep/random/0": a_sweep(100_000, "liveness at seed 3")}),
    (ACCEPTS, PARTLY, {"sweep/random/0": a_sweep(5)}),
    (ACCEPTS, SHORT, {"sweep/random/0": a_sweep(5, "specification at seed 3")}),
    (ACCEPTS, MISSING, {"sweep/random/0": a_sweep(5, checks=("agreement",))}),
    (SPEED, REACHED, {"bench/explore": explored(35.0, 400)}),
    (SPEED, SHORT, {"bench/explore": explored(34.9, 400)}),
    (SPEED, SHORT, {"bench": {"rows": [explored(900.0, 399)]}}),
    (TWINS, REACHED, {"bench/twins": {"name": "twins", "per_s": 100.0, "unit": "s"}}),
    (TWINS, SHORT, {"bench/twins": {"name": "twins", "per_s": 99.9, "unit": "s"}}),
    (TWICE, REACHED, ALL),
    (TWICE, PARTLY, {n: a_chunk("a", "3.15") for n in ALL}),
    (TWICE, PARTLY, {n: a_chunk("a", r["python"], 500) for n, r in ALL.items()}),
    (TWICE, SHORT, {**ALL, "determinism/again/0": a_chunk("b", "3.14")}),
    (TWICE, MISSING, {"determinism/once/0": a_chunk("a", "3.14")}),
    (
        TWICE,
        PARTLY,
        {"sweep/swarm/0": a_chunk("a", "3.14"), "determinism/again/0": a_chunk("a", "3.14")},
    ),
    (
        TWICE,
        SHORT,
        {"sweep/swarm/0": a_chunk("a", "3.14"), "determinism/again/0": a_chunk("b", "3.15")},
    ),
    (SHRINK, REACHED, {"shrink/23": SMALL}),
    (SHRINK, SHORT, {"shrink/23": {**SMALL, "size": 11}}),
    (SHRINK, SHORT, {"shrink/23": {**SMALL, "wall_s": 61.0}}),
    (SHRINK, PARTLY, {"shrink/23": {**SMALL, "of": 2}}),
    (SHRINK, MISSING, {"shrink/23": {"check": ""}}),
    (EXHAUST, REACHED, {"exhaust/view-0": a_search()}),
    (EXHAUST, PARTLY, {"exhaust/view-0": a_search(complete=False)}),
    (EXHAUST, SHORT, {"exhaust/view-0": a_search(violations=1)}),
    (STATES, REACHED, {"exhaust/view-0": a_search()}),
    (STATES, MISSING, {"exhaust/view-0": a_search(states=42)}),
    (STATES, SHORT, {"exhaust/view-0": a_search(states_per_min=49_999)}),
    (FORENSICS, REACHED, {"forensics/0": some_forks()}),
    (FORENSICS, PARTLY, {"forensics/0": some_forks(seeds=9)}),
    (FORENSICS, SHORT, {"forensics/0": some_forks(innocents=[4])}),
    (FORENSICS, SHORT, {"forensics/0": some_forks(escaped=[4])}),
    (FORENSICS, SHORT, {"forensics/0": some_forks(refused=[4])}),
    (QUICK, REACHED, {"mutants/quick": PASS}),
    (QUICK, SHORT, {"mutants/quick": {**PASS, "wall_s": 601}}),
    (QUICK, PARTLY, {"mutants/quick": {**PASS, "cores": 1}}),
    (QUICK, PARTLY, {"mutants/quick": {**PASS, "of": 8}}),
]


@pytest.mark.parametrize(("goal", "wanted", "results"), CASES)
def test_goal_state_follows_from_its_measurement_and_sample_size(
    goal: str, wanted: str, results: dict[str, Any]
) -> None:
    assert rate(results)[goal].state == wanted


def test_all_goals_are_not_measured_without_results() -> None:
    assert {line.state for line in rate({}).values()} == {"not measured"}
    assert all(line.got == "" and line.how for line in rate({}).values())


def test_test_cases_cover_every_goal_both_reached_and_missed() -> None:
    for wanted in (REACHED, SHORT):
        tested = {goal for goal, found, _ in CASES if found == wanted}
        of_table = {SAFETY, MEDIAN, LIVENESS, FULL, REJECTS}
        assert tested | of_table == set(GOALS)


# -- mutation results -----------------------------------------------------------


def searched(
    strategy: str, sweep: int, runs: int, *violated: str, refused: str | None = "rule 4"
) -> Hunt:
    return Hunt(
        strategy=strategy,
        sweep=sweep,
        runs=runs,
        seed=runs if violated else None,
        check=violated[0] if violated else "",
        also=violated[1:],
        specification=None if not violated else refused,
    )


def a_table(*, seeds: int = 10_000, sweeps: int = 5, **rows: list[Hunt]) -> BugTable:
    """Builds a table in which each mutant is found after 100 seeds; ``bug_N`` overrides row N."""
    made: list[Row] = []
    for number, mutant in MUTANTS.items():
        usual = [
            searched(strategy, sweep, 100, "agreement", "one-prepared-digest")
            for strategy in ("random", "swarm")
            for sweep in range(sweeps)
        ]
        made.append(row_of(mutant, rows.get(f"bug_{number}", usual)))
    return BugTable(
        module="m",
        version="0",
        commits=(),
        strategies=("random", "swarm"),
        sweeps=sweeps,
        seeds=seeds,
        mutants=tuple(made),
    )


ACCEPTED = [searched("swarm", 0, 9, "agreement", refused="")] * 10
NOT = [searched(strategy, sweep, 10_000) for strategy in ("random", "swarm") for sweep in range(5)]


@pytest.mark.parametrize(
    ("goal", "wanted", "table"),
    [
        (SAFETY, REACHED, a_table()),
        (SAFETY, SHORT, a_table(bug_9=NOT)),
        (SAFETY, REACHED, a_table(bug_19=NOT)),  # breaks liveness
        (SAFETY, PARTLY, a_table(seeds=500, bug_9=[searched("swarm", 0, 500)])),
        (LIVENESS, REACHED, a_table(bug_19=NOT)),
        (LIVENESS, SHORT, a_table(bug_19=NOT, bug_13=NOT)),
        (MEDIAN, REACHED, a_table(bug_9=NOT)),
        (MEDIAN, PARTLY, a_table(sweeps=4)),
        (
            MEDIAN,
            SHORT,
            a_table(**{f"bug_{n}": [searched("swarm", 0, 201, "x")] for n in MUTANTS}),
        ),
        (FULL, REACHED, a_table()),
        (FULL, PARTLY, a_table(sweeps=4)),
        (FULL, PARTLY, a_table(bug_2=[])),
        (REJECTS, REACHED, a_table()),
        (REJECTS, SHORT, a_table(**{f"bug_{n}": ACCEPTED for n in range(1, 6)})),
    ],
)  # fmt: skip
def test_mutant_goal_states_follow_from_the_mutation_table(
    goal: str, wanted: str, table: BugTable
) -> None:
    assert rate({}, table)[goal].state == wanted


def test_goal_that_the_specification_rejects_mutants_is_unmeasured_if_it_did_not_run() -> None:
    unasked = [searched("swarm", 0, 9, "agreement", refused=None)]
    blind = a_table(**{f"bug_{n}": unasked for n in MUTANTS})
    assert rate({}, blind)[REJECTS].state == MISSING


# -- journals ----------------------------------------------------------------------------


def test_read_journals_skips_sample_runs_and_truncated_lines(tmp_path: Path) -> None:
    whole = json.dumps(["sweep/random/0", a_sweep(7)])
    (tmp_path / "harness.jsonl").write_text(whole + '\n["sweep/random/500", {"ru')
    sample = json.dumps(["sweep/random/500", a_sweep(3)])
    (tmp_path / "harness-sample-3.jsonl").write_text(sample + "\n")
    assert list(read_journals(tmp_path)) == ["sweep/random/0"]
    assert not read_journals(tmp_path / "nowhere")


def test_read_table_returns_none_for_an_invalid_file(tmp_path: Path) -> None:
    path = tmp_path / "bugs.json"
    path.write_text("[]")
    assert read_table(path) is None


@pytest.fixture
def saved(tmp_path, monkeypatch) -> Path:
    """Path of the saved goal results in an otherwise empty checkout."""
    monkeypatch.setattr(command, "ROOT", tmp_path)
    monkeypatch.setattr(command, "commit", lambda: "abc")
    (tmp_path / ".acceptance").mkdir()
    (tmp_path / "tests/measured").mkdir(parents=True)
    return tmp_path / "tests/measured/goals.json"


@pytest.fixture
def goals(chainsim: Chainsim) -> Chainsim:
    return partial(chainsim, main=partial(run_program, command.command))


def test_goals_uses_saved_results_only_where_no_journal_has_one(
    goals, saved, tmp_path, monkeypatch
) -> None:
    def rated(*options):
        lines = json.loads(goals("--json", *options).stdout)["goals"]
        return [(line["state"], line["commit"]) for line in lines if line["got"]]

    journal = tmp_path / ".acceptance/harness.jsonl"
    journal.write_text(json.dumps(["forensics/0", some_forks()]))
    assert rated("--save", str(saved)) == [(REACHED, "")]
    journal.write_text(json.dumps(["forensics/0", some_forks(escaped=[4])]))
    assert rated() == [(SHORT, "")]
    journal.unlink()
    monkeypatch.setattr(command, "commit", lambda: "def")
    assert rated("--save", str(saved)) == rated() == [(REACHED, "abc")]


def test_goals_exits_2_if_the_saved_results_are_invalid(goals, saved) -> None:
    saved.write_text("{}")
    assert goals().returncode == 2
