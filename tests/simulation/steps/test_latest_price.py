"""Business in a commodity that states no price uses the latest fixing, whoever sent it."""

import tomllib
from datetime import date

import pytest

import chainsim
from chainsim.api.loading import load
from nodes.ledger import transactions as tx
from scenarios.plan.order import body_of
from scenarios.plan.submissions import plan_of
from tests.simulation.steps.vault_market import after
from tests.unit.testing.markets import saved_digest

MARKET = """
schema = 6
name = "prices"
duration = "100s"
calendar = { start = 2027-01-04, day = "20s" }
consensus.signatures = "fast"
[genesis]
include = "none"
currencies = ["USD"]
policies.programme_cap = "100,000 USD"
parties = [
  { id = "dmo", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "north", role = "bank", balance = ["1m USD"] },
  { id = "south", role = "bank", balance = ["1m USD"] },
]
series = [{ id = "GOLD", instrument = "commodity", price = "2500 USD" }]
"""
FIRST = {"at": "5s", "issue": "10 oz GOLD", "to": "north"}
LATER = FIRST | {"at": "65s"}
SALE = {"at": "70s", "sell": "1 oz GOLD", "from": "north", "to": "south"}
FIXING = {"date": date(2027, 1, 5), "metal": "gold", "price": "4000"}
SCRIPTED = {"at": "25s", "from": "cb", "tx": "PRICE_FIX", "body": FIXING}
PRICED = {"at": "25s", "issue": "1 oz GOLD", "to": "north", "price": "4000 USD"}


def market(*steps: dict, workload: dict | None = None) -> dict:
    return tomllib.loads(MARKET) | {"steps": steps, "workload": [workload] if workload else []}


def script(step: dict) -> dict:
    return {"kind": "script", "steps": [step]}


def last_prices(document: dict) -> tuple[int, int]:
    """The price of the last fixing, and the cash of the last sale, in whole dollars."""
    last = {type(body_of(step)): body_of(step) for step in plan_of(load(document))}
    return last[tx.PriceFixing].price_e4 // 10**4, last[tx.DvpPropose].payment.amount.amount // 100


@pytest.mark.parametrize(
    ("workload", "price"),
    [
        (None, 2500),
        (script(SCRIPTED), 4000),
        (script(SCRIPTED | {"from": "north", "expect_code": "any"}), 2500),
        ({"kind": "verbs", "steps": [PRICED]}, 4000),
        ({"kind": "commodity", "series": "GOLD", "price": 4000, "count": 2}, 4000),
    ],
)
def test_an_issue_and_a_sale_use_the_latest_fixing(workload, price):
    assert last_prices(market(FIRST, LATER, SALE, workload=workload)) == (price, price)


@pytest.mark.parametrize(
    ("changes", "prices"),
    [
        ({}, [3000, 4000, 4000, 4000, 4000]),
        ({"expect_code": "E_DUP"}, [3000, 3000, 4000, 3000, 3000, 3000]),
        ({"at": "45s", "expect_code": "any"}, [3000, 3000, 3000, 4000, 3000, 3000]),
    ],
)
def test_a_scripts_price_replaces_that_of_the_workload_from_its_day_on(changes, prices):
    daily = {"kind": "commodity", "series": "GOLD", "price": 3000}
    document = market(LATER, SALE) | {"workload": [daily, script(SCRIPTED | changes)]}
    if changes.get("expect_code") == "E_DUP":
        # Old version: later rules refuse no second fixing.
        document["genesis"]["rules_version"] = 12
    bodies = map(body_of, plan_of(load(document)))
    assert [body.price_e4 // 10**4 for body in bodies if type(body) is tx.PriceFixing] == prices
    assert last_prices(document) == (prices[-1], prices[-1])
    assert chainsim.run(document).ok


def test_an_earlier_issue_sets_the_price_and_a_later_one_does_not():
    assert last_prices(market(FIRST, PRICED, LATER, SALE)) == (4000, 4000)
    assert last_prices(market(FIRST, SALE | {"at": "10s"}, PRICED)) == (4000, 2500)


def test_the_cap_counts_an_issue_at_the_latest_fixing():
    summary = chainsim.run(market(FIRST, LATER, workload=script(SCRIPTED))).summary
    assert summary.measured["cap_used_ppm"].value == 650_000


@pytest.mark.parametrize("is_by_issue", [False, True])
def test_a_price_from_the_kit_binds_the_later_steps_of_the_file(is_by_issue):
    net = after("25s", market(FIRST, SALE))
    if is_by_issue:
        assert net.party("dmo").issue("1 oz GOLD", to="north", price=4000).ok
    else:
        net.party("cb").send("PRICE_FIX", FIXING)
    net.run_for("60s")
    assert net.balance("south", "USD") == 99_600_000
    assert saved_digest(net) == net.digest
