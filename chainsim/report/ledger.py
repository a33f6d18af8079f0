"""Reads the report's receipt counts and balances from a run's chain database."""

from __future__ import annotations

from pathlib import Path
from sqlite3 import Connection

import msgspec

from chainsim.export.chain import Unreadable, opened
from chainsim.results import run_folder
from chainsim.text.amounts import Units, scenario_units
from nodes.ledger.currencies import commodity_unit
from scenarios.plan.probe import PROBE_EXPIRY
from scenarios.schema import Scenario

MAX_ROWS = 300
"""Limit on the balances that the report lists."""

RECEIPTS = (
    "SELECT receipts.type, code, count(*) FROM receipts LEFT JOIN transactions"
    " USING (height, position) WHERE NOT instr(coalesce(body, ''), ?) GROUP BY 1, 2 ORDER BY 1, 2"
)
"""Counts the receipts by type and code, except those of the probes before an auction's close."""

DEFINED = (
    "SELECT json_extract(body, '$.body.id'), json_extract(body, '$.body.metal'),"
    " json_extract(body, '$.body.currency') FROM transactions JOIN receipts"
    " USING (height, position) WHERE receipts.type = 'SERIES_DEFINE' AND code = 'OK'"
)
"""Selects the series that transactions defined."""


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
        with opened(folder / run_folder.CHAIN) as chain:
            receipts = chain.execute(RECEIPTS, (str(PROBE_EXPIRY),)).fetchall()
            rows = chain.execute(
                "SELECT account, asset, partition, amount FROM balances"
                " ORDER BY account, asset, partition"
            ).fetchall()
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


def _units(scenario: Scenario, chain: Connection) -> Units:
    """The units of the scenario's assets, and of the series that the chain has defined."""
    known = scenario_units(scenario)
    defined = {id_: commodity_unit(metal or "") or it for id_, metal, it in chain.execute(DEFINED)}
    return Units({**known.series, **{id_: it for id_, it in defined.items() if it}}, known.decimals)
