"""Statistics of the mutation table, and the campaign journal."""

from pathlib import Path

import msgspec
import pytest

from chainsim.explore.generate.model import FaultModel
from chainsim.explore.mutants import BASE, Mutant, Planted, planted
from chainsim.explore.statistics import wilson
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.pools import InProcessExecutor
from chainsim.support.exit_codes import Refused
from tests.mutants import MUTANTS
from tests.unit.explore.support import NETWORK_KINDS, quick_base
from tools.campaigns.campaign import Base, Plan, hunt_all, table_of
from tools.campaigns.report import numbers, rate_of, seeds_of, verdict
from tools.campaigns.search import Hunt
from tools.campaigns.table import (
    BugTable,
    Row,
    best_strategy,
    cells,
    encoded,
    median_seeds,
    row_of,
    shares,
)
from tools.journal import Journal


@pytest.mark.parametrize(
    ("finds", "trials", "low", "high"),
    [  # Newcombe, Statistics in Medicine 17 (1998), table I, method 3
        (81, 263, 0.2553, 0.3662),
        (15, 148, 0.0624, 0.1605),
        (0, 20, 0.0, 0.1611),
        (1, 29, 0.0061, 0.1718),
    ],
)
def test_wilson_confidence_intervals_match_published_values(
    finds: int, trials: int, low: float, high: float
) -> None:
    assert wilson(finds, trials) == (pytest.approx(low, abs=5e-5), pytest.approx(high, abs=5e-5))


def test_the_wilson_interval_of_zero_trials_spans_zero_to_one() -> None:
    assert wilson(0, 0) == (0.0, 1.0)
    assert wilson(7, 7)[1] == pytest.approx(1.0)


@pytest.mark.parametrize(
    ("needed", "middle"),
    [
        ([3, 1, 2], 2.0),
        ([1, 2, None, 9, None], 9.0),
        ([1, None, None], None),
        ([], None),
        ([4, 7], 5.5),
    ],
)
def test_the_median_treats_a_sweep_without_detection_as_infinite(
    needed: list[int | None], middle: float | None
) -> None:
    assert median_seeds(needed) == middle


def a_hunt(strategy: str, sweep: int, runs: int, *violated: str) -> Hunt:
    return Hunt(
        strategy=strategy,
        sweep=sweep,
        first=sweep * 100,
        runs=runs,
        seed=sweep * 100 + runs - 1 if violated else None,
        check=violated[0] if violated else "",
        also=violated[1:],
        detail="words",
        commit="abc",
    )


def a_row(number: int, *hunts: Hunt) -> Row:
    mutant = msgspec.structs.replace(MUTANTS[number], unseen="it is hidden")
    return row_of(mutant, hunts)


ROWS = (
    a_row(2, a_hunt("swarm", 0, 3, "agreement", "liveness"), a_hunt("swarm", 1, 5, "agreement")),
    a_row(21, a_hunt("swarm", 0, 30, "liveness"), a_hunt("random", 0, 10, "liveness")),
    a_row(1, a_hunt("swarm", 0, 100), a_hunt("random", 0, 50, "validity", "liveness")),
    a_row(9, a_hunt("swarm", 0, 100), a_hunt("random", 0, 100)),
)
TABLE = BugTable(
    module="m",
    version="0",
    commits=("abc",),
    strategies=("swarm", "random"),
    sweeps=2,
    seeds=100,
    mutants=ROWS,
)


def test_a_table_cell_aggregates_detections_runs_and_median_over_sweeps() -> None:
    (cell,) = ROWS[0].cells
    assert (cell.sweeps, cell.finds, cell.runs, cell.median) == (2, 2, 8, 4.0)
    assert cell.checks == ("agreement", "liveness")
    assert cell.rate == tuple(round(bound, 7) for bound in wilson(2, 8))
    assert seeds_of(cell) == "4 (1 in 2 to 14)"
    half = cells([a_hunt("swarm", 0, 3, "agreement"), a_hunt("swarm", 1, 100)])
    assert seeds_of(half[0]).startswith("1 of 2")
    assert seeds_of(ROWS[3].cells[0]) == "> 100"
    assert rate_of(ROWS[3].cells[0]).endswith(" to ∞")


def test_an_interrupted_search_is_left_out_of_the_table() -> None:
    cut = msgspec.structs.replace(a_hunt("swarm", 0, 9), interrupted=True)
    assert cells([cut]) == ()


def test_per_check_statistics_list_the_mutants_it_detects_and_those_only_it_detects() -> None:
    found = {share.check: (share.alone, share.lost) for share in shares(ROWS)}
    assert found == {
        "agreement": ((2,), ()),  # one of its finds violates liveness too
        "liveness": ((2, 21, 1), (21,)),
        "validity": ((1,), ()),
    }
    assert shares(ROWS)[0].check == "liveness"


def test_disabling_a_check_keeps_detections_by_other_checks() -> None:
    blind = TABLE.without(frozenset({"liveness"}))
    assert [row.found for row in blind.mutants] == [True, False, True, False]
    assert blind.mutants[2].hunts[1].violated == ("validity",)
    assert [row.found for row in TABLE.mutants] == [True, True, True, False]
    other = TABLE.without(frozenset({"validity"}))
    assert other.mutants[2].hunts[1].check == "liveness"
    assert "2 of 4 found; not 21, 9" in verdict(blind)


def test_the_best_strategy_is_ranked_by_detections_then_median_seeds() -> None:
    assert best_strategy(ROWS[:2]) == "swarm"  # two found, against one
    assert best_strategy(ROWS) == "random"  # two each, and a middle one of 50 against none
    assert best_strategy(ROWS[1:2]) == "random"  # 10 against 30
    assert best_strategy(()) == ""


def test_a_saved_table_keeps_its_statistics_and_omits_failure_details() -> None:
    back = msgspec.json.decode(encoded(TABLE), type=BugTable)
    assert back.mutants[0].cells == TABLE.mutants[0].cells
    assert back.mutants[0].hunts[0].detail == ""
    assert shares(back.mutants) == shares(TABLE.mutants)


def test_a_long_list_of_mutant_numbers_is_shown_as_a_count() -> None:
    assert numbers((1, 2)) == "2: 1, 2"
    assert numbers(tuple(range(20))) == "20"
    assert numbers(()) == "none"


def a_plan(**changes: object) -> Plan:
    fields: dict[str, object] = {
        "bases": {BASE: Base(quick_base(), FaultModel(kinds=NETWORK_KINDS))},
        "module": "tests.mutants",
        "strategies": ("random",),
        "seeds": 40,
        "sweeps": 2,
    }
    return Plan(**{**fields, **changes})  # type: ignore[arg-type]


class Watched:
    """A progress display that records the title of each sweep."""

    def __init__(self) -> None:
        self.titles: list[str] = []

    def __call__(self, title: str, _seeds: int) -> Watched:
        self.titles.append(title)
        return self

    def __enter__(self) -> object:
        return lambda _sweep: None

    def __exit__(self, *_: object) -> None:
        return None


def hunted(plan: Plan, mutants: list[Mutant], journal: Journal) -> list[str]:
    watched = Watched()
    with InProcessExecutor() as executor:
        for _ in hunt_all(plan, mutants, journal, executor, watched):  # type: ignore[arg-type]
            pass
    return watched.titles


@pytest.mark.slow
def test_a_campaign_sweeps_every_mutant_once_before_it_sweeps_any_twice(tmp_path: Path) -> None:
    path = tmp_path / "runs" / "hunts.jsonl"
    chosen = [MUTANTS[2], MUTANTS[21]]
    titles = hunted(a_plan(), chosen, Journal(path))
    assert [title[:2].strip() for title in titles] == ["2", "21", "2", "21"]
    assert titles[2].endswith("sweep 2 of 2")
    with path.open("ab") as file:
        file.write(b'["hunt/2/swarm/2", {"str')  # an interrupt in the middle of a line
    known = Journal(path)
    assert hunted(a_plan(), chosen, known) == []
    table = table_of(a_plan(), chosen, known)
    assert all(len(row.hunts) == 2 and row.found for row in table.mutants)
    assert table_of(a_plan(), chosen, Journal(path)) == table
    assert len(Journal(path, fresh=True)) == 0


@pytest.mark.slow
def test_a_seed_that_also_fails_without_the_mutant_is_no_detection(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def broken(*args, **options):
        with planted(Planted("tests.mutants", 2)):
            return run_scenario(*args, **options)

    monkeypatch.setattr("tools.campaigns.search.run_scenario", broken)
    with pytest.raises(Refused, match="without the mutant too"):
        hunted(a_plan(), [MUTANTS[2]], Journal())


def test_an_interrupted_search_is_not_journalled(monkeypatch: pytest.MonkeyPatch) -> None:
    cut_short = Hunt(strategy="swarm", runs=3, interrupted=True)
    monkeypatch.setattr("tools.campaigns.campaign.hunt", lambda *_, **__: cut_short)
    journal = Journal()
    with pytest.raises(KeyboardInterrupt):
        hunted(a_plan(), [MUTANTS[2]], journal)
    assert len(journal) == 0


def test_the_campaign_digest_changes_with_seeds_and_bases_but_not_with_sweeps() -> None:
    plan = a_plan()
    assert plan.digest == a_plan(sweeps=5, strategies=("swarm",), commit="x").digest
    assert plan.digest != a_plan(seeds=41).digest
    assert plan.digest != a_plan(bases={BASE: Base(quick_base(), FaultModel())}).digest
    assert list(plan.range(1)) == list(range(40, 80))
