"""The scenario with which ``chainsim bench`` measures a very long run that is mostly idle.

It covers the ten years of a bond's life, in days of 24 virtual hours.
"""

from typing import Final

SCENARIO: Final = """
schema = 1
name = "ten-year-bond"
title = "A ten-year bond with 1,000 holders and a two-day outage, in real days"
duration = 2036-01-09T00:00:00
validators = 7
calendar = { start = 2026-01-05, day = "24h" }
consensus.signatures = "fast"

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "mof", role = "ministry" },
  { id = "sbp", role = "central-bank" },
  { id = "exchange", role = "exchange", licence = "LICENSED" },
]
accounts = [{ id = "mof/cash", owner = "mof", balance = ["1000000.00 USD"] }]

[[genesis.crowds]]
id = "holder"
investors = true
custodian = "exchange"
count = 1000
balance = ["300.00 USD"]

[[genesis.series]]
id = "BOND"
instrument = "bond"
issue_date = 2026-01-06
maturity_date = 2036-01-06
denomination = "100.00 USD"
issuer_account = "mof/cash"
coupon = 6

[[workload]]
kind = "days"

[[workload]]
kind = "offer"
series = "BOND"
amount = "100000.00 USD"
accounts = ["holder"]
min_order = "200.00 USD"
sent_by = "custodian"
close = "20h"

[[workload]]
kind = "coupons"

[[faults]]
kind = "partition"
groups = [["v0", "v1", "v2"]]
at = 2030-03-05T12:00:00
for = "48h"

[expect]
obligations = "on-time"
"""
