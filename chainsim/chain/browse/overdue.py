"""Tells which of the contracts' open debts are overdue, for every screen.

The ledger keeps a debt as it is when its deadline passes. Only the run's table of settlements knows
when a business day closed, so a debt that is ``unpaid`` there is overdue here. A chain without
that table has just its time and date.
"""

import datetime
from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from chainsim.chain import lookup
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.statement_values import ContractDebt

type Deadline = datetime.date | int | None
"""The business day by whose end a debt is due, or else its block time in microseconds."""


class PassedDeadlines:
    """The deadlines that have passed at one moment. ``missed`` has those of the debts that the
    table of settlements calls unpaid."""

    def __init__(
        self, now_us: int, today: datetime.date | None, missed: Iterable[Deadline]
    ) -> None:
        self._now_us: Final = now_us
        self._today: Final = today or datetime.date.min
        self._missed: Final = frozenset(missed)

    @classmethod
    def of_stored(cls, source: Source) -> PassedDeadlines:
        """The deadlines that have passed at the end of an open chain."""
        missed: list[Deadline] = [
            datetime.date.fromisoformat(day) if day else due_us
            for day, due_us in lookup.deadlines_of_unpaid_debts(source.database)
        ]
        return cls(source.end_us, source.date(source.end_us), missed)

    def judged(self, debt: ContractDebt) -> ContractDebt:
        """An open debt, which is marked as overdue if its deadline has passed."""
        if debt.due_date:
            is_overdue = debt.due_date < self._today or debt.due_date in self._missed
        else:
            assert debt.due_us is not None
            is_overdue = debt.due_us < self._now_us or debt.due_us in self._missed
        return replace(debt, outcome="overdue") if is_overdue else debt
