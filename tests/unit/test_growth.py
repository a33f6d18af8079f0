"""Tests of ``python -m tools.growth``: its rows, its arithmetic and its command line."""

import json
import tomllib
from pathlib import Path

import pytest
from click.testing import CliRunner

from chainsim.support.exit_codes import Refused
from scenarios.workload import WORKLOADS
from tools.growth.command import command, line, misses_goal
from tools.growth.measure import Cost, growth, run, write
from tools.growth.parts import SCENARIO
from tools.growth.rows import ROWS


def test_every_kind_of_workload_has_a_growth_row() -> None:
    documents = (tomllib.loads(make(2)[SCENARIO]) for make, _ in ROWS.values())
    assert {it["kind"] for document in documents for it in document["workload"]} == set(WORKLOADS)


@pytest.mark.acceptance
@pytest.mark.parametrize("name", ROWS)
def test_each_growth_benchmark_runs_successfully_at_size_two(name: str, tmp_path: Path) -> None:
    file = write(name, 2, tmp_path)
    assert run(file) == 0, file.with_suffix(".txt").read_text(encoding="utf-8")


def test_growth_ratios_exclude_fixed_costs_and_expose_quadratic_ones() -> None:
    def cost(n: int) -> Cost:
        return Cost(cpu_s=0.6 + n * n / 1000, peak_kb=50_000 + 300 * n)

    row = growth("log", 10, cost(1), cost(10), cost(100))
    assert (row.cpu_s, row.memory_mb) == ((0.099, 9.999), (2.7, 29.7))
    assert (row.time_ratio, row.memory_ratio) == (round(101 / 11, 2), 1)
    assert line(row).endswith("above 1.3")
    assert not misses_goal(growth("validators", 10, cost(1), cost(10), cost(100)))


@pytest.mark.slow
def test_growth_benchmark_saves_a_row_at_the_given_size(tmp_path: Path) -> None:
    file = tmp_path / "growth.json"
    done = CliRunner().invoke(command, ["transfers=3", "--save", str(file)])
    (row,) = json.loads(file.read_text(encoding="utf-8"))["rows"]
    assert (row["name"], row["n"]) == ("transfers", 3)
    assert done.output.splitlines()[1].split()[:2] == ["transfers", "3"]


@pytest.mark.parametrize(("row", "message"), [("bid", 'mean "bids"'), ("bids=1", "at least 2")])
def test_growth_benchmark_refuses_an_unknown_row_or_size(row: str, message: str) -> None:
    with pytest.raises(Refused, match=message):
        CliRunner().invoke(command, [row], catch_exceptions=False)
