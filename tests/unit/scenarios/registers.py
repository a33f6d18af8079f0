"""A small market for tests of registers and bid books, and a user who answers their questions."""

import re
import tomllib
from pathlib import Path
from typing import Any

from scenarios.files.advice import merge_options
from scenarios.files.options import answered
from scenarios.files.summary import FileSummary
from scenarios.loader import ScenarioErrors, load_text
from scenarios.market.genesis import make_genesis
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.syntax.toml_writer import to_inline_toml
from scenarios.workload.auction import Auction, log_of

BOND, BILL, ISIN = "PIB-5Y-05MAR2024", "MTB-84D-05MAR2021", "US0378331005"
MARKET = f"""
schema = 6
name = "market"
duration = "20s"
validators = 4
calendar = {{ start = 2021-03-03, day = "5s" }}
consensus.signatures = "fast"
[genesis]
include = "market"
currencies = ["PKR", "EUR"]
series = [{{ id = "{BOND}", isin = "{ISIN}" }}]
[[workload]]
kind = "days"
start = "200ms"
count = 3
pkr_per_usd = 157.10
"""
AUCTION = f"""
[[workload]]
kind = "auction"
id = "a"
series = "{BOND}"
target = "1000000000.00 PKR"
opens = "1s"
first_bid = "1500ms"
closes = "3s"
allots = "4s"
settles = "7s"
"""


def imported(
    folder: Path, field: str, text: str, mapping: str = "t.csv", schema: int = 6
) -> tuple[Scenario, str]:
    """The market with ``text`` as its balances or bids, and the summary of the file."""
    (folder / "t.csv").write_text(text, encoding="utf-8")
    source, path = (MARKET + AUCTION, "workload[1]") if field == "bids" else (MARKET, "genesis")
    read: list[FileSummary | str] = []
    settings = [f"{path}.{field}={mapping}", f"schema={schema}"]
    return load_text(source, overrides=settings, folder=folder, report=read.append), str(read[0])


MEANINGS = {
    "account": "Konto holder_address Address",
    "owner": "Inhaber",
    "amount": "Betrag",
    "asset": "Paper Symbol",
    "unit": "Basis",
    "price": "Kurs",
    "dealer": "Bieter",
    "quantity": "Share",
}
"""The first words of the unknown headers in tests, by their meaning; the others don't matter."""


def proposal(refusal: ScenarioErrors) -> str | None:
    """The mapping on the last line of a refusal's first error."""
    found = re.search(r"\n\w+ = (\{.*\})$", refusal.errors[0].message)
    return found[1] if found else None


def remedy(refusal: ScenarioErrors, mapping: str = "t.csv", **meanings: str) -> str | None:
    """A refusal's mapping with the example answers in its comments, and the columns' meanings. If
    it has none, the refused ``mapping`` with the option that the message advises."""
    message = refusal.errors[0].message
    advised = re.findall(
        r"(?m)^[^#].*, (?:add|set) (.*) (?:beside the file|in place of the present \w+)$", message
    )
    examples = re.findall(r"(?m)^# \S.*?: (\w+ = [\[{\"\d][^;\n]*)$", message)
    if not advised and proposal(refusal) is None:
        return None
    asked = _table(proposal(refusal) or mapping)
    options = answered(asked)
    for header in answered(asked, is_open=True).get("meanings", ()):
        usual = (key for key, words in MEANINGS.items() if header.split()[0] in words.split())
        meaning = meanings.get(header) or next(usual, "ignore")
        options = merge_options(options, {"meanings": {header: meaning}})
    for example in (_table(f"{{ {it} }}") for it in (*advised, *examples)):
        if example.get("columns", {}).keys().isdisjoint(options.get("meanings", {}).values()):
            options = merge_options(options, example)
    return to_inline_toml(options)


def _table(mapping: str) -> dict[str, Any]:
    return tomllib.loads(f"it = {mapping}")["it"] if "{" in mapping else {"file": mapping}


def holdings(scenario: Scenario) -> dict[tuple[str, str], int]:
    """The opening balances of the accounts in ``genesis.balances``, in minor units."""
    listed = {row.account for row in scenario.genesis.balances}
    found: dict[tuple[str, str], int] = {}
    for it in make_genesis(scenario, Keys(1, "fast")).balances:
        if it.account in listed:
            found[it.account, it.asset] = found.get((it.account, it.asset), 0) + it.amount
    return found


def bid_book(scenario: Scenario) -> list[tuple[int, int]]:
    """The amount and price of each bid; a yield is negative."""
    auction = scenario.workload[1]
    assert isinstance(auction, Auction)
    return [(bid.amount, bid.price_e4) for bid in log_of(auction.bids)]
