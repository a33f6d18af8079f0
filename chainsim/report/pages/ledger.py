"""Reads the final state of the ledger from a run's chain database, for the HTML report.

That is the number of receipts by result code, the balances, and the *programme*: an overview of all
issued *series* (bonds, bills and the like) and their holders.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path

import msgspec

from chainsim.chain import queries
from chainsim.chain.browse.holder_limits import stored_history
from chainsim.chain.browse.layout import Section
from chainsim.chain.browse.programme import programme_of
from chainsim.chain.browse.programme_screen import (
    custody_section,
    limit_sections,
    programme_screen,
    warning_sections,
)
from chainsim.chain.browse.reserves import stored_statements
from chainsim.chain.database import Database, Unreadable, open_database
from chainsim.chain.origin import read_origin
from chainsim.chain.state import LedgerState, NoState, read_state
from chainsim.results.storage import run_folder
from chainsim.support.text.accounts import account_label
from chainsim.support.text.amounts import Units, scenario_units
from nodes.ledger.conventions.currencies import commodity_unit
from nodes.ledger.store.kinds import ACCOUNT
from scenarios.plan.probe import PROBE_EXPIRY
from scenarios.schema import Scenario

MAX_ROWS = 300
"""Limit on the balances that the report lists."""


class LedgerMeasures(msgspec.Struct, frozen=True):
    """Receipt counts, asset totals and balances at the end of a run."""

    receipts: tuple[tuple[str, str, int], ...]
    """(transaction type, code, how many), by type."""
    totals: tuple[tuple[str, str, int], ...]
    """(asset, sum of all balances, number of accounts), for assets other than series, like cash."""
    balances: tuple[tuple[str, str, str, str], ...]
    """(account, asset, partition such as ``free``, amount), at most ``MAX_ROWS``."""
    holdings: int
    """Total number of balances, including those that aren't listed."""
    programme: Sequence[Section] = ()
    """The programme's tables; empty without any series, or if the ledger's state is unknown."""
    custody: Sequence[Section] = ()
    """The table of what custodians keep for investors. It is empty if the ledger has series,
    because ``programme`` then includes that table."""
    limits: Sequence[Section] = ()
    """The tables of holding limits, such as a cap per investor."""
    warnings: Sequence[Section] = ()
    """The tables of trading halts, and of shortfalls in the assets that back a series."""


EMPTY = LedgerMeasures((), (), (), 0)


def read_ledger_measures(folder: Path, scenario: Scenario) -> LedgerMeasures | None:
    """Summarises the chain in a run folder; None if it is missing or unreadable."""
    try:
        with open_database(folder / run_folder.CHAIN, ValueError, KeyError) as chain:
            # Leave out probes, the empty transactions that test the network. Their expiry marks
            # them.
            receipts = list(queries.receipt_counts(chain, without=str(PROBE_EXPIRY)))
            rows = list(chain.rows("balances"))
            units = _units(scenario, chain)
            state = _state(chain)
            history = partial(stored_history, chain)
            programme = (
                programme_of(state, (), history, stored_statements(chain)) if state else None
            )
            listed = state.entries(ACCOUNT).values() if state else ()
            owners = {account.id: account.owner for account in listed}
    except Unreadable:
        return None
    series_ids = {token.id for token in programme.tokens} if programme else set()
    totals: dict[str, tuple[int, set[str]]] = {}
    for account, asset, _, minor in rows:
        if minor and asset not in series_ids:
            total, accounts = totals.get(asset, (0, set()))
            accounts.add(account)
            totals[asset] = total + minor, accounts
    custody = []
    if programme and not series_ids and any(firm.customers for firm in programme.custody):
        custody.append(custody_section(programme.custody, {}, None))
    return LedgerMeasures(
        receipts=tuple((type_ or "(not executed)", code, count) for type_, code, count in receipts),
        totals=tuple(
            (asset, units.text(total, asset), len(accounts))
            for asset, (total, accounts) in sorted(totals.items())
        ),
        balances=tuple(
            (account_label(account, owners), asset, partition, units.text(minor, asset))
            for account, asset, partition, minor in rows[:MAX_ROWS]
        ),
        holdings=len(rows),
        programme=programme_screen(programme, None).sections if programme and series_ids else (),
        custody=custody,
        limits=limit_sections(programme.limits, programme.units, None) if programme else (),
        warnings=warning_sections(programme.tokens_in_order) if programme else (),
    )


def _state(chain: Database) -> LedgerState | None:
    try:
        return read_state(chain, read_origin(chain))
    except NoState:
        return None


def _units(scenario: Scenario, chain: Database) -> Units:
    """Returns the units for formatting amounts of the scenario's assets and the chain's series."""
    known = scenario_units(scenario)
    series = dict(known.series)
    for body in queries.defined_series(chain):
        if unit := commodity_unit(body.get("metal", ""), body.get("unit")) or body.get("currency"):
            series[body["id"]] = unit
    return Units(series, known.decimals)
