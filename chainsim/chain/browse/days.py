"""Gives the calendar date of a time in a run, for the screens that show a stored chain.

There are two sources. The ledger's *business day* changes with each DAY_OPEN transaction, and is
reliable because that is signed. The *planned* clock in ``summary.json`` says when each day should
have begun, although a fault can delay its opening. Only the planned clock knows times of day, and
dates between or after business days. Times are microseconds since the start of the run.
"""

import datetime
from bisect import bisect_right
from typing import Final

from msgspec.structs import replace

from chainsim.chain import lookup
from chainsim.chain.database import Database
from chainsim.support.text.moments import Clock
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis


class Days:
    """The business days of one chain."""

    def __init__(self, database: Database, genesis: Genesis, planned: Clock) -> None:
        self._openings: Final[list[tuple[int, datetime.date]]] = []
        """(time, date) for each business day that the ledger opened, in order."""
        holidays = set(genesis.closed.holidays)
        for receipt in lookup.accepted(database, ("DAY_OPEN", "HOLIDAYS_ADD")):
            if isinstance(receipt.body, tx.DayOpen):
                self._openings.append((receipt.time_us, receipt.body.date))
            elif isinstance(receipt.body, tx.HolidaysAdd):
                holidays.update(receipt.body.dates)
        self.clock: Final = replace(
            planned,
            first=genesis.first_business_day if planned.day_us > 0 else None,
            closed=tuple(sorted(holidays)),
            weekend=genesis.closed.weekend,
        )
        """The run's clock, with the ledger's first day and closed days."""

    def _business_day(self, at_us: int) -> datetime.date | None:
        """The business day at a time. Before the first opening, it is the first day; None if no day
        was ever opened."""
        if not self._openings:
            return None
        opened = bisect_right(self._openings, at_us, key=lambda opening: opening[0])
        return self._openings[max(opened - 1, 0)][1]

    def date(self, at_us: int, end_us: int) -> datetime.date | None:
        """The date at a time, if there is one. The chain is known up to ``end_us``."""
        clock = self.clock
        # A deadline may lie after the end, when only the plan knows the day.
        signed = self._business_day(at_us) if at_us <= end_us else None
        # Always consult the planned clock if simulated days last 24 hours (``is_real``). If they
        # are shortened, use it only where the ledger has no date, and not far beyond the run's end.
        is_planned = clock.is_real or (not signed and at_us <= 2 * end_us + clock.day_us)
        planned = clock.date(at_us) if is_planned else None
        return max(signed, planned) if signed and planned else signed or planned

    def date_text(self, at_us: int, end_us: int) -> str:
        """``date`` with its weekday, and with the business day if that is an earlier one."""
        day, signed = self.date(at_us, end_us), self._business_day(at_us)
        if day and signed and at_us <= end_us and day > signed:
            return f"{day:%A %Y-%m-%d} (business day {signed})"
        return f"{day:%A %Y-%m-%d}" if day else ""
