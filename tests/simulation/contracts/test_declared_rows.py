"""The payments that a contract declares are rows of the settlements, like coupons."""

import pytest

import chainsim
from chainsim.report.wording.outcome.alarms import holdings
from chainsim.report.wording.settlements.obligations import still_due_phrase
from chainsim.report.wording.story.result_line import result_line
from chainsim.runs.follow_ups import baseline
from tests.simulation.contracts.paying_note import called, market

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

ON_TUESDAY = "contracts.note.tuesday = 2\n"
COMPARED = 'expect.beside = "undisturbed"\n'
TUESDAYS = [("coupon", "D1", "ann", 60_00), ("coupon", "D1", "bob", 20_00)]


def outage(length: str = "") -> str:
    crashes = ", ".join(f'"crash node={node} at=9s {length}"' for node in ("v0", "v1"))
    return f'faults = [{crashes}]\nexpect.liveness = "ignore"\n'


def rows_of(run, *columns):
    names = columns or ("kind", "reference", "payee", "amount_minor")
    return [tuple(row[name] for name in names) for row in run.settlements.rows()]


def outcomes(run):
    return set(rows_of(run, "reference", "outcome", "reason"))


def test_days_with_nothing_due_leave_no_trace_even_during_a_pause():
    run = chainsim.run(market('{ at = "2s", halt = "ledger" }'))
    assert (run.ok, rows_of(run), run.summary.outcome.concerns) == (True, [], ())
    assert (run.figures["transactions_failed"], run.summary.transactions.daily) == (0, 3 + 3)


def test_pages_pay_an_income_with_its_tax_and_a_redemption_at_its_price():
    redemption = called("redeem(percent=50, price=101)")
    paged = 'workload = [{ kind = "coupons", page = 1 }]'
    run = chainsim.run(market(redemption, lines=ON_TUESDAY + paged))
    assert run.ok
    assert sorted(rows_of(run, "kind", "amount_minor", "tax_minor", "quantity_minor"), key=str) == [
        ("burn", 0, 0, 250_00),  # the issuer's own units
        ("coupon", 20_00, 2_00, 0),
        ("coupon", 60_00, 6_00, 0),
        ("redemption", 1_515_00, 0, 1_500_00),
        ("redemption", 505_00, 0, 500_00),
    ]
    assert set(rows_of(run, "outcome")) == {("on-time",)}
    assert run.figures["obligations_delayed"] == 0
    assert run.summary.transactions.daily == 3 + 2 * 3  # Tuesday's three pages are business.


def test_a_payment_is_open_from_its_declaration_but_not_reported_as_due():
    run = chainsim.run(market(called("income(percent=1, days=9)")))
    assert rows_of(run, "amount_minor", "tax_minor", "outcome") == [
        (30_00, 3_00, "open"),
        (10_00, 1_00, "open"),
    ]
    assert run.ok
    assert not still_due_phrase(run.summary)


def test_an_issuer_without_cash_defaults_on_each_unit_only_once():
    second = called("redeem(percent=100, days=2)", "2s")
    run = chainsim.run(market(called("redeem(percent=80)"), second))
    assert outcomes(run) == {("D1", "unpaid", "E_FUNDS"), ("D2", "unpaid", "E_FUNDS")}
    assert (run.ok, run.summary.measured["value_unsettled"].value) == (False, 4_000_00)


def test_a_default_after_a_smaller_payment_of_the_same_day_fails_the_run():
    second = called("redeem(percent=100, days=2)", "2s")
    run = chainsim.run(market(called("income(percent=1, days=2)"), second))
    assert outcomes(run) == {("D1", "on-time", ""), ("D2", "unpaid", "E_FUNDS")}
    assert not run.ok


def test_a_payment_that_waits_a_day_for_cash_is_late_from_its_first_attempt():
    funding = '{ at = "21s", pay = "1000 USD", from = "bob", to = "issuer" }'
    run = chainsim.run(market(called("redeem(percent=100)"), funding))
    late = {row for row in rows_of(run, "kind", "outcome", "planned_us") if row[0] == "redemption"}
    assert late == {("redemption", "late", 14_200_000)}


def test_an_outage_is_the_cause_of_a_late_payment():
    run = chainsim.run(market(lines=ON_TUESDAY + COMPARED + outage("for=12s")))
    assert (rows_of(run), set(rows_of(run, "outcome", "effect"))) == (TUESDAYS, {("late", "late")})
    assert run.summary.measured["value_late"].value == 80_00
    assert [setback.origin for setback in run.summary.money.setbacks] == ["faults"]


@pytest.mark.parametrize("expect", ["", COMPARED], ids=["alone", "compared"])
def test_what_a_day_that_never_opens_would_have_declared_is_unpaid(expect):
    run = chainsim.run(market(lines=ON_TUESDAY + expect + outage()))
    assert (rows_of(run), outcomes(run)) == (TUESDAYS, {("D1", "unpaid", "")})
    assert run.summary.measured["value_unsettled"].value == 80_00


def test_a_lost_declaration_is_not_confused_with_the_next_one_of_its_number():
    lost = called("income(percent=1)", "5s", ", wait = false")
    faults = 'faults = ["crash node=issuer at=2s"]'
    run = chainsim.run(market(lost, lines=ON_TUESDAY + COMPARED + faults))
    assert set(rows_of(run, "amount_minor", "outcome", "effect")) == {
        (60_00, "on-time", None),
        (20_00, "on-time", None),
        (30_00, "unpaid", "lost"),
        (10_00, "unpaid", "lost"),
    }
    assert run.summary.measured["value_failed"].value == 40_00


def test_a_fault_that_stops_no_opening_needs_no_run_without_faults(monkeypatch):
    monkeypatch.setattr(baseline, "run_undisturbed", None)
    run = chainsim.run(market(lines=ON_TUESDAY + 'faults = ["crash node=v3 at=2s"]'))
    assert rows_of(run) == TUESDAYS


def test_a_trade_that_is_redeemed_in_part_settles_what_is_left_of_it():
    sale = 'sell = "3000 USD NOTE", from = "ann", to = "bob", for = "2900 USD", settle_at = "T+2"'
    run = chainsim.run(market(called("redeem(percent=50)"), f'{{ at = "3s", {sale} }}'))
    assert run.ok
    assert ("trade", 1_400_00, 1_500_00) in rows_of(run, "kind", "amount_minor", "quantity_minor")


def test_the_principal_behind_an_unpaid_income_is_part_of_the_default():
    maturing = ("genesis.series[0].maturity_date=2027-03-02",)
    run = chainsim.run(market(lines="contracts.note.tuesday = 90", settings=maturing))
    assert outcomes(run) == {("D1", "unpaid", "E_FUNDS"), ("", "unpaid", "E_FUNDS")}
    (setback,) = run.summary.money.setbacks
    debts = [(debt.kind, debt.value, bool(debt.is_income)) for debt in setback.defaults]
    assert debts == [("redemption", 4_000_00, False), ("coupon", 3_600_00, True)]
    failed = [line.name for line in run.summary.expectations if not line.ok]
    assert failed == ["PAY_DUE of central", "REDEEM of central"]
    assert holdings(run.summary).endswith("since no money or security moved")


def test_the_result_names_an_income_that_a_frozen_amount_leaves_unpaid():
    freeze = '{ at = "2s", freeze = "issuer", amount = "2990 USD" }'
    run = chainsim.run(market(freeze, lines=ON_TUESDAY))
    assert result_line(run.summary).endswith("; 80.00 USD due on NOTE stayed unpaid")


@pytest.mark.parametrize(
    ("faults", "outcome"),
    [("", "on-time"), (COMPARED + outage("for=12s"), "late"), (outage(), "unpaid")],
    ids=["no outage", "a day's outage", "a lasting outage"],
)
def test_a_redemption_for_no_cash_has_a_deadline_like_any_other(faults, outcome):
    run = chainsim.run(market(called("redeem(percent=1, price=0)"), lines=faults))
    rows = rows_of(run, "kind", "quantity_minor", "outcome")
    assert [row[1:] for row in rows if row[0] == "redemption"] == [
        (30_00, outcome),
        (10_00, outcome),
    ]
    assert all(check.ok for check in run.summary.checks if check.kind == "money")
