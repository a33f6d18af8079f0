"""The side that pays for a coupon gets it, however late a sale settles.

The bond pays 2 % on Thursday, 10 June 2027, to its holders at the end of Wednesday. That half-year
has 182 days, so the coupon on the 1,000,000.00 USD that are sold is 20,000.00 USD, of which
19,890.11 USD have accrued on Wednesday.
"""

import tomllib
from collections import Counter
from datetime import date, datetime, time

import pytest

import chainsim
from chainsim.testing import CheckFailed, cluster
from scenarios.verbs import price_day
from scenarios.verbs.surroundings import Surroundings
from tests.cases import sized

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "late-sale"
duration = 2027-06-11T16:00:00
calendar = { start = 2027-06-08, hours = "09:00-16:00" }
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "coupons" }]
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "mof", role = "ministry", balance = ["9m USD"] },
  { id = "cb", role = "central-bank" },
  { id = "seller", role = "bank", balance = ["3m USD", "2m USD BOND"] },
  { id = "buyer", role = "bank", balance = ["3m USD", "2m USD BOND"] },
]
[[genesis.series]]
id = "BOND"
instrument = "bond"
coupon = "4%"
issue_date = 2025-06-10
maturity_date = 2030-06-10
"""


def june(day: int, hour: int) -> datetime:
    return datetime.combine(date(2027, 6, day), time(hour))


WEDNESDAY, THURSDAY = june(9, 15), june(10, 10)
SALE = {"at": WEDNESDAY, "sell": "1m USD BOND", "from": "seller", "to": "buyer"}
UNTRADED = 3_040_000_00
"""The cash of each bank after the coupon, if it doesn't trade."""
CUM_GAIN = 1_019_890_11 - 20_000_00
"""What the seller of ``SALE`` gains in cash: the price, less the coupon that it gives up."""
COMPARED = "1 of 1 sale compared: the coupons went to the side that paid for them"


def market(*steps: dict, down: str = "", load: dict | None = None, **series: object) -> dict:
    """The market, in which the nodes ``down`` are so from Wednesday 14:00 to Thursday 12:00."""
    document = tomllib.loads(MARKET)
    document["genesis"]["series"][0].update(series)
    outage = {"kind": "crash", "at": june(9, 14), "for": "22h"}
    document["faults"] = [outage | {"node": node} for node in down.split()]
    if steps:
        document["steps"] = list(steps)
    if load:
        document["workload"].append(load)
    return document


def cash(run) -> tuple[int, int]:
    """The cents of the seller and of the buyer."""
    totals, table = Counter(), run.balances
    rows = zip(table["account"], table["asset"], table["amount_minor"], strict=True)
    for account, asset, amount in rows:
        totals[account.partition("/")[0], asset] += amount
    return totals["seller", "USD"], totals["buyer", "USD"]


def after_gain(gain: int) -> tuple[int, int]:
    return UNTRADED + gain, UNTRADED - gain


def economics(run):
    return next(check for check in run.summary.checks if check.name == "economics")


@pytest.fixture
def undated(monkeypatch):
    """Sends sales without their date."""
    monkeypatch.setattr(price_day, "spans_record_date", lambda *_: False)


@pytest.mark.usefixtures("undated")
@pytest.mark.parametrize("down", ["buyer", "seller"])
def test_economics_fails_if_a_late_sale_leaves_the_coupon_with_the_seller(down):
    run = chainsim.run(market(SALE, down=down))
    assert cash(run) == after_gain(1_019_890_11)
    assert not economics(run).ok
    assert "buyer/cash gets 20,000.00 USD less than it paid for" in economics(run).detail


@pytest.mark.usefixtures("undated")
def test_economics_fails_if_a_late_day_gives_the_buyer_a_coupon_for_free():
    run = chainsim.run(market(SALE | {"at": THURSDAY, "wait": False}, down="cb"))
    assert "buyer/cash gets 20,000.00 USD more than it paid for" in economics(run).detail


@pytest.mark.parametrize("down", ["", "buyer", "seller", "v0 v1"])
def test_a_sale_on_the_record_date_includes_the_coupon_whoever_is_down(down):
    run = chainsim.run(market(SALE, down=down))
    assert cash(run) == after_gain(CUM_GAIN)
    assert economics(run).detail == COMPARED


def test_a_late_sale_for_a_stated_amount_includes_the_coupon():
    run = chainsim.run(market(SALE | {"for": "990000 USD"}, down="buyer"))
    assert cash(run) == after_gain(990_000_00 - 20_000_00)


def test_a_late_sale_after_the_record_date_leaves_the_coupon_with_the_seller():
    run = chainsim.run(market(SALE, down="buyer", terms={"record_days": 2}))
    assert cash(run) == after_gain(1_000_000_00 - 109_89)  # one day of negative interest


@pytest.mark.parametrize("wait", [True, False])
def test_a_sale_after_the_record_date_waits_for_its_day_and_excludes_the_coupon(wait):
    run = chainsim.run(market(SALE | {"at": THURSDAY, "wait": wait}, down="cb"))
    assert cash(run) == after_gain(1_000_000_00)
    assert economics(run).ok


def test_a_sale_that_settles_on_the_day_of_maturity_includes_the_last_coupon_and_the_face_value():
    document = market(SALE, down="buyer", maturity_date=date(2027, 6, 10))
    document["faults"][0]["for"] = "18h"  # It returns before the redemption.
    seller, buyer = after_gain(CUM_GAIN)
    assert cash(chainsim.run(document)) == (seller + 1_000_000_00, buyer + 3_000_000_00)


def test_a_sale_that_delivers_the_proceeds_of_a_redemption_is_no_turnover():
    sale = SALE | {"settle_at": june(11, 10), "expect_code": "any"}
    run = chainsim.run(market(sale, maturity_date=date(2027, 6, 10)))
    [bond] = run.chain.programme().tokens
    assert [row["outcome"] for row in run.settlements.rows() if row["kind"] == "trade"] == [
        "on-time"
    ]
    assert (bond.trades, bond.turnover) == (0, ())


def test_a_late_issue_includes_the_coupon_that_its_buyer_paid_for():
    run = chainsim.run(
        market({"at": WEDNESDAY, "issue": "1m USD BOND", "to": "buyer"}, down="buyer")
    )
    assert cash(run) == (UNTRADED, UNTRADED - CUM_GAIN)
    assert economics(run).detail == COMPARED


def test_a_sale_after_the_close_of_the_record_date_is_on_time():
    run = chainsim.run(market(SALE | {"at": june(9, 17)}))
    assert cash(run) == after_gain(CUM_GAIN)
    assert set(run.settlements["outcome"]) == {"on-time"}


DVP = {"series": "BOND", "between": ["seller", "buyer"], "deadline": "24h", "units": 1000}


@pytest.mark.parametrize("load", [{"kind": "trades"}, {"kind": "dvp"} | DVP])
def test_late_random_trades_leave_the_same_cash_as_prompt_ones(load):
    period = {"rate": sized("2/h", "6/h"), "start": WEDNESDAY, "stop": june(9, 16)}
    prompt = chainsim.run(market(load=load | period))
    late = chainsim.run(market(load=load | period, down="buyer"))
    assert cash(late) == cash(prompt) != after_gain(0)
    assert economics(late).detail == economics(prompt).detail
    assert "sales compared" in economics(late).detail


def test_a_random_trade_that_settles_after_a_record_date_gives_no_free_coupon():
    """The buyer accepts on the record date, but pays the price of the next day."""
    load = {"kind": "trades", "rate": "6/h", "start": june(9, 10), "stop": june(9, 11)}
    document = market(load=load | {"step": "10h"})
    del document["calendar"]["hours"]
    run = chainsim.run(document)
    assert run.summary.settlement.dvp["settled"] == 6
    rows = list(run.settlements.rows())
    paid = sum(row["amount_minor"] for row in rows if row["payee"] == "seller")
    spent = sum(row["amount_minor"] for row in rows if row["payer"] == "seller")
    assert {row["kind"] for row in rows} == {"coupon", "trade"}
    assert cash(run)[0] == 3_000_000_00 + paid - spent


def typed_sale():
    """A cluster in which a test has sold the bond while the buyer was down."""
    net = cluster(scenario=chainsim.load(market(down="buyer")))
    net.run_for("39h")
    assert net.party("seller").sell("1m USD BOND", to="buyer").code is None  # It is still open.
    net.run_for("23h")
    return net


def test_a_late_sale_from_the_test_kit_includes_the_coupon():
    net = typed_sale()
    assert (net.balance("seller", "USD"), net.balance("buyer", "USD")) == after_gain(CUM_GAIN)
    net.check("economics")


@pytest.mark.usefixtures("undated")
def test_economics_knows_the_day_of_a_sale_from_the_test_kit():
    with pytest.raises(CheckFailed, match="economics"):
        typed_sale().check("economics")


def test_economics_claims_no_trade_whose_day_is_unknown(monkeypatch):
    monkeypatch.setattr(Surroundings, "knows_date", lambda *_: False)
    run = chainsim.run(market(SALE, down="buyer"))
    assert cash(run) == after_gain(1_019_890_11)
    assert not economics(run).judged


def test_economics_counts_only_the_sales_whose_coupon_was_paid():
    run = chainsim.run(market(SALE, SALE | {"at": THURSDAY}))
    assert economics(run).detail.startswith("1 of 2 sales compared")


def test_an_issue_of_a_commodity_survives_a_night_without_its_vault():
    step = {"at": WEDNESDAY, "issue": "50 oz GOLD", "to": "buyer", "price": 10}
    document = market(step, down="vault")
    document["genesis"]["parties"].append({"id": "vault", "role": "vault"})
    document["genesis"]["series"].append({"id": "GOLD", "instrument": "commodity"})
    codes = {row["type"]: row["code"] for row in chainsim.run(document).requests.rows()}
    assert (codes["PRICE_FIX"], codes["COMMODITY_MINT"]) == ("E_LATE", "OK")


def test_an_issue_to_a_newcomer_waits_for_an_onboarding_that_takes_more_than_a_day():
    onboarding = {"at": june(8, 10), "onboard": "ann", "by": "buyer"}
    document = market(onboarding, {"issue": "10 USD", "to": "ann"})
    document["faults"] = [{"kind": "crash", "node": "buyer", "at": june(8, 9), "for": "30h"}]
    codes = {row["type"]: row["code"] for row in chainsim.run(document).requests.rows()}
    assert (codes["ACCOUNT_OPEN"], codes["CASH_MINT"]) == ("OK", "OK")
