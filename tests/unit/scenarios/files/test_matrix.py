"""Latency matrices and lists of pairs: their layouts, units, gaps and size."""

import json
from decimal import Decimal
from pathlib import Path

import pytest

from chainsim.runs.build import build
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.places.cities import client_cities, own_matrix
from scenarios.schema import MatrixLatency, Scenario
from scenarios.syntax.toml_writer import to_inline_toml
from tests.unit.scenarios.files.answers import followed, refused
from tests.unit.scenarios.files.readings import (
    MATRIX,
    WITH_LATENCY,
    file_refusal,
    file_summary,
    values_of,
)
from tests.unit.scenarios.files.sovereign_market import BASE
from tests.unit.scenarios.imported_tables import CITIES, loaded, meaning
from tests.unit.scenarios.registers import proposal
from tests.unit.scenarios.workbook import write_workbook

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


def with_matrix(folder: Path, content: str, *cities: str, more: str = "") -> Scenario:
    (folder / "regions.csv").write_text(content, encoding="utf-8")
    return load_text(f"cities = {json.dumps(cities)}\n{SCENARIO}{more}", folder=folder)


def one_way_us(scenario: Scenario, one: str, other: str) -> int:
    assert isinstance(scenario.network.latency, MatrixLatency)
    return own_matrix(scenario.network.latency)[0].one_way_us(one, other)


@pytest.mark.parametrize("gap", ["0", "0.0", "", "-", "N/A", "NaN", "-1", "0 ms"])
def test_unmeasured_pair_is_an_error_only_if_both_cities_are_used(tmp_path: Path, gap: str) -> None:
    content = REGIONS.replace("GAP", gap)
    made = with_matrix(tmp_path, content, "North", "South 2", "East", "Island")
    assert one_way_us(made, "South 2", "North") == 59_000
    assert one_way_us(made, "East", "South 2") == 67_000, "taken from the other direction"
    assert one_way_us(made, "North", "Island") == 45_500, "a row without a column"
    with pytest.raises(ScenarioErrors, match=r"^network.latency: no latency for North - Gulf;"):
        with_matrix(tmp_path, content, "North", "Gulf")


@pytest.mark.slow
def test_incomplete_matrix_runs_and_is_stored(tmp_path: Path) -> None:
    made = with_matrix(tmp_path, REGIONS.replace("GAP", "0"), "North", "South 2")
    assert load_text(resolved_toml(made)) == made
    assert build(made).run().metrics["transactions_final"] == 2


def test_latency_file_must_also_cover_the_cities_of_clients(tmp_path: Path) -> None:
    party = 'genesis.parties = [{ id = "far", role = "dealer", city = "Gulf" }]'
    with pytest.raises(ScenarioErrors, match="no latency for North - Gulf"):
        with_matrix(tmp_path, REGIONS.replace("GAP", "0"), "North", more=party)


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
    assert one_way_us(with_matrix(tmp_path, content, "a1", "b1"), "b1", "a1") == 10_000


def test_unit_option_applies_to_a_square_table(tmp_path: Path) -> None:
    more = ["network.latency.units.latency=s"]
    (tmp_path / "regions.csv").write_text("RTT,a,b\na,0,0.021\nb,0.021,0\n", encoding="utf-8")
    made = load_text(f'cities = ["a", "b"]\n{SCENARIO}', overrides=more, folder=tmp_path)
    assert one_way_us(made, "a", "b") == 10_500


# Old version: schema 1 only warns of what later schemas refuse.
def test_zero_latency_in_a_list_of_city_pairs_is_accepted_with_a_warning_under_schema_1(
    tmp_path: Path,
) -> None:
    (tmp_path / "regions.csv").write_text("from,to,ms\na1,b1,0\n", encoding="utf-8")
    made = load_text(f'cities = ["a1", "b1"]\n{SCENARIO}', overrides=["schema=1"], folder=tmp_path)
    assert (one_way_us(made, "a1", "b1"), len(made.warnings)) == (0, 1)


@pytest.mark.slow
@pytest.mark.parametrize("is_square", [True, False])
def test_only_the_needed_cities_of_a_large_file_are_stored(tmp_path: Path, is_square: bool) -> None:
    span = range(80)
    rows = ["from,to,ms", *(f"c{a},c{b},{100 * a + b}" for a in span for b in span if a != b)]
    if is_square:
        rows = [",".join(["", *(f"c{b}" for b in span)])]
        rows += [",".join([f"c{a}", *(str((100 * a + b) * (a != b)) for b in span)]) for a in span]
    more = "schema = 6\nconsensus.status_interval = '9s'\n"
    more += 'genesis.parties = [{ id = "far", role = "dealer", city = "c5" }]'
    made = with_matrix(tmp_path, "\n".join(rows), "c3", "c7", more=more)
    assert (one_way_us(made, "c3", "c7"), one_way_us(made, "c5", "c3")) == (153_500, 251_500)
    assert len(made.network.latency.pairs) == 6
    with pytest.raises(ScenarioErrors, match='did you mean "c77"'):
        with_matrix(tmp_path, "\n".join(rows), "c3", "cc77", more=more)


SQUARE = "# From/to,lahore,Quetta,Abu Dhabi\nlahore,0,12.5,30\nquetta,,0,41\nabu_dhabi,31,41,0\n"


@pytest.mark.slow
def test_latency_file_parses_as_matrix_or_rows_and_must_be_complete(tmp_path: Path) -> None:
    text = BASE.replace('{ kind = "constant", value = "5ms" }', "LATENCY")

    def one_way(content: str, latency: str, pair: tuple[str, str]) -> int:
        (tmp_path / "lines.csv").write_text(content, encoding="utf-8")
        made = load_text(text.replace("LATENCY", latency), folder=tmp_path)
        assert load_text(resolved_toml(made)) == made
        assert set(client_cities(made).values()) == {"lahore"}
        assert isinstance(made.network.latency, MatrixLatency)
        return own_matrix(made.network.latency)[0].one_way_us(*pair)

    said = '{ file = "lines.csv", measured = "one-way" }'
    assert one_way(SQUARE, said, ("lahore", "quetta")) == 12_500
    assert one_way(SQUARE, said, ("quetta", "lahore")) == 12_500, "the other way is as long"
    assert one_way(SQUARE, said.replace("one-way", "round-trip"), ("lahore", "quetta")) == 6_250
    rows = "From;To;Round trip (ms)\nlahore;quetta;25,5\n"
    assert one_way(rows, '"lines.csv"', ("lahore", "quetta")) == 12_750
    for content, latency, message in (
        (SQUARE, '"lines.csv"', "say how its times were measured"),
        (rows, said, "its header says round-trip"),
    ):
        with pytest.raises(ScenarioErrors, match=message):
            one_way(content, latency, ("lahore", "quetta"))


UNNAMED = "lahore,quetta,dubai\n0,12.5,30\n12.5,0,41\n31,41,0\n"
NAMED_LAST = "lahore,quetta,dubai,City\n0,12.5,30,lahore\n12.5,0,41,quetta\n31,41,0,dubai\n"


@pytest.mark.parametrize(
    "content",
    [
        UNNAMED,
        "Our lines,,\n" + UNNAMED + "\nmeasured by us,,\n",
        UNNAMED.replace(",", ";").replace(".", ","),
        "," + UNNAMED.replace("\n", "\n,").removesuffix(","),
        "from/to," + UNNAMED.replace("\n", "\n,").removesuffix(","),
        NAMED_LAST,
        NAMED_LAST.replace("\n", ",,\n").replace("City", ""),
    ],
    ids=range(7),
)
def test_latency_matrix_parses_with_trailing_or_missing_row_labels(
    tmp_path: Path, content: str
) -> None:
    pairs = square(tmp_path, content)
    assert (pairs["lahore", "dubai"], pairs["dubai", "lahore"]) == (30_000, 31_000)
    assert pairs["lahore", "quetta"] == pairs["quetta", "lahore"] == 12_500


def test_unlabelled_matrix_with_reordered_or_missing_rows_is_refused(tmp_path: Path) -> None:
    first, *rows = UNNAMED.splitlines()
    with pytest.raises(ScenarioErrors, match=r"the rows have no names, and "):
        square(tmp_path, "\n".join([first, *reversed(rows)]))
    with pytest.raises(ScenarioErrors, match="no column for from, to, latency"):
        square(tmp_path, "\n".join([first, *rows[:2]]))


def square(folder: Path, content: str) -> dict[tuple[str, str], int]:
    (folder / "lines.csv").write_text(content, encoding="utf-8")
    said = '{ file = "lines.csv", measured = "one-way" }'
    made = load_text(BASE.replace('{ kind = "constant", value = "5ms" }', said), folder=folder)
    assert isinstance(made.network.latency, MatrixLatency)
    matrix = own_matrix(made.network.latency)[0]
    cities = ("lahore", "quetta", "dubai")
    return {(a, b): matrix.one_way_us(a, b) for a in cities for b in cities if a != b}


@pytest.mark.parametrize(
    "text",
    [
        "seconds,x,y\nx,,0.02\ny,0.02,",
        "Latency (µs)\n,x,y\nx,,20000\ny,20000,",
        "Latency in seconds\nfrom,to,latency\nx,y,0.02",
        "Measured for 60 seconds (US)\nfrom,to,latency\nx,y,20",
        "from,to,ms\nNanping,y,20",
        ",x,y\nx,-,20\ny,20,-\nSource: our operator",
    ],
)
def test_latency_units_come_from_titles_but_not_from_unrelated_text(text: str) -> None:
    assert {pair["ms"] for pair in values_of("latency", text)["pairs"]} == {Decimal(20)}


def test_implausible_latency_from_a_city_to_itself_is_reported(tmp_path: Path) -> None:
    error = file_refusal(
        tmp_path, MATRIX.replace("| 2 |", "| 3000 |"), WITH_LATENCY % '"t.markdown"'
    )
    assert "in t.markdown, the round trip from Rome to itself is 3,000 ms" in str(error)
    read = file_summary(tmp_path, MATRIX.replace("| 2 |", "| 90 |"), WITH_LATENCY % '"t.markdown"')
    assert "from most other cities: Rome (90.0 ms);" in read


@pytest.mark.parametrize(
    "text", ["1,8\n8,2\n", "from,to,ms\ncity-1,city-2,7\ncity-1,city-2,90\ncity-1,city-2,8\n"]
)
def test_latency_is_read_from_an_unlabelled_matrix_and_from_repeated_samples(
    tmp_path: Path, text: str
) -> None:
    latency = followed(tmp_path, "latency", text)[0].network.latency
    assert isinstance(latency, MatrixLatency)
    assert {it.ms for it in latency.pairs if it.from_ != it.to} == {Decimal(8)}


def test_latencies_may_be_separated_by_spaces() -> None:
    spaced = loaded("pairs", "# ours\nFrom To RTT\nOslo  Rome 40ms\nRome Oslo 41ms")
    assert meaning(spaced) == meaning(loaded("pairs", "From,To,RTT\nOslo,Rome,40\nRome,Oslo,41"))


def test_list_of_latencies_between_ip_addresses_is_not_taken_for_a_matrix() -> None:
    text = "From To RTT\n10.0.0.1 10.0.0.2 12\n10.0.0.1 10.0.0.3 14\n10.0.0.2 10.0.0.3 15"
    latency = loaded("pairs", text, 'cities=["10.0.0.1", "10.0.0.2"]').network.latency
    assert [it.ms for it in latency.pairs] == [12, 14, 15]


def test_workbook_with_several_matrices_and_wrapped_labels(tmp_path: Path) -> None:
    oslo, rome = "North\nOslo", "South\nRome"
    sheets = {
        name: [["RTT", oslo, rome], [oslo, 1, ms], [rome, ms, 1]]
        for name, ms in (("median", 40), ("worst", 90))
    }
    write_workbook(tmp_path / "t.xlsx", **sheets)
    with pytest.raises(ScenarioErrors, match=r'its sheets are \["median", "worst"\]'):
        load_text(f'{CITIES}network.latency = "t.xlsx"', folder=tmp_path)
    source = CITIES + 'network.latency = { file = "t.xlsx", sheet = "worst" }'
    pairs = load_text(source, folder=tmp_path).network.latency.pairs
    assert {(it.from_, it.to): it.ms for it in pairs}["Oslo", "Rome"] == 90


def test_order_of_unnamed_rows_is_asked_and_repeated_cities_are_numbered() -> None:
    text = "Oslo,Rome,US,US\n1,40,90,95\n41,2,80,85\n91,81,3,9\n96,86,8,4"
    assert 'row_order = "?", measured = "?"' in str(proposal(refused("square", text)))
    scenario = loaded("square", text, 'FILE.row_order="as-columns"', 'FILE.measured="one-way"')
    times = {(it.from_, it.to): it.ms for it in scenario.network.latency.pairs}
    assert (times["Rome", "Oslo"], times["US (2)", "Rome"]) == (41, 86)


@pytest.mark.parametrize("separator", [",", ";", "\t", " "])
@pytest.mark.parametrize(
    "rows",
    [
        ["a 2 121 58", "b 121 3 164", "c 58 164 2"],
        ["c 58 164 2", "a 2 121 58", "b 121 3 164"],
        ["a - - -", "b 121 - -", "c 58 164 -"],
    ],
    ids=["full", "reordered", "triangle"],
)
def test_a_header_without_its_corner_cell_is_read_like_one_with_it(tmp_path, rows, separator):
    def latencies(header):
        content = "".join(f"{row}\n" for row in (header, *rows)).replace(" ", separator)
        return with_matrix(tmp_path, content, "a", "b", "c", "a").network.latency

    assert latencies("a b c") == latencies("city a b c")


def test_title_that_may_name_a_unit_in_another_language_is_doubted():
    text = "Laufzeiten in Mikrosekunden\nfrom,to,latency\nOslo,Bern,9000\n"
    file = to_inline_toml({"file": "t.csv", "text": text, "measured": "one-way"})
    with pytest.raises(ScenarioErrors, match="a title may give the unit"):
        load_text(f'duration = "1s"\ncities = ["Oslo", "Bern"]\nnetwork.latency = {file}')
