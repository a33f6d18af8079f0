"""Limits on holders in ``show``, the summary, the report and the dashboard.

The note has 1,000 USD outstanding. The bank ash holds 800 at home, the foreign investor ann 150,
and zed, whose country is unknown, 50. The issuer's country is KZ.
"""

import datetime
import json
import re
import tomllib
from decimal import Decimal

import pytest

import chainsim
from chainsim.chain.browse.programme import programme_of
from chainsim.chain.database import open_database
from chainsim.chain.origin import read_origin
from chainsim.chain.state import read_state
from chainsim.dashboard.app import App
from chainsim.report.pages import ledger
from chainsim.report.wording.names import names_of
from chainsim.report.wording.summary.events import event_rows
from chainsim.report.wording.summary.overview import overview_of
from chainsim.support.text.holder_limits import excess
from chainsim.testing import Cluster
from nodes.ledger.store import kinds
from nodes.ledger.versions import LATEST_RULES
from tests.cases import sized
from tests.properties.limited_markets import limited_market
from tests.unit.chain.browse.market import day, sent
from tests.unit.dashboard.support import live, screen, until

# The market has a holder without a country, and some opening balances above a limit.
pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::chainsim.ScenarioWarning")]

MARKET = """
schema = 6
name = "limits"
duration = "30s"
calendar.start = 2027-03-01
validators = 4
consensus.signatures = "fast"

[genesis]
include = "none"
# Old version: the last under which every refusal says how much would have fitted.
rules_version = 11
currencies = ["USD"]
parties = [
  { id = "mof", role = "ministry", country = "KZ", balance = ["9000 USD"] },
  { id = "cb", role = "central-bank", country = "KZ" },
  { id = "reg", role = "licensor", country = "KZ" },
  { id = "ash", role = "bank", country = "KZ", balance = ["9000 USD", "800 USD NOTE"] },
  { id = "elm", role = "bank", country = "AE", balance = ["9000 USD"] },
  { id = "ann", role = "investor", custodian = "ash", country = "AE", balance = ["150 USD NOTE"] },
  { id = "zed", role = "investor", custodian = "ash", country = "ZZ", balance = ["50 USD NOTE"] },
  { id = "oak", role = "bank", country = "SG", balance = ["9000 USD"] },
]

[[genesis.series]]
id = "NOTE"
instrument = "bond"
coupon = "4%"
issue_date = 2026-12-03
maturity_date = 2028-12-03
denomination = "10 USD"
issuer_account = "mof/cash"
price = 100
"""
ALL_LIMITS = {"max_abroad": "30%", "max_share": "22.5%", "max_investors": 5, "hold_days": 7}


def market(rules: dict, *steps: dict) -> dict:
    scenario = tomllib.loads(MARKET)
    scenario["genesis"]["series"][0]["rules"] = rules
    return scenario | {"steps": [{"at": f"{at}s"} | step for at, step in enumerate(steps, start=1)]}


def transfer(source: str, target: str, face: int, code: str = "OK") -> dict:
    leg = {"source": f"{source}/cash", "target": f"{target}/cash", "amount": f"{face} USD NOTE"}
    return sent(source, "TRANSFER", **leg) | {"expect_code": code}


def seizure(source: str, target: str, face: int) -> dict:
    leg = {"source": f"{source}/cash", "target": f"{target}/cash", "amount": f"{face} USD NOTE"}
    return sent("reg", "FORCED_TRANSFER", "cb", order="court", **leg)


def restrict(**limits: float) -> dict:
    return sent("mof", "SERIES_RESTRICT", "cb", series="NOTE", **limits)


def offer(type_: str, **orders: int) -> list[dict]:
    """An offer or a buy-back that all orders fill exactly."""
    terms = {"id": "o", "amount": f"{sum(orders.values())} USD NOTE", "price": 100}
    terms |= {"settlement_date": datetime.date(2027, 3, 2), "buyback": type_ == "TENDER"}
    steps = [day(1), sent("mof", "OFFER_OPEN", "cb", **terms)]
    for party, face in orders.items():
        accounts = dict.fromkeys(("cash_account", "securities_account"), f"{party}/cash")
        steps.append(sent(party, type_, offer="o", amount=f"{face} USD NOTE", **accounts))
    steps.append(sent("cb", "OFFER_CLOSE", offer="o"))
    return [*steps, day(2), sent("cb", "OFFER_SETTLE", offer="o")]


def auction(**bids: int) -> list[dict]:
    """An auction in which all bids win."""
    total = f"{sum(bids.values())} USD"
    terms = {"id": "a", "series": "NOTE", "target": total, "settlement_days": 0}
    steps, won = [day(1), sent("cb", "AUCTION_OPEN", **terms)], []
    for party, face in bids.items():
        bid = {"reference": 1, "amount": f"{face} USD"}
        accounts = dict.fromkeys(("cash_account", "securities_account"), f"{party}/cash")
        steps.append(sent(party, "BID", auction="a", price=100, **bid, **accounts))
        won.append(bid | {"dealer": party})
    return [
        *steps,
        sent("cb", "AUCTION_CLOSE", auction="a", cutoff=100, amount=total),
        sent("cb", "AUCTION_ALLOT", auction="a", allotments=won),
        sent("cb", "AUCTION_SETTLE", auction="a"),
    ]


def limit_rows(run) -> list[str]:
    return [row.text for row in overview_of(run.summary).figures if row.label == "limit"]


def frame(scenario) -> str:
    app = App(live(scenario), 1_000)
    until(app.run, 20_000_000)
    return screen(app, 120, 40)


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """Ann buys 50 on the first day and 10 on the third. Then 260 are abroad, and 40 more fit."""
    steps = day(1), transfer("ash", "ann", 50), day(2), day(3), transfer("ash", "ann", 10)
    scenario = market(ALL_LIMITS, *steps, transfer("ash", "elm", 50, "E_ABROAD"))
    return chainsim.run(scenario, out=tmp_path_factory.mktemp("limits"))


def test_an_asset_has_each_limit_with_its_use_and_its_headroom(run, golden):
    asset = run.chain.holders("NOTE")
    abroad, share, investors, period = asset.limits
    assert (abroad.limit, abroad.used, abroad.held.major, abroad.headroom.major) == (
        30,
        26,
        260,
        40,
    )
    assert abroad.unknown_country.major == 50
    # 225 are allowed, but the 15 that are left hold only one denomination.
    assert (share.limit, share.used, share.headroom.major) == (Decimal("22.5"), 21, 10)
    assert share.investor == "ann"
    assert (investors.limit, investors.used, investors.headroom) == (5, 2, 3)
    assert (period.limit, period.held.major) == (7, 60)
    assert not any(limit.is_above for limit in asset.limits)
    assert run.chain.programme().tokens[0].limits == asset.limits
    golden("browse-limits.txt", f"{asset!r}\n\n{run.chain.programme()!r}\n")


def test_the_report_and_the_dashboard_have_the_same_figures(run):
    [section] = ledger.read_ledger_measures(run.folder, run.scenario).limits
    assert section.rows[0][1:4] == ("abroad", "26 % of 30 %", "40.00 USD")
    text = frame(run.scenario)
    assert re.search("3 +26 % of 30 %", text)
    assert "NOTE abroad 26 % of 30 %, 40 USD left;" in text
    assert "ash, NOTE: max 30 % abroad; 40.00 USD fits" in text


def test_an_investors_page_says_when_it_may_sell(run):
    ann = run.chain.account("ann")
    days = None, datetime.date(2027, 3, 8), datetime.date(2027, 3, 10)
    assert [(part.amount.major, part.first_day) for part in ann.sellable] == [
        *zip((150, 50, 10), days, strict=True)
    ]
    assert " 50.00  USD of NOTE  from 2027-03-08" in repr(ann)
    assert run.chain.account("ash").sellable == ()


def test_a_refusal_gives_the_limit_and_the_amount_that_would_have_fitted(run):
    reason = "at most 30 % of NOTE may be held abroad; 40.00 USD of NOTE would have fitted"
    assert [entry.reason for entry in run.chain.find("refused").transactions] == [reason]
    assert limit_rows(run) == [
        "50.00 USD of NOTE for elm was refused at 3 Mar 00:00:02, when max_abroad was 30 %"
    ]
    assert "above_limits" not in json.loads((run.folder / "summary.json").read_text())["highlights"]


def test_a_refusal_that_keeps_holdings_private_is_still_told_with_its_limit():
    scenario = market({"max_abroad": "30%"}, day(1), transfer("ash", "elm", 200, "E_ABROAD"))
    run = chainsim.run(scenario, {"genesis.rules_version": LATEST_RULES})
    [refused] = run.chain.find("refused").transactions
    assert refused.reason == "at most 30 % of NOTE may be held abroad"
    text = frame(run.scenario)
    assert "ash, NOTE: max 30 % abroad" in text
    assert "fits" not in text


@pytest.mark.parametrize("sale", [offer("SUBSCRIBE", elm=200), auction(elm=200)])
def test_a_lapsed_allotment_gives_them_too(sale):
    run = chainsim.run(market({"max_abroad": "30%"}, *sale))
    # 200 are abroad already. 340 of 1,140 are within 30 %, but 350 of 1,150 are not.
    reason = "at most 30 % of NOTE may be held abroad; 140.00 USD of NOTE would have fitted"
    assert [entry.reason for entry in run.chain.find("lapsed").transactions] == [reason]
    [told] = limit_rows(run)
    assert told.startswith("200.00 USD of NOTE for elm lapsed at")
    assert told.endswith("when max_abroad was 30 %")
    assert "elm, NOTE: max 30 % abroad; 140.00 USD fits" in frame(run.scenario)
    [row] = (row for row in run.summary.money.details.worst if row.outcome == "failed")
    assert row.reason == "lapsed: E_ABROAD"
    # The buyer had the cash, so the failure counts for the issuer.
    assert [line.party for line in run.summary.money.payers if line.failed] == ["mof"]


@pytest.mark.parametrize("sale", [offer("SUBSCRIBE", elm=250, oak=250), auction(elm=250, oak=250)])
def test_allotments_that_lapse_because_too_little_settles_at_home_have_that_cause(sale, tmp_path):
    scenario = market({"max_abroad": "30%"}, *sale)
    del scenario["genesis"]["rules_version"]
    run = chainsim.run(scenario, out=tmp_path)
    acts = json.loads((run.folder / "summary.json").read_text())["highlights"]["acts"]
    lapses = [(act["subject"], act["too_little_at_home"]) for act in acts if act["kind"] == "lapse"]
    assert lapses == [("elm", True), ("oak", True)]
    assert not run.summary.highlights.above_limits
    [told] = limit_rows(run)
    assert "when max_abroad was 30 % and too little of the sale settled at home" in told
    assert "max 30 % abroad of what settled" in frame(run.scenario)


@pytest.mark.parametrize(
    ("rules", "steps", "used", "reasons"),
    [
        ({"max_abroad": "10%"}, [transfer("ann", "ash", 50)], 15, ["opening-balances"]),
        ({"max_abroad": "30%"}, [restrict(max_abroad=0)], 20, ["lowered-limit"]),
        ({"max_abroad": "30%"}, offer("TENDER", ash=500), 40, ["buy-back"]),
        ({"max_share": "20%"}, [seizure("ash", "zed", 200)], 25, ["seizure"]),
        ({"max_investors": 2}, [restrict(max_investors=1)], 2, ["lowered-limit"]),
        # 200 + 250 fit into 30 % of 1,500. Then oak's 250 lapse, and 450 of 1,250 are abroad.
        ({"max_abroad": "30%"}, offer("SUBSCRIBE", elm=250, oak=250), 36, ["incomplete-sale"]),
        # A raised limit is no reason, and neither is an excess that a sale has removed.
        (
            {"max_abroad": "10%"},
            [seizure("ash", "ann", 100), restrict(max_abroad=25)],
            30,
            ["opening-balances", "seizure"],
        ),
        (
            {"max_abroad": "10%"},
            [transfer("ann", "ash", 100), seizure("ash", "ann", 10)],
            11,
            ["seizure"],
        ),
    ],
)
def test_a_run_that_ends_above_a_limit_passes_and_gives_the_reasons(rules, steps, used, reasons):
    run = chainsim.run(market(rules, *steps))
    [shown], [summarised] = run.chain.holders("NOTE").limits, run.summary.highlights.above_limits
    for limit in (shown, summarised):
        assert (limit.is_above, limit.used, list(limit.reasons)) == (True, used, reasons)
    assert run.ok
    assert run.chain.find("refused").transactions == ()


def test_a_change_of_limits_is_worded_and_explains_the_excess_in_every_output(tmp_path):
    change = restrict(max_abroad=12.5, max_investors=0)
    run = chainsim.run(market({"hold_days": 7}, change), out=tmp_path)
    limits = "max_abroad 12.5 %, max_investors 0"
    line = f"mof changes the limits on holders of NOTE to {limits}"
    assert run.chain.transaction("mof#1").line == line
    [event] = event_rows(run.summary, names_of(run.summary, run.scenario))
    assert (event.event, event.details) == (
        "change of limits",
        f"by the finance ministry: NOTE {limits}",
    )
    reason = "because of holdings from before the limit took effect"
    assert limit_rows(run) == [
        f"NOTE is above its limit (abroad: 20 % of 12.5 %), {reason}",
        f"NOTE is above its limit (investors: 2 of 0), {reason}",
    ]
    stored = json.loads((run.folder / "summary.json").read_text())["highlights"]["above_limits"]
    assert (stored[0]["held"]["amount"], stored[0]["reasons"]) == (20_000, ["lowered-limit"])
    cluster = Cluster(run.scenario)
    cluster.run_for("5s")
    assert cluster.programme() == run.chain.programme()
    assert run.chain.verify()


def test_a_history_that_does_not_lead_to_the_state_gives_no_reason(tmp_path):
    run = chainsim.run(market({"max_abroad": "10%"}, seizure("ash", "ann", 100)), out=tmp_path)
    with open_database(run.folder / "chain.sqlite") as database:
        state = read_state(database, read_origin(database))
        [limit] = programme_of(state, history=lambda _: ()).limits
    assert excess(limit) == "NOTE is above its limit (abroad: 30 % of 10 %), for an unknown reason"


def test_after_a_seizure_the_latest_holding_periods_bind_what_is_left():
    steps = day(1), transfer("ash", "zed", 50), day(2), transfer("ash", "zed", 20)
    chain = chainsim.run(market({"hold_days": 7}, *steps, seizure("zed", "ash", 90))).chain
    parts = [(part.amount.major, part.first_day.day) for part in chain.account("zed").sellable]
    assert parts == [(10, 8), (20, 9)]


@pytest.mark.parametrize("seed", sized([0, 1], range(40)))
def test_a_generated_market_has_the_ledgers_counts_and_a_reason_for_each_excess(tmp_path, seed):
    run = chainsim.run(limited_market(seed), out=tmp_path)
    limits = run.chain.programme().limits
    with open_database(run.folder / "chain.sqlite") as database:
        state = read_state(database, read_origin(database))
    for limit in limits:
        tally = state.get(kinds.TALLY, limit.series)
        if limit.name == "max_abroad":
            assert limit.held.minor == tally.abroad
        if limit.name == "max_investors":
            assert limit.used == tally.investors
        assert bool(limit.reasons) == limit.is_above
    shown = [(limit.name, limit.used, limit.reasons) for limit in limits if limit.is_above]
    summarised = run.summary.highlights.above_limits or ()
    assert [(limit.name, limit.used, limit.reasons) for limit in summarised] == shown
