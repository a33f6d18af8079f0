"""``run --rate`` and ``--duration``: the fields that they set, the row of the load, and tables."""

import csv
import json
from pathlib import Path

import pytest
from msgspec.structs import replace

import chainsim as api
from chainsim.cli.write_and_run import rate_options
from chainsim.report.wording.summary.rows import load_rows
from scenarios.loader import ScenarioErrors, resolved_toml
from tests.options import api_run, load, load_text
from tests.unit.cli.conftest import SMALL, Chainsim
from tests.unit.cli.printed import brief_words

SECOND = 1_000_000
CHEAP = ("--set", "consensus.signatures=fast", "--set", "stop_early=true")
TINY_BLOCKS = ["consensus.block_max_txs=1", "consensus.window=2"]
HUGE_PAYMENTS = ["workload[0].smallest=900000.00 USD", "workload[0].largest=900000.00 USD"]
CRASH = "--fault=crash node=primary at=15s for=5s"


def words(text: str) -> str:
    return " ".join(text.split())


@pytest.mark.parametrize(
    ("options", "per_second", "stop_s", "duration_s"),
    [
        (["--rate=200"], 200, 11, 120),
        (["--rate=120/m", "--duration=20s"], 2, 21, 120),
        (["--duration=5m"], 1, 301, 361),
        (["--rate=5", CRASH], 5, 25, 120),
        (["--rate=5", "--duration=10s", CRASH], 5, 11, 120),
        (["--rate=5", "--duration=9s", "workload[0].rate=7/s", "workload[0].stop=4s"], 7, 4, 120),
        (["--rate=5", "workload[0].start=100s"], 5, 110, 170),
        (["--rate=5", "faults=['crash v1 at=15s']"], 5, 20, 120),
    ],
)
def test_options_set_plain_fields_of_the_first_load(options, per_second, stop_s, duration_s):
    scenario = load("sandbox", options)
    first = scenario.workload[0]
    assert (first.rate, first.stop) == (3600 * per_second, stop_s * SECOND)
    assert scenario.duration == duration_s * SECOND
    assert resolved_toml(load_text(resolved_toml(scenario))) == resolved_toml(scenario)


@pytest.mark.parametrize("stop", ["", "stop = '2s'", "stop = '19s'"])
def test_rate_changes_neither_the_length_of_a_files_load_nor_that_of_its_run(stop):
    text = SMALL.replace('stop = "2s"', stop)
    stated, faster = load_text(text), load_text(text, overrides=["--rate=30"])
    assert faster.workload == (replace(stated.workload[0], rate=30 * 3600),)
    assert (faster.duration, faster.lengthened_from) == (stated.duration, None)


def test_rate_that_gives_a_million_transactions_needs_a_length():
    assert load_text(SMALL, overrides=["--rate=1000000"]).load_test
    assert load_text(SMALL, overrides=["--rate=1000001", "--duration=2s"]).load_test
    with pytest.raises(ScenarioErrors, match=r"1,000,001 transactions.* with --duration"):
        load_text(SMALL, overrides=["--rate=1000001"])


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
def test_higher_rate_still_meets_the_late_fault_of_a_file():
    late = ["workload[0].stop=18s", "faults=['crash node=primary at=14s']", "--limit=p99 < 1s"]
    text = resolved_toml(load_text(SMALL, overrides=late))
    assert api.run(text, rate=3).exit_code == 1


def test_only_the_sandbox_gets_wider_windows_unless_set_names_them():
    def window(name: str, *options: str) -> int | None:
        return load(name, options).genesis.policies.request_window

    assert window("sandbox", "--rate=5") == 512
    assert window("sandbox", "--rate=5", "genesis.policies.request_window=8") == 8
    assert window("sandbox", "--duration=5s") is window("quick", "--rate=5") is None


def test_load_in_opening_hours_lasts_from_the_opening():
    hours = ["calendar.hours=09:00-17:00", "duration=24h", "workload[0].within_hours=true"]
    first = load("sandbox", ["--duration=30s", *hours, "workload[0].start=0s", "--rate=2"])
    assert first.workload[0].stop == (9 * 3600 + 30) * SECOND


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("--rate", "0"), '--rate "0/s": expected a rate'),
        (("--rate", "200,fast"), '--rate "fast": expected a rate'),
        (("--rate", "3,000"), "commas separate rates"),
        (("--rate", "1/h"), "too little to measure a rate"),
        (("--rate", "100000", "--duration", "1h"), "360,000,000 transactions, but the limit is"),
        (("--duration", "1s"), '--duration "1s": expected at least 2s'),
        (("--duration", "20"), '--duration "20": expected'),
        (("--rate", "500..5000"), 'add --limit "p99 < 1s"'),
        (("--rate", "1..2,3"), "or one range"),
        (("--rate", "1..9", "--vary", "network.loss=0..0.5", "--limit", "p99 < 1s"), "one range"),
        (("--rate", "1,2", "--live"), "several values of --rate"),
        (("quick", "--set", "workload=[]", "--rate", "5"), "no workload with a rate"),
        (("quick", "--set", "workload=[]", "--limit", "served > 1/s"), "a workload with a rate"),
    ],
)
def test_wrong_load_is_refused_before_any_run(chainsim: Chainsim, arguments, message):
    done = chainsim("run", *arguments)
    assert done.returncode == 2
    assert message in words(done.stderr)
    assert not Path("runs").exists()


@pytest.mark.parametrize(
    ("rates", "warns"),
    [("2,500/s", True), ("500,3000", False), ("100,300,600", False), ("50,100", False)],
)
def test_list_that_reads_as_one_number_keeps_its_rates_and_gets_a_warning(capsys, rates, warns):
    values, _ = rate_options._rates(rates)
    assert len(values) == rates.count(",") + 1
    assert ("comma" in capsys.readouterr().err) == warns


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.usefixtures("short_trials")
def test_row_of_a_load_gives_its_verdict_and_its_limit(golden):
    cases = [
        ("sandbox", 20, []),
        ("sandbox", "1.25", []),
        ("sandbox", 20, ["cpu.execute=100ms"]),
        ("sandbox", 40, ["genesis.policies.request_window=1"]),
        ("sandbox", 30, TINY_BLOCKS),
        ("sandbox", 20, ["--fault=crash nodes=v1,v2 at=0s for=4s"]),
        ("sandbox", 20, ["--fault=crash nodes=v1,v2 at=2s for=5m"]),
        ("sandbox", 20, ["--fault=crash nodes=v1,v2 at=2s"]),
        ("sandbox", 20, ["--fault=partition groups=bank-a at=1s"]),
        ("sandbox", 20, ["--fault=crash node=bank-a at=2s"]),
        ("sandbox", 20, HUGE_PAYMENTS),
        ("programme", 10, ["workload[0].start=20s"]),
    ]
    parts = []
    for market, rate, settings in cases:
        run = api_run(market, [*CHEAP[1::2], *settings], rate=rate, duration="2s")
        (row,) = load_rows(run.summary)
        parts.append(f"# {market} {' '.join(settings)}".rstrip() + f"\n{row.text}\n")
    golden("load-rows.txt", "\n".join(parts))


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
def test_row_of_a_load_test_stays_on_a_full_screen():
    faults = [f"--fault=crash node=v{n % 4} at={2 + n}s for=3s" for n in range(6)]
    run = api_run("sandbox", [*CHEAP[1::2], *HUGE_PAYMENTS, *faults], rate=20, duration="4s")
    printed = brief_words(run.summary, run.scenario)
    assert " more " in printed
    assert words(next(load_rows(run.summary)).text) in printed


@pytest.mark.slow
def test_short_summary_has_one_line_for_a_load_and_json_keeps_the_other_rates(chainsim, small: str):
    printed = chainsim("run", small).stdout
    assert [line.split()[0] for line in printed.splitlines() if "0/s" in line] == ["load"]
    assert [line.split()[0] for line in printed.splitlines() if "p50" in line] == ["finality"]
    figures = json.loads(chainsim("run", small, "--json").stdout)["figures"]
    assert figures["final_rate"] < figures["load_throughput"] == 36_000


@pytest.mark.slow
def test_load_test_prints_one_median(chainsim: Chainsim):
    printed = chainsim("run", "--rate", "5", "--duration", "3s", *CHEAP).stdout
    assert printed.count("p50") == 1


@pytest.mark.slow
@pytest.mark.usefixtures("short_trials")
def test_second_load_that_falls_behind_gets_a_row_too():
    burst = '[[workload]]\nkind = "transfers"\nrate = "30/s"\nstart = "3s"\nstop = "5s"\n'
    summary = api.run(SMALL + burst, ["cpu.execute=60ms"]).summary
    first, second = summary.load.steady
    assert first.keeps_up is not False, "its longer load must not run into the second"
    assert (second.keeps_up, second.probed_us) == (False, None)
    assert (second.bottleneck.settings[0], second.bottleneck.is_tested) == ("cpu.execute", True)
    assert [row.style for row in load_rows(summary)] == ["", "warning"]


@pytest.mark.slow
def test_waiting_for_an_outage_to_end_starts_no_longer_load():
    crash = ["workload[0].stop=4s", "faults=['crash node=primary at=2500ms']"]
    (load,) = api.run(SMALL, crash).summary.load.steady
    assert (load.keeps_up, load.probed_us) == (None, None)


@pytest.mark.slow
@pytest.mark.parametrize(("stop", "keeps_up"), [("1160ms", None), ("1500ms", False)])
@pytest.mark.usefixtures("without_trials")
def test_a_burst_is_judged_as_a_load_unless_it_has_only_a_few_requests(stop, keeps_up):
    burst = ["workload[0].rate=50/s", f"workload[0].stop={stop}", "cpu.execute=100ms"]
    (load,) = api.run(SMALL, burst).summary.load.steady
    assert load.keeps_up is keeps_up


@pytest.mark.slow
def test_limit_on_a_percentile_decides_the_exit_code_of_each_seed(chainsim: Chainsim):
    options = ("run", "--rate", "10", "--duration", "2s", *CHEAP, "--seeds", "2")
    done = chainsim(*options, "--limit", "p95 < 1s")
    assert (done.returncode, done.stdout.count("served 10/s")) == (0, 2)
    assert chainsim(*options, "--limit", "p50 < 1ms").returncode == 1


@pytest.mark.slow
@pytest.mark.usefixtures("short_trials")
def test_lists_give_a_row_for_each_size_and_rate_with_the_figures_of_single_runs(chainsim):
    options = ("--duration", "2s", *CHEAP, "--set", "cpu.execute=100ms")
    lists = ("run", "--rate", "4,20", "--validators", "4,7", "--jobs", "1", *options)
    done = chainsim(*lists, "--chart", "load.svg")
    heading, *rows = (line.split() for line in done.stdout.splitlines()[:5])
    assert " ".join(heading) == "validators offered served p50 p95 p99 verdict keeps up"
    assert [(row[0], row[1], row[-1]) for row in rows] == [
        *(("4", "4/s", "yes"), ("4", "20/s", "cpu.execute")),
        *(("7", "4/s", "yes"), ("7", "20/s", "cpu.execute")),
    ]
    single = words(chainsim("run", "--rate", "20", *options).stdout)
    assert f"served about {rows[1][2].removeprefix('~')} p50 {rows[1][3]}" in single
    assert "limit: cpu.execute under overload," in single
    assert "cpu.execute=50ms serves" in single
    chart = Path("load.svg").read_text()
    assert all(label in chart for label in ("validators 7", "falls behind", "served"))


@pytest.mark.slow
@pytest.mark.usefixtures("without_trials")
def test_range_is_searched_once_for_each_size(chainsim: Chainsim):
    done = chainsim(
        *("run", "--rate", "20..100", "--validators", "4,5", "--limit", "p99 < 1s", "--burst"),
        *(*CHEAP, "--set", "cpu.execute=20ms", "--set", "workload[0].arrivals=even", "--csv"),
    )
    found = {it["validators"]: it["holds_up_to"] for it in csv.DictReader(done.stdout.splitlines())}
    assert list(found) == ["4", "5"]
    assert all(40 <= float(rate.removesuffix("/s")) <= 80 for rate in found.values())
    assert "rate=20/s" in done.stderr  # Without a terminal, each trial is a line of progress.


@pytest.mark.slow
def test_fault_can_name_a_validator_that_only_the_list_of_sizes_adds(chainsim: Chainsim):
    lists = ("--rate", "2,3", "--validators", "5,6", "--jobs", "1", "--duration", "2s")
    done = chainsim("run", *lists, "--fault", "crash node=v4 at=1s", *CHEAP, "--csv")
    assert [row["keeps_up"] for row in csv.DictReader(done.stdout.splitlines())] == ["True"] * 4


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.usefixtures("without_trials")
def test_each_day_of_opening_hours_is_judged_by_itself():
    days = ["calendar.hours=00:00-00:01", "duration=25h", "workload[0].within_hours=true"]
    settings = [*CHEAP[1::2], *days, "workload[0].start=0s", "workload[0].stop=25h"]
    calm = api.run("sandbox", settings).summary.load.steady[0]
    assert (calm.length_us, calm.served_per_hour, calm.keeps_up) == (120 * SECOND, 3600, True)
    # The night drains the backlog, so all results arrive.
    slow = api.run("sandbox", [*settings, "cpu.execute=1500ms", "consensus.request_timeout=5m"])
    load = slow.summary.load.steady[0]
    assert (load.results, load.keeps_up) == (120, False)
    assert load.served_per_hour == pytest.approx(3600 / 1.5, rel=0.25)


def test_long_load_is_announced_before_it_runs(chainsim: Chainsim, monkeypatch):
    def interrupt(*_arguments, **_options):
        raise KeyboardInterrupt

    monkeypatch.setattr("chainsim.runs.folder_writing.recorded.record", interrupt)
    done = chainsim("run", "--rate", "5000", "--duration", "20s")
    assert "The load has 100,000 transactions." in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "load_s"),
    [
        ((), 2),
        (("--set", 'workload[1]={kind="requests", rate="1/s", start="12s", stop="15s"}'), 19),
        (("--set", 'steps=[{at="9s", pay="1 USD", from="bank-a", to="bank-b"}]'), 19),
        (("--set", 'faults=["crash node=v3 at=10s for=1s"]'), 19),
        (("--fault", "crash node=v3 at=90s for=1s"), 95),
    ],
)
@pytest.mark.usefixtures("without_trials")
def test_load_of_a_search_still_meets_later_workloads_and_faults(chainsim, options, load_s):
    search = ("run", "--rate", "1..2", "--limit", "p99 < 10s", "--burst", "--json")
    answer = json.loads(chainsim(*search, *CHEAP, *options).stdout)
    assert (answer["holds_up_to"], answer["load_us"]) == ("2/s", load_s * SECOND)


@pytest.mark.slow
def test_stage_prints_a_row_for_each_stage_and_draws_them(chainsim: Chainsim, tmp_path: Path):
    stages = ("--stage", "2s:2", "--stage", "4s:6/s", *CHEAP)
    printed = words(chainsim("run", *stages, "--chart", str(tmp_path / "ramp.svg")).stdout)
    assert "stage for offered served p50 p99 backlog 1 2 s 2/s" in printed
    assert "2 4 s 2/s to 6/s" in printed
    assert "no backlog grew keeps up with the last stage" in printed
    assert "seconds until final" in (tmp_path / "ramp.svg").read_text(encoding="utf-8")
    load = json.loads(chainsim("run", *stages, "--json").stdout)["load"]["steady"][0]
    assert [stage["offered_per_hour"] for stage in load["stages"]] == [2 * 3600, 4 * 3600]


@pytest.mark.parametrize(
    "options",
    ["--stage 2s:2 --rate 3", "--stage 2s:2,000", "--chart x.svg", "--stage 2s:2 --chart x.txt"],
)
def test_stage_and_its_chart_refuse_what_they_cannot_mean(chainsim: Chainsim, options: str):
    assert chainsim("run", *options.split()).returncode == 2
