"""Late and failed money in ``run --vary``, ``compare``, runs of several scenarios and Python."""

import csv
import datetime
import json
import shutil
from decimal import Decimal
from pathlib import Path

import pytest

import chainsim as api
from chainsim.dashboard.app import App
from chainsim.support.exit_codes import Refused
from tests.unit.cli.conftest import ROOT
from tests.unit.dashboard.support import finish, live, market_text, screen, tile

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

# The outage carries the transfer past the close, and the queued payment past its deadline.
MARKET = """
schema = 6
name = "close"
duration = "18h"
validators = 4
consensus = { signatures = "fast", request_timeout = "1m", status_interval = "5m" }
calendar = { start = 2027-02-01, day = "24h", hours = "09:00-15:00" }
faults = [{ kind = "crash", nodes = ["v0", "v1"], at = "895m", for = "10m" }]
expect = { beside = "undisturbed", refusals = "ignore" }

[genesis]
include = "none"
currencies = ["EUR", "JPY"]
parties = [
  { id = "central", role = "central-bank" },
  { id = "a", role = "bank" },
  { id = "b", role = "bank" },
]
accounts = [
  { id = "a/x", owner = "a", balance = ["1000.00 EUR"] },
  { id = "b/x", owner = "b", balance = ["1000 JPY"] },
]

[[workload]]
kind = "days"
start = "0s"

[[workload]]
kind = "script"

[[workload.steps]]
at = "896m"
from = "a"
tx = "TRANSFER"
body = { source = "a/x", target = "b/x", amount = "950.25 EUR" }

[[workload.steps]]
at = "897m"
from = "b"
tx = "PAYMENT_QUEUE"
body = { id = "p", source = "b/x", target = "a/x", amount = "700 JPY", deadline_us = 53940000000 }
"""
VARY = ("run", "./close.toml", "--jobs", "1", "--vary", "faults[0].at=10h,895m")


@pytest.fixture(autouse=True)
def _market(tmp_path):
    (tmp_path / "close.toml").write_text(MARKET)


@pytest.fixture(scope="module")
def outage(tmp_path_factory):
    return api.run(MARKET, out=tmp_path_factory.mktemp("runs"))


def lines_of(done):
    return [" ".join(line.split()) for line in done.stdout.splitlines()]


def test_vary_table_and_junit_show_failed_and_late_money(chainsim):
    _, heading, calm, harmed, *_ = lines_of(chainsim(*VARY, "--junit", "out.xml"))
    assert heading.startswith("at verdict failed late")
    assert calm.startswith("10h warning 0 0")
    assert harmed.startswith("895m money failed 700 JPY (1) 950.25 EUR (1)")
    assert "700 JPY failed to settle" in Path("out.xml").read_text()


def test_vary_table_shows_money_that_still_waits_at_the_end(chainsim):
    halted = MARKET.replace('beside = "undisturbed", ', "")
    Path("close.toml").write_text(halted)
    row = lines_of(chainsim(*VARY[:-1], "duration=898m"))[2]
    assert row.startswith("898m money open 950.25 EUR (1) 700 JPY (1)")


def test_vary_csv_and_json_give_money_beside_the_verdict_of_the_checks(chainsim):
    rows = csv.DictReader(chainsim(*VARY, "--csv").stdout.splitlines())
    names = ("verdict", "money_harms", "late_EUR_minor", "failed_JPY_count")
    assert [[row[it] for it in names] for row in rows] == [
        ["warning", "", "0", "0"],  # The outage harms no payment.
        ["warning", "failed late changed", "95025", "1"],
    ]
    money = json.loads(chainsim(*VARY, "--json").stdout)["runs"][1]["money"]
    assert [it["failed"]["value"] for it in money["totals"]] == [0, 700]


def test_variation_has_the_columns_of_an_asset_that_only_some_runs_move():
    found = api.vary(MARKET, {"workload[1].steps[1].body.amount": ["1.00 EUR", "700 JPY"]})
    assert found.table["due_JPY_minor"] == [0, 700]
    assert "money settled late in 2" in found.verdict


def test_python_tables_have_each_currency_in_major_units(outage):
    rows = outage.settlements.rows()
    assert {(it["outcome"], it["amount_major"], it["baseline_value_major"]) for it in rows} == {
        ("late", Decimal("950.25"), Decimal("950.25")),
        ("failed", 700, 700),
    }
    assert outage.liquidity["date"] == [datetime.date(2027, 2, 1)] * 2
    assert outage.liquidity["used_major"] == [Decimal("950.25"), 0]
    assert outage.liquidity["baseline_used_major"] == [Decimal("950.25"), 700]


@pytest.mark.parametrize("table", ["settlements", "liquidity"])
def test_older_run_says_why_it_lacks_a_table(table):
    run = api.open_run(ROOT / "tests/stored/560c052/overseas-investors-1-95243310")
    with pytest.raises(Refused, match=f"no {table}, because an earlier version"):
        getattr(run, table)


def test_compare_leads_with_money_and_folds_its_details(chainsim, outage):
    calm = api.run(MARKET, {"faults": []}, out="runs")
    command = ("compare", str(calm.folder), str(outage.folder), "--label", "A", "--label", "B")
    done = chainsim(*command)
    harm = "late value rose from 0.00 EUR to 950.25 EUR. The unsettled value rose from 0 JPY to 700"
    assert f"made it worse. The {harm}" in " ".join(lines_of(done))
    assert "≠ EUR late 0 950.25 EUR (1)" in lines_of(done)
    assert "obligations.totals" not in done.stdout
    assert "obligations.totals" in chainsim(*command, "--all").stdout


def test_compare_finds_no_difference_in_what_an_older_run_did_not_record(chainsim, outage):
    file = Path(shutil.copytree(outage.folder, "old"), "summary.json")
    summary = json.loads(file.read_text()) | {"version": "0.5.0"}
    del summary["settlements"]
    summary["checks"] = [it for it in summary["checks"] if it["name"] != "settlements"]
    for row in summary["settlement"]["obligations"]["worst"]:
        del row["baseline"]
    file.write_text(json.dumps(summary))
    lines = lines_of(chainsim("compare", "./old", str(outage.folder)))
    assert any(line.startswith("Money is not compared with old: ") for line in lines)
    assert [it.split()[1] for it in lines if it.startswith("≠")] == ["version"]


def test_run_of_several_scenarios_keeps_what_the_closing_line_omits(chainsim, small, outage):
    shown = chainsim("run", "./close.toml", small, "--junit", "out.xml").stdout
    for text in (shown, Path("out.xml").read_text(), outage.verdict):
        for phrase in (
            "700 JPY failed",
            "950.25 EUR missed",
            "changed 2 balances",
            "no service",
        ):
            assert phrase in text


def test_small_dashboard_shows_both_failed_and_late_money(outage):
    app = App(live(outage.scenario), None)
    finish(app.run)
    assert tile(screen(app, 80, 24), "money") == "UNSETTLED; 700 JPY failed"
    assert " 950.25 EUR missed" in market_text(app)
