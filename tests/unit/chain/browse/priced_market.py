"""A small market with a bond and gold, whose values can be worked out by hand."""

import tomllib

# The bond of 2,000 EUR and 2 oz of gold at 1,000 EUR are 5,000 USD, which is the whole cap. On
# Tuesday, gold rises to 1,500 EUR, and for an hour to 2,000. On Wednesday, the bond falls to 90,
# and the euro to 1 USD.
MARKET = """
schema = 6
name = "values"
duration = 2027-03-03T12:00:00
calendar.start = 2027-03-01
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "days", per_usd = { EUR = 0.8 } }]
steps = [
  { at = 2027-03-01T10:00:00, issue = "2 oz GOLD", to = "away" },
  { at = 2027-03-02T10:00:00, fix = "GOLD", price = "1500 EUR" },
  { at = 2027-03-02T11:00:00, fix = "GOLD", price = "2000 EUR" },
  { at = 2027-03-02T12:00:00, fix = "GOLD", price = "1500 EUR" },
  { at = 2027-03-03T10:00:00, fix = "BOND", price = 90 },
  { at = 2027-03-03T11:00:00, fix = "EUR", per_usd = 1 },
]

[genesis]
include = "none"
currencies = ["EUR"]
country = "DE"
policies.programme_cap = "5000 USD"
parties = [
  { id = "mof", role = "ministry", balance = ["9000 EUR"] },
  { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "home", role = "bank", balance = ["1000 EUR BOND"] },
  { id = "away", role = "bank", country = "AE", balance = ["600 EUR BOND", "5 EUR"] },
]
accounts = [{ id = "away/second", owner = "away", balance = ["400 EUR BOND"] }]
series = [
  { id = "BOND", instrument = "bond", coupon = "4%", maturity_date = 2029-03-01, denomination = "100 EUR" },
  { id = "GOLD", instrument = "commodity", price = "1000 EUR" },
]
"""  # noqa: E501


def market(**changes):
    return tomllib.loads(MARKET) | changes
