"""A market in real days, for tests of opening hours and their extension."""

from scenarios.loader import load_text

MARKET = """
schema = 6
name = "market"
duration = 2027-03-31T23:00:00
ends_with_work = true
validators = 4
calendar = { start = 2027-03-26, day = "240s", hours = "09:00-15:00" }
consensus = { signatures = "fast", status_interval = "5s" }

[genesis]
include = "none"
calendar = [2027-03-29]
currencies = ["KES"]
parties = [
  { id = "issuer", role = "ministry" }, { id = "agent", role = "central-bank" },
  { id = "east", role = "bank" }, { id = "west", role = "bank" },
]
accounts = [
  { id = "issuer/cash", owner = "issuer", balance = ["900000.00 KES"] },
  { id = "east/cash", owner = "east", balance = ["900000.00 KES"] },
  { id = "west/cash", owner = "west", balance = ["900000.00 KES"] },
  { id = "east/bonds", owner = "east", balance = ["100000.00 KES B31"] },
  { id = "west/bonds", owner = "west", balance = ["100000.00 KES B31"] },
]

[[genesis.series]]
id = "B31"
instrument = "bond"
issue_date = 2026-03-30
maturity_date = 2031-03-30
denomination = "10000.00 KES"
issuer_account = "issuer/cash"
coupon = 12.5
"""
"""An hour takes 10 s. A Friday is followed by a Tuesday, the 30th, on which a coupon is due."""


def market(*workloads, outage=None, settings=()):
    overrides = [f"workload=[{', '.join(workloads)}]", *settings]
    if outage:
        times = "at = 2027-03-{}:00, until = 2027-03-{}:00".format(*outage)
        overrides.append(f'faults=[{{ kind = "crash", nodes = ["v0", "v1"], {times} }}]')
    return load_text(MARKET, "market", overrides)
