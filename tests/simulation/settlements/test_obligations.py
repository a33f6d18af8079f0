"""Obligations of whole runs, compared with known amounts and with the ledger's own state."""

import csv
from collections import Counter
from datetime import date
from pathlib import Path

import pytest

from chainsim.chain.export.tables import write_tables
from chainsim.dashboard.app import App
from chainsim.report.wording.outcome.verdict import verdict
from chainsim.report.wording.settlements.money import failed
from chainsim.results.history.receipts import receipts_of
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import from_json, to_json
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.support.exit_codes import ExitCode
from nodes.ledger.execution import Ledger
from scenarios.loader import load
from tests.cases import sized
from tests.simulation.settlements.obligations_market import OVERDRAWN, scenario, totals
from tests.unit.cli.printed import told
from tests.unit.dashboard.support import in_view, live, screen, tile, until

pytestmark = pytest.mark.slow

SERVICED = """
[[workload]]
kind = "script"
steps = [
  { at = "11s", from = "sbp", tx = "COUPON_DECLARE", body = { series = "PIB-5Y-05MAR2024", number = 4 } },
  { at = "12s", from = "sbp", tx = "COUPON_PAY", body = { series = "PIB-5Y-05MAR2024", number = 4, limit = 2 } },
  { at = "13s", from = "sbp", tx = "REDEEM", body = { series = "MTB-84D-05MAR2021" } },
  { at = "17700ms", from = "sbp", tx = "COUPON_PAY", body = { series = "PIB-5Y-05MAR2024", number = 4 } },
]
"""  # noqa: E501
MILLION = 100_000_000
DUE = date(2021, 3, 5)
DEFAULTED = [("coupon", "unpaid", 7, 166 * MILLION), ("redemption", "unpaid", 4, 1000 * MILLION)]


def test_unpaid_coupon_appears_in_every_output_even_if_it_was_never_declared(
    tmp_path: Path,
) -> None:
    summary = from_json(to_json(run_recorded(scenario(), tmp_path, "off")).encode())
    for text in (verdict(summary), told(summary)):
        assert "1.17 billion PKR" in text
        assert "everything holds" not in text
        assert "All settlements" not in text
    assert verdict(summary).startswith("1.17 billion PKR failed to settle")
    assert summary.exit_code == ExitCode.OK
    assert summary.settlement.market["final_by_value_date_ppm"] == 0
    write_tables(Path(summary.run_dir) / run_folder.CHAIN, tmp_path)
    rows = list(csv.DictReader((tmp_path / "obligations.csv").read_text().splitlines()))
    assert {(row["debtor"], row["due_date"], row["outcome"]) for row in rows} == {
        ("mof/cash", "2021-03-05", "unpaid")
    }
    assert (len(rows), sum(int(row["amount"]) for row in rows)) == (11, 1166 * MILLION)


@pytest.mark.parametrize(
    "settings",
    [
        ("workload[0].count=3", "duration=15s", "ends_with_work=true"),
        ('faults=[{kind="crash",nodes=["v0","v1"],at="2s"}]', "expect.liveness=ignore"),
    ],
    ids=["the run ends with the payment day", "the ledger never opens the payment day"],
)
def test_unpaid_obligations_fail_the_expectation(settings: tuple[str, ...]) -> None:
    result = build(scenario("expect.obligations=paid", *settings)).run()
    assert totals(result) == DEFAULTED
    assert result.exit_code == ExitCode.EXPECTATION


def test_nothing_is_owed_before_the_payment_day() -> None:
    result = build(scenario("workload[0].count=2", "expect.obligations=on-time")).run()
    assert (totals(result), result.ok) == ([], True)


@pytest.mark.parametrize(("wanted", "ok"), [("paid", True), ("on-time", False)])
def test_only_holders_paid_by_a_late_page_of_a_coupon_payment_count_as_paid_late(
    wanted: str, ok: bool
) -> None:
    result = build(scenario(f"expect.obligations={wanted}", more=SERVICED)).run()
    assert totals(result) == [
        ("coupon", "late", 5, 86 * MILLION),
        ("coupon", "on-time", 2, 80 * MILLION),
        ("redemption", "on-time", 4, 1000 * MILLION),
    ]
    # The page is sent half a day after the due time, and takes less than 0.2 s, an hour.
    assert {(it.due_date, it.late_minutes // 60) for it in result.obligations.worst} == {(DUE, 12)}
    assert result.ok is ok


def test_a_refused_payment_is_not_final_by_its_value_date() -> None:
    result = build(scenario("workload[0].count=2", more=OVERDRAWN)).run()
    assert (result.value_date.total, result.value_date.refused) == (1, 1)
    assert result.market["final_by_value_date_ppm"] == 0


STATES = {
    "SETTLED": "settled",
    "on-time": "settled",
    "late": "settled",
    "LAPSED": "failed",
    "EXPIRED": "failed",
    "CANCELLED": "failed",
    "failed": "failed",
}


@pytest.mark.parametrize("seed", range(1, sized(2, 6)))
def test_obligations_of_random_markets_agree_with_the_ledgers_state(seed: int) -> None:
    simulation = build(load("explore-money", seed=seed))
    result = simulation.run()
    ledger, time_us = Ledger(simulation.genesis, verifier=simulation.verifier), 0
    for block in result.chain:
        time_us = ledger.execute_block(block.header.height, time_us, block.batch).time_us
    coupons, bids = Counter[tuple[str, str, bool]](), Counter[tuple[str, int]]()
    offers, trades, queued = Counter[tuple[str, str]](), {}, {}
    for batch in (it for it in result.owed if it.is_binding):
        state = "failed" if batch.is_void else STATES.get(batch.outcome, "waits")
        if batch.kind == "coupon":
            key = (batch.series, batch.reference, state == "settled")
            coupons[key] += sum(filter(None, batch.amounts.values()))
        elif batch.kind == "allotment" and batch.debtor:
            bids[state, sum(batch.goods.quantities.values())] += 1
        elif batch.kind in ("allotment", "buy-back") and state == "settled":
            offers[batch.reference, "settled"] += sum(batch.goods.quantities.values())
            offers[batch.reference, "paid"] += sum(filter(None, batch.amounts.values()))
        elif batch.kind == "payment":
            queued[batch.reference] = state
        elif batch.kind == "trade":
            trades[batch.reference] = state
    assert coupons, "coupons fall due in every seed"
    for coupon in ledger.values("coupon"):
        paid, unpaid = (coupons[coupon.series, str(coupon.number), it] for it in (True, False))
        assert (paid, paid + unpaid) == (coupon.paid, coupon.total)
    assert bids == Counter(
        (STATES.get(bid.status, "waits"), bid.allotted)
        for bid in ledger.values("bid")
        if bid.allotted
    )
    for receipt in receipts_of(result.chain):
        if (receipt.type, receipt.code) == ("OFFER_SETTLE", "OK"):
            fields = dict(receipt.data)
            offers.subtract({(fields["offer"], it): int(fields[it]) for it in ("settled", "paid")})
    assert not any(offers.values())
    assert queued == {it.id: STATES.get(it.status, "waits") for it in ledger.values("payment")}
    for trade in ledger.values("dvp"):
        state = STATES.get(trade.status, "waits")
        if trade.status == "PROPOSED":
            assert trade.id not in trades
        else:  # a trade that failed before it was accepted is not binding
            assert trades.get(trade.id, "failed") == state


OFFER = """
[[workload]]
kind = "script"

[[workload.steps]]
at = "1s"
from = "mof"
cosigners = ["sbp"]
tx = "OFFER_OPEN"
expect_code = "OK"
[workload.steps.body]
id = "o"
amount = "200000.00 PKR PIB-5Y-05MAR2024"
price = 90.0
settlement_date = 2021-03-05
""" + "".join(
    f"""
[[workload.steps]]
at = "2s"
from = "{client}"
tx = "SUBSCRIBE"
expect_code = "OK"
[workload.steps.body]
offer = "o"
amount = "200000.00 PKR PIB-5Y-05MAR2024"
cash_account = "{client}/main"
securities_account = "{client}/main"
"""
    for client in ("client-1", "client-2")
)


def step(at: str, tx: str, more: str = "") -> str:
    body = f'body = {{ offer = "o"{more} }}'
    return f'[[workload.steps]]\nat = "{at}"\nfrom = "sbp"\ntx = "{tx}"\n{body}\n'


CLOSE, CANCEL = step("3s", "OFFER_CLOSE"), step("4s", "OFFER_CLOSE", ", cancel = true")
FUNDED = '{{id="client-{}/main",balance=["200000.00 PKR"]}}'
UNIT_PRICE = 9_000_000  # on a coupon date, so without accrued interest


@pytest.mark.parametrize(
    ("steps", "allotments", "refunds", "units_refunded"),
    [
        (CLOSE + step("12s", "OFFER_SETTLE"), "on-time", "on-time", 2),
        (CLOSE + step("17s", "OFFER_SETTLE"), "late", "late", 2),
        ("", "unpaid", "unpaid", 2),
        (CLOSE + CANCEL + step("5s", "OFFER_SETTLE"), "void", "on-time", 4),
        (CANCEL, None, "unpaid", 4),
    ],
    ids=["settled", "settled late", "never closed", "cancelled", "cancelled while open"],
)
def test_oversubscribed_offer_creates_allotment_and_refund_obligations(
    steps: str, allotments: str | None, refunds: str, units_refunded: int
) -> None:
    funded = "genesis.accounts=[" + ",".join(FUNDED.format(n) for n in (1, 2)) + "]"
    result = build(scenario("workload[0].pkr_per_usd=157.1", funded, more=OFFER + steps)).run()
    assert result.ok
    found = {it[0]: it[1:] for it in totals(result)}
    assert found["refund"] == (refunds, 2, units_refunded * UNIT_PRICE)
    assert found.get("allotment") == (allotments and (allotments, 2, 2 * UNIT_PRICE))


YEN_FLOATER = """
[[genesis.series]]
id = "FRN"
instrument = "bond"
issue_date = 2020-09-04
maturity_date = 2022-09-04
denomination = "10000 JPY"
currency = "JPY"
coupon = 3.0
issuer_account = "mof/cash"
terms = { coupon_type = "floating", frequency = 2, day_count = "30/360" }

[[genesis.accounts]]
id = "bank-a/bonds"
balance = ["5000000 JPY FRN"]
"""
FIXING = """
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "sbp"
tx = "RATE_FIX"
expect_code = "OK"
body = { series = "FRN", number = 1, rate = 2.0 }
"""


@pytest.mark.parametrize(("fixing", "amount"), [("", "75,000 JPY"), (FIXING, "50,000 JPY")])
def test_a_floating_coupon_is_owed_in_its_currency_at_the_latest_rate(
    fixing: str, amount: str
) -> None:
    settings = ("workload[0].count=2", 'genesis.currencies=["PKR","JPY"]')
    result = build(scenario(*settings, more=YEN_FLOATER + fixing)).run()
    assert result.ok
    assert failed(result.money) == f"{amount} failed to settle (coupon 1 of FRN)"


DEFINITION = """
[[workload.steps]]
at = "600ms"
from = "mof"
cosigners = ["sbp"]
tx = "SERIES_DEFINE"
expect_code = "OK"
[workload.steps.body]
id = "NEW"
instrument = "pib"
issue_date = 2020-03-08
maturity_date = 2021-03-08
denomination = "100000.00 PKR"
issuer_account = "mof/cash"
coupon = 10.0
"""


def test_a_series_issued_during_the_run_owes_its_coupon_and_face_value() -> None:
    sale = OFFER.replace("PIB-5Y-05MAR2024", "NEW") + CLOSE + step("12s", "OFFER_SETTLE")
    funded = "genesis.accounts=[" + ",".join(FUNDED.format(n) for n in (1, 2)) + "]"
    result = build(scenario("workload[0].pkr_per_usd=157.1", funded, more=sale + DEFINITION)).run()
    assert result.ok
    unpaid = (it for it in result.obligations.totals if it.outcome == "unpaid")
    found = [(it.kind, it.count, it.amount) for it in unpaid if it.series == "NEW"]
    assert found == [("coupon", 2, 1_000_000), ("redemption", 2, 20_000_000)]


def test_a_queued_payment_is_not_settled_while_it_waits() -> None:
    queued = OVERDRAWN.replace("TRANSFER", "PAYMENT_QUEUE")
    result = build(
        scenario("workload[0].count=1", "duration=4s", "ends_with_work=true", more=queued)
    ).run()
    assert totals(result) == [("payment", "unpaid", 1, 900_000 * MILLION)]
    assert (result.value_date.total, result.value_date.unsettled) == (1, 1)


def test_the_dashboard_names_a_default_once_the_payment_day_is_over() -> None:
    run = live(scenario())
    app = in_view(App(run, None), "consensus")
    until(run, 15_000_000)
    assert tile(screen(app, 80, 24), "money") == "SAFE; nothing overdue"
    until(run, 16_000_000)
    assert tile(screen(app, 80, 24), "money") == "OVERDUE; 1.17bn PKR overdue"
    assert "✗ redemption of MTB-84D-05MAR2021, due 2021-03-05" in screen(app, 200, 70)
