"""The programme's history by day, its peak and the figure ``cap used``, with values worked out by
hand."""

import csv
import datetime
import json
import shutil
import tomllib
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from msgspec.structs import replace
from python_calamine import CalamineWorkbook

import chainsim
from chainsim.chain.browse.programme_history import ProgrammeHistory
from chainsim.chain.browse.programme_screen import programme_screen
from chainsim.checks.money.books import Books
from chainsim.cli.study_run.export import command as export
from chainsim.report.pages.ledger import read_ledger_measures
from chainsim.results.tables.settlements.cap_use import CAP_NOTE, CapMeter
from chainsim.support.exit_codes import Refused
from chainsim.testing import Cluster
from scenarios.market.genesis import cheap_genesis
from tests.unit.chain.browse.market import sent
from tests.unit.chain.edits import execute

pytestmark = pytest.mark.slow

# The opening bond is 1,000 USD of a cap of 10,000. On Friday, 4 oz at 1,000 EUR are 5,000 USD, of
# which half leave at once. On Monday, a euro is worth 2 USD, so that 1 oz adds 2,000 USD.
MARKET = """
schema = 6
name = "history"
duration = 2027-03-09T12:00:00
calendar = { start = 2027-03-04, day = "24h" }
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "days", per_usd = { EUR = 0.8 }, rate_changes = [
  { date = 2027-03-08, per_usd = { EUR = 0.5 } },
] }]
steps = [
  { at = 2027-03-05T10:00:00, issue = "4 oz GOLD", to = "home", price = 1000 },
  { at = 2027-03-05T10:05:00, redeem = "2 oz GOLD", from = "home" },
  { at = 2027-03-08T10:00:00, issue = "1 oz GOLD", to = "away", price = 1000 },
  { at = 2027-03-09T10:00:00, attest = "1.5 oz GOLD" },
]

[genesis]
include = "none"
currencies = ["EUR"]
country = "DE"
policies.programme_cap = "10000 USD"
parties = [
  { id = "mof", role = "ministry", balance = ["1000 EUR"] },
  { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "home", role = "bank", balance = ["600 EUR BOND"] },
  { id = "away", role = "bank", country = "AE", balance = ["200 EUR BOND"] },
]
series = [
  { id = "BOND", instrument = "bond", coupon = "4%", maturity_date = 2029-06-01, denomination = "100 EUR" },
  { id = "GOLD", instrument = "commodity" },
]
"""  # noqa: E501
FRIDAY = datetime.date(2027, 3, 5)


def market(**changes):
    return tomllib.loads(MARKET) | changes


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return chainsim.run(market(), out=tmp_path_factory.mktemp("history"))


def test_each_day_has_its_end_and_its_peak(run):
    names = "outstanding_major", "cap_used_major", "abroad_ppm", "backed_ppm", "programme_peak_ppm"
    rows = run.programme_history.rows()
    gold = [(row["date"].day, *map(row.get, names)) for row in rows if row["series"] == "GOLD"]
    assert gold == [
        (5, 2, 2500, 0, 1_000_000, 600_000),
        (6, 2, 2500, 0, 1_000_000, 350_000),
        (7, 2, 2500, 0, 1_000_000, 350_000),
        (8, 3, 4500, 333_333, 1_000_000, 550_000),
        (9, 3, 4500, 333_333, 500_000, 550_000),
    ]
    bond = [tuple(map(row.get, names[:4])) for row in rows if row["series"] == "BOND"]
    assert bond == [(800, 1000, 250_000, None)] * 6


def test_the_page_has_a_peak_of_five_minutes_beside_the_end(run, golden):
    programme = run.chain.programme()
    peak = programme.cap_peak
    assert (programme.cap_used.major, peak.used.major, peak.date) == (5500, 6000, FRIDAY)
    assert peak.daily_ppm == (100_000, 600_000, 350_000, 350_000, 550_000, 550_000)
    golden("browse-programme-history.txt", f"{programme!r}\n")


def test_the_history_as_of_a_block_ends_there(run):
    peak = run.chain.programme().cap_peak
    before = run.chain.at(peak.height - 1).programme().cap_peak
    assert (before.used.major, before.height, before.daily_ppm) == (1000, 0, (100_000, 100_000))
    assert run.chain.at(peak.height).programme().cap_peak.daily_ppm == (100_000, 600_000)


def test_the_test_kit_has_the_same_peak(run):
    cluster = Cluster(run.scenario)
    cluster.run_for(f"{run.summary.virtual_time_us}us")
    assert cluster.programme().cap_peak == run.chain.programme().cap_peak


def test_exports_have_the_table_and_can_be_repeated(run, tmp_path):
    for format_, target in (("csv", "tables"), ("csv", "tables"), ("xlsx", "a.xlsx")):
        arguments = [str(run.folder), "--format", format_, "-o", str(tmp_path / target)]
        export.main(arguments, standalone_mode=False)
    lines = list(csv.reader((tmp_path / "tables/programme_history.csv").read_text().splitlines()))
    assert ",".join(lines[-1]) == (
        "2027-03-09,GOLD,fine ounces,3000,450000,450000,333333,500000,550000,"
        "1000.0000,,600000,760000"
    )
    assert len(lines) == len(run.programme_history) + 1
    book = CalamineWorkbook.from_path(tmp_path / "a.xlsx")
    sheet = book.get_sheet_by_name("programme_history", load_merged_cells=False).to_python()
    assert (sheet[0], len(sheet)) == (lines[0], len(lines))
    assert (sheet[-1][3], sheet[-1][9]) == (3000, 1000)


@pytest.mark.parametrize(("most", "names"), [(2, ["BOND", "GOLD"]), (1, ["bond", "commodity"])])
def test_the_report_stacks_tokens_or_their_classes_below_the_days_peaks(
    run, monkeypatch, most, names
):
    pytest.importorskip("bokeh")
    from chainsim.report.pages.cap_chart import plot_cap_use

    monkeypatch.setattr("chainsim.report.pages.cap_chart.MAX_TOKENS", most)
    measures = read_ledger_measures(run.folder, run.scenario, run.summary)
    chart = plot_cap_use(measures.cap_use, measures.market_value)
    bond, gold, peaks, values = (renderer.data_source.data for renderer in chart.renderers[:4])
    assert (bond["top"], gold["top"]) == ([10, 10, 10], [10, 35, 55])
    assert [item.label.value for item in chart.legend.items[:2]] == names
    assert peaks["y"][:-1] == [10, 60, 35, 35, 55, 55]
    assert values["y"][:-1] == [10, 60, 35, 35, 76, 76]


@pytest.mark.parametrize(("bound", "is_met"), [("60%", True), ("59.9999%", False), ("55%", False)])
@pytest.mark.parametrize("until", ["36h", None])
def test_a_limit_judges_the_peak_even_if_steps_are_still_to_come(bound, is_met, until):
    scenario = chainsim.load(market(expect={"metric": [f"cap used <= {bound}"]}))
    cluster = Cluster(scenario)
    cluster.run_for(until or f"{scenario.duration}us")
    [line] = [line for line in cluster.result().expectations if "cap_used" in line.name]
    assert (line.ok, line.got) == (is_met, "600000")


def test_an_issue_that_is_redeemed_within_its_block_is_no_peak(run):
    meter = CapMeter(Books(cheap_genesis(run.scenario), {}))
    for height, cents in ((1, 900_000), (1, 200_000), (2, 300_000), (3, 0)):
        receipt = SimpleNamespace(minted=(("GOLD", 1),), data=((CAP_NOTE, str(cents)),))
        meter.on_receipt(SimpleNamespace(sequence=height), receipt, None)
    assert meter.peak_ppm(0) == 300_000
    assert meter.peak_ppm(3) is None, "these books have seen none of the three blocks"


def test_a_run_computes_no_history_until_somebody_asks_for_it(monkeypatch, tmp_path):
    monkeypatch.setattr(ProgrammeHistory, "__init__", Mock(side_effect=NotImplementedError))
    run = chainsim.run(market(), out=tmp_path)
    assert run.summary.figures["cap_used_ppm"] == 600_000
    with pytest.raises(NotImplementedError):
        run.chain.programme()


def test_a_refused_attestation_lowers_the_share_backed():
    scenario = market()
    first, *others, last = scenario["steps"]

    def attestation(step, weight, code):
        bars = [{"serial": "bar", "fine_units": weight}]
        return sent("vault", "VAULT_ATTEST", series="GOLD", bars=bars) | {
            "at": step["at"],
            "expect_code": code,
        }

    scenario["steps"] = [
        attestation(first, "5.000 GOLD", "OK"),
        first,
        *others,
        attestation(last, "0.750 GOLD", "E_BACKING"),
    ]
    run = chainsim.run(scenario)
    assert run.ok
    assert run.programme_history["backed_ppm"][-3::2] == [1_000_000, 250_000]


def test_a_cent_above_a_limit_fails_it():
    scenario = market(expect={"metric": ["cap used <= 90%"]}, steps=[])
    scenario["genesis"]["policies"]["programme_cap"] = "1111.11 USD"  # 90 % are 999.999 USD
    assert not chainsim.run(scenario).ok


def test_pages_round_the_share_of_the_cap_up(tmp_path):
    scenario = market(steps=[])
    scenario["genesis"]["policies"]["programme_cap"] = "1111.11 USD"
    page = repr(chainsim.run(scenario, out=tmp_path).chain.programme())
    assert (page.count("90.01 %"), page.count("90.00 %")) == (3, 0)


@pytest.mark.parametrize(
    ("bound", "miss"), [(58, "2 percentage points"), (59, "1 percentage point")]
)
def test_a_share_misses_its_limit_by_percentage_points(run, bound, miss):
    with pytest.raises(AssertionError, match=f"60 % at issue prices, which is {miss} too high"):
        run.check(f"cap used <= {bound}%")


def test_a_years_chart_names_its_period_and_only_the_peak_has_a_full_bar(run):
    programme = run.chain.programme()
    peak = replace(programme.cap_peak, daily_ppm=(919_000,) * 7 + (920_000,) + (0,) * 356)
    lines = programme_screen(replace(programme, cap_peak=peak), None).sections[0].rows
    assert "every 7 days" in lines[2][0]
    assert lines[3][0].split()[1] == "▇█" + "▁" * 50


def test_pages_tell_of_a_held_tokens_troubles_and_of_a_pause(run, tmp_path):
    assert [run.chain.find(name).notes for name in ("mof", "GOLD", "programme")] == [()] * 3
    scenario = market()
    scenario["steps"] += [
        {"at": datetime.datetime.fromisoformat(f"2027-03-09T11:0{minute}"), "halt": what}
        for minute, what in enumerate(("GOLD", "ledger"))
    ]
    chain = chainsim.run(scenario, out=tmp_path).chain
    paused = ("The ledger is paused.",)
    assert [chain.find(name).notes for name in ("mof", "GOLD", "programme")] == [paused] * 3
    assert chain.find("away").notes[1:] == (
        "The token GOLD as a whole: halted; 50.00 % backed, with 1.500 fine ounces missing.",
    )


def test_a_limit_is_refused_without_a_cap():
    scenario = market()
    del scenario["genesis"]["policies"]
    uncapped = chainsim.run(scenario)
    assert set(uncapped.programme_history["cap_used_ppm"]) == {None}
    assert "cap_used_ppm" not in uncapped.summary.figures
    with pytest.raises(Refused, match="the market has no cap"):
        uncapped.check("cap used <= 90%")


def test_a_run_stored_without_the_figure_meets_no_limit_but_has_its_history():
    folder = Path(__file__).parents[3] / "stored/4671fc2/led-1-bc517852"
    assert "cap_used_ppm" not in json.loads((folder / "summary.json").read_text())["figures"]
    old = chainsim.open_run(folder)
    with pytest.raises(AssertionError, match="nothing measured"):
        old.check("cap used <= 100%")
    programme = old.chain.programme()
    assert sum(old.programme_history["cap_used_major"]) == programme.cap_used.major > Decimal(0)


def test_a_chain_with_a_gap_has_no_peak_and_no_table(run, tmp_path):
    folder = Path(shutil.copytree(run.folder, tmp_path / "copy"))
    execute(folder, "DELETE FROM blocks WHERE height = 2")
    copy = chainsim.open_run(folder)
    assert copy.chain.programme().cap_peak is None
    with pytest.raises(Refused, match="lacks 1 of"):
        copy.programme_history  # noqa: B018
