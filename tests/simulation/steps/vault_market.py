"""The market of ``limited_market`` with a vault. At 2 s, North gets 1,000 tonnes of wheat."""

import chainsim
from chainsim.testing import cluster
from tests.simulation.steps.limited_market import market

TONNE = 1000
"""In the ledger's units."""
FIRST_ISSUE = {"at": "2s", "issue": "1000 tonnes WHEAT", "to": "north"}


def with_vault(*steps: dict, **fields) -> dict:
    """The market with further ``steps`` and top-level ``fields``. Its days take 10 s."""
    document = market(steps=[FIRST_ISSUE, *steps], duration="1m") | fields
    wheat = {"id": "WHEAT", "instrument": "commodity", "unit": "tonne", "price": "250 USD"}
    document["genesis"]["series"].append(wheat)
    document["genesis"]["parties"].append({"id": "vault", "role": "vault", "country": "PK"})
    return document


def after(time: str, document: dict):
    """A cluster that has run the scenario up to a time."""
    net = cluster(scenario=chainsim.load(document))
    net.run_for(time)
    return net


def receipts(net, *types: str) -> list:
    """The receipts of some transaction types, in the order of the chain."""
    blocks = net.chain(net.nodes[-1])
    return [receipt for block in blocks for receipt in block.receipts if receipt.type in types]


def codes(net, *types: str) -> list[str]:
    return [receipt.code for receipt in receipts(net, *types)]


def stock(net) -> float:
    """The tonnes that the ledger takes the vault to have."""
    changes = receipts(net, "VAULT_ATTEST", "VAULT_REPORT", "COMMODITY_REDEEM")
    last = [receipt for receipt in changes if receipt.code == "OK"][-1]
    return int(dict(last.data)["fine_units"]) / TONNE
