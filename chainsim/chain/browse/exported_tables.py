"""Builds the exported tables that a chain doesn't store: those of its programme and contracts.

The *programme* is the list of all issued tokens. The tables come from the same values as the
screens of ``chainsim show``, and are never cut.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.chain.browse.gains import Gain
from chainsim.chain.browse.programme_history import history_in
from chainsim.chain.browse.source import Source
from chainsim.chain.derived_table import DerivedTable, distinct_name
from chainsim.chain.schema import Row
from chainsim.chain.token_days import HISTORY_TABLE, TokenDay

MAX_NAME_LENGTH: Final = 60
"""The length of a table's name, with which even a name of four-byte letters fits a file system."""
HOLD_COLUMNS: Final = ("contract", "hold", "account", "asset", "amount")
DEBT_COLUMNS: Final = (
    "contract",
    "debt",
    "debtor",
    "creditor",
    "asset",
    "amount",
    "due_us",
    "due_date",
    "outcome",
)


def derived_tables(source: Source) -> list[DerivedTable]:
    """The tables of an open chain. All need its state, and the programme's need every block."""
    return [*_programme_tables(source), *_contract_tables(source)]


def _programme_tables(source: Source) -> Iterator[DerivedTable]:
    history = history_in(source)
    if history is None:
        return
    if days := history.rows():
        yield DerivedTable(HISTORY_TABLE, TokenDay._fields, days)
    if gains := history.gains():
        yield DerivedTable("programme_gains", Gain.__struct_fields__, _gain_rows(gains), "US cents")


def _gain_rows(gains: Sequence[Gain]) -> list[Row]:
    rows = []
    for gain in gains:
        amounts = gain.opening, gain.flows, gain.gain, gain.closing
        rows.append((gain.series, gain.country, *(amount.minor for amount in amounts)))
    return rows


def _contract_tables(source: Source) -> Iterator[DerivedTable]:
    if not (source.state and source.genesis.contracts):
        return
    # A run without contracts must not pay for these imports.
    from chainsim.chain.browse.contract_rows import flat_table
    from chainsim.chain.browse.contracts import stored_contents
    from chainsim.chain.browse.statement_debts import debts_by_contract

    index = stored_contents(source.state, source.subjects)
    unpaid = debts_by_contract(source)
    holds: list[Row] = []
    debts: list[Row] = []
    taken: set[str] = set()
    for id_ in index.ids:
        contents = index.of(id_)
        # The dot keeps these names apart from those of all other tables.
        for name, rows in contents.tables.items():
            table_name = distinct_name(f"{id_}.{name}", taken, MAX_NAME_LENGTH)
            unit = "as the contract stores them: money has 14.65 for 14.65 EUR"
            yield DerivedTable(table_name, *flat_table(rows), unit)
        for hold in contents.holds:
            holds.append((id_, hold.number, hold.account, hold.amount.asset, hold.amount.minor))
        for debt in unpaid[id_]:
            terms = debt.amount.asset, debt.amount.minor, debt.due_us, debt.due_date
            debts.append((id_, debt.number, debt.debtor, debt.creditor, *terms, debt.outcome))
    yield DerivedTable("contract_holds", HOLD_COLUMNS, holds)
    yield DerivedTable("contract_debts", DEBT_COLUMNS, debts)
