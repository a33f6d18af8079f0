"""A small capped market with holders at home, abroad and without a country."""

import datetime
import tomllib

MARKET = """
schema = 6
name = "market"
duration = "30s"
ends_with_work = true
calendar = { start = 2027-03-01, day = "20s" }
validators = 4
consensus.signatures = "fast"

[genesis]
include = "none"
currencies = ["USD"]
policies.programme_cap = "10000 USD"
parties = [
  { id = "mof", role = "ministry", country = "KZ", balance = ["1000 USD"] },
  { id = "cb", role = "central-bank" },
  { id = "reg", role = "licensor" },
  { id = "ash", role = "bank", country = "KZ", balance = ["9000 USD", "2000 USD NOTE"] },
  { id = "elm", name = "Elm Bank", role = "bank", country = "AE", balance = ["900 USD"] },
  { id = "fir", role = "exchange", balance = ["700 USD", "1000 USD NOTE"] },
  { id = "ivy", role = "investor", custodian = "fir", balance = ["5 USD"] },
]
accounts = [
  { id = "mof/tax", owner = "mof" },
  { id = "ash/second", owner = "ash", balance = ["1000 USD NOTE"] },
]

[[genesis.series]]
id = "BILL"
instrument = "bill"
maturity_date = 2027-06-01
denomination = "0.01 USD"
issuer_account = "mof/cash"

[[genesis.series]]
id = "NOTE"
instrument = "bond"
coupon = "4%"
issue_date = 2026-12-03
maturity_date = 2028-12-03
denomination = "100 USD"
issuer_account = "mof/cash"
terms = { tax = { account = "mof/tax", rate = 10 } }
"""


def market(*steps: dict, **changes: object) -> dict:
    """The market with these steps, a second apart unless they have a time."""
    timed = [{"at": f"{second}s"} | step for second, step in enumerate(steps, start=1)]
    return tomllib.loads(MARKET) | {"steps": timed} | changes


def sent(sender: str, type_: str, *cosigners: str, **body: object) -> dict:
    return {"from": sender, "tx": type_, "body": body, "cosigners": list(cosigners)}


def day(number: int) -> dict:
    """Opens this day of March 2027."""
    return sent("cb", "DAY_OPEN", date=datetime.date(2027, 3, number))


def transfer(target: str = "elm/cash") -> dict:
    return sent("ash", "TRANSFER", source="ash/cash", target=target, amount="1.00 USD")
