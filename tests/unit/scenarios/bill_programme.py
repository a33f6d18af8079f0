"""A market with an issuance programme of bills."""

TEXT = """schema = 6
name = "bills"
duration = 2027-03-10T18:00:00
validators = 4
calendar = { start = 2027-02-01, day = "24h", hours = "09:00-15:00" }
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "treasury", role = "ministry" }, { id = "central", role = "central-bank" },
  { id = "east", role = "bank" },
]
accounts = [
  { id = "treasury/cash", owner = "treasury" },
  { id = "east/cash", owner = "east" }, { id = "east/bonds", owner = "east" },
]
[[genesis.series]]
id = "BILL"
instrument = "bill"
issue_date = 2027-02-02
maturity_date = 2027-02-16
denomination = "1000.00 USD"
issuer_account = "treasury/cash"
[[workload]]
kind = "days"
start = "0s"
[[workload]]
kind = "auction"
id = "weekly"
series = "BILL"
repeat = { count = 4 }
target = "1000000.00 USD"
opens = 2027-02-01T09:00:00
first_bid = 2027-02-01T10:00:00
closes = 2027-02-01T11:00:00
allots = 2027-02-01T13:00:00
settles = 2027-02-02T13:00:00
bids = [{ dealer = "east", amount = "1000000.00 USD", price = 99 }]
"""
