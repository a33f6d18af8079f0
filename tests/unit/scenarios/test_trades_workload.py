"""A series' price is the default of issues, sales and trades, and traders own what they sell."""

from collections import Counter
from unittest import mock

import pytest

import chainsim
from nodes.ledger import transactions as tx
from scenarios.loader import ScenarioErrors, brief_toml, load_text, resolved_toml
from scenarios.plan.context import cheap_context
from scenarios.plan.submissions import plan_of, workload_submissions
from scenarios.workload.trades import Trades
from tests.cases import sized

PROGRAMME = """
schema = 6
name = "programme"
duration = "40s"
consensus.signatures = "fast"
calendar.start = 2027-03-01
validators = ["ministry", "central-bank", "regulator", "exchange-a"]
workload = [{ kind = "trades", rate = "120/m" }]
steps = [
  { issue = "200m USD BILL", to = "bank-a" },
  { issue = "600 kg GOLD", to = "fund" },
  { issue = "400,000 tonnes WHEAT", to = "fund" },
  { sell = "1m USD BOND", from = "bank-a", to = "exchange-c", expect_code = "E_LICENCE" },
  { issue = "20 tonnes GOLD", to = "bank-a", expect_code = "E_CAP" },
  { at = "38s", sell = "399,000 tonnes WHEAT", from = "fund", to = "bank-b" },
]

[genesis]
include = "none"
currencies = ["USD"]
policies.programme_cap = "2bn USD"
parties = [
  { id = "ministry", role = "ministry" },
  { id = "central-bank", role = "central-bank" },
  { id = "regulator", role = "licensor" },
  { id = "vault", role = "vault" },
  { id = "exchange-a", role = "exchange" },
  { id = "exchange-c", role = "exchange", licence = "NOC_GRANTED" },
  { id = "bank-a", role = "bank", balance = ["400m USD", "400m USD BOND"] },
  { id = "bank-b", role = "bank", balance = ["100m USD"] },
  { id = "fund", role = "investor", custodian = "exchange-a", balance = ["200m USD"] },
]
series = [
  { id = "BILL", instrument = "bill", maturity_date = 2027-06-01, price = 98.8 },
  { id = "BOND", instrument = "bond", coupon = "7%", maturity_date = 2030-03-01 },
  { id = "GOLD", instrument = "commodity", price = "4000 USD" },
  { id = "WHEAT", instrument = "commodity", unit = "tonne", price = "$250" },
  { id = "SILVER", instrument = "commodity" },
]
"""


def bodies(text: str, type_: type, *settings: str, of_verbs: bool) -> list:
    plan = plan_of(load_text(text, overrides=settings))
    planned = [tx.decode(step.operation).body for step in plan if bool(step.verb) == of_verbs]
    return [body for body in planned if isinstance(body, type_)]


@pytest.mark.slow
@pytest.mark.parametrize("seed", sized([1], range(1, 31)))
def test_every_trade_settles_and_no_verb_fails_for_it(seed):
    run = chainsim.run(load_text(PROGRAMME, overrides=[f"seed={seed}"]))
    results = Counter(zip(run.transactions["type"], run.transactions["code"], strict=True))
    assert run.failures == ()
    assert {key for key in results if key[1] != "OK"} == {
        ("DVP_PROPOSE", "E_LICENCE"),
        ("COMMODITY_MINT", "E_CAP"),
    }
    assert results["DVP_SETTLE", "OK"] == results["DVP_PROPOSE", "OK"] > 70


def test_trades_are_in_every_priced_series_and_near_its_price():
    cents_per_minor_unit = {"BILL": 0.988, "BOND": 1, "GOLD": 400, "WHEAT": 25}
    trades = bodies(PROGRAMME, tx.DvpPropose, of_verbs=False)
    assert {trade.delivery.amount.asset for trade in trades} == cents_per_minor_unit.keys()
    for trade in trades:
        goods, cash = trade.delivery.amount, trade.payment.amount.amount
        usual = goods.amount * cents_per_minor_unit[goods.asset]
        assert cash == pytest.approx(usual, rel=0.005, abs=1)


@pytest.mark.slow
def test_price_of_a_series_is_the_default_of_its_verbs():
    (offer,) = bodies(PROGRAMME, tx.OfferOpen, of_verbs=True)
    fixings = bodies(PROGRAMME, tx.PriceFixing, of_verbs=True)
    sales = bodies(PROGRAMME, tx.DvpPropose, of_verbs=True)
    assert offer.price_e4 == 98_8000
    assert [(it.metal, it.price_e4) for it in fixings] == [("gold", 4000_0000), ("wheat", 250_0000)]
    assert [sale.payment.amount.amount for sale in sales] == [1_000_000_00, 99_750_000_00]


@pytest.mark.slow
@pytest.mark.parametrize("price", ["98", "98.0", '"98%"'])
def test_price_of_a_series_counts_however_it_is_written(price):
    (offer,) = bodies(PROGRAMME.replace("98.8", price), tx.OfferOpen, of_verbs=True)
    assert offer.price_e4 == 98_0000


@pytest.mark.slow
def test_outage_only_delays_trades():
    outage = 'faults=[{ kind = "crash", nodes = ["ministry", "regulator"], at = "9s", for = "5m" }]'
    settings = [outage, 'duration="20m"', 'workload[0].stop="15s"']
    run = chainsim.run(load_text(PROGRAMME, overrides=settings))
    assert run.failures == ()
    assert set(run.transactions["code"]) == {"OK", "E_LICENCE", "E_CAP"}


def test_sale_at_the_usual_price_includes_accrued_interest():
    text = PROGRAMME.replace('coupon = "7%"', 'coupon = "7%", issue_date = 2026-12-01')
    text = text.replace("2030-03-01", "2030-06-01")
    sale, _ = bodies(text, tx.DvpPropose, of_verbs=True)
    # 90 of the period's 182 days, at 3.5 % a period
    assert sale.payment.amount.amount == round(1_000_000_00 * (1 + 0.035 * 90 / 182))


@pytest.mark.slow
def test_saved_programme_reloads_equal():
    scenario = load_text(PROGRAMME)
    assert load_text(resolved_toml(scenario), stored=True) == scenario
    assert plan_of(load_text(brief_toml(scenario)))[-1] == plan_of(scenario)[-1]


@pytest.mark.parametrize(
    ("old", "new", "path", "remedy"),
    [
        ('"4000 USD"', '"4000 EUR"', "genesis.series[2].price", "home currency, USD"),
        ('"4000 USD"', '"98%"', "genesis.series[2].price", "price of one unit"),
        ('"4000 USD"', "0", "genesis.series[2].price", "from 0.0001"),
        ("98.8", '"0.00004%"', "genesis.series[0].price", "four decimals"),
        ("98.8", '"98 USD"', "genesis.series[0].price", "98 USD"),
        ("399,000 tonnes WHEAT", "1 oz SILVER", "steps[5].for", "a `price` on the series SILVER"),
        ("399,000 tonnes WHEAT", "1 USD", "steps[5].for", "the buyer pays"),
    ],
)
def test_wrong_price_is_refused_with_a_remedy(old, new, path, remedy):
    with pytest.raises(ScenarioErrors) as caught:
        load_text(PROGRAMME.replace(old, new))
    (error,) = caught.value.errors
    assert (error.path, remedy in error.message) == (path, True), error.message


@pytest.mark.slow
def test_later_trades_know_the_holdings_that_earlier_ones_have_left():
    def later_trades(earlier_rate: str) -> list:
        first = f'{{ kind = "trades", rate = "{earlier_rate}", stop = "20s" }}'
        loads = f'workload=[{first}, {{ kind = "trades", rate = "1/s", start = "30s" }}]'
        return bodies(PROGRAMME, tx.DvpPropose, loads, of_verbs=False)[-5:]

    assert later_trades("1/m") != later_trades("2/s")


@pytest.mark.slow
def test_party_that_is_left_out_neither_buys_nor_sells():
    trades = bodies(PROGRAMME, tx.DvpPropose, 'workload[0].without=["bank-a"]', of_verbs=False)
    accounts = {leg.source for trade in trades for leg in (trade.delivery, trade.payment)}
    assert "fund/cash" in accounts
    assert "bank-a/cash" not in accounts
    with pytest.raises(ScenarioErrors, match='did you mean "fund"'):
        load_text(PROGRAMME, overrides=['workload[0].without=["fnud"]'])


def test_second_trades_workload_is_refused():
    twice = 'workload=[{ kind = "trades", rate = "1/s" }, { kind = "trades", rate = "1/m" }]'
    with pytest.raises(ScenarioErrors, match="would sell the same holdings"):
        load_text(PROGRAMME, overrides=[twice])


def test_later_trades_continue_the_market_without_drawing_earlier_ones_again() -> None:
    parts = (f"{{kind='trades',rate='3/s',start='{at}s',stop='{at + 4}s'}}" for at in (2, 6, 10))
    scenario = load_text(PROGRAMME, overrides=[f"workload=[{','.join(parts)}]"])
    with mock.patch.object(Trades, "steps_in", autospec=True, side_effect=Trades.steps_in) as draw:
        plan = plan_of(scenario)
    assert draw.call_count == 3
    context = cheap_context(scenario, 2)
    alone = list(workload_submissions(scenario, context.genesis, context.keys, 2))
    assert alone == [step for step in plan if step.workload == 2] != []
