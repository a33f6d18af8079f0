"""The figures of credit and urgent payments under worse outages, and in every output.

Alder has 100 EUR and draws 900. Without faults it uses 631, and owes 417 in the first night.
"""

import csv
import json
import sqlite3
from contextlib import closing
from functools import cache

import pytest

import chainsim
from chainsim.cli import main
from chainsim.report.wording.settlements import credit as credit_wording
from chainsim.results.judging import remedy
from chainsim.results.values.money.credit import CreditDay, credit_totals
from chainsim.results.values.money.figures import money_figure
from chainsim.results.values.money.totals import Settlements
from chainsim.studies.stress.findings.notes import notes
from chainsim.studies.stress.ranking import Ranking
from tests.unit.cli.printed import told

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

MARKET = """
schema = 6
name = "small-credit"
duration = "44h"
validators = 4
calendar = { start = 2027-03-15, day = "24h", hours = "09:00-17:00" }
consensus = { signatures = "fast", status_interval = "2h", request_timeout = "10m" }
faults = [{ kind = "crash", node = "alder", at = "1m", for = "25h" }]
expect.beside = "undisturbed"
[genesis]
include = "none"
currencies = ["EUR"]
calendar = [2027-01-01]
parties = [
  { id = "treasury", role = "ministry" },
  { id = "central-bank", role = "central-bank" },
  { id = "alder", role = "bank" },
  { id = "birch", role = "bank" },
]
accounts = [
  { id = "treasury/cash", owner = "treasury" },
  { id = "alder/cash", owner = "alder", balance = ["100.00 EUR", "1000.00 EUR BOND"] },
  { id = "birch/cash", owner = "birch", balance = ["50.00 EUR"] },
]
[[genesis.series]]
id = "BOND"
instrument = "bond"
issue_date = 2026-06-15
maturity_date = 2031-06-15
coupon = 3
denomination = "1.00 EUR"
issuer_account = "treasury/cash"
[[workload]]
kind = "days"
[[workload]]
kind = "intraday-credit"
haircut = 10
[[workload]]
kind = "log"
queue = true
rows = [
  { date=2027-03-15, time="10:00", from="alder", to="birch", amount="731.00 EUR", urgent=true },
  { date=2027-03-15, time="12:00", from="birch", to="alder", amount="214.00 EUR" },
  { date=2027-03-16, time="10:00", from="birch", to="alder", amount="500.00 EUR" },
  { date=2027-03-16, time="12:00", from="birch", to="alder", amount="876.00 EUR", urgent=true },
]
"""
GATE = 'expect.metric=[{name="overnight_credit", op="<=", value="500.00 EUR"}]'
EARLIER = "faults[0].at=0s"
MISSED = "credit alder could not draw, so the need for credit may be understated |"


@cache
def run(*settings):
    return chainsim.run(MARKET, [GATE, *settings])


def debt(finished):
    return str(money_figure("overnight_credit", finished.summary.money))


@pytest.mark.parametrize(
    "outage",
    [
        EARLIER,
        'faults=[{kind="crash", node="central-bank", at="0s"}]',
        'faults=[{kind="crash", nodes=["v0", "v1", "v2", "v3"], at="0s"}]',
    ],
)
def test_an_outage_that_prevents_a_draw_meets_no_bound_on_the_debt(outage):
    missed = run(outage)
    assert debt(missed) == "at least 0.00 EUR"
    assert "metric overnight_credit" in [
        line.name for line in missed.summary.expectations if not line.ok
    ]
    assert MISSED in told(missed.summary)


def test_a_late_draw_within_its_day_leaves_the_debt_exact():
    late = run(EARLIER, "faults[0].for=11h")
    assert (debt(late), late.summary.exit_code) == ("417.00 EUR", 0)


def test_starting_an_outage_before_the_draw_is_no_remedy():
    shorter, longer = run().summary, run(EARLIER).summary
    judgement = remedy.judge(shorter.money.total_harm, longer.money.total_harm)
    assert not judgement.improved
    assert not judgement.repays_credit
    assert not remedy.judge(longer.money.total_harm, shorter.money.total_harm).worsened
    assert "without the faults, 417.00 EUR would have stayed overnight" in told(longer)


def test_the_summary_calls_the_debt_of_an_unfinished_day_unknown():
    day = CreditDay(date=None, party="alder", currency="EUR", line=9, peak_use=6, overnight=None)
    *_, last = credit_wording.credit_caveats(Settlements(credit=credit_totals([day])), str)
    assert last == "the last day has not ended, so its overnight credit is unknown"


def test_screened_rows_have_the_debts_and_bounds_of_full_runs():
    starts = {"faults[0].at": ["1m", "0s"]}
    rows = chainsim.vary(MARKET, starts, rank="overnight_credit", screen=True, jobs=1).rows
    estimates = [(row.estimate or row.money).settlements for row in rows]
    debts = [str(money_figure("overnight_credit", money)) for money in estimates]
    assert debts == [debt(run()), debt(run(EARLIER))] == ["900.00 EUR", "at least 0.00 EUR"]


def test_a_ranking_by_debt_says_why_a_debt_is_a_lower_bound():
    rows = chainsim.vary(MARKET, {"faults[0].at": ["1m", "0s"]}, jobs=1).rows
    text = " ".join(note.text for note in notes(Ranking("overnight_credit", rows)))
    assert "In 1 run, a bank could not draw its credit" in text
    assert "a longer duration" not in text


def test_a_compressed_day_has_the_credit_of_a_real_one():
    body = '{source="alder/cash", target="birch/cash", amount="731.00 EUR", urgent=true}'
    step = f'{{at="3s", from="alder", tx="PAYMENT_QUEUE", body={body}}}'
    short = run(
        *('calendar={start=2027-03-15, day="10s"}', "duration=25s", "faults=[]"),
        f'workload[2]={{kind="script", steps=[{step}]}}',
    )
    assert (debt(short), short.summary.figures["urgent_unsettled"]) == ("631.00 EUR", 0)


def test_the_terminal_and_all_tables_give_the_same_amounts(tmp_path, capsys):
    def command(*arguments):
        with pytest.raises(SystemExit, match=r"^0$"):
            main(list(map(str, arguments)))
        return " ".join(capsys.readouterr().out.split())

    (path := tmp_path / "market.toml").write_text(MARKET)
    text = command("run", path, "--out", tmp_path, "--verbose")
    assert "900.00 EUR of credit stayed overnight" in text
    assert "alder 2027-03-16 900.00 EUR 417.00 EUR 0.00 EUR" in text
    assert "urgent payments: 876.00 EUR of 1,607.00 EUR unsettled, 731.00 EUR late" in text

    [folder] = tmp_path.glob("small-credit-*")
    command("export", folder, "--format", "csv")
    summary = json.loads((folder / "summary.json").read_text())
    assert summary["figures"]["urgent_unsettled"] == 876_00
    [exported] = folder.rglob("credit.csv")
    with closing(sqlite3.connect(folder / "chain.sqlite")) as database:
        database.row_factory = sqlite3.Row
        stored = database.execute("SELECT * FROM credit").fetchall()
        urgent = database.execute("SELECT amount, outcome FROM settlements WHERE urgent").fetchall()
    assert sorted(map(tuple, urgent)) == [(731_00, "late"), (876_00, "unpaid")]
    for rows, suffix in (
        (stored, ""),
        (csv.DictReader(exported.read_text().splitlines()), ""),
        (summary["settlements"]["credit"][0]["banks"], ""),
        (run().credit.rows(), "_minor"),
    ):
        columns = [name + suffix for name in ("line", "peak_use", "overnight")]
        amounts = [[int(row[column]) for column in columns] for row in rows]
        assert amounts == [[900_00, 0, 900_00], [900_00, 417_00, 0]]
