"""A market with gold, a bill and a bond, whose prices the tests fix. Its days take 20 s."""

import tomllib
from decimal import Decimal

from chainsim.api.loading import load
from scenarios.plan.order import body_of
from scenarios.plan.submissions import plan_of

MARKET = """
schema = 6
name = "prices"
duration = "140s"
calendar = { start = 2027-03-01, day = "20s" }  # a Monday
consensus.signatures = "fast"
[genesis]
include = "none"
currencies = ["USD", "EUR"]
policies.programme_cap = "100m USD"
parties = [
  { id = "dmo", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "north", role = "bank", balance = ["50m USD"] },
  { id = "south", role = "bank", balance = ["50m USD"] },
]
series = [
  { id = "GOLD", instrument = "commodity", price = "2000 USD" },
  { id = "BILL", instrument = "bill", issue_date = 2027-03-01, maturity_date = 2027-05-31 },
  { id = "BOND", instrument = "bond", coupon = 10, issue_date = 2027-03-01, maturity_date = 2032-03-01 },
]
"""  # noqa: E501


def market(*steps: dict, workload: tuple[dict, ...] = (), **genesis) -> dict:
    document = tomllib.loads(MARKET, parse_float=Decimal)
    document["genesis"] |= genesis
    return document | {"steps": list(steps), "workload": list(workload)}


def fix(at: str, asset: str, **fields) -> dict:
    return {"at": at, "fix": asset} | fields


def planned[B](document: dict, type_: type[B]) -> list[B]:
    return [body for body in map(body_of, plan_of(load(document))) if isinstance(body, type_)]


AMOUNTS = {"GOLD": "1 oz GOLD", "BILL": "10000 USD BILL", "BOND": "10000 USD BOND"}
DAYS = {"kind": "days", "per_usd": {"EUR": 280}}
DAILY_GOLD = {"kind": "commodity", "series": "GOLD", "price": 3000}


def issue(at: str, series: str, **fields) -> dict:
    return {"at": at, "issue": AMOUNTS[series], "to": "north"} | fields


def sale(at: str, series: str, **fields) -> dict:
    return {"at": at, "sell": AMOUNTS[series], "from": "north", "to": "south"} | fields
