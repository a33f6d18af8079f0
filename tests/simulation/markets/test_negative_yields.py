"""Auctions at negative and zero yields, which rules version 7 adds. The audit checks each run."""

import json
from decimal import Decimal

import pytest
from msgspec.structs import replace

import chainsim
from nodes.ledger import transactions as tx
from nodes.ledger.issuance.sealed_bids import commitment_to
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text
from scenarios.market.genesis import rules_version
from scenarios.workload.script import Script, step

MARKET = """
schema = 6
name = "negative-yield"
duration = 2027-03-02T18:00:00
validators = 4
consensus = { signatures = "fast" }
calendar = { start = 2027-03-01, day = "24h", hours = "09:00-17:00" }

[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "treasury", role = "ministry" },
  { id = "central", role = "central-bank" },
  { id = "north", role = "bank" },
  { id = "south", role = "bank" },
  { id = "saver", role = "investor", custodian = "south" },
]
accounts = [
  { id = "treasury/cash", owner = "treasury", balance = ["100000000.00 EUR"] },
  { id = "north/cash", owner = "north", balance = ["200000000.00 EUR"] },
  { id = "south/cash", owner = "south", balance = ["200000000.00 EUR"] },
  { id = "north/bonds", owner = "north" },
  { id = "south/bonds", owner = "south" },
  { id = "saver/main", owner = "saver", custodian = "south", balance = ["900000.00 EUR"] },
  { id = "treasury/tax", owner = "treasury" },
]

[[genesis.series]]
id = "PAPER"
denomination = "1000.00 EUR"
issuer_account = "treasury/cash"
instrument = "bill"
issue_date = 2027-03-02
maturity_date = 2027-08-31
terms = { bids = "yield" }

[[workload]]
kind = "days"

[[workload]]
kind = "auction"
id = "sale"
series = "PAPER"
target = "200000000.00 EUR"
bids = [
  { dealer = "north", amount = "100000000.00 EUR", rate = -0.055 },
]
opens = 2027-03-01T09:30:00
first_bid = 2027-03-01T10:00:00
closes = 2027-03-01T11:00:00
allots = 2027-03-01T12:00:00
settles = 2027-03-02T12:00:00
settlement_days = 1
"""
SERIES = "genesis.series[0]"
HOUR_US = 3_600_000_000
FACE = 10**10
CLIENT = '{ dealer = "south", amount = "100000.00 EUR", account = "saver/main" }'


def market(*settings):
    return load_text(MARKET, overrides=settings)


def bids(north, south):
    rows = [
        f'{{ dealer = "{dealer}", amount = "100000000.00 EUR", rate = {rate} }}'
        for dealer, rate in (("north", north), ("south", south))
    ]
    return f"workload[1].bids=[{', '.join(rows)}, {CLIENT}]"


def bid_file(*rates, header="Yield"):
    rows = (f"north;{number}0000000;{rate}\n" for number, rate in enumerate(rates, 4))
    text = f"Bidder;Amount (EUR);{header}\n{''.join(rows)}"
    return f'workload[1].bids={{ file = "bids.csv", text = {json.dumps(text)} }}'


def checked(scenario):
    run = chainsim.run(scenario)
    run.check()
    return run


def gain(run, account):
    """The change of an account's cash during the run, in euros."""
    rows = (
        row for row in run.postings.rows() if (row["account"], row["asset"]) == (account, "EUR")
    )
    return sum(Decimal(row["delta_minor"]) / 100 for row in rows if row["height"])


@pytest.mark.slow
def test_italian_bill_of_october_2015_is_sold_above_par():
    scenario = market()
    run = checked(scenario)
    assert list(run.warnings) == []
    assert run.summary.settlement.auctions[0].rows[0].price == "100.027813"
    assert gain(run, "north/cash") == Decimal("-100027813.29")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "cut_off", "north", "saver"),
    [
        ([bids(-0.055, 0.055)], "0.0550", "100027813.29", "100000"),
        ([bids(-0.055, 0)], "0.0000", "100027813.29", "100013.90"),
        ([bids(-0.055, 0), 'workload[1].cut_off="-0.01%"'], "-0.0100", "100027813.29", "100027.80"),
        (
            [bids(-1, -0.055), f"{SERIES}.terms.pricing=uniform"],
            "-0.0550",
            "100027813.29",
            "100027.81",
        ),
        (  # 101 / 0.995
            [
                bids(-0.5, -0.5),
                f"{SERIES}.instrument=bond",
                f"{SERIES}.coupon=1",
                f"{SERIES}.terms.frequency=1",
                f"{SERIES}.maturity_date=2028-03-02",
            ],
            "-0.5000",
            "101507538",
            "101507.50",
        ),
    ],
)
def test_cut_off_and_prices_keep_the_sign_of_the_yields(settings, cut_off, north, saver):
    run = checked(market(*settings))
    assert run.summary.settlement.auctions[0].totals["cut-off yield"] == cut_off
    assert (gain(run, "north/cash"), gain(run, "saver/main")) == (-Decimal(north), -Decimal(saver))


@pytest.mark.slow
def test_bill_bought_above_par_is_redeemed_without_tax_or_refund():
    tax = f'{SERIES}.terms.tax={{ rate = 12.5, account = "treasury/tax" }}'
    settings = [
        bids(-3.6, 3.6),
        tax,
        f"{SERIES}.maturity_date=2027-03-03",
        "duration=2027-03-03T18:00:00",
    ]
    run = checked(load_text(MARKET + '[[workload]]\nkind = "coupons"', overrides=settings))
    assert gain(run, "north/cash") == -10_001
    assert gain(run, "treasury/tax") == Decimal("1249.88")  # only on south's discount of 9,999


def scripted(rate_e4, *settings, sealed=False):
    """The code and detail of each step of an auction with one bid, which also is the cut-off."""
    fields = {"auction": "sale", "reference": 1, "amount": FACE, "rate_e4": rate_e4}
    fields |= {"cash_account": "north/cash", "securities_account": "north/bonds"}
    opening = tx.AuctionOpen(id="sale", series="PAPER", target=FACE, closes_at_us=12 * HOUR_US)
    reveal = tx.BidReveal(**fields, salt=bytes(16))
    commit = tx.BidCommit(auction="sale", reference=1, commitment=commitment_to("north", reveal))
    plan = [(10, "central", opening)]
    plan += (
        [(11, "north", commit), (13, "north", reveal)]
        if sealed
        else [(11, "north", tx.Bid(**fields))]
    )
    plan += [(14, "central", tx.AuctionClose(auction="sale", cutoff_e4=rate_e4, amount=0))]
    steps = tuple(step(hour * HOUR_US, party, tx.Transaction(body)) for hour, party, body in plan)
    settings += (f"{SERIES}.sealed={json.dumps(sealed)}", "expect.refusals=ignore", "duration=15h")
    scenario = load_text(MARKET.rpartition("[[workload]]")[0], overrides=settings)
    run = checked(replace(scenario, workload=(*scenario.workload, Script(steps=steps))))
    return [(row["code"], row["detail"]) for row in run.transactions.rows()][-2:]


@pytest.mark.slow
@pytest.mark.parametrize("sealed", [False, True])
def test_negative_bid_and_cut_off_are_malformed_before_rules_7(sealed):
    refusal = ("E_SCHEMA", "no transaction of a known type and form")
    with pytest.warns(UserWarning, match="set genesis.rules_version = 7"):
        assert scripted(-550, "genesis.rules_version=6", sealed=sealed) == [refusal] * 2
    for rules in (["genesis.rules_version=7"], []):
        assert scripted(-550, *rules, sealed=sealed) == [("OK", "")] * 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rate_e4", "code"),
    [(-450_000, "OK"), (-450_001, "E_PRICE"), (-500_000, "E_PRICE"), (-990_000, "E_PRICE")],
)
def test_negative_yield_must_give_a_price_of_at_most_ten_times_par(rate_e4, code):
    in_720_days = f"{SERIES}.maturity_date=2029-02-19"
    assert scripted(rate_e4, in_720_days)[0][0] == code


@pytest.mark.slow
def test_auction_by_price_refuses_a_negative_cut_off():
    assert scripted(-550, f"{SERIES}.terms.bids=price")[1][0] == "E_PRICE"


def test_only_a_negative_yield_raises_the_rules_of_an_older_schema():
    # Old version: negative yields came with rules version 7, and schema 3 defaults to version 5.
    assert rules_version(market(bids(0, 1), "schema=3")) == 5
    assert rules_version(market("schema=3")) == 7


@pytest.mark.parametrize(
    "cell",
    [
        "-0.055",
        "-0,055",
        "\u22120,055",
        "\u2013 0.055",
        "(0.055)",
        "(0,055%)",
        "(0.055)%",
        "-0,055 %",
        "0,055-",
        "-5.5 bp",
        "-.055",
    ],
)
def test_file_gives_a_negative_yield_in_any_notation(cell):
    rates = [bid.rate for bid in market(bid_file(cell, 0, cell)).workload[1].bids]
    assert rates == [Decimal("-0.055"), 0, Decimal("-0.055")]


@pytest.mark.parametrize(
    ("settings", "remedy"),
    [
        ([bid_file(-0.0055, -0.004)], "if that means -0.5500 %"),
        ([bid_file(-0.5, 1), "genesis.rules_version=6"], "need genesis.rules_version = 7"),
        (
            [bid_file(-0.5, 1), f"{SERIES}.instrument=bond", f"{SERIES}.terms.bids=coupon"],
            'set terms.bids = "yield"',
        ),
        (
            [bids(-2, -1), "workload[1].cut_off=0", "workload[1].accept=1000.00 EUR"],
            "lower cut_off",
        ),
    ],
)
def test_error_names_the_remedy_and_drops_no_row(settings, remedy):
    with pytest.raises(ScenarioErrors, match=remedy) as raised:
        market(*settings)
    assert "skip" not in str(raised.value)


def test_file_may_have_a_trailing_minus_in_every_row():
    rates = [bid.rate for bid in market(bid_file("1,0555-", "0,5-")).workload[1].bids]
    assert rates == [Decimal("-1.0555"), Decimal("-0.5")]
