"""A market with two exchanges, and the helpers of the tests that move their customers."""

import tomllib
import warnings

import chainsim

MARKET = """
schema = 6
name = "custodians"
validators = 4
duration = "2m"
consensus.signatures = "fast"
calendar.start = 2027-03-01

[genesis]
include = "none"
currencies = ["USD"]
policies.travel_rule_threshold = "10 USD"
parties = [
  { id = "ministry", role = "ministry", balance = ["9000 USD"] },
  { id = "cb", role = "central-bank" },
  { id = "regulator", role = "licensor" },
  { id = "north", role = "bank", balance = ["3000 USD", "3000 USD BOND"] },
  { id = "south", role = "bank", balance = ["2000 USD"] },
  { id = "old", role = "exchange", balance = [] },
  { id = "new", role = "exchange", balance = [] },
  { id = "applicant", role = "exchange", licence = "NOC_GRANTED" },
  { id = "ida", role = "investor", custodian = "old", balance = ["1000 USD", "2000 USD BOND"] },
  { id = "joe", role = "investor", custodian = "old", balance = ["500 USD"] },
]

[[genesis.series]]
id = "BOND"
instrument = "bond"
coupon = "6%"
issue_date = 2025-09-15
maturity_date = 2030-09-15
"""
MOVE = {"at": "10s", "move": "old", "to": "new"}
BY_ORDER = MOVE | {"by": "regulator"}
PAYMENT = {"pay": "1 USD", "from": "ida", "to": "north"}
MOVED = {("ida/new", "USD"): 1000, ("ida/new", "BOND"): 2000, ("joe/new", "USD"): 500}


def market(*steps, **more):
    return tomllib.loads(MARKET) | {"steps": list(steps)} | more


def ran(*steps, **more):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        run = chainsim.run(chainsim.load(market(*steps, **more)))
    assert run.failures == ()
    return run


def held(run):
    """The investors' holdings in whole units, by account and asset."""
    totals = {}
    for row in run.balances.rows():
        if row["account"][:3] in ("ida", "joe") and row["amount_minor"]:
            key = row["account"], row["asset"]
            totals[key] = totals.get(key, 0) + row["amount_minor"] // 100
    return totals


def covered(run):
    """The remark on the one verb of a run, which has succeeded."""
    [line] = (line for line in run.summary.expectations if line.subject == "verb")
    return line.covered


def order(at, tx, **body):
    return {"at": at, "from": "cb", "tx": tx, "body": body | {"order": "writ"}}


def away(node, length="40s"):
    return {"kind": "crash", "node": node, "at": "5s", "for": length}
