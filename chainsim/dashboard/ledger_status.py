"""What the ledger's own state adds to the books: the day, the programme's cap, coupons, licences.

Read from an honest validator that is furthest ahead, key by key, and only when the chain grew.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable
from functools import lru_cache

import msgspec

from nodes.ledger.execution import Ledger
from nodes.ledger.instruments.schedule import schedule
from nodes.ledger.market_records import Upcoming
from nodes.ledger.records import Party, Series


class SeriesStatus(msgspec.Struct, frozen=True):
    """Maturity and next coupon of one bond series."""

    id: str
    maturity: datetime.date
    coupon: int
    """Number of the first unpaid coupon; 0 if all are paid."""
    pays: datetime.date | None
    """Payment date of the first unpaid coupon."""


class LedgerStatus(msgspec.Struct, frozen=True):
    """Business day, programme cap use, licences and bond series at one block height."""

    height: int = 0
    day: datetime.date | None = None
    cap_used_cents: int = 0
    cap_cents: int = 0
    licences: tuple[tuple[str, str], ...] = ()
    """(firm, licence state) of every firm that needs a licence, in genesis order."""
    series: tuple[SeriesStatus, ...] = ()

    @property
    def coupons_due(self) -> int:
        """Number of series with a coupon that is due today or overdue."""
        day = self.day
        return sum(1 for each in self.series if day and each.pays is not None and each.pays <= day)


def ledger_status(
    ledger: Ledger | None, assets: Iterable[str], before: LedgerStatus
) -> LedgerStatus:
    """Reads the ledger's status for the issued ``assets``; ``before`` if there is no new block."""
    if ledger is None or (before.cap_cents and ledger.height == before.height):
        return before
    day = ledger.get("day")
    programme = ledger.get("programme")
    parties: list[Party | None] = [ledger.get("party", p.id) for p in ledger.genesis.parties]
    return LedgerStatus(
        height=ledger.height,
        day=None if day is None else day.date,
        cap_used_cents=0 if programme is None else programme.locked_cents,
        cap_cents=ledger.genesis.policies.programme_cap_cents,
        licences=tuple((p.id, p.licence) for p in parties if p is not None and p.role == "vasp"),
        series=tuple(
            _series(ledger, series)
            for series in (ledger.get("series", asset) for asset in sorted(assets))
            if series is not None
        ),
    )


def _series(ledger: Ledger, series: Series) -> SeriesStatus:
    upcoming: Upcoming | None = ledger.get("upcoming", series.id)
    if upcoming is None:
        return SeriesStatus(series.id, series.maturity_date, 0, None)
    pays = _payment_date(series, ledger.genesis.closed, upcoming.number)
    return SeriesStatus(series.id, series.maturity_date, upcoming.number, pays)


@lru_cache(maxsize=256)
def _payment_date(
    series: Series, closed: frozenset[datetime.date], number: int
) -> datetime.date | None:
    dates = schedule(series, closed)
    return dates[number - 1].payment_date if number <= len(dates) else None
