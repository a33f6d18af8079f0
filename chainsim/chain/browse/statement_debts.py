"""Reads the debts that contracts have stated, for their pages and exports, and for statements.

The ledger's state has the open debts. A debt that was written off or forgiven changes no balance,
and leaves only a note in a receipt. A paid debt is one of a statement's deals.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from msgspec.structs import asdict, replace

from chainsim.chain import lookup
from chainsim.chain.browse.contract_contents import debt_of
from chainsim.chain.browse.entries import id_of
from chainsim.chain.browse.overdue import PassedDeadlines
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.statement_values import ContractDebt, DebtOutcome, StatementDebt
from nodes.ledger.store import kinds
from nodes.ledger.values.contract_records import DEBT, DebtChange, Owed, notes_in

_OUTCOMES: Final[dict[str, DebtOutcome]] = {"defaulted": "written-off", "cancelled": "forgiven"}


def debts_by_account(source: Source) -> dict[str, list[StatementDebt]]:
    """The unpaid debts of which each account is the debtor or the creditor."""
    by_account = defaultdict(list)
    for owed, debt in _unpaid_debts(source):
        for account in {owed.debtor, owed.creditor}:
            by_account[account].append(debt)
    return by_account


def debts_by_contract(source: Source) -> defaultdict[str, list[StatementDebt]]:
    """The unpaid debts that each contract has stated."""
    by_contract = defaultdict(list)
    for _, debt in _unpaid_debts(source):
        by_contract[debt.contract].append(debt)
    return by_contract


def _unpaid_debts(source: Source) -> list[tuple[Owed, StatementDebt]]:
    """Debts that were written off come first, so that a table which is cut still shows them, then
    the overdue ones."""
    debts = [*_open_debts(source), *_ended_debts(source)]
    ranks = {"written-off": 0, "overdue": 1, "open": 2, "forgiven": 3}
    return sorted(debts, key=lambda pair: (ranks[pair[1].outcome], pair[1].number))


def _open_debts(source: Source) -> Iterator[tuple[Owed, StatementDebt]]:
    if source.state:
        deadlines = PassedDeadlines.of_stored(source)
        for (_, number), owed in source.state.entries(kinds.OWED).items():
            debt = deadlines.judged(debt_of(int(number), owed, source.subjects))
            yield owed, _with_contract(debt, owed)


def _ended_debts(source: Source) -> Iterator[tuple[Owed, StatementDebt]]:
    # Not only a call can end a debt, but also a hook in another transaction.
    for receipt in lookup.receipts_mentioning(source.database, DEBT):
        for change in notes_in(receipt.data.items(), DEBT, DebtChange):
            if outcome := _OUTCOMES.get(change.kind):
                debt = debt_of(change.number, change.owed, source.subjects)
                ended = replace(
                    _with_contract(debt, change.owed),
                    outcome=outcome,
                    ended_us=receipt.time_us,
                    transaction=id_of(receipt),
                )
                yield change.owed, ended


def _with_contract(debt: ContractDebt, owed: Owed) -> StatementDebt:
    return StatementDebt(**asdict(debt), contract=owed.contract)
