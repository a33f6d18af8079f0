"""Reads the final state of the ledger from a run's chain database, for the HTML report.

That is the number of receipts by result code, the balances, and the *programme*: an overview of all
issued *series* (bonds, bills and the like) and their holders.
"""

from collections.abc import Sequence
from pathlib import Path

import msgspec
from msgspec.structs import replace

from chainsim.chain import queries
from chainsim.chain.browse.gain_screen import gains_section
from chainsim.chain.browse.layout import Section
from chainsim.chain.browse.programme import stored_programme
from chainsim.chain.browse.programme_history import CapUse, ValueHistory, history_in
from chainsim.chain.browse.programme_screen import (
    custody_section,
    limit_sections,
    prices_section,
    programme_screen,
    traded_prices_sections,
    warning_sections,
)
from chainsim.chain.browse.source import Source
from chainsim.chain.database import Database, Unreadable
from chainsim.report.pages.trades import ShownTrades, read_trades
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.accounts import account_label
from chainsim.support.text.amounts import Units, scenario_units
from nodes.ledger.conventions.currencies import commodity_unit
from nodes.ledger.store.kinds import ACCOUNT
from scenarios.market.genesis import cheap_genesis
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
    cap_use: CapUse | None = None
    """The use of the cap by day; None if nothing counted towards a cap, or in a run of one day."""
    market_value: ValueHistory | None = None
    """The market value on each of those days; None if the prices are unknown."""
    prices: Sequence[Section] = ()
    """The table of the tokens' prices and market values, which ``programme`` also includes."""
    gains: Sequence[Section] = ()
    """Likewise, the table of the holders' gains and losses; empty if no price has moved."""
    traded: Sequence[Section] = ()
    """The table of the prices at which tokens have traded, and a remark on it."""
    trades: ShownTrades | None = None


EMPTY = LedgerMeasures((), (), (), 0)


def read_ledger_measures(
    folder: Path, scenario: Scenario, summary: RunSummary | None = None
) -> LedgerMeasures | None:
    """Summarises the chain in a run folder; None if it is missing or unreadable. The ``summary``
    has the run's calendar."""
    source = Source(
        folder / run_folder.CHAIN, scenario.name, lambda: cheap_genesis(scenario), summary
    )
    try:
        with source.reading():
            chain = source.database
            # Leave out probes, the empty transactions that test the network. Their expiry marks
            # them.
            receipts = list(queries.receipt_counts(chain, without=str(PROBE_EXPIRY)))
            rows = list(chain.rows("balances"))
            units = _units(scenario, chain)
            state, by_day = source.state, history_in(source)
            programme = stored_programme(chain, state, (), by_day, source.trades) if state else None
            trades = read_trades(source)
            listed = state.entries(ACCOUNT).values() if state else ()
            owners = {account.id: account.owner for account in listed}
    except Unreadable:
        return None
    cap_use, values = None, by_day.market_value if by_day else None
    if by_day and programme and programme.cap_peak and programme.cap_peak.used.minor:
        # The report plots the days, so its tables need no chart made of characters.
        if len(programme.cap_peak.daily_ppm) > 1:
            cap_use = by_day.cap_use
        programme = replace(programme, cap_peak=replace(programme.cap_peak, daily_ppm=()))
    traded = []
    if programme and trades:  # The report has a section of its own for them.
        traded = traded_prices_sections(programme, None, with_charts=False)
        programme = replace(
            programme, tokens=tuple(replace(token, traded=()) for token in programme.tokens)
        )
    series_ids = {token.id for token in programme.tokens} if programme else set()
    totals: dict[str, tuple[int, set[str]]] = {}
    for account, asset, _, minor in rows:
        if minor and asset not in series_ids:
            total, accounts = totals.get(asset, (0, set()))
            accounts.add(account)
            totals[asset] = total + minor, accounts
    prices = prices_section(programme, None) if programme else None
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
        cap_use=cap_use,
        market_value=values,
        prices=[prices] if prices and prices.rows else (),
        gains=[gains_section(programme, None)] if programme and programme.gains else (),
        traded=traded,
        trades=trades,
    )


def _units(scenario: Scenario, chain: Database) -> Units:
    """Returns the units for formatting amounts of the scenario's assets and the chain's series."""
    known = scenario_units(scenario)
    series = dict(known.series)
    for body in queries.defined_series(chain):
        if unit := commodity_unit(body.get("metal", ""), body.get("unit")) or body.get("currency"):
            series[body["id"]] = unit
    return Units(series, known.decimals)
