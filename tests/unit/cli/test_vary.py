"""``run --vary``: the table of settings, and the search for a limit."""

import csv
import io
import json
import re
from pathlib import Path
from unittest.mock import patch

import pytest
from msgspec.structs import replace
from rich.console import Console

from chainsim.api.results import Variation
from chainsim.cli.write_and_run.variation_table import COSTS, tables
from chainsim.runs.build import build
from chainsim.studies.planning.capacity.bisection import MAX_RUNS, Bisection
from chainsim.studies.planning.capacity.limit import parse_limit
from chainsim.studies.planning.measuring import measure
from chainsim.studies.planning.setting_labels import headings, labels
from chainsim.studies.planning.variation import RunRow, setting_combinations
from chainsim.trace.recorder import Recorder
from scenarios import loader
from scenarios.syntax.overrides import setting_of
from scenarios.tables.metrics import METRICS, WHOLE_RUN_RATES
from tests.cases import sized
from tests.points import point_of
from tests.unit.cli.conftest import SMALL, Chainsim

COLUMNS_WITH_A_LOAD = [
    "load_throughput",
    *(name for name, it in METRICS.items() if it.has_column and name not in WHOLE_RUN_RATES),
    "height",  # The scenario has a limit on it.
]
CSV = (
    "network.loss,seed,offered_per_hour,sent_per_hour,final_per_hour,finality_p50,finality_p99,"
    "view_changes,availability_ppm,bytes_sent,exit_code,"
)


@pytest.fixture(autouse=True)
def _one_core(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keeps runs in this process; the documentation tests cover parallel runs."""
    monkeypatch.setattr("os.process_cpu_count", lambda: 1)


def test_a_settings_grid_has_every_combination_of_the_given_values() -> None:
    assert setting_combinations([("a", ("1", "2")), ("b", ("x",))]) == [
        point_of("a=1", "b=x"),
        point_of("a=2", "b=x"),
    ]


@pytest.mark.parametrize(
    ("low", "high", "bound", "answer"),
    [
        ("100/s", "4000/s", 1460, ("1460/s", "1470/s")),
        ("0", "0.5", 0.1, ("0.1", "0.102")),
        ("1", "9", 5, ("5", "6")),
        ("10ms", "20ms", 13, ("13ms", "14ms")),
    ],
)
def test_search_converges_on_the_highest_value_within_the_limit(
    low: str, high: str, bound: float, answer: tuple[str, str]
) -> None:
    search = Bisection(low, high)
    tried = []
    for value in search.open():
        tried.append(value)
        search.record(value, float(search.number(value)) <= bound)
    holds, fails = search.answer
    assert float(search.number(holds)) <= bound < float(search.number(fails))
    assert len(tried) <= 16
    if low != "0":
        assert search.answer == answer


@pytest.mark.parametrize("ends", [("1", "2s"), ("2", "1"), ("a", "b"), ("1s", "1s")])
def test_search_rejects_an_invalid_range(ends: tuple[str, str]) -> None:
    with pytest.raises(ValueError, match="expected"):
        Bisection(*ends)


@pytest.mark.parametrize("text", ["finality <= 1s", "finality_p99 1s", "finality_p99 <= 1", ""])
def test_parse_limit_rejects_an_invalid_expression(text: str) -> None:
    with pytest.raises(ValueError, match=r"expected|unknown figure"):
        parse_limit(text)


def test_distinct_setting_values_get_distinct_labels() -> None:
    crash, later = (f'[{{kind="crash",node="v1",at="{at}"}}]' for at in ("1s", "2s"))
    forks = '[{kind="byzantine",behaviour="twins",nodes=["v1","v2"]}, {kind="pause",node="v0"}]'

    def called(*values: str) -> list[str]:
        return [label for (label,) in labels([point_of(f"faults={value}") for value in values])]

    assert called("[]", crash, forks) == ["none", "crash v1", "twins v1 v2 + pause v0"]
    assert called(crash, later) == ["crash v1 1s", "crash v1 2s"]
    assert called("[0.1]", "[0.2]") == ["[0.1]", "[0.2]"]
    assert labels([point_of("network.loss=0", "seed=1")]) == [("0", "1")]


def test_setting_heading_uses_the_full_path_only_if_ambiguous() -> None:
    assert headings(point_of("network.loss=0", "seed=1")) == ["loss", "seed"]
    twice = point_of("validators[0].city=dubai", "validators[1].city=dubai")
    assert headings(twice) == ["validators[0].city", "validators[1].city"]


@pytest.mark.slow
def test_measure_counts_validator_messages_and_signatures() -> None:
    scenario = loader.load_text(SMALL)
    row = measure(scenario, ())
    sent = build(scenario, Recorder()).run().messages.sent
    by_clients, to_clients = sent.pop("request"), sent.pop("reply")
    assert by_clients == 10
    assert row.agreement_messages == sum(sent.values()) >= 24 * row.metrics["height"]
    to_one = sent.pop("state-proof", 0)
    assert row.signatures == sum(sent.values()) // 3 + to_one + to_clients
    assert 0 < row.agreement_bytes < row.bytes_sent


@pytest.mark.slow
def test_vary_moves_columns_that_do_not_fit_to_a_further_table(
    chainsim: Chainsim, small: str
) -> None:
    pause, crash = (f'{{kind="{kind}",node="v1",at="1s",for="1s"}}' for kind in ("pause", "crash"))
    varied = ("--vary", f"faults=[],[{pause},{crash}]", "--verbose")
    narrow = chainsim("run", small, *varied).stdout.splitlines()
    assert max(map(len, narrow)) <= 80
    wide = chainsim("run", small, *varied, COLUMNS="200").stdout.splitlines()
    _, heading, quiet, failing, *_ = wide
    assert quiet.split("holds")[0].strip() == "none"
    assert failing.split("holds")[0].strip() == "pause v1 + crash v1"
    headings = [line for line in narrow if line.split()[:1] == ["faults"]]
    assert len(headings) > 1
    last_words = [METRICS[name].label.split()[-1] for name in COLUMNS_WITH_A_LOAD]
    assert heading.split() == ["faults", "verdict", *last_words, *(it.split()[-1] for it in COSTS)]
    assert [word for line in headings for word in line.split()[1:]] == heading.split()[1:]


@pytest.mark.slow
@pytest.mark.parametrize("width", sized([30, 80], [30, 50, 80]))
def test_vary_table_shortens_labels_and_never_figures(width: int) -> None:
    row = measure(loader.load_text(SMALL), ())
    names = [f"a-long-name-{'x' * 40}-{n}-{'y' * 40}" for n in range(2)]
    rows = [replace(row, settings=point_of(f"name={name}", "network.loss=0.05")) for name in names]
    console = Console(width=width, file=io.StringIO())
    for table in tables(rows, width):
        console.print(table)
    text = console.file.getvalue()
    assert text.count("…") == len(re.findall("[-a-z]…y", text)), "only the middle of a name is cut"
    assert max(map(len, text.splitlines())) <= width
    for name in COLUMNS_WITH_A_LOAD:
        assert text.count(str(row.figure(name))) >= 2
    first, second = text.splitlines()[-2:]
    assert first != second


@pytest.mark.slow
def test_vary_csv_has_a_row_per_setting_and_seed(
    chainsim: Chainsim, small: str, tmp_path: Path
) -> None:
    chart = tmp_path / "chart.svg"
    varied = ("--vary", "network.loss=0,30%", "--seeds", "2")
    done = chainsim("run", small, *varied, "--csv", "--chart", str(chart))
    assert done.returncode == 0, done.stderr
    heading = done.stdout.splitlines()[0]
    assert heading.startswith(CSV), "scripts read these by their place"
    rows = list(csv.DictReader(done.stdout.splitlines()))
    assert [(row["network.loss"], row["seed"]) for row in rows] == [
        ("0", "5"), ("0", "6"), ("30%", "5"), ("30%", "6"),
    ]  # fmt: skip
    assert rows[0]["exit_code"] == "0"
    assert int(rows[0]["finality_p50"]) < int(rows[2]["finality_p50"] or 10**9)
    assert int(rows[0]["bytes_sent"]) > 0
    assert "<svg" in chart.read_text()
    table = chainsim("run", small, "--vary", "network.loss=0,0.01")
    assert "holds" in table.stdout
    assert max(map(len, table.stdout.splitlines())) <= 80


@pytest.mark.slow
def test_a_row_has_the_verdict_of_its_run_alone(chainsim: Chainsim, tmp_path: Path) -> None:
    path = tmp_path / "dead-backup.toml"
    path.write_text(
        'schema = 6\nduration = "30s"\nconsensus.signatures = "fast"\n'
        'faults = ["crash node=v2 at=1s for=20s"]\n'
        'workload = [{ kind = "requests", rate = "1/s", stop = "3s" }]\n'
    )
    both = ("run", str(path), "--protocol", "pbft,qbft", "--jobs", "1")
    rows = json.loads(chainsim(*both, "--json").stdout)["runs"]
    for row, protocol, tone in zip(rows, ("pbft", "qbft"), ("good", "warning"), strict=True):
        alone = json.loads(chainsim("run", str(path), "--protocol", protocol, "--json").stdout)
        assert (alone["outcome"]["tone"], alone["outcome"]["concerns"]) == (tone, row["concerns"])
    assert [row["verdict"] for row in rows] == ["holds", "warning"]
    lines = csv.DictReader(chainsim(*both, "--csv").stdout.splitlines())
    cells = [(line["verdict"], line["concerns"]) for line in lines]
    assert cells == [("holds", ""), ("warning", "short-outages")]
    assert "warning: no violation, but concerns (short-outages)" in chainsim(*both).stdout


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (["--vary", "network.loss=0,7"], "network.loss: expected a probability"),
        (["--vary", "network.loss=,"], "--vary requires PATH=A,B,C"),
        (["--vary", "seed=1,2", "--vary", "seed=3"], "is varied twice"),
        (["--vary", "network.loss"], "--vary requires PATH=A,B,C"),
        (["--vary", "network.loss=0..0.5"], "a search requires one range and a limit"),
        (["--vary", "network.loss=0,1", "--chart", "x.gif"], ".svg, .png or .pdf"),
        (["--limit", "finality_p99 <= 1s", "--burst"], "--burst requires --limit and --vary"),
        (["--vary", "network.loss=0,1", "--burst"], "--burst requires --limit"),
        (["--vary", "network.loss=0..0.2", "--limit", "speed <= 1s"], 'unknown figure "speed"'),
    ],
)
def test_vary_rejects_invalid_options(
    chainsim: Chainsim, small: str, arguments: list[str], words: str
) -> None:
    done = chainsim("run", small, *arguments)
    assert done.returncode == 2
    assert words in done.stderr


DEAD = """
[[faults]]
kind = "crash"
node = "v1"
at = "1500ms"
[[faults]]
kind = "crash"
node = "v2"
at = "1500ms"
"""


@pytest.mark.slow
@pytest.mark.parametrize("expected", ["recovers", "stalls", "ignore"])
@pytest.mark.usefixtures("without_trials")
def test_vary_reports_a_stall_regardless_of_expectations(expected: str, tmp_path: Path) -> None:
    from chainsim.studies.planning.charts import variation_chart  # needs Matplotlib

    row = measure(loader.load_text(f'{SMALL}liveness = "{expected}"\n{DEAD}'), point_of("seed=5"))
    assert row.verdict == "STALLS"
    assert not parse_limit("finality_p99 <= 1h").holds(row)
    (table,) = tables([row], 200)
    cells = {str(column.header): next(iter(column.cells)) for column in table.columns}
    assert str(cells["verdict"]) == "STALLS"
    assert str(cells["finality\np99"]).startswith("at least "), "requests are pending"
    variation_chart.draw([row], tmp_path / "chart.svg")
    assert "still open" in (tmp_path / "chart.svg").read_text()


@pytest.mark.slow
def test_vary_reports_an_expected_safety_violation_as_unsafe() -> None:
    row = measure(loader.load("liars-fool-a-client"), ())
    assert (row.exit_code, row.verdict) == (0, "UNSAFE")


def test_vary_reports_an_idle_run_as_not_judged() -> None:
    idle = 'schema = 6\nname = "idle"\nduration = "1s"\nvalidators = 4\n'
    assert measure(loader.load_text(idle), ()).verdict == "not judged"


@pytest.mark.slow
def test_vary_reports_faults_that_had_no_effect(chainsim: Chainsim, small: str) -> None:
    """Otherwise the table would suggest that the network tolerated them."""
    fault = '[{kind="byzantine",behaviour="equivocate",node="v3"}]'
    done = chainsim("run", small, "--vary", f"faults=[],{fault}")
    assert "did nothing in 1 of 2 runs: byzantine v3 (never led)" in done.stdout


@pytest.mark.slow
def test_vary_csv_has_one_seed_column_when_the_seed_is_varied(
    chainsim: Chainsim, small: str
) -> None:
    done = chainsim("run", small, "--vary", "seed=4,9", "--csv")
    heading, *rows = csv.reader(done.stdout.splitlines())
    assert heading.count("seed") == 1
    assert [row[heading.index("seed")] for row in rows] == ["4", "9"]


@pytest.mark.parametrize(("low", "high", "middle"), [("0", "1", "0.5"), ("1s", "2s", "1.5s")])
def test_search_tries_fractions_for_probabilities_and_durations(low, high, middle) -> None:
    assert next(Bisection(low, high).open()) == middle


def remembering(measure):
    """``measure``, but each point is simulated only once."""
    rows = {}

    def remembered(scenario, point, load):
        key = repr((scenario, point, load))
        rows[key] = rows.get(key) or measure(scenario, point, load)
        return rows[key]

    return remembered


@pytest.mark.slow
@pytest.mark.usefixtures("short_trials")
def test_capacity_search_reports_bottleneck_load_and_seeds_in_every_output_format(
    chainsim: Chainsim, small: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("chainsim.runs.follow_ups.loads.joint_load.MIN_REQUESTS", 40)
    monkeypatch.setattr("chainsim.runs.follow_ups.loads.joint_load.SETTLING", 2)
    monkeypatch.setattr("chainsim.studies.planning.capacity.bisection.MAX_RUNS", sized(3, MAX_RUNS))
    search = ("run", small, "--set", "cpu.execute=100ms", "--limit", "finality_p99 <= 1s")
    search += ("--vary", "workload[0].rate=8/s..11/s")
    monkeypatch.setattr("chainsim.studies.planning.capacity.trials.measure", remembering(measure))
    text = " ".join(chainsim(*search, "--seeds", "2").stdout.split())
    assert re.search(r"bottleneck under overload, .* CPU was .*; cpu.execute=50ms serves", text)
    assert re.search(r"\(confirmed for \d+ s\)", text)
    assert re.search(r"seeds .* with (all )?2", text)
    found = json.loads(chainsim(*search, "--json").stdout)
    assert found["bottleneck"]["work"] == "executing"
    assert 8 <= float(found["holds_up_to"].removesuffix("/s")) <= 10
    *_, overloaded = csv.DictReader(chainsim(*search, "--csv").stdout.splitlines())
    assert overloaded["holds_up_to"] == found["seeds"][0]["holds_up_to"]
    assert (overloaded["bottleneck_settings"], bool(overloaded["failure"])) == ("cpu.execute", True)


@pytest.mark.slow
@pytest.mark.usefixtures("without_trials")
def test_search_without_a_passing_value_exits_with_1_and_shows_the_figure(chainsim, small) -> None:
    done = chainsim("run", small, "--rate", "5..20", "--limit", "finality_max < 1ms", "--jobs", "1")
    assert done.returncode == 1
    assert METRICS["finality_max"].label.split()[-1] in done.stdout.partition("\n\n")[0]


@pytest.mark.slow
def test_search_refuses_a_whole_load_that_is_too_large(chainsim, small, monkeypatch) -> None:
    monkeypatch.setattr("chainsim.studies.planning.capacity.trials.MAX_IMPLIED_COUNT", 3)
    search = ("run", small, "--rate", "2..4", "--limit", "p99 < 9s", "--burst", "--jobs", "1")
    refused = chainsim(*search)
    assert (refused.returncode, "--duration" in refused.stderr) == (2, True)
    assert chainsim(*search, "--duration", "2s").returncode == 0


@pytest.mark.slow
def test_vary_prints_one_table_and_all_tables_with_verbose(chainsim: Chainsim, small: str) -> None:
    varied = ("run", small, "--vary", "consensus.protocol=pbft,qbft")
    full = chainsim(*varied, "--verbose").stdout
    _, heading, pbft, _, hint, _estimate = chainsim(*varied).stdout.splitlines()
    assert heading.split()[:5] == ["protocol", "verdict", "served", "p50", "p99"]
    assert full.splitlines()[2].split()[:6] == pbft.split()[:6]
    assert "--verbose" in hint
    assert full.count("pbft") > 1
    narrow = chainsim(*varied, "--set", "expect={}", COLUMNS="28").stdout.splitlines()
    assert narrow[1].split() == ["protocol", "verdict", "p99"]


@pytest.mark.slow
def test_interrupted_search_prints_its_bounds_and_exits_with_130(
    chainsim: Chainsim, small: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def until_the_third_value(scenario, point, load):
        if point[0].value not in ("1ms", "900ms"):
            raise KeyboardInterrupt
        return measure(scenario, point, load)

    monkeypatch.setattr("chainsim.studies.planning.capacity.trials.measure", until_the_third_value)
    search = ("run", small, "--vary", "cpu.execute=1ms..900ms", "--burst")
    search += ("--limit", "finality_p99 <= 1s")
    done = chainsim(*search)
    assert done.returncode == 130
    assert "1ms has passed and 900ms has failed so far" in " ".join(done.stdout.split())
    found = json.loads(chainsim(*search, "--json").stdout)
    fields = ("interrupted", "holds_up_to", "passed_so_far", "fails_at")
    assert [found[name] for name in fields] == [True, None, "1ms", "900ms"]


@pytest.fixture(scope="module")
def one_run() -> RunRow:
    return measure(loader.load_text(SMALL), point_of("network.loss=0"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("values_ms", "open_ms", "median_ms", "is_bound"),
    [
        ((3000, 41), (), 41, False),
        ((70, 10, 40, 20), (), 20, False),
        ((10, 20), (30,), 20, False),
        ((20, 30), (10,), 20, True),
        ((20, 20), (10,), 20, False),
    ],
)
def test_table_chart_and_api_give_the_same_median(
    one_run: RunRow,
    values_ms: tuple[int, ...],
    open_ms: tuple[int, ...],
    median_ms: int,
    is_bound: bool,
) -> None:
    from chainsim.studies.planning.charts import variation_chart  # needs Matplotlib

    name = "finality_p50"
    rows = [
        replace(one_run, metrics=one_run.metrics | {name: ms * 1000}, rising=frozenset(rising))
        for group, rising in ((values_ms, ()), (open_ms, (name,)))
        for ms in group
    ]
    (table,) = tables(rows, 400)
    (cell,) = next(column for column in table.columns if column.header == "finality\np50").cells
    assert str(cell) == "at least " * is_bound + f"{median_ms} ms"

    with patch.object(variation_chart, "write") as write:
        variation_chart.draw(rows, Path("chart.svg"))
    axes = write.call_args.args[0].axes[-1]
    line = next(line for line in axes.lines if line.get_label() == METRICS[name].label)
    assert (list(line.get_ydata()), bool(axes.texts)) == ([median_ms / 1000], is_bound)

    (medians,) = Variation(rows, {setting_of("network.loss", "0"): 0}).medians.rows()
    assert (medians["network.loss"], medians["finality_p50_us"]) == (0, median_ms * 1000)
    assert medians["rising"] == name * is_bound


def test_up_and_down_agree_and_the_seeds_with_an_outage_are_counted(one_run: RunRow) -> None:
    outage = {"uptime_ppm": 600_000, "time_down": 4_000_000}
    rows = [one_run, replace(one_run, metrics=one_run.metrics | outage)]
    (table,) = tables(rows, 400)
    cells = {column.header: str(*column.cells) for column in table.columns}
    assert (cells["uptime"], cells["time\ndown"], cells["outage\nin"]) == (
        "100.00 %",
        "0 s",
        "1 of 2",
    )
    (medians,) = Variation(rows, {setting_of("network.loss", "0"): 0}).medians.rows()
    assert (medians["uptime_ppm"], medians["seeds_with_outage"]) == (1_000_000, 1)
