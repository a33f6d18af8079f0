"""A market in euros, and the auction, offer, trade and payments that tests add to it."""

MARKET = """
schema = 6
name = "market"
duration = 2027-03-12T23:00:00
validators = 4
calendar = { start = 2027-03-11, day = "24h", hours = "09:00-16:00" }
consensus = { signatures = "fast" }

[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "treasury", role = "ministry" }, { id = "cb", role = "central-bank" },
  { id = "alder", role = "bank" }, { id = "birch", role = "bank" },
]
accounts = [
  { id = "treasury/a", owner = "treasury" },
  { id = "alder/a", owner = "alder", balance = ["5000.00 EUR", "3000.00 EUR BOND"] },
  { id = "birch/a", owner = "birch", balance = ["5000.00 EUR"] },
]

[[genesis.series]]
id = "BOND"
instrument = "bond"
issue_date = 2026-03-15
maturity_date = 2031-03-15
coupon = 6
denomination = "1000.00 EUR"
issuer_account = "treasury/a"

[[genesis.series]]
id = "BILL"
instrument = "bill"
issue_date = 2027-03-12
maturity_date = 2027-06-11
denomination = "1000.00 EUR"
issuer_account = "treasury/a"

[[workload]]
kind = "days"
start = "0s"
per_usd = { EUR = 0.9 }
"""
AUCTION = """
[[workload]]
kind = "auction"
id = "weekly"
series = "BILL"
target = "2000.00 EUR"
cash = "a"
securities = "a"
bids = [
  { dealer = "alder", amount = "2000.00 EUR", price = 95 },
  { dealer = "birch", amount = "2000.00 EUR", price = 94 },
]
opens = "9h"
first_bid = "10h"
closes = "11h"
allots = "12h"
settles = "37h"
"""
OFFER = """
[[workload]]
kind = "offer"
series = "BILL"
amount = "2000.00 EUR"
price = 95
accounts = ["alder/a", "birch/a"]
start = "9h"
close = "13h"
settle_after = "10h"
"""
QUORUM = "v0 v1"


def step(hour, sender, tx, body, more=""):
    fields = f'at = "{hour}h", from = "{sender}", tx = "{tx}", body = {{ {body} }}{more}'
    return f'[[workload]]\nkind = "script"\nsteps = [{{ {fields} }}]\n'


def pay(hour, euros, tx="TRANSFER", more=""):
    body = f'source = "alder/a", target = "birch/a", amount = "{euros}.00 EUR"'
    return step(hour, "alder", tx, body, more)


PROPOSAL = step(
    10,
    "alder",
    "DVP_PROPOSE",
    'id = "t", counterparty = "birch", deadline = "12h", '
    'delivery = { source = "alder/a", target = "birch/a", amount = "1000.00 EUR BOND" }, '
    'payment = { source = "birch/a", target = "alder/a", amount = "990.00 EUR" }',
)
TRADE = PROPOSAL + step(11, "birch", "DVP_MATCH", 'id = "t"')
