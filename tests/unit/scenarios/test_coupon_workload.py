"""The ``coupons`` workload: its timing, and its pages if the issuer has or lacks the cash."""

from typing import Any

import pytest

from chainsim.report.wording.settlements.grounds import ledger_reason
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.support.exit_codes import ExitCode
from nodes.ledger.transactions import CouponDeclare, CouponPay, Redeem, decode
from scenarios.loader import ScenarioErrors, load_text
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import submissions
from scenarios.support.keys import Keys

TEXT = """
name = "c"
duration = "100s"
validators = 4
[calendar]
start = 2021-03-03
day = "20s"
[genesis]
include = "market"
[[workload]]
kind = "coupons"
"""
SECOND = 1_000_000
PIB, BILL = "PIB-5Y-05MAR2024", "MTB-84D-05MAR2021"


def plan(*overrides: str) -> list[tuple[int, Any]]:
    scenario = load_text(TEXT, overrides=list(overrides))
    keys = Keys(1, "fast")
    found = []
    for submission in submissions(scenario, make_genesis(scenario, keys), keys):
        transaction = decode(submission.operation)
        assert transaction is not None
        assert (submission.party, transaction.type) == ("sbp", submission.type)
        if submission.type != "DAY_OPEN":
            found.append((submission.at_us, transaction.body))
    return found


def test_coupon_workload_declares_pays_and_redeems_on_the_due_day() -> None:
    day = 40 * SECOND
    assert plan() == [
        (day + 2 * SECOND, CouponDeclare(series=PIB, number=4)),
        (day + 4 * SECOND, CouponPay(series=PIB, number=4)),
        (day + 8 * SECOND, Redeem(series=BILL)),
    ]


def test_coupon_workload_repeats_all_pages_on_each_attempt() -> None:
    found = plan(
        f'workload[0].series=["{PIB}"]',
        "workload[0].page=3",
        "workload[0].pages=2",
        "workload[0].attempts=2",
    )
    day = 40 * SECOND
    page = CouponPay(series=PIB, number=4, limit=3)
    once = [
        (day + 2 * SECOND, CouponDeclare(series=PIB, number=4)),
        (day + 4 * SECOND, page),
        (day + 4 * SECOND + SECOND // 5, page),
    ]
    assert found == [*once, *((at_us + 20 * SECOND, body) for at_us, body in once)]


def test_default_page_count_covers_the_known_holders_and_the_last_page_is_unlimited() -> None:
    crowd = f'id="c", owner="client-3", custodian="bank-a", count=25, balance=["100000 PKR {PIB}"]'
    settings = (f"genesis.crowds=[{{{crowd}}}]", f'workload[0].series=["{PIB}"]')
    found = plan(*settings, "workload[0].page=20")
    assert [body.limit for _, body in found[1:]] == [20, None]
    with pytest.raises(ScenarioErrors, match=r"the holders need \d+ pages"):
        plan(*settings, "workload[0].page=1")


PAGES = """
name = "pages"
duration = "40s"
validators = 4
calendar = { start = 2026-01-05, day = "10s" }
consensus = { signatures = "fast" }
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "mof", role = "mof" },
  { id = "sbp", role = "sbp" },
  { id = "ex", role = "vasp", licence = "LICENSED" },
]
accounts = [{ id = "mof/cash", owner = "mof", balance = ["309.00 USD"] }]
crowds = [{ id = "h", investors = true, custodian = "ex", count = 3, balance = ["100 USD BOND"] }]
[[genesis.series]]
id = "BOND"
instrument = "bond"
issue_date = 2025-01-07
maturity_date = 2026-01-07
denomination = "100.00 USD"
issuer_account = "mof/cash"
coupon = 6.00
[[workload]]
kind = "days"
[[workload]]
kind = "coupons"
page = 1
redeem_pages = 4
"""
"""Three holders are each owed a coupon of USD 3 and a redemption of USD 100."""


def run(cash: str, *overrides: str, more: str = "") -> RunResult:
    return build(load_text(PAGES.replace("309.00", cash) + more, overrides=list(overrides))).run()


@pytest.mark.slow
def test_funded_issuer_pays_all_pages_and_surplus_pages_are_harmless() -> None:
    assert run("309.00", "expect.obligations=on-time").exit_code == ExitCode.OK


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cash", "step"), [("308.99", "REDEEM"), ("8.99", "COUPON_PAY"), ("0.00", "COUPON_PAY")]
)
def test_page_refused_for_lack_of_funds_fails_the_run(cash: str, step: str) -> None:
    result = run(cash)
    assert result.exit_code == ExitCode.EXPECTATION
    failed = [(row.name, row.got.split()[0]) for row in result.expectations if not row.ok]
    assert (f"workload[1] {step} of sbp", "E_FUNDS") in failed


@pytest.mark.slow
def test_refused_page_is_harmless_if_a_retry_completes_the_payment() -> None:
    mint = 'tx = "CASH_MINT", body = { account = "mof/cash", amount = "301.00 USD" }'
    script = f'[[workload]]\nkind = "script"\nsteps = [{{ at = "31s", from = "sbp", {mint} }}]'
    result = run("8.00", "workload[1].attempts=2", "expect.obligations=paid", more=script)
    assert result.exit_code == ExitCode.OK


FUNDING = """[[workload]]
kind = "script"
[[workload.steps]]
at = "31s"
from = "sbp"
tx = "CASH_MINT"
body = { account = "mof/cash", amount = "309.00 USD" }
"""


@pytest.mark.slow
def test_redemption_behind_a_refused_coupon_is_planned_for_its_first_attempt() -> None:
    def planned(result: RunResult) -> set[int | None]:
        rows = result.measures.tables.settlements.rows
        return {row.plan.at_us for row in rows if row.kind == "redemption"}

    retried = run("0.00", "workload[1].attempts=2", "workload[1].page=3", more=FUNDING)
    assert planned(retried) == planned(run("309.00", "workload[1].page=3")) != set()


@pytest.mark.slow
@pytest.mark.parametrize("funding", ["", FUNDING], ids=["never-funded", "funded-later"])
def test_default_points_to_attempts_only_if_the_cash_came_later(funding: str) -> None:
    money = run("0.00", more=funding).money
    (unpaid,) = (setback for setback in money.setbacks if setback.result == "unpaid")
    assert bool(unpaid.lacks_retry) == bool(funding)
    assert ('"attempts"' in ledger_reason(money, unpaid)) == bool(funding)


def test_zero_opening_balance_needs_a_known_asset_and_does_not_misplace_other_errors() -> None:
    text = PAGES.replace("309.00 USD", "0.00 EUR").replace("100 USD BOND", "0.01 USD BOND")
    with pytest.raises(ScenarioErrors) as caught:
        load_text(text)
    assert 'genesis.accounts[0].balance: unknown asset "EUR"' in str(caught.value)
    assert "genesis.crowds[0].balance: not a multiple" in str(caught.value)
