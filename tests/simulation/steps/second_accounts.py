"""A market in which an investor has accounts at three custodians, and deals that name them."""

from scenarios.loader import load_text
from scenarios.syntax.toml_writer import to_toml
from tests.simulation.steps.verb_market import market

SALE = {"at": "9s", "sell": "100 USD BOND", "from": "ida/safe", "to": "south", "for": "90 USD"}
PURCHASE = {"at": "9s", "sell": "100 USD BOND", "from": "west", "to": "ida/safe", "for": "1500 USD"}
ISSUE = {"at": "9s", "issue": "1500 USD BOND", "to": "ida/safe"}


def as_stored(tables):
    """Load a scenario as that of a stored run, whose deals may guess their cash accounts."""
    return load_text(to_toml(tables), stored=True)


def document(*steps, workload=(), **settings):
    """Ida has 1,000 USD in her usual account, and bonds in ``ida/safe`` at another custodian."""
    tables = market('duration = "1m"') | {"schema": 6, "steps": list(steps)} | settings
    tables["workload"] += workload
    west = next(party for party in tables["genesis"]["parties"] if party["id"] == "west")
    west["balance"] = ["1000 USD", "500 USD BOND"]
    tables["genesis"]["accounts"] = [
        {"id": "ida/safe", "owner": "ida", "custodian": "north", "balance": ["100 USD BOND"]},
        {"id": "ida/till", "owner": "ida", "custodian": "west", "balance": []},
    ]
    return tables
