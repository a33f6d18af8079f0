"""The benchmark of a retail bond: subscription, one coupon and redemption for many holders.

The rows ``retail-N`` have N investors; those for a million run only by name. They use four
validators with fast signatures, and include loading, trace and all checks.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.benchmark.measure import Stopwatch, Work
from chainsim.benchmark.network import timed_run
from scenarios import loader

PAGE: Final = 500
"""The number of holders that one transaction allots to or pays."""

SCENARIO: Final = """
schema = 1
name = "retail"
title = "A bond is sold to a crowd, pays its last coupon and is redeemed"
duration = "{duration}s"
validators = 4
calendar = {{ start = 2026-01-05, day = "{day}s" }}
consensus = {{ signatures = "fast", status_interval = "10s" }}

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  {{ id = "mof", role = "mof" }},
  {{ id = "sbp", role = "sbp" }},
  {{ id = "exchange", role = "vasp", licence = "LICENSED" }},
]
accounts = [{{ id = "mof/cash", owner = "mof", balance = ["{holders}0.00 USD"] }}]

[[genesis.crowds]]
id = "holder"
investors = true
custodian = "exchange"
count = {holders}
balance = ["300.00 USD"]

[[genesis.series]]
id = "BOND"
instrument = "pib"
issue_date = 2025-01-07
maturity_date = 2026-01-07
denomination = "100.00 USD"
issuer_account = "mof/cash"
coupon = 6.00

[[workload]]
kind = "days"
count = 3

[[workload]]
kind = "offer"
series = "BOND"
amount = "{holders}00.00 USD"
accounts = ["holder"]
min_order = "200.00 USD"
sent_by = "{sent_by}"
close = "{day}s"
page = {page}

[[workload]]
kind = "coupons"
page = {page}
pages = {pages}
redeem_pages = {pages}
redeem_after = "{redeem_after}s"

[expect]
receipts = [{{ tx = "SUBSCRIBE", code = "OK", count = {holders} }}]
balance = [
  {{ account = "holder/00001", amount = "300.02 USD" }},
  {{ account = "holder/{holders:05d}", amount = "300.02 USD" }},
]
"""
"""The scenario of the retail benchmark; each holder orders two bonds and is allotted one."""


def life_cycle(holders: int, sent_by: str = "custodian", *, memoise: bool) -> Work:
    """Times the sale, coupon and redemption of a bond with ``holders`` holders, including loading
    and checks. With ``memoise``, the four validators share block execution."""
    # A business day is compressed to this many seconds; more holders need a longer one.
    day = 20 + holders // 250
    text = SCENARIO.format(
        holders=holders,
        sent_by=sent_by,
        day=day,
        duration=4 * day,
        page=PAGE,
        pages=-(-holders // PAGE),  # rounded up
        redeem_after=day // 2,
    )
    stopwatch = Stopwatch()
    result, _ = timed_run(loader.load_text(text, "benchmark"), memoise=memoise)
    detail: dict[str, int | str] = {"digest": result.digest[:16], "height": result.height}
    return replace(stopwatch.work("holders", holders), detail=detail)
