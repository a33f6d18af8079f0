"""A small Egyptian market, in which a bill matures on the day on which the next one settles."""

from scenarios.loader import load_text
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys

MARKET = """
schema = 6
name = "rollover"
duration = 2027-02-02T18:00:00
validators = 4
consensus.signatures = "fast"
calendar = { start = 2027-02-01, day = "24h" }

[genesis]
include = "none"
currencies = ["EGP"]
parties = [
  { id = "treasury", role = "ministry" }, { id = "central", role = "central-bank" },
  { id = "east", role = "bank" }, { id = "west", role = "bank" },
]
accounts = [
  { id = "east/bonds", owner = "east", balance = ["1000000.00 EGP OLD"] },
  { id = "west/bonds", owner = "west", balance = ["500000.00 EGP OLD"] },
  { id = "east/cash", owner = "east" }, { id = "west/cash", owner = "west" },
  { id = "east/other", owner = "east" }, { id = "west/other", owner = "west" },
  { id = "treasury/cash", owner = "treasury", balance = ["2000000.00 EGP"] },
  { id = "treasury/tax", owner = "treasury" },
]

[[genesis.series]]
id = "OLD"
instrument = "bill"
issue_date = 2026-02-02
maturity_date = 2027-02-02
denomination = "1000.00 EGP"
issuer_account = "treasury/cash"
terms.tax = { account = "treasury/tax", rate = 20, issue_price = 90, holders = { west = 0 } }

[[genesis.series]]
id = "NEW"
instrument = "bill"
issue_date = 2027-02-02
maturity_date = 2027-05-04
denomination = "1000.00 EGP"
issuer_account = "treasury/cash"

[[workload]]
kind = "days"
start = "0s"

[[workload]]
kind = "coupons"
start = "0s"
redeem_after = "10h"

[[workload]]
kind = "auction"
id = "weekly"
series = "NEW"
target = "1000000.00 EGP"
opens = 2027-02-01T09:00:00
first_bid = 2027-02-01T10:00:00
closes = 2027-02-01T11:00:00
allots = 2027-02-01T13:00:00
settles = 2027-02-02T13:00:00
bids = [{ dealer = "east", amount = "1000000.00 EGP", price = 95 }]
"""


def genesis_of(*settings, text=MARKET):
    return make_genesis(load_text(text, overrides=settings), Keys(1, "fast"))


def reported(*settings, text=MARKET):
    """The warnings and the summaries of data files, as one text."""
    found = []
    load_text(text, overrides=settings, report=found.append)
    return "\n".join(map(str, found))
