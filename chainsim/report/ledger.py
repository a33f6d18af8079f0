"""Reads the report's receipt counts and balances from a run's chain database."""

from __future__ import annotations

from pathlib import Path

import msgspec

from chainsim.chain import queries
from chainsim.chain.database import Database, Unreadable, opened
from chainsim.results import run_folder
from chainsim.text.amounts import Units, scenario_units
from nodes.ledger.currencies import commodity_unit
from scenarios.plan.probe import PROBE_EXPIRY
from scenarios.schema import Scenario

MAX_ROWS = 300
"""Limit on the balances that the report lists."""


class LedgerMeasures(msgspec.Struct, frozen=True):
    """Receipt counts, asset totals and balances at the end of a run."""

    receipts: tuple[tuple[str, str, int], ...]
    """(transaction type, code, how many), by type."""
    totals: tuple[tuple[str, str, int], ...]
    """(asset, sum of all balances, accounts that hold any)."""
    balances: tuple[tuple[str, str, str, str], ...]
    """(account, asset, partition, amount), at most ``MAX_ROWS``."""
    holdings: int
    """Total number of balances, including those that aren't listed."""


EMPTY = LedgerMeasures((), (), (), 0)


def measures(folder: Path, scenario: Scenario) -> LedgerMeasures | None:
    """Summarises the chain in a run folder; None if it is missing or unreadable."""
    try:
        with opened(folder / run_folder.CHAIN, ValueError, KeyError) as chain:
            # The probes before an auction's close are no business.
            receipts = list(queries.receipt_counts(chain, without=str(PROBE_EXPIRY)))
            rows = list(chain.rows("balances"))
            units = _units(scenario, chain)
    except Unreadable:
        return None
    totals: dict[str, tuple[int, set[str]]] = {}
    for account, asset, _, minor in rows:
        total, accounts = totals.get(asset, (0, set()))
        totals[asset] = total + minor, accounts | {account}
    return LedgerMeasures(
        receipts=tuple((type_ or "(not executed)", code, count) for type_, code, count in receipts),
        totals=tuple(
            (asset, units.text(total, asset), len(accounts))
            for asset, (total, accounts) in sorted(totals.items())
        ),
        balances=tuple(
            (account, asset, partition, units.text(minor, asset))
            for account, asset, partition, minor in rows[:MAX_ROWS]
        ),
        holdings=len(rows),
    )


def _units(scenario: Scenario, chain: Database) -> Units:
    """The units of the scenario's assets, and of the series that the chain has defined."""
    known = scenario_units(scenario)
    series = dict(known.series)
    for body in queries.defined_series(chain):
        if unit := commodity_unit(body.get("metal", ""), body.get("unit")) or body.get("currency"):
            series[body["id"]] = unit
    return Units(series, known.decimals)
