"""Placing validators in cities, and matching the spellings of a city."""

import re
from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.places.cities import client_cities, default_city
from scenarios.plan.selectors import selected_node_ids
from tests.unit.scenarios.registers import MARKET
from tests.unit.scenarios.small_scenarios import BARE, SHORT, SMALL


def test_cities_are_assigned_round_robin_to_unplaced_validators() -> None:
    settings = ['cities=["karachi","dubai","singapore"]', "validators=5"]
    for order in (settings, settings[::-1]):
        scenario = load_text(SMALL, overrides=[*order, "validators[1].city=london"])
        cities = [validator.city for validator in scenario.validators]
        assert cities == ["karachi", "london", "singapore", "karachi", "dubai"]
        assert load_text(resolved_toml(scenario)) == scenario
    assert {v.city for v in load_text(SMALL).validators} == {"islamabad"}


@pytest.mark.parametrize(
    ("cities", "wrong"),
    [
        ('["karachi","duba"]', ['cities[1]: unknown city "duba"; did you mean "dubai"?']),
        ('["karachi",3]', ['cities[1]: expected a string, got an integer; put it in quotes: "3"']),
    ],
)
def test_invalid_entry_in_cities_is_reported_once(cities: str, wrong: list[str]) -> None:
    with pytest.raises(ScenarioErrors) as refused:
        load_text(SMALL, overrides=["validators=9", f"cities={cities}"])
    assert [str(error) for error in refused.value.errors] == wrong


def test_an_unknown_city_names_the_remedy() -> None:
    with pytest.raises(ScenarioErrors, match=r"for other cities, set network\.latency"):
        load_text('schema = 6\nname = "a"\nduration = "9s"\nvalidators = 4\ncities = ["amman"]')


def test_cities_of_a_matrix_match_in_any_letter_case() -> None:
    pairs = '[{from="Abu Dhabi",to="Karachi",ms=5}]'
    matrix = f'network.latency={{kind="matrix",measured="one-way",pairs={pairs}}}'
    for cities in ('cities=["abu-dhabi"]', 'cities=["Abu Dhabi","KARACHI"]'):
        scenario = load_text(SHORT, "small", (matrix, cities))
        assert client_cities(scenario)["dealer-a"].lower() == "karachi"


def test_capitalised_cities_of_a_matrix_match_the_default_city(tmp_path: Path) -> None:
    (tmp_path / "t.csv").write_text("from,to,RTT (ms)\nIslamabad,Karachi,24", encoding="utf-8")
    scenario = load_text(MARKET, overrides=["network.latency=t.csv"], folder=tmp_path)
    assert 'from = "islamabad"' in resolved_toml(scenario)


@pytest.mark.parametrize(("other", "city"), [("Karachi", "karachi"), ("Quito", "lima")])
def test_a_party_without_a_city_runs_in_karachi_if_the_latencies_have_it(
    tmp_path: Path, other: str, city: str
) -> None:
    (tmp_path / "rtt.csv").write_text(f"from,to,rtt ms\nLima,{other},9\n", encoding="utf-8")
    scenario = load_text(BARE + MATRIX + 'cities = ["Lima"]\n', folder=tmp_path)
    assert default_city(scenario).lower() == city


MATRIX = 'network.latency = "rtt.csv"\n'


@pytest.mark.parametrize("name", ["São Paulo", "são-paulo"])
def test_selector_names_a_city_in_any_spelling(tmp_path: Path, name: str) -> None:
    (tmp_path / "rtt.csv").write_text("from,to,rtt ms\nSão Paulo,Lima,9\n", encoding="utf-8")
    fault = f'faults = [{{ kind = "crash", node = "city:{name}", at = "1s" }}]\n'
    scenario = load_text(
        BARE + MATRIX + 'cities = ["São Paulo", "Lima"]\n' + fault, folder=tmp_path
    )
    assert selected_node_ids(scenario, scenario.faults[0].node) == ["v0", "v2"]


def test_validators_without_a_city_get_one_error_with_a_remedy(tmp_path: Path) -> None:
    (tmp_path / "rtt.csv").write_text("from,to,rtt ms\nQuito,Lima,9\n")
    with pytest.raises(
        ScenarioErrors, match=r"without a city.*its cities are Quito, Lima"
    ) as raised:
        load_text(BARE + MATRIX, folder=tmp_path)
    (cities,) = re.findall(r"cities = \[.*?\]", str(raised.value))
    assert load_text(BARE + MATRIX + cities, folder=tmp_path).validators[1].city == "Lima"


@pytest.mark.parametrize("cities", ['["amman"]', '["dublin", "Abu Dhabi", "karachi", "dubai"]'])
def test_the_lines_in_the_error_of_an_unknown_city_define_it(cities: str) -> None:
    text = f'schema = 6\nname = "a"\nduration = "9s"\nvalidators = 4\ncities = {cities}\n'
    with pytest.raises(ScenarioErrors) as refused:
        load_text(text)
    lines = [line for error in refused.value.errors for line in str(error).splitlines()[1:]]
    assert load_text(text + "\n".join(lines)).network.latency.pairs


@pytest.mark.parametrize("city", ["amman", r"two\nlines"])
def test_an_unknown_city_of_several_validators_gets_one_error(city: str) -> None:
    with pytest.raises(ScenarioErrors) as refused:
        load_text(f'name = "a"\nduration = "9s"\nvalidators = 4\ncities = ["{city}", "dubai"]\n')
    [error] = refused.value.errors
    assert f'unknown city "{city}"' in str(error).splitlines()[0]
