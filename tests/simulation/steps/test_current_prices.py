"""The verb ``fix``, and the current price that sales, issues and random trades use."""

import tomllib
from datetime import date
from decimal import Decimal

import pytest

import chainsim
from chainsim.api.loading import load
from chainsim.dashboard.actions.command_syntax import read_verb
from chainsim.support.exit_codes import Refused
from nodes.ledger import transactions as tx
from nodes.ledger.execution import Ledger
from nodes.ledger.genesis import Predecessor
from nodes.ledger.outcomes.current_prices import CurrentPrices
from nodes.ledger.succession import successor_of
from nodes.ledger.versions import LATEST_RULES
from scenarios.loading.user_notation.scenario_toml import resolved_toml
from scenarios.plan.context import cheap_context
from tests.simulation.steps.quoted_market import (
    AMOUNTS,
    DAILY_GOLD,
    DAYS,
    fix,
    issue,
    market,
    planned,
    sale,
)
from tests.simulation.steps.vault_market import after, receipts
from tests.unit.testing.markets import saved_digest


def cents_paid(document: dict) -> list[int]:
    return [trade.payment.amount.amount for trade in planned(document, tx.DvpPropose)]


def prices_on_chain(net, document: dict) -> CurrentPrices:
    prices = CurrentPrices(cheap_context(load(document)).genesis)
    for block in net.chain(net.nodes[0]):
        for request, receipt in zip(block.batch.requests, block.receipts, strict=True):
            assert receipt.code == "OK"
            prices.note(tx.decode(request.operation).body, receipt.data)
    return prices


def bill_cents(price: float, days_left: int) -> int:
    """The value of a bill that had ``price`` 91 days before its maturity, at that simple yield."""
    return round(1_000_000 / (1 + (100 / price - 1) * days_left / 91))


# The current price


def test_a_bill_keeps_the_yield_of_its_issue_and_so_rises_to_par():
    steps = issue("5s", "BILL", price="97.45%"), sale("6s", "BILL"), sale("105s", "BILL")
    assert cents_paid(market(*steps)) == [974_500, bill_cents(97.45, 84)]


def test_earlier_rules_keep_the_prices_that_they_had():
    steps = issue("5s", "BILL", price="97.45%"), sale("25s", "BILL")
    # Old version: current prices came with rules version 13.
    assert cents_paid(market(*steps, rules_version=12)) == [1_000_000]


def test_an_issue_without_a_price_uses_that_of_the_last_issue_that_succeeds():
    failing = issue("6s", "BOND", price=50, expect_code="E_CAP")
    document = market(issue("5s", "BOND", price=96), failing, issue("25s", "BOND"))
    assert planned(document, tx.OfferOpen)[-1].price_e4 == 960_000


def test_a_sale_uses_the_cut_off_of_an_auction():
    bids = [{"dealer": "north", "amount": "10000 USD", "price": price} for price in (98, 97)]
    auction = {"kind": "auction", "id": "a", "series": "BILL", "target": "20000 USD", "bids": bids}
    times = {"opens": "3s", "first_bid": "4s", "closes": "8s", "allots": "9s", "settles": "10s"}
    workload = DAYS, auction | times | {"settlement_days": 0}
    paid = cents_paid(market(sale("25s", "BILL"), workload=workload))
    assert paid == [bill_cents(97, 90)]


def test_changes_compound_in_order_of_time_across_lists_of_verbs():
    other = {"kind": "verbs", "steps": [sale("7s", "GOLD"), fix("8s", "GOLD", price="-10%")]}
    steps = fix("6s", "GOLD", price="+50%"), sale("9s", "GOLD"), fix("10s", "GOLD", price="+100%")
    document = market(*steps, sale("11s", "GOLD"), workload=(other,))
    assert cents_paid(document) == [300_000, 270_000, 540_000]


def test_a_fix_at_midnight_comes_before_the_verbs_below_it():
    early = {"kind": "verbs", "steps": [fix("20s", "GOLD", price="+50%"), sale("20s", "GOLD")]}
    document = market(sale("7s", "GOLD"), workload=(DAILY_GOLD, early))
    assert cents_paid(document) == [300_000, 450_000]


def test_the_price_of_an_issue_replaces_the_daily_one_for_that_day():
    steps = issue("5s", "GOLD", price=10), sale("6s", "GOLD"), sale("25s", "GOLD")
    assert cents_paid(market(*steps, workload=(DAILY_GOLD,))) == [1_000, 300_000]


def test_a_fixed_yield_outlasts_an_issue_at_the_current_price():
    steps = fix("5s", "BOND", **{"yield": "13%"}), issue("25s", "BOND"), sale("125s", "BOND")
    at_yield = sale("126s", "BOND", **{"yield": "13%"})
    current, stated = cents_paid(market(*steps, at_yield))
    assert current == stated < 900_000


def test_random_trades_follow_a_fix():
    trades = {"kind": "trades", "rate": "1/s", "start": "10s", "stop": "30s"}
    steps = issue("5s", "GOLD") | {"issue": "100 oz GOLD"}, fix("19.5s", "GOLD", price="+50%")
    deals = planned(market(*steps, workload=(trades,)), tx.DvpPropose)
    prices = [10 * deal.payment.amount.amount / deal.delivery.amount.amount for deal in deals]
    rounded = [round(price, -2) for price in prices]
    assert (rounded, set(rounded)) == (sorted(rounded), {2000, 3000})


def test_a_reader_of_the_chain_finds_the_prices_that_the_plan_used():
    steps = issue("5s", "BILL", price=97), fix("25s", "BILL", price="-1%"), sale("65s", "BILL")
    document = market(*steps, fix("66s", "GOLD", price="4400 USD"), fix("67s", "EUR", per_usd=310))
    net = after("75s", document)
    prices = prices_on_chain(net, document)
    assert [prices.value_cents("BILL", 1_000_000)] == cents_paid(document)
    assert (prices.value_cents("GOLD", 1_000), prices.per_usd("EUR")) == (440_000, 310)
    net.check()


# The verb fix


def test_a_fix_overrides_the_daily_price_until_the_next_one():
    steps = fix("25s", "GOLD", price="+50%"), fix("85s", "GOLD", price="1000 USD")
    fixings = planned(market(*steps, workload=(DAILY_GOLD,)), tx.PriceFixing)
    daily = {fixing.date.day: fixing.price_e4 // 10**4 for fixing in fixings}
    assert daily == {1: 3000, 2: 4500, 3: 4500, 4: 4500, 5: 1000, 8: 1000, 9: 1000}


@pytest.mark.parametrize(
    "days",
    [
        {"kind": "days"},
        DAYS | {"rate_changes": [{"date": date(2027, 3, 4), "per_usd": {"EUR": 9}}]},
    ],
)
def test_a_fixed_rate_is_repeated_every_day(days):
    fixings = planned(market(fix("25s", "EUR", per_usd=310), workload=(days,)), tx.FxFixing)
    daily = {fixing.date.day: fixing.rate_e4 for fixing in fixings if fixing.date.day > 1}
    assert daily == dict.fromkeys((2, 3, 4, 5, 8, 9), 3_100_000)


def euro_market(*steps: dict, workload: tuple[dict, ...]) -> dict:
    """A market whose home currency is EUR, and in which gold is fixed at 4400 USD at 5 s."""
    steps = fix("5s", "GOLD", price="4400 USD"), *steps
    document = market(*steps, workload=workload, currencies=["EUR", "USD"])
    document["genesis"]["series"][0]["price"] = 1
    return document


def test_a_fix_from_the_kit_lowers_the_next_days_credit_and_is_saved():
    document = market(workload=(DAYS, {"kind": "intraday-credit", "haircut": 10}))
    document["genesis"]["parties"][3]["balance"] = ["1000 USD BOND"]
    net = after("10s", document)
    assert net.party("cb").fix("BOND", price=80).ok
    net.run_for("15s")
    draws = [dict(draw.data)["drawn"] for draw in receipts(net, "CREDIT_DRAW")]
    assert list(map(int, draws)) == [900_00, 720_00]
    assert saved_digest(net) == net.digest


def test_a_dollar_price_from_the_kit_is_saved():
    net = after("10s", euro_market(fix("6s", "EUR", per_usd=310), workload=(DAYS,)))
    assert net.party("cb").fix("GOLD", price="10 USD").ok
    assert saved_digest(net) == net.digest


def test_sales_and_daily_fixings_convert_a_dollar_price_at_the_latest_rate():
    days = DAYS | {"rate_changes": [{"date": date(2027, 3, 2), "per_usd": {"EUR": 300}}]}
    steps = [sale("25s", "GOLD"), fix("45s", "EUR", per_usd=310), sale("46s", "GOLD")]
    steps += [fix("65s", "GOLD", price="+50%"), fix("66s", "EUR", per_usd=320), sale("67s", "GOLD")]
    steps += [fix("85s", "GOLD", price=9), fix("86s", "EUR", per_usd=330), sale("87s", "GOLD")]
    document = euro_market(*steps, workload=(days, DAILY_GOLD))
    assert cents_paid(document) == [4400_00 * 300, 4400_00 * 310, 6600_00 * 320, 9_00]
    prices = [fixing.price_e4 // 10**4 for fixing in planned(document, tx.PriceFixing)]
    before_change = [3000, 4400 * 280, 4400 * 300, 4400 * 300, 4400 * 310]
    assert prices == [*before_change, 6600 * 310, 6600 * 320, 9, 9, 9]


def test_a_scripted_rate_after_a_fixed_one_converts_a_dollar_price_for_its_day():
    body = {"date": date(2027, 3, 2), "rate": 320}
    script = {
        "kind": "script",
        "steps": [{"at": "25s", "from": "cb", "tx": "FX_FIX", "body": body}],
    }
    steps = fix("6s", "EUR", per_usd=310), sale("30s", "GOLD"), sale("50s", "GOLD")
    document = euro_market(*steps, workload=(DAYS, script))
    assert cents_paid(document) == [4400_00 * 320, 4400_00 * 310]
    assert planned(document, tx.FxFixing)[-1].rate_e4 == 310 * 10**4


@pytest.mark.parametrize("workload", [(DAYS,), (DAYS, DAILY_GOLD)])
def test_a_dollar_price_outlasts_a_fall_of_the_home_currency_and_an_issue(workload):
    steps = fix("6s", "EUR", per_usd=310), issue("7s", "GOLD"), fix("25s", "EUR", per_usd=333)
    document = euro_market(*steps, workload=workload)
    net = after("30s", document)
    (mint,) = receipts(net, "COMMODITY_MINT")
    assert int(dict(mint.data)["price_e4"]) == 4400 * 310 * 10**4
    prices = prices_on_chain(net, document)
    assert prices.price_e4("GOLD") == 4400 * 333 * 10**4
    assert prices.value_cents("GOLD", 1_000) == 4400_00
    net.check()


def test_a_delayed_issue_does_not_undo_a_later_fix():
    document = market(issue("5s", "GOLD"), fix("7s", "GOLD", price="+50%"))
    document["faults"] = [{"kind": "crash", "nodes": ["vault"], "at": "4s", "for": "8s"}]
    (mint,) = receipts(after("19s", document), "COMMODITY_MINT")
    assert dict(mint.data)["price_e4"] == "30000000"


@pytest.mark.parametrize("version", [12, LATEST_RULES])
def test_a_fix_from_the_kit_binds_later_steps_and_is_saved(version):
    document = market(issue("5s", "GOLD"), sale("45s", "GOLD"), workload=(DAYS,))
    document["genesis"]["parties"].append({"id": "fca", "role": "licensor"})
    document["genesis"]["rules_version"] = version
    net = after("25s", document)
    assert net.party("north").fix("GOLD", price=1).code == "E_ROLE"
    assert net.party("cb").fix("GOLD", price="4400 USD", reference="noon").ok
    assert net.party("cb").fix("GOLD", price="4400 USD", reference="noon").ok
    assert net.party("cb").fix("GOLD", price="-50%").ok
    net.run_for("25s")
    assert net.balance("south", "USD") == 50_000_000_00 - 2200_00
    assert saved_digest(net) == net.digest


@pytest.mark.parametrize(
    ("line", "field", "value"),
    [
        ("fix GOLD price 4400 USD", "price", 4400),
        ("fix GOLD price +50%", "price", "+50%"),
        ("fix BOND yield 13%", "yield_", 13),
        ("fix EUR per_usd 310", "per_usd", 310),
        ("sell 100 USD BOND from north to south settle_at T+2", "settle_at", "T+2"),
    ],
)
def test_the_prompt_reads_prices_as_a_file_does(line, field, value):
    kind, *words = line.split()
    assert getattr(read_verb(kind, words, ["BOND"], load(market())), field) == value


def test_a_saved_scenario_keeps_changes_yields_and_business_days():
    steps = fix("5s", "BOND", price="-5%"), fix("6s", "BOND", **{"yield": "0.1%"})
    scenario = load(market(*steps, fix("7s", "GOLD", price=1), sale("8s", "BOND", settle_at="T+2")))
    assert load(tomllib.loads(resolved_toml(scenario), parse_float=Decimal)) == scenario


# Sales


def test_a_sale_at_a_price_adds_interest_up_to_its_second_business_day():
    document = market(issue("5s", "BOND"), sale("85s", "BOND", price=98, settle_at="T+2"))
    (trade,) = planned(document, tx.DvpPropose)
    assert trade.settlement_date == date(2027, 3, 9)  # from Friday to Tuesday
    assert trade.payment.amount.amount == 980_000 + round(50_000 * 8 / 184)
    assert chainsim.run(document).ok


@pytest.mark.parametrize(
    ("step", "field"),
    [
        (fix("5s", "SILVER", price=9), "fix"),
        (fix("5s", "USD", per_usd=1), "fix"),
        (fix("5s", "GOLD"), "price"),
        (fix("5s", "EUR", price=310), "per_usd"),
        (fix("5s", "EUR", per_usd=0), "per_usd"),
        (fix("5s", "BOND", per_usd=2), "per_usd"),
        (fix("5s", "GOLD", price="50%"), "price"),
        (fix("5s", "GOLD", price="-100%"), "price"),
        (fix("5s", "GOLD", price="9 EUR"), "price"),
        (fix("5s", "BOND", price=Decimal("0.98")), "price"),
        (fix("5s", "GOLD", **{"yield": 5}), "yield"),
        (fix("5s", "BOND", **{"yield": Decimal("0.13")}), "yield"),
        (fix("5s", "BOND", **{"yield": -90}), "yield"),
        (fix("5s", "BOND", price=99, **{"yield": 5}), "yield"),
        (sale("5s", "BOND", price=99, **{"for": "9 USD"}), "for"),
        (sale("5s", "BOND", settle_at="T-1"), "settle_at"),
        (sale("5s", "BOND", settle_at="T+20"), "settle_at"),
    ],
)
def test_a_senseless_price_is_an_error_of_its_field(step, field):
    with pytest.raises(Refused, match=rf"1 error\s+steps\[0\]\.{field}: "):
        load(market(step))


# Terms that change during the run


def floater_market(*steps: dict, workload: tuple[dict, ...] = ()) -> dict:
    """A market in which BOND floats. It has accrued 54 days of 2 % on the first day."""
    document = market(*steps, workload=(DAYS, *workload))
    terms = {"coupon_type": "floating", "frequency": 4, "day_count": "ACT/360"}
    life = {"issue_date": date(2027, 1, 6), "maturity_date": date(2030, 1, 6)}
    document["genesis"]["series"][2] |= life | {"coupon": 2, "terms": terms}
    document["genesis"]["parties"][3]["balance"] = ["50m USD", "10m USD BOND"]
    return document


RATE_FIX = {"series": "BOND", "number": 1, "rate": 20}
FIXING = {
    "kind": "script",
    "steps": [{"at": "3s", "from": "cb", "tx": "RATE_FIX", "body": RATE_FIX}],
}


@pytest.mark.parametrize("version", [12, LATEST_RULES])
def test_a_sale_accrues_the_rate_that_is_fixed_when_it_is_agreed(version):
    document = floater_market(sale("2s", "BOND"), sale("4s", "BOND"), workload=(FIXING,))
    document["genesis"]["rules_version"] = version
    assert cents_paid(document) == [1_003_000, 1_030_000]


@pytest.mark.parametrize("kind", ["dvp", "trades"])
def test_random_trades_accrue_the_fixed_rate(kind):
    trades = dvp("BOND") if kind == "dvp" else {"kind": "trades", "rate": "1/s"}
    times = {"start": "5s", "stop": "15s"}
    document = floater_market(workload=(FIXING, trades | times))
    document["genesis"]["series"][2]["denomination"] = "1000 USD"
    paid = paid_per_100(document)
    assert 102.4 < min(paid) <= max(paid) < 103.6


@pytest.mark.parametrize("buyback", [False, True])
def test_an_offer_converts_a_fixed_yield_with_the_fixed_rate(buyback):
    loads = FIXING, offer("BOND", buyback=buyback)
    document = floater_market(fix("2s", "BOND", **{"yield": 20}), workload=loads)
    (opening,) = planned(document, tx.OfferOpen)
    assert opening.price_e4 == pytest.approx(1_000_000, rel=0.01)


def test_a_rate_from_the_kit_binds_later_sales_and_is_saved():
    net = after("2s", floater_market(sale("5s", "BOND")))
    assert net.party("cb").submit("RATE_FIX", RATE_FIX).ok
    net.run_for("5s")
    assert net.party("north").sell(AMOUNTS["BOND"], to="south").ok
    assert net.balance("south", "USD") == 50_000_000_00 - 2 * 1_030_000
    assert saved_digest(net) == net.digest


def test_a_later_list_sets_its_price_when_its_verb_really_begins():
    # The fix follows a sale that settles on the next day, and its repetition sends nothing.
    change = {"fix": "GOLD", "price": "+50%", "reference": "noon"}
    steps = [sale("5s", "GOLD", settle_at="T+1"), change, change | {"by": "cb"}]
    first = {"kind": "verbs", "steps": [sale("10s", "GOLD"), sale("30s", "GOLD")]}
    document = market(workload=(DAYS, first, {"kind": "verbs", "steps": steps}))
    assert cents_paid(document) == [200_000, 200_000, 300_000]


# A chain that continues the state of a retired one


def market_with_priced_bill() -> dict:
    document = market(workload=(DAYS,))
    (bill,) = (series for series in document["genesis"]["series"] if series["id"] == "BILL")
    bill["price"] = 97
    return document


def market_with_auction() -> dict:
    bids = [{"dealer": "north", "amount": "10000 USD", "price": 98}]
    auction = {"kind": "auction", "id": "a", "series": "BILL", "target": "10000 USD", "bids": bids}
    times = {"opens": "3s", "first_bid": "5s", "closes": "9s", "allots": "11s", "settles": "45s"}
    return market(workload=(auction | times,))


RETIRED_MARKETS = {
    "opening price": market_with_priced_bill,
    "auction": market_with_auction,
    "fixings": lambda: market(fix("5s", "GOLD", price=2500), fix("6s", "BOND", **{"yield": 13})),
    "dollar price": lambda: euro_market(fix("25s", "EUR", per_usd=310), workload=(DAYS,)),
    "later sale": lambda: market(fix("5s", "BILL", price=96), issue("25s", "BILL", price=97)),
    "later fixing": lambda: market(issue("5s", "BILL", price=97), fix("7s", "BILL", price=96)),
}


@pytest.mark.parametrize("name", RETIRED_MARKETS)
def test_a_successor_starts_with_the_last_prices_of_its_predecessor(name):
    document = RETIRED_MARKETS[name]()
    net, genesis = after("70s", document), cheap_context(load(document)).genesis
    ledger, time_us = Ledger(genesis), 0
    for block in net.chain(net.nodes[0]):
        time_us = ledger.execute_block(block.header.height, time_us, block.batch).time_us
    last = Predecessor(
        chain=genesis.hash,
        height=block.header.height,
        block=block.header.hash,
        time_us=time_us,
        reply_root=ledger.reply_root,
        entries=tuple(ledger.trees[0].items()),
    )
    old = prices_on_chain(net, document)
    new = CurrentPrices(successor_of(genesis, last, genesis.validators, {}))
    assert (new.today, new.per_usd("EUR")) == (old.today, old.per_usd("EUR"))
    for series in ("GOLD", "BILL", "BOND"):
        # A genesis keeps four decimals of a price.
        assert abs(new.price_e4(series) - old.price_e4(series)) < 1, series


# The workloads `dvp` and `offer`


def dvp(series: str, **fields) -> dict:
    traders = {"between": ["north", "south"], "securities": "cash", "cash": "cash", "units": 1}
    times = {"rate": "1/s", "arrivals": "even", "start": "22s", "stop": "30s"}
    return {"kind": "dvp", "series": series} | traders | times | fields


def offer(series: str, **fields) -> dict:
    terms = {"amount": AMOUNTS[series], "accounts": ["south/cash"], "start": "6s", "close": "15s"}
    return {"kind": "offer", "series": series, "min_order": AMOUNTS[series]} | terms | fields


def paid_per_100(document: dict) -> list[float]:
    trades = planned(document, tx.DvpPropose)
    return [100 * trade.payment.amount.amount / trade.delivery.amount.amount for trade in trades]


@pytest.mark.parametrize(
    ("stated", "lowest", "highest"),
    [
        ({}, 69.6, 70.4),
        ({"lowest": 50}, 50, 70.4),
        ({"lowest": 90}, 90, 90),
        ({"highest": 60}, 60, 60),
        ({"lowest": 94, "highest": 98}, 94, 98),
    ],
)
def test_dvp_takes_the_bounds_that_it_omits_from_the_current_price(stated, lowest, highest):
    document = market(fix("5s", "BOND", price=70), workload=(dvp("BOND", **stated),))
    document["genesis"]["series"][2]["denomination"] = "1000 USD"
    paid = paid_per_100(document)
    assert lowest <= min(paid) <= max(paid) <= highest
    assert min(paid) < lowest + (highest - lowest) / 2 or lowest == highest


def test_dvp_pays_for_a_commodity_what_a_sale_pays():
    steps = fix("5s", "GOLD", price="3000 USD"), sale("6s", "GOLD")
    sold, *trades = planned(market(*steps, workload=(dvp("GOLD"),)), tx.DvpPropose)
    per_unit = sold.payment.amount.amount / sold.delivery.amount.amount
    assert trades
    for trade in trades:
        cost = per_unit * trade.delivery.amount.amount
        assert trade.payment.amount.amount == pytest.approx(cost, rel=0.005)


@pytest.mark.parametrize(
    ("series", "stated", "price"), [("BOND", {}, 70), ("GOLD", {}, 70), ("BOND", {"price": 99}, 99)]
)
def test_an_offer_without_a_price_opens_at_the_current_price(series, stated, price):
    loads = DAYS, offer(series, **stated)
    (opening,) = planned(market(fix("5s", series, price=70), workload=loads), tx.OfferOpen)
    assert opening.price_e4 == price * 10_000


def test_an_offer_sets_the_price_at_which_it_opened_when_it_delivers():
    steps = fix("5s", "BILL", price=97), fix("10s", "BILL", price=90), sale("30s", "BILL")
    document = market(*steps, workload=(DAYS, offer("BILL")))
    (opening,) = planned(document, tx.OfferOpen)
    assert [round(opening.price_e4, -2)] == [round(cents, -2) for cents in cents_paid(document)]
    assert opening.price_e4 == pytest.approx(bill_cents(97, 90), abs=1)


def test_before_rules_13_dvp_and_offer_keep_their_usual_prices():
    document = market(workload=(DAYS, offer("BOND"), dvp("BOND")), rules_version=12)
    document["genesis"]["series"][2]["price"] = 70
    assert planned(document, tx.OfferOpen)[0].price_e4 == 1_000_000
    assert all(94 <= paid <= 98 for paid in paid_per_100(document))


@pytest.mark.parametrize("workload", [dvp("GOLD"), offer("GOLD")])
def test_a_commodity_that_has_no_price_is_not_traded_at_an_invented_one(workload):
    document = market(workload=(DAYS, workload))
    del document["genesis"]["series"][0]["price"]
    with pytest.raises(Refused, match="GOLD has no price"):
        load(document)
