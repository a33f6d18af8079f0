"""Words the ledger's refusals for the parties of a deployed network, in commands and in Python."""

from typing import Any

from msgspec.structs import replace

from chainsim.processes.deployed.intents import Result
from chainsim.support.text.amounts import genesis_units
from chainsim.support.text.receipts import readable
from nodes.ledger.conventions.currencies import PKR, commodity_unit
from nodes.ledger.genesis import Genesis


def reworded(genesis: Genesis, result: Result) -> Result:
    """Returns ``result`` with the amounts of its detail in major units, such as "4,242.42 EUR"."""
    if not result.detail:
        return result
    detail = readable(result.detail, genesis_units(genesis), asset_of(result.body), result.type)
    first = None if result.first is None else reworded(genesis, result.first)
    return replace(result, detail=detail, first=first)


def asset_of(body: dict[str, Any]) -> str:
    """Returns the asset that the plain numbers in a transaction ``body`` are amounts of, such as a
    currency or a bond series. It is empty if the body names none."""
    if "denomination" in body:  # the transaction defines a new series
        return commodity_unit(body.get("metal", ""), body.get("unit")) or body.get("currency", PKR)
    money = body.get("amount")
    asset = money.get("asset") if isinstance(money, dict) else ""
    return str(asset or body.get("series") or body.get("scope") or "")
