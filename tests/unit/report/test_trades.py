"""The dashboard, ``show`` and the report give the same trades, whatever caused them."""

from datetime import date
from decimal import Decimal

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.chain.browse.trades import TradeLog
from chainsim.dashboard.model.market import reader
from chainsim.dashboard.panels.deals import receipt_lines
from chainsim.report.pages import trades as pages
from chainsim.report.pages.ledger import read_ledger_measures
from chainsim.report.pages.trade_charts import plot_trades
from chainsim.results.figures.money.running import LOOK_AHEAD
from chainsim.results.figures.money.totals import summarise_settlements
from scenarios.loader import load
from tests.simulation.settlements.loans import called, market
from tests.unit.dashboard.support import FAST, box, finish, in_view, paused, screen, until

pytestmark = pytest.mark.slow

SECOND_US = 1_000_000
STEPS = (
    {"at": "1s", "sell": "100 USD BOND", "from": "elm", "to": "ash", "for": "98.50 USD"},
    called(4, "ash", "book.sell(face='100 USD BOND', price=99)"),
    {"at": "5s", "fix": "BOND", "price": 102},
    called(6, "fir", "book.sell(face='200 USD BOND', price=101)"),
    called(7, "elm", "book.buy(price=101, face='300 USD BOND')"),
)


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return chainsim.run(market(*STEPS), out=tmp_path_factory.mktemp("trades"))


@pytest.fixture(scope="module")
def shown(run):
    return read_ledger_measures(run.folder, run.scenario, run.summary).trades


def test_show_sums_up_the_trades_of_verbs_and_contracts_beside_the_official_price(run):
    [bond] = run.chain.programme().tokens
    [traded] = bond.traded
    assert traded.samples == (Decimal("98.5"), 99, 101)
    assert (traded.count, traded.low, traded.high) == (bond.trades, Decimal("98.5"), 101)
    assert (traded.last.seller, traded.last.buyer, traded.last.contract) == ("fir", "elm", "book")
    assert run.chain.holders("BOND").traded == bond.traded
    assert "BOND 102.0000 101.0000 USD 98.5000 101.0000 3" in " ".join(
        repr(run.chain.holders("BOND")).split()
    )


def test_the_points_of_the_reports_chart_are_the_rows_of_its_list(run, shown):
    [chart] = plot_trades(shown, run.summary)
    points = chart.select_one({"name": "traded"}).data_source.data
    listed = [
        (run.chain.block(int(block.text)).time_us / SECOND_US, float(price))
        for block, _, price, *_ in reversed(shown.listing.rows)
    ]
    assert list(zip(points["x"], points["y"], strict=True)) == listed
    assert points["y"] == [98.5, 99, 101]
    assert chart.select_one({"name": "official"}).data_source.data["y"] == [100, 102, 102]


def test_a_long_list_is_cut_with_a_count(run, monkeypatch):
    monkeypatch.setattr(pages, "MAX_LISTED", 1)
    listing = read_ledger_measures(run.folder, run.scenario, run.summary).trades.listing
    assert ([row[2] for row in listing.rows], listing.omitted) == (["101.0000"], 2)


def test_a_crowded_chart_keeps_the_outliers_and_the_last_trade(shown):
    usual = shown.charts[0].trades[0]
    trades = [replace(usual, height=n) for n in range(5 * pages.MAX_POINTS)]
    trades[777] = replace(trades[777], price=Decimal(1))
    trades[4321] = replace(trades[4321], price=Decimal(200))
    drawn = pages.thinned(trades)
    assert len(drawn) <= pages.MAX_POINTS + 1
    assert {trades[777], trades[4321], trades[-1]} <= set(drawn)


def test_the_state_supplies_the_turnover_of_blocks_that_are_missing(run):
    source = run.chain._source
    with source.reading():
        log = TradeLog(source.trades.deal_prices)
        log.count_unlisted(source.state)
    assert (log.counts, log.turnover, log.trades) == ({"BOND": 1}, {"BOND": {"USD": 98_50}}, [])


def test_the_dashboard_has_the_stored_trades(run):
    app = in_view(paused(run.scenario, 3 * SECOND_US), "market")
    assert box(screen(app, 80, 24), "tokens")[1].startswith("last trade 98.50 ")
    finish(app.run)
    [live], [stored] = app.scene().register.programme.tokens, run.chain.programme().tokens
    assert (live.traded, live.turnover) == (stored.traded, stored.turnover)


def test_traded_prices_are_those_agreed_whatever_interest_has_accrued(tmp_path):
    sale = {"sell": "700 USD BOND", "from": "elm", "to": "ash"}
    scenario = market(
        sale | {"at": "1s", "price": 99},
        sale | {"at": "7s", "price": 97.5},
        sale | {"at": "13s", "price": 96.25},
        calendar={"start": date(2027, 4, 6), "day": "5s"},
        duration="15s",
    )
    scenario["genesis"]["series"][0] |= {"issue_date": date(2027, 3, 1)}
    agreed = (99, Decimal("97.5"), Decimal("96.25"))
    run = chainsim.run(scenario, out=tmp_path)
    [traded] = run.chain.holders("BOND").traded
    assert traded.samples == agreed

    [bonds] = (each for each in run.chain.account("ash").statements if each.asset == "BOND")
    assert tuple(line.clean_price for line in bonds.deals) == agreed
    interest = [line.price - line.clean_price for line in bonds.deals]
    assert 0 < interest[0] < interest[1] < interest[2]
    assert bonds.deals[1].line.endswith(" at 97.5")

    app = in_view(paused(run.scenario, 0), "market")
    finish(app.run)
    assert app.scene().register.trades.prices("BOND") == (traded,)
    [_, sale, _] = (
        each for each in app.scene().model.receipts if each.receipt.type == "DVP_SETTLE"
    )
    [line] = receipt_lines(app.scene(), sale)
    assert line.wordings[-1].endswith(" at 97.50")


def test_a_trade_that_settles_late_keeps_its_agreed_price(tmp_path):
    sale = {"sell": "7000 USD BOND", "from": "elm", "to": "ash", "at": "3s"}
    scenario = market(
        sale | {"price": 101, "sell": "1000 USD BOND"},
        sale | {"price": 99, "queue": True},
        sale | {"price": 98, "sell": "1000 USD BOND", "settle_at": "T+1"},
        calendar={"start": date(2027, 4, 6), "day": "5s"},
        faults=["crash node=ash at=2s for=9s"],
        duration="19s",
    )
    scenario["genesis"]["series"][0] |= {"issue_date": date(2027, 3, 1)}
    run = chainsim.run(scenario, out=tmp_path)
    [traded] = run.chain.holders("BOND").traded
    assert sorted(traded.samples) == [98, 99, 101]

    [bonds] = (each for each in run.chain.account("ash").statements if each.asset == "BOND")
    assert tuple(line.clean_price for line in bonds.deals) == traded.samples
    assert all(line.date > date(2027, 4, 7) for line in bonds.deals)

    app = in_view(paused(run.scenario, 0), "market")
    finish(app.run)
    assert app.scene().register.trades.prices("BOND") == (traded,)


def test_the_dashboard_shows_an_attackers_trades():
    app = in_view(paused(load("front-running", FAST), 6 * SECOND_US), "market")
    text = screen(app, 200, 60)
    assert "asia-fund buys 5.00m USD BOND from exchange-a" in " ".join(box(text, "latest deals"))
    trades = "last trade 100.50, 100.00 to 100.50 in 6 trades"
    assert box(text, "tokens")[1].startswith(trades)


@pytest.mark.parametrize("maker", ["contract", "workload"])
def test_a_frame_reads_no_finished_trade_and_still_has_their_totals(maker, monkeypatch):
    monkeypatch.setattr(reader, "KEPT", 10)
    orders = ("ash", "book.sell"), ("elm", "book.buy")
    steps = [
        called(second, party, f"{name}(face='100 USD BOND', price=99)")
        for second in range(1, 25)
        for party, name in orders
    ]
    workload = [{"kind": "trades", "rate": "1/s", "arrivals": "even", "stop": "25s"}]
    scenario = market(*steps) if maker == "contract" else market(workload=workload)
    app = paused(chainsim.load(scenario | {"faults": ["crash node=leader at=8s for=4s"]}), 0)
    for second in (5, 9, 13, 24):
        until(app.run, second * SECOND_US)
        live = app.scene().market
        table = app.run.simulation.measurement.tables(app.run.now_us).settlements
        assert live.money.totals == summarise_settlements(table).totals
    until(app.run, 24 * SECOND_US + 1)
    live = app.scene().market
    assert live.money.count("on_time") > LOOK_AHEAD
    assert len(live.table.rows) < 5
    assert len(live.steps) < 10
