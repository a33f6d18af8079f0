"""Latency matrices as providers publish them: incomplete, and larger than a scenario needs."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from chainsim.runs.build import build
from scenarios.cities import own_matrix
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.schema import MatrixLatency, Scenario

SCENARIO = """
name = "regions"
duration = "5s"
validators = 4
consensus.signatures = "fast"
network.latency = { file = "regions.csv", measured = "round-trip" }
workload = [{ kind = "transfers", rate = "2/s", stop = "2s" }]
"""
REGIONS = """Source,North,South 2,Gulf,East
North,,120,GAP,32
South 2,118,,GAP,134
East,34,GAP,GAP,
Island,91,180,GAP,70
"""


def loaded(folder: Path, content: str, *cities: str, more: str = "") -> Scenario:
    (folder / "regions.csv").write_text(content, encoding="utf-8")
    return load_text(f"cities = {json.dumps(cities)}\n{SCENARIO}{more}", folder=folder)


def one_way_us(scenario: Scenario, one: str, other: str) -> int:
    assert isinstance(scenario.network.latency, MatrixLatency)
    return own_matrix(scenario.network.latency)[0].one_way_us(one, other)


@pytest.mark.parametrize("gap", ["0", "0.0", "", "-", "N/A", "NaN", "-1", "0 ms"])
def test_unmeasured_pair_is_an_error_only_if_both_cities_are_used(tmp_path: Path, gap: str) -> None:
    content = REGIONS.replace("GAP", gap)
    made = loaded(tmp_path, content, "North", "South 2", "East", "Island")
    assert one_way_us(made, "South 2", "North") == 59_000
    assert one_way_us(made, "East", "South 2") == 67_000, "taken from the other direction"
    assert one_way_us(made, "North", "Island") == 45_500, "a row without a column"
    with pytest.raises(ScenarioErrors, match=r"^network.latency: no latency for North - Gulf;"):
        loaded(tmp_path, content, "North", "Gulf")


def test_incomplete_matrix_runs_and_is_stored(tmp_path: Path) -> None:
    made = loaded(tmp_path, REGIONS.replace("GAP", "0"), "North", "South 2")
    assert load_text(resolved_toml(made)) == made
    assert build(made).run().metrics["transactions_final"] == 2


def test_latency_file_must_also_cover_the_cities_of_clients(tmp_path: Path) -> None:
    party = 'genesis.parties = [{ id = "far", role = "dealer", city = "Gulf" }]'
    with pytest.raises(ScenarioErrors, match="no latency for North - Gulf"):
        loaded(tmp_path, REGIONS.replace("GAP", "0"), "North", more=party)


@pytest.mark.parametrize(
    "content",
    [
        "from,to,ms\na1,b1,20\nb1,a1,0\na1,c1,\nc1,b1,n/a\n",
        ",From,a1,b1\n0,a1,0,20\n1,b1,20,0\n",
        "| Latency (ms) | a1 | b1 |\n| --- | :-: | :-: |\n| **a1** | | 20 |\n| **b1** | 20 | |\n",
        "Source,a1,b1,c1,d1,e1\na1,,20,5,6,7\nb1,20,,5,6,7\n",
    ],
    ids=["rows", "index-column", "markdown", "few-rows"],
)
def test_latency_files_in_other_layouts_give_the_same_latency(tmp_path: Path, content: str) -> None:
    assert one_way_us(loaded(tmp_path, content, "a1", "b1"), "b1", "a1") == 10_000


def test_unit_option_applies_to_a_square_table(tmp_path: Path) -> None:
    more = ["network.latency.units.latency=s"]
    (tmp_path / "regions.csv").write_text("RTT,a,b\na,0,0.021\nb,0.021,0\n", encoding="utf-8")
    made = load_text(f'cities = ["a", "b"]\n{SCENARIO}', overrides=more, folder=tmp_path)
    assert one_way_us(made, "a", "b") == 10_500


def test_zero_latency_in_a_list_of_city_pairs_is_accepted_with_a_warning_under_schema_1(
    tmp_path: Path,
) -> None:
    made = loaded(tmp_path, "from,to,ms\na1,b1,0\n", "a1", "b1")
    assert (one_way_us(made, "a1", "b1"), len(made.warnings)) == (0, 1)


@pytest.mark.slow
@pytest.mark.parametrize("is_square", [True, False])
def test_only_the_needed_cities_of_a_large_file_are_stored(tmp_path: Path, is_square: bool) -> None:
    span = range(80)
    rows = ["from,to,ms", *(f"c{a},c{b},{100 * a + b}" for a in span for b in span if a != b)]
    if is_square:
        rows = [",".join(["", *(f"c{b}" for b in span)])]
        rows += [",".join([f"c{a}", *(str((100 * a + b) * (a != b)) for b in span)]) for a in span]
    more = "schema = 2\nconsensus.status_interval = '9s'\n"
    more += 'genesis.parties = [{ id = "far", role = "dealer", city = "c5" }]'
    made = loaded(tmp_path, "\n".join(rows), "c3", "c7", more=more)
    assert (one_way_us(made, "c3", "c7"), one_way_us(made, "c5", "c3")) == (153_500, 251_500)
    assert len(made.network.latency.pairs) == 6
    with pytest.raises(ScenarioErrors, match='did you mean "c77"'):
        loaded(tmp_path, "\n".join(rows), "c3", "cc77", more=more)
