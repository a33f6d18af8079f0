"""A market of two banks and an investor, for the tests of how verbs are executed."""

import tomllib
import warnings

import chainsim
from chainsim.testing import cluster

MARKET = """
schema = 6
name = "market"
validators = 4
duration = "4d"
consensus.signatures = "fast"
calendar = { start = 2027-03-01, day = "24h" }
workload = [{ kind = "days" }]

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "ministry", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "regulator", role = "licensor" },
  { id = "vault", role = "vault" },
  { id = "north", role = "bank", balance = ["3000 USD"] },
  { id = "south", role = "bank", balance = ["2000 USD"] },
  { id = "west", role = "bank", balance = ["1000 USD"] },
  { id = "bourse", role = "exchange", balance = [] },
  { id = "ida", role = "investor", custodian = "bourse", balance = ["1000 USD"] },
]
series = [
  { id = "BOND", instrument = "bond", maturity_date = 2030-03-01 },
  { id = "GOLD", instrument = "commodity", metal = "gold" },
]
"""


def market(text: str = "", cap: str = "") -> dict:
    """The market, with the further top-level fields of ``text``."""
    document = tomllib.loads(MARKET)
    further = tomllib.loads(text)
    document["workload"] += further.pop("workload", [])
    if cap:
        document["genesis"]["policies"] = {"programme_cap": cap}
    return document | further


def started(text: str = "", cap: str = ""):
    """A cluster of the market, once its first day is open."""
    net = cluster(scenario=chainsim.load(market(text, cap)))
    net.run_for("5s")
    return net


def ran(text: str, cap: str = ""):
    """A finished run of the market."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return chainsim.run(chainsim.load(market(text, cap)))


def outcomes(run) -> list[str]:
    """The outcome of each verb, in the order of their planned times."""
    return [line.got for line in run.summary.expectations if line.subject == "verb"]


def codes(run) -> list[str]:
    """The codes of those outcomes."""
    return [outcome.partition(" (")[0] for outcome in outcomes(run)]


def executed(run) -> list[str]:
    """The types of the chain's transactions, each with its code unless that is OK."""
    pairs = zip(run.transactions["type"], run.transactions["code"], strict=True)
    return [f"{type_} {code}".removesuffix(" OK") for type_, code in pairs if type_ != "DAY_OPEN"]


def reserved(run) -> int:
    """The minor units that are reserved at the end, in all assets."""
    pairs = zip(run.balances["partition"], run.balances["amount_minor"], strict=True)
    return sum(amount for partition, amount in pairs if partition == "reserved")
