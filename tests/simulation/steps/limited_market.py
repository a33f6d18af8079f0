"""A market in which 200 million of a bond are outstanding, all at home. Ann and Bob are abroad."""

import tomllib
import warnings

import chainsim
from chainsim.testing import cluster

MILLION = 1_000_000_00
"""In cents."""
MARKET = """
schema = 6
name = "limited"
validators = 4
duration = "2m"
consensus.signatures = "fast"
# A Wednesday, so that the sixth and seventh day after it are business days.
calendar = { start = 2027-03-03, day = "10s" }
workload = [{ kind = "days" }]

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "ministry", role = "ministry", country = "PK", balance = ["500m USD"] },
  { id = "cb", role = "central-bank", country = "PK" },
  { id = "regulator", role = "licensor", country = "PK" },
  { id = "north", role = "bank", country = "PK", balance = ["500m USD", "100m USD BOND"] },
  { id = "south", role = "bank", country = "PK", balance = ["500m USD", "100m USD BOND"] },
  { id = "gulf", role = "bank", country = "AE", balance = ["500m USD"] },
  { id = "ann", role = "investor", country = "AE", custodian = "north", balance = ["200m USD"] },
  { id = "bob", role = "investor", country = "DE", custodian = "south", balance = ["200m USD"] },
]
series = [
  { id = "BOND", instrument = "bond", coupon = "7%", maturity_date = 2030-03-03 },
  { id = "NEW", instrument = "bond", coupon = "7%", maturity_date = 2031-03-03 },
]
"""


def market(rules: dict | None = None, *, series: str = "BOND", **fields) -> dict:
    """The market with ``rules`` on one series, and further top-level ``fields``."""
    document = tomllib.loads(MARKET)
    for table in document["genesis"]["series"]:
        if rules and table["id"] == series:
            table["rules"] = rules
    return document | fields


def started(document: dict):
    """A cluster of a market, once its first day is open."""
    net = cluster(scenario=chainsim.load(document))
    net.run_for("2s")
    return net


def ran(document: dict):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return chainsim.run(chainsim.load(document))


def outcomes(run) -> list[str]:
    """The code of each verb, in the order of their planned times."""
    return [line.got.split()[0] for line in run.summary.expectations if line.subject == "verb"]


def sale(at: str | None, seller: str, buyer: str, millions: float) -> dict:
    """A step that sells the bond, and may have any result."""
    step = {"sell": f"{millions}m USD BOND", "from": seller, "to": buyer, "expect_code": "any"}
    return step | {"at": at} if at else step


def sell(net, seller: str, buyer: str, millions: float) -> str:
    return net.party(seller).sell(f"{millions}m USD BOND", to=buyer).code


def executed(net) -> list[str]:
    """The types of the transactions that the ledger has accepted."""
    blocks = net.chain(net.nodes[-1])
    return [receipt.type for block in blocks for receipt in block.receipts if receipt.code == "OK"]


def holds(net, party: str, series: str = "BOND") -> float:
    """The millions that a party has free."""
    return net.balance(party, series) / MILLION
