"""Reads the report's receipt counts and balances from a run's chain database."""

from __future__ import annotations

from pathlib import Path

import msgspec

from chainsim.export.chain import Unreadable, opened
from chainsim.results import run_folder
from scenarios.units import Amount, show_amount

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


def measures(folder: Path) -> LedgerMeasures | None:
    """Summarises the chain in a run folder; None if it is missing or unreadable."""
    try:
        with opened(folder / run_folder.CHAIN) as chain:
            receipts = chain.execute(
                "SELECT type, code, count(*) FROM receipts GROUP BY type, code ORDER BY type, code"
            ).fetchall()
            rows = chain.execute(
                "SELECT account, asset, partition, amount FROM balances"
                " ORDER BY account, asset, partition"
            ).fetchall()
    except Unreadable:
        return None
    totals: dict[str, tuple[int, set[str]]] = {}
    for account, asset, _, amount in rows:
        total, accounts = totals.get(asset, (0, set()))
        totals[asset] = total + amount, accounts | {account}
    return LedgerMeasures(
        receipts=tuple((type_ or "(not executed)", code, count) for type_, code, count in receipts),
        totals=tuple(
            (asset, readable(asset, total), len(accounts))
            for asset, (total, accounts) in sorted(totals.items())
        ),
        balances=tuple(
            (account, asset, partition, readable(asset, amount))
            for account, asset, partition, amount in rows[:MAX_ROWS]
        ),
        holdings=len(rows),
    )


def readable(asset: str, minor: int) -> str:
    """Formats a currency as ``1,521,150,000.00``, and other assets in minor units: ``30,000``."""
    amount = show_amount(Amount(abs(minor), asset)).removesuffix(f" {asset}")
    whole, point, cents = amount.partition(".")
    return f"{'-' if minor < 0 else ''}{int(whole):,}{point}{cents}"
