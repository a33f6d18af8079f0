"""``run --vary`` with ranges of targets and starts: the ranking, its outputs, and its refusals."""

import csv
import json
import os
import shlex
import signal

import pytest

import chainsim as api
from chainsim.runs.play import Play
from chainsim.studies.stress import runs
from chainsim.studies.stress.outages.ranges import expanded
from chainsim.studies.stress.outages.variants import Variants
from chainsim.support.exit_codes import Refused
from scenarios.loader import load, load_text
from tests.shared_runs import forget_shared_runs
from tests.simulation.markets import euro_market
from tests.unit.cli.stress_market import MARKET, RATE
from tests.unit.results.auction_market import AUCTION

pytestmark = pytest.mark.usefixtures("shared_runs")

PARTIES = ("--vary", "faults[0].node=every:party")
STARTS = ("--vary", "faults[0].at=every:4h")
RUN = ("run", "market.toml", "--jobs", "1")


@pytest.fixture(autouse=True)
def _market(tmp_path):
    (tmp_path / "market.toml").write_text(MARKET)


def market(*settings):
    return load_text(MARKET, "market", settings)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "expected"),
    [
        ("party", ["cb", "alder.desk", "birch", "cedar"]),
        ("validator", ["alder", "v1", "v2", "v3"]),
        ("city", ["city:north", "city:south", "city:east", "city:west"]),
        ("owner", ["owner:Alder Group", "owner:v2", "owner:v3"]),
    ],
)
def test_a_range_of_targets_has_every_one_of_its_kind(kind, expected):
    assert expanded("faults[0].node", [f"every:{kind}"], market()) == expected
    for target in expected:
        assert market(f"faults[0].node={target}").faults


def test_every_party_leaves_out_a_crowd_whose_members_no_fault_can_name():
    found = expanded("faults[0].node", ["every:party"], load("euro-retail-bond"))
    assert "central-bank.desk" in found
    assert not any(it.startswith("saver") for it in found)


def test_an_owner_stands_for_its_validators_and_their_clients():
    assert market("faults[0].node=owner:Alder Group").faults[0].nodes == (
        "alder",
        "v1",
        "alder.desk",
    )


def test_starts_begin_at_each_opening_and_skip_nights_and_weekends():
    week = market("duration=2027-03-15T12:00:00")
    assert expanded("faults[0].at", ["every:4h"], week) == [
        *("2027-03-11T10:00:00", "2027-03-11T14:00:00"),
        *("2027-03-12T10:00:00", "2027-03-12T14:00:00"),
        "2027-03-15T10:00:00",
    ]
    daily = expanded("faults[0].at", ["2027-03-11T11:30..2027-03-15T11:30/24h"], week)
    assert daily == ["2027-03-11T11:30:00", "2027-03-12T11:30:00", "2027-03-15T11:30:00"]


def test_starts_with_compressed_days_end_with_the_last_step():
    quick = load("quick", ["workload[0].stop=5s"])
    assert expanded("faults[0].at", ["every:2s"], quick) == ["0s", "2s", "4s"]
    assert expanded("faults[0].at", ["1s..2s/500ms", "7s"], quick) == ["1s", "1500ms", "2s", "7s"]


@pytest.mark.slow
def test_the_ranking_prints_the_worst_runs_and_who_is_critical_when(chainsim, golden):
    done = chainsim(*RUN, *PARTIES, *STARTS)
    assert done.returncode == 0, done.stderr
    golden("stress-test.txt", done.stdout.replace(_program(done.stdout), "chainsim"))


def _program(text):
    return text.split("To repeat a row\n 1 ")[1].split(" run ")[0]


@pytest.mark.slow
@pytest.mark.usefixtures("without_summary_runs")
def test_the_command_of_each_worst_row_gives_its_figures(chainsim, monkeypatch):
    forget_shared_runs()  # this test counts the baselines
    baselines, run = [], Play.play

    def counting(play, *arguments, **options):
        baselines.append(not play.scenario.faults)
        return run(play, *arguments, **options)

    monkeypatch.setattr(Play, "play", counting)
    found = json.loads(chainsim(*RUN, "--set", RATE, *PARTIES, *STARTS, "--json").stdout)
    assert (found["ranked_by"], sum(baselines), len(found["runs"])) == (
        "value_failed_or_late",
        1,
        8,
    )
    worst = found["runs"][:3]
    assert [(it["rank"], it["rank_value"]) for it in worst] == [
        (1, 7200_00),  # cedar's 8,000.00 USD
        (2, 6500_00),
        (3, 3500_00),
    ]
    for row in worst:
        words = shlex.split(row["command"])
        single = json.loads(chainsim(*words[words.index("run") :], "--json").stdout)
        assert single["settlements"]["impacts"] == row["money"]["impacts"]


@pytest.mark.slow
def test_csv_ranks_each_currency_apart_if_no_rate_is_stated(chainsim):
    rows = list(csv.DictReader(chainsim(*RUN, *PARTIES, *STARTS, "--csv").stdout.splitlines()))
    assert [(it["faults[0].node"], it["rank"], it["rank_asset"]) for it in rows[:3]] == [
        ("alder.desk", "1", "EUR"),
        ("cedar", "1", "USD"),
        ("birch", "2", "EUR"),
    ]
    assert (len(rows), rows[0]["value_on_others_EUR_minor"]) == (8, "350000")


@pytest.mark.slow
def test_lists_keep_their_order_unless_they_are_ranked(chainsim):
    listed = (*RUN, "--vary", "faults[0].node=v3,city:north,birch", "--csv")

    def order(*options):
        rows = csv.DictReader(chainsim(*listed, *options).stdout.splitlines())
        return [it["faults[0].node"] for it in rows]

    assert order() == ["v3", "city:north", "birch"]
    assert order("--rank", "value_failed_or_late") == ["city:north", "birch", "v3"]
    assert order("--rank", "uptime_ppm")[0] == "city:north"


@pytest.mark.slow
def test_without_assets_the_longest_wait_ranks_and_ranges_follow_other_settings():
    found = api.vary(
        'schema = 6\nname = "n"\nduration = "30s"\nvalidators = 4\nconsensus.signatures = "fast"\n'
        'workload = [{ kind = "requests", rate = "2/s", arrivals = "random", stop = "3s" }]\n',
        {"validators": [4, 5], "faults[0].node": "every:validator"},
        ['faults=[{kind="crash",at="1s",for="9s"}]'],
    )
    assert (found.ranked_by, len(found.rows)) == ("longest_wait", 9)
    assert found.table["faults[0].node"][:2] == ["v0", "v0"]  # the primary
    assert found.table["command"][0] is None


@pytest.mark.slow
def test_the_chart_is_a_heat_map_and_workers_give_the_same_rows(chainsim, tmp_path):
    alone = chainsim(*RUN, *PARTIES, *STARTS, "--csv", "--chart", "map.svg")
    assert chainsim(*RUN, *PARTIES, *STARTS, "--csv", "--jobs", "2").stdout == alone.stdout
    drawn = (tmp_path / "map.svg").read_text()
    for label in ("alder's client", "14:00", "Thu 2027-03-11", "EUR", "USD"):
        assert f" {label} -->" in drawn


@pytest.mark.slow
def test_money_that_is_held_up_at_the_end_is_never_called_zero(chainsim, tmp_path):
    short = ("--set", "duration=2027-03-11T15:50:00")
    shown = chainsim(*RUN, *short, *PARTIES, *STARTS, "--chart", "map.svg").stdout
    assert "is zero in all" not in shown
    [harmless] = (it for it in shown.splitlines() if "late value is zero for: " in it)
    assert "alder" not in harmless
    assert "+: at least" in (tmp_path / "map.svg").read_text()
    assert "open" in shown.partition("alder")[0]
    assert "14:00 >=0 >=0 6,500.00 >=0 of 2" in " ".join(shown.split())


@pytest.mark.slow
def test_the_chart_is_a_page_whose_story_stays_out_of_json(chainsim, tmp_path):
    done = chainsim(*RUN, *STARTS, "--json", "--chart", "page.html")
    money = json.loads(done.stdout)["runs"][0]["money"]
    assert "story" not in money
    assert (money["impacts"][0]["value_failed"], money["impacts"][0]["value_late"]) == (0, 6500_00)
    assert "6,500.00 EUR missed the close" in (tmp_path / "page.html").read_text("utf-8")


@pytest.mark.slow
def test_the_csv_names_the_amounts_that_are_lower_bounds(chainsim):
    lengths = ("--vary", "faults[0].for=2h,30h", "--rank", "extra_liquidity")
    rows = csv.DictReader(chainsim(*RUN, *lengths, "--csv").stdout.splitlines())
    marked = {it["faults[0].for"]: "extra_liquidity_EUR_minor" in it["rising"] for it in rows}
    assert marked == {"2h": False, "30h": True}


@pytest.mark.slow
def test_another_faults_harm_is_not_presented_as_the_targets(chainsim, golden, tmp_path):
    both = 'faults=[{kind="crash",for="1m"},{kind="crash",node="birch",at="15h"}]'
    varied = ("--vary", "faults[0].node=cb,cedar", "--vary", "faults[0].at=11h,12h")
    ranked = ("--rank", "value_failed_or_late", "--chart", "map.svg")
    shown = chainsim(*RUN, "--set", both, *varied, *ranked).stdout
    # The other fault harms every run, so the table of targets must not count harmful runs.
    golden("stress-test-other-fault.txt", shown.replace(_program(shown), "chainsim"))
    assert "1 other fault" in (tmp_path / "map.svg").read_text()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("step", "lengths", "untried"),
    [("4h", "4h", "12:00"), ("1h", "4h", None), ("2h", "2h,3h", "13:00"), ("3h", "9h", None)],
)
def test_a_stress_test_names_the_untried_start_that_ends_at_the_close(step, lengths, untried):
    varied = [("faults[0].at", [f"every:{step}"]), ("faults[0].for", lengths.split(","))]
    start = Variants(lambda point: market(*point), varied).untried.get("close")
    assert (start and f"{start:%H:%M}") == untried


@pytest.mark.slow
@pytest.mark.parametrize(
    ("starts", "length", "untried"),
    [
        ("every:2h", "2h", "10:00"),  # 08:30 and 10:30 both miss a part of 10:00 to 11:00
        ("every:1h", "2h", None),
        ("every:2h", "30m", None),
        ("2027-05-04T08:00..2027-05-04T11:00/1h", "2h", None),
    ],
)
def test_a_stress_test_names_the_untried_start_that_covers_the_bidding(starts, length, untried):
    varied = [("faults[0].at", [starts]), ("faults[0].for", [length])]
    variants = Variants(lambda point: load_text(AUCTION, "auction", point), varied)
    start = variants.untried.get("bidding")
    assert (start and f"{start:%H:%M}") == untried


@pytest.mark.slow
def test_a_narrow_table_drops_the_year_before_it_cuts_a_date(chainsim, monkeypatch):
    monkeypatch.setenv("COLUMNS", "62")
    shown = chainsim(*RUN, "--vary", "faults[0].node=alder.desk", *STARTS).stdout
    assert " 03-11 14:00 " in shown
    assert "~" not in shown.partition("To repeat")[0]


@pytest.fixture
def interrupted_in_third_run(monkeypatch):
    measure, calls = runs.measure, []

    def counting(*arguments, **options):
        calls.append(arguments)
        if len(calls) == 3:
            os.kill(os.getpid(), signal.SIGINT)
        return measure(*arguments, **options)

    monkeypatch.setattr(runs, "measure", counting)
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


@pytest.mark.slow
@pytest.mark.usefixtures("interrupted_in_third_run")
def test_ctrl_c_keeps_the_finished_rows_and_is_an_error_in_junit(chainsim, tmp_path):
    done = chainsim(*RUN, *PARTIES, *STARTS, "--json", "--junit", str(tmp_path / "stress.xml"))
    found = json.loads(done.stdout)
    assert (done.returncode, found["interrupted"], len(found["runs"])) == (130, True, 2)
    assert "only 2 of 8 runs" in done.stderr
    report = (tmp_path / "stress.xml").read_text()
    assert 'tests="3" failures="0" errors="1"' in report
    assert '<error message="interrupted: only 2 of 8 runs are included">' in report


@pytest.mark.slow
@pytest.mark.usefixtures("interrupted_in_third_run")
def test_ctrl_c_in_python_carries_the_finished_rows():
    with pytest.raises(KeyboardInterrupt) as caught:
        api.vary(MARKET, {"faults[0].node": "every:party"})
    assert len(caught.value.so_far.rows) == 2


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--vary", "faults[0].node=every:prty"), 'every:owner; did you mean "party"?'),
        (("--vary", "faults[0].for=every:2h"), "only a fault's node, nodes or at"),
        (("--vary", "faults[0].at=every:0s"), "expected a step above zero"),
        (("--vary", "faults[0].at=every:1us"), "over the limit of 100,000"),
        (("--vary", "faults[0].at=1h..2h/1h"), "none of these times is within the opening hours"),
        (("--vary", "faults[0].at=11h..40h/1h"), "the period ends after the run"),
        (("--vary", "faults[0].at=11h..12h"), "a stress test needs a step"),
        (("--set", "faults=[]", *PARTIES), """add --set 'faults=[{kind="crash",for="2h"}]'"""),
        ((*PARTIES, "--rank", "value_on_other"), 'did you mean "value_on_others"?'),
        (("--vary", "cpu.sign=1ms,2ms", "--chart", "a.html"), ".html for a stress test"),
        (("--rank", "time_down"), "--rank requires --vary"),
        (("--set", "faults[0].node=owner:Alder Grup"), 'did you mean "Alder Group"?'),
    ],
)
def test_a_wrong_range_is_refused_with_its_remedy(chainsim, options, message):
    done = chainsim(*RUN, *options)
    assert (done.returncode, done.stdout) == (2, "")
    assert message in " ".join(done.stderr.split())


def test_a_figure_of_money_needs_assets_and_an_asset_with_its_own_total(tmp_path):
    with pytest.raises(Refused, match="has no assets"):
        api.sweep("explore-protocol", worst="value_on_others", out=tmp_path)
    with pytest.raises(Refused, match="USD is converted to EUR"):
        api.sweep(MARKET, [RATE], worst="value_on_others:USD", out=tmp_path)


@pytest.mark.slow
def test_the_worst_attack_on_money_censors_the_last_bids(tmp_path):
    late = ["faults=[]", "expect={}", "workload[1].first_bid=10h59m59s"]
    text = euro_market.MARKET + euro_market.AUCTION
    found = api.sweep(text, late, worst="value_failed_or_late", seeds=2, shrink=False, out=tmp_path)
    worst = found.report.worst
    assert (worst.baseline.text, worst.attacks[0].effect.text) == ("0.00 EUR", "2,000.00 EUR")
    assert "censor" in worst.attacks[0].faults[0]
    [impact] = api.run(worst.attacks[0].file).summary.money.impacts
    assert impact.value_failed_or_late == 2000_00


def test_a_file_name_after_the_csv_flag_is_refused_with_the_remedy(chainsim):
    done = chainsim(*RUN, *PARTIES, "--csv", "rows.csv")
    assert done.returncode == 2
    assert "redirect the output with > FILE" in " ".join(done.stderr.split())
