"""A market with one auction, which an outage can leave unsold."""

AUCTION = """
schema = 6
name = "unsold"
duration = 2027-05-04T12:00:00
validators = 4
faults = [{ kind = "crash", nodes = ["b", "c"], at = 2027-05-03T09:30:00, for = "2h" }]
calendar = { start = 2027-05-03, day = "24h", hours = "06:30-17:00" }

[genesis]
include = "none"
currencies = ["IDR"]
parties = [
  { id = "treasury", role = "ministry" }, { id = "cb", role = "central-bank" },
  { id = "a", role = "bank" }, { id = "b", role = "bank" }, { id = "c", role = "bank" },
]
accounts = [
  { id = "treasury/cash", owner = "treasury" },
  { id = "a/cash", owner = "a", balance = ["9000000000000.00 IDR"] },
  { id = "b/cash", owner = "b", balance = ["9000000000000.00 IDR"] },
  { id = "c/cash", owner = "c", balance = ["9000000000000.00 IDR"] },
  { id = "a/bonds", owner = "a" }, { id = "b/bonds", owner = "b" }, { id = "c/bonds", owner = "c" },
]

[[genesis.series]]
id = "FR"
instrument = "bond"
issue_date = 2027-05-04
maturity_date = 2037-05-04
denomination = "1000000.00 IDR"
issuer_account = "treasury/cash"
coupon = 6.5

[[workload]]
kind = "days"
start = "0s"
[[workload]]
kind = "auction"
id = "lelang"
series = "FR"
target = "8000000000000.00 IDR"
opens = 2027-05-03T09:00:00
first_bid = 2027-05-03T10:00:00
bid_interval = "5m"
closes = 2027-05-03T11:00:00
allots = 2027-05-03T14:00:00
settles = 2027-05-04T10:00:00
bids = [
  { dealer = "a", amount = "4000000000000.00 IDR", price = 99.8 },
  { dealer = "b", amount = "4000000000000.00 IDR", price = 99.7 },
  { dealer = "c", amount = "4000000000000.00 IDR", price = 99.6 },
]
"""
