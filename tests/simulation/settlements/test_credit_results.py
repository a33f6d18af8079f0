"""Credit lines, peak use and overnight debts in all results, against amounts worked out by hand.

In ``bonds-as-collateral``, Bank B has 200 million and draws 720; Bank C has 100 and draws 270.
"""

import re
from functools import cache

import pytest

import chainsim
from chainsim.dashboard.app import App
from chainsim.report.wording.outcome import harms
from chainsim.report.wording.variants import remedy as remedy_wording
from chainsim.results.judging import remedy
from chainsim.results.values.money.totals import TotalHarm
from scenarios.loader import load
from tests.unit.cli.printed import told
from tests.unit.dashboard.support import HOUR_US, in_view, live, screen, until

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

NAME = "bonds-as-collateral"
MILLION = 1_000_000_00
BASE = (
    "consensus.status_interval=30m",
    "workload[1].prices={BILL=0}",
    'expect={beside="undisturbed"}',
)
NEVER_BACK = "faults[0].for=10h"
AWAY_AT_NIGHT = ("faults[0].node=bank-b", "faults[0].at=15h", "faults[0].for=10h", "duration=44h")
UNBOOKED = (
    "720.00 million EUR of credit stayed overnight: the cash was there, "
    "but its repayment was not on the ledger by midnight or the run's end"
)
GATE = 'expect.metric=[{name="overnight_credit", op="<=", value="0.00 EUR"}]'


@cache
def run(*settings):
    return chainsim.run(NAME, [*BASE, *settings])


def credit(finished, bank="bank-b"):
    return [
        tuple(row[f"{name}_minor"] / MILLION for name in ("line", "peak_use", "overnight"))
        for row in finished.credit.rows()
        if row["party"] == bank
    ]


def test_peak_use_is_the_need_beyond_own_cash_and_credit_is_no_turnover():
    repaid = run(GATE)
    assert credit(repaid) + credit(repaid, "bank-c") == [(720, 592, 0), (270, 80, 0)]
    assert repaid.summary.outcome.concerns == ("unserved",)
    (total,) = repaid.summary.money.totals
    assert (total.due.count, total.due.value) == (5, 1822 * MILLION)
    used = dict(zip(repaid.liquidity["party"], repaid.liquidity["used_minor"], strict=True))
    assert (used["bank-b"], used["bank-c"]) == (792 * MILLION, 180 * MILLION)


def test_a_debt_at_the_end_reconciles_fails_its_gate_and_hides_no_loss():
    summary = run(NEVER_BACK, GATE).summary
    assert (summary.figures["overnight_credit"], summary.exit_code) == (642 * MILLION, 1)
    assert [check.judged for check in summary.checks if check.name == "settlements"] == [True]
    assert {cost.party: cost.difference / MILLION for cost in summary.changes.costs} == {
        "bank-a": 700,
        "bank-b": -600,
        "bank-c": -100,
    }


def test_a_repayment_that_waits_for_an_absent_party_is_no_slow_finality():
    assert run(NEVER_BACK, GATE).summary.figures["finality_max"] < 1_000_000


def test_a_repayment_after_midnight_is_overnight_credit_and_nothing_else():
    late = run(*AWAY_AT_NIGHT)
    assert credit(late) == [(720, 0, 720), (720, 0, 0)]
    assert (late.summary.outcome.tone, late.summary.outcome.concerns) == ("warning", ("overnight",))
    assert not late.summary.money.extension
    assert UNBOOKED in told(late.summary)


def test_a_bank_that_is_down_at_the_end_lacks_no_cash_even_if_it_used_credit_earlier():
    faults = (
        'faults=[{kind="crash", node="bank-a", at="11h", for="2h"},'
        ' {kind="crash", node="bank-b", at="15h"}]'
    )
    down = run(faults)
    assert credit(down) == [(720, 592, 720)]
    assert UNBOOKED in harms.money(down.summary)


def test_a_debt_for_lack_of_cash_says_what_stays_without_faults():
    caused = "642.00 million EUR of credit stayed overnight for lack of cash"
    assert caused in harms.money(run(NEVER_BACK, GATE).summary)
    anyway = run("workload[2].rows[3].amount=500000000.00 EUR")
    assert (
        "312.00 million EUR of credit stayed overnight for lack of cash "
        "(without faults: 312.00 million EUR)"
    ) in harms.money(anyway.summary)


def test_the_summary_names_a_borrower_whose_line_was_too_small():
    text = told(run("workload[1].haircut=40").summary)
    assert "credit peak use 80.00 million EUR of 660.00 million EUR" in text
    assert "credit each bank has its own line, and payments of bank-b still lacked cash |" in text
    assert not run(GATE).summary.money.short_borrowers


@pytest.mark.parametrize("settings", [AWAY_AT_NIGHT, AWAY_AT_NIGHT[:-1]])
def test_credit_that_waits_for_its_bank_is_no_wait_of_business(settings):
    figures = run(*settings).summary.figures
    assert max(figures["longest_wait"], figures["submit_to_final_p99"]) < 1_000_000


def test_a_debt_counts_on_each_day_of_a_halt_but_not_after_the_last_midnight():
    halt = 'faults=[{kind="crash", nodes=["v0", "v1", "v2", "v3"], at="15h"}]'
    slow = "consensus.request_timeout=10m"
    assert credit(run(halt, slow, "duration=48h", "expect={}")) == [(720, 0, 720)] * 2


def test_without_credit_the_table_is_empty_and_the_gate_holds():
    plain = run("workload[1].haircut=100", "faults=[]", "expect={}", GATE)
    assert (credit(plain), plain.summary.exit_code) == ([], 0)


@pytest.mark.parametrize(
    ("debt", "verdict", "clause"),
    [
        (0, "trade-off", "the overnight credit rose from 0 to 50"),
        (50, "helps", "50 of credit stays overnight"),
    ],
)
def test_the_verdict_on_a_remedy_states_overnight_credit(debt, verdict, clause):
    before = [TotalHarm(asset="EUR", value_unsettled=70, overnight_credit=debt)]
    after = remedy.average([[TotalHarm(asset="EUR", overnight_credit=owed)] for owed in (0, 100)])
    judgement = remedy.judge(before, after)
    assert judgement.verdict == verdict
    assert clause in remedy_wording.clauses(judgement, lambda minor, _asset: str(minor))


def test_the_dashboard_shows_credit_and_calls_nothing_overnight_during_the_day():
    app = in_view(App(live(load(NAME, BASE)), 1_000), "market")
    until(app.run, 25 * HOUR_US // 2)
    assert re.search(r"(?s) credit .* 720\.00m ", screen(app, 200, 60))
    for size in ((80, 24), (200, 60)):
        text = screen(app, *size)
        assert "peak use 672.00 million EUR of 990.00 million EUR" in text
        assert "overnight" not in text


def test_a_redemption_that_repays_credit_reconciles():
    # The redemption replaces the auction. Bank B ends Monday with 200 + 600 + 180 - 1,500.
    redeemed = run(
        *("faults=[]", "expect={}", "duration=44h", 'workload[3]={kind="coupons"}'),
        "workload[2].rows[3].amount=1500000000.00 EUR",
        "genesis.series[0].issue_date=2026-03-16",
        "genesis.series[0].maturity_date=2027-03-16",
        'genesis.parties[0].balance=["2000000000.00 EUR"]',
    )
    assert credit(redeemed) == [(720, 520, 520), (520, 520, 0)]
    assert redeemed.summary.outcome.concerns == ("overnight",)
    assert redeemed.summary.exit_code == 0


def test_screened_rows_know_the_overnight_credit_of_each_night():
    # The market recovers on Monday, on Tuesday, and never.
    starts = {"faults[0].at": ["1h", "15h", "39h"]}
    settings = [*BASE, *AWAY_AT_NIGHT]
    rows = chainsim.vary(NAME, starts, settings, rank="overnight_credit", screen=True, jobs=1).rows
    estimates = [row.estimate or row.money for row in rows]
    debts = [money.amount("EUR", "overnight_credit") / MILLION for money in estimates]
    assert debts == [720, 720, 0]
    assert ["owed overnight" in money.harms for money in estimates] == [True, True, False]
    assert "owed overnight" in rows[0].money.harms


def test_the_summary_says_when_a_lost_purchase_spares_a_bank_its_debt():
    no_bid = ("faults[0].node=bank-b", "faults[0].at=9h")
    summary = run("workload[2].rows[3].amount=500000000.00 EUR", *no_bid).summary
    assert summary.figures["overnight_credit"] == 0
    row = "credit without the faults, 312.00 million EUR would have stayed overnight |"
    assert row in told(summary)
