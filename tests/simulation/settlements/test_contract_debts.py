"""The debts that contracts state are rows of the table of settlements."""

from datetime import date

import pytest

import chainsim
from chainsim.studies.stress.screening.refusals import screening_obstacle
from tests.simulation.settlements.loans import called, market

PROMISE = called(1, "ash", "loans.promise(name='a', to='elm', amount='100 USD', by='10s')")
TERMS = "bonds='1,000 USD BOND', loan='950 USD', repay='951 USD', term='10s'"
REPO = (
    called(
        1,
        "ash",
        f"repo.offer(name='r', to='elm', {TERMS})",
    ),
    called(2, "elm", "repo.lend(name='r')"),
    called(9, "ash", "repo.repay(name='r')", expect_code="any"),
    called(15, "elm", "repo.close_out(name='r')", expect_code="any"),
)
CRASH = {"faults": ["crash node=ash at=8s for=12s"], "expect": {"beside": "undisturbed"}}


def repaid(at_s, dollars):
    return called(at_s, "ash", f"loans.repay(name='a', amount='{dollars} USD')")


def rows_of(run):
    """The (kind, outcome, cents) of each row, of a run in which no check has failed."""
    assert not [check.name for check in run.summary.checks if check.findings]
    return [(row["kind"], row["outcome"], row["amount_minor"]) for row in run.settlements.rows()]


@pytest.mark.parametrize(
    ("steps", "parts"),
    [
        ([], [("unpaid", 100)]),
        ([repaid(2, 30), repaid(12, 70)], [("on-time", 30), ("late", 70)]),
        (
            [repaid(2, 30), called(3, "elm", "loans.waive(name='a')")],
            [("on-time", 30), ("void", 70)],
        ),
        (
            [repaid(2, 30), called(3, "elm", "loans.give_up(name='a')")],
            [("on-time", 30), ("failed", 70)],
        ),
    ],
)
def test_each_part_of_a_debt_is_one_row_with_its_own_outcome(steps, parts):
    run = chainsim.run(market(PROMISE, *steps))
    assert rows_of(run) == [("debt", outcome, 100 * dollars) for outcome, dollars in parts]


def test_a_debt_with_a_date_is_due_at_the_end_of_that_day():
    promise = "loans.promise_for(name='{}', to='elm', amount='{} USD', day='{}')"
    run = chainsim.run(
        market(
            called(1, "ash", promise.format("a", 1, "2027-03-01")),
            called(1, "ash", promise.format("b", 2, "2027-03-01")),
            called(1, "ash", promise.format("c", 3, "2027-06-01")),
            repaid(2, 1),
            calendar={"start": "2027-03-01", "day": "10s"},
        )
    )
    assert [row[1:] for row in rows_of(run)] == [("on-time", 100), ("unpaid", 200), ("open", 300)]


def test_a_trade_that_pays_a_debt_counts_once():
    assert rows_of(chainsim.run(market(*REPO))) == [
        ("trade", "on-time", 950_00),
        ("debt", "on-time", 951_00),
    ]


def test_a_default_names_its_parties_and_is_blamed_on_the_debtors_crash():
    run = chainsim.run(market(*REPO, **CRASH))
    assert rows_of(run) == [("trade", "on-time", 950_00), ("debt", "failed", 951_00)]
    [default] = run.summary.settlements.details.worst
    assert (default.debtor, default.creditor) == ("ash/cash", "elm/cash")
    assert (default.baseline.harm, default.baseline.cause.kind) == (951_00, "absent")


def test_a_default_is_blamed_on_the_absence_although_another_call_overtook_it_in_an_outage():
    unrelated = called(9, "fir", f"repo.offer(name='other', to='elm', {TERMS})")
    faults = ["crash node=ash at=8s for=12s", "crash node=leader at=8s for=12s"]
    steps = (*REPO[:3], unrelated, called(18, "elm", "repo.close_out(name='r')", expect_code="any"))
    run = chainsim.run(market(*steps, faults=faults, expect=CRASH["expect"]))
    [default] = run.summary.settlements.details.worst
    assert default.baseline.cause.kind == "absent"


def test_the_harm_to_a_debt_is_what_the_faults_left_unpaid_of_all_its_parts():
    steps = PROMISE, repaid(2, 30), repaid(9, 20), repaid(9, 40)
    faults = {"faults": ["crash node=ash at=8s"], "expect": CRASH["expect"]}
    [unpaid] = chainsim.run(market(*steps, **faults)).summary.settlements.details.worst
    assert (unpaid.amount, unpaid.baseline.harm) == (70_00, 60_00)


def test_a_stress_test_of_contracts_is_not_screened():
    assert "contract" in screening_obstacle(chainsim.load(market(*REPO)))


def test_a_coupon_that_a_late_seller_passes_on_is_a_row():
    """The repayment is due on the 2nd, and comes a day after the coupon of the 4th."""
    calendar = {"start": date(2027, 3, 1), "day": "10s"}
    late = called(45, "ash", "repo.repay(name='r')")
    scenario = market(*REPO[:2], late, duration="50s", calendar=calendar)
    scenario["workload"] = [{"kind": "coupons"}]
    scenario["genesis"]["parties"][0]["balance"] = ["10,000 USD"]
    terms = {"issue_date": date(2026, 9, 4), "maturity_date": date(2029, 9, 4)}
    scenario["genesis"]["series"][0] |= terms
    rows = rows_of(chainsim.run(scenario))
    assert [row for row in rows if row[0] == "claim"] == [("claim", "on-time", 3_500)]


def test_a_trade_that_settles_a_debt_of_delivery_is_that_debts_only_row():
    steps = (
        called(1, "ash", "loans.promise(name='a', to='elm', amount='1,000 USD BOND', by='5s')"),
        called(2, "elm", "loans.fund(name='a', price='950 USD')"),
        called(7, "ash", "loans.deliver(name='a', bonds='1,000 USD BOND', price='950 USD')"),
    )
    for faults, outcome in (([], "late"), (["crash node=ash at=3s"], "unpaid")):
        run = chainsim.run(market(*steps, duration="10s", faults=faults))
        assert not [check.name for check in run.summary.checks if check.findings]
        rows = [(r["outcome"], r["payer"], r["quantity_minor"]) for r in run.settlements.rows()]
        assert rows == [(outcome, "ash", 100_000)]
