"""Data for the dashboard's money panel: balances from receipts, and status from the ledger.

A *receipt* is the result of a transaction, and its *postings* are the changes of balances.
``Money`` sums each block's postings and mints independently of the ledger, so that balances can be
compared with the issued supply. It also tracks delivery-versus-payment (DvP) trades.
"""

import datetime
from collections.abc import Container, Iterable, Mapping
from functools import lru_cache
from typing import Final

import msgspec

from chainsim.checks.results import all_receipts
from chainsim.results.figures.money.market import DVP_STEPS, count_cancelled_trades
from chainsim.results.history.request_log import Position, count_refusals
from chainsim.support.text.amounts import unit_of
from chainsim.support.text.scales import scale_of, spoken
from nodes.block import Block
from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.execution import Ledger
from nodes.ledger.instruments.schedule import schedule
from nodes.ledger.store.kinds import DAY, SERIES, UPCOMING
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import Series


class Money:
    """Balances, supply and trade counts derived from block receipts; amounts in minor units."""

    def __init__(self, opening: Mapping[tuple[str, str, str], int]) -> None:
        self.balances: Final[dict[tuple[str, str], int]] = {}
        """(account, asset) -> balance, summed over its partitions, such as free and reserved."""
        self.total: Final[dict[str, int]] = {}
        """Asset -> sum of all account balances."""
        self.issued: Final[dict[str, int]] = {}
        """Asset -> amount minted minus amount burned."""
        self.dvp: Final[dict[str, int]] = dict.fromkeys(DVP_STEPS.values(), 0)
        self.half_settled = 0
        """DvPs of which only one asset moved: must stay 0."""
        self.overdrawn = 0
        """Balances below zero: must stay 0."""
        self.refused = 0
        for (account, asset, _), minor in opening.items():
            self._move(account, asset, minor)
            self.issued[asset] = self.issued.get(asset, 0) + minor
        self._opening: Final = dict(self.balances)

    def change(self, account: str, asset: str) -> int:
        """The gain of an account since genesis; negative for a loss."""
        return self.balances.get((account, asset), 0) - self._opening.get((account, asset), 0)

    @property
    def open_dvps(self) -> int:
        """Number of DvP trades proposed but not yet settled, cancelled or expired."""
        done = self.dvp["settled"] + self.dvp["cancelled"] + self.dvp["expired"]
        return self.dvp["proposed"] - done

    def unequal(self) -> list[str]:
        """Assets whose balances don't sum to the issued supply; must be empty."""
        return [
            asset
            for asset in {**self.issued, **self.total}
            if self.issued.get(asset, 0) != self.total.get(asset, 0)
        ]

    def on_block(self, block: Block, copies: Container[Position] = ()) -> None:
        """Applies the receipts of a new block. ``copies`` are the positions of requests that repeat
        an earlier one, whose refusals don't count."""
        self.refused += count_refusals(block, copies)
        for receipt in all_receipts(block):
            if receipt.code != "OK":
                continue
            if receipt.postings or receipt.minted:
                self._post(receipt)
            self.dvp["cancelled"] += count_cancelled_trades(receipt)
            step = DVP_STEPS.get(receipt.type)
            if step is not None:
                self.dvp[step] += 1
                if step == "settled" and len({p.asset for p in receipt.postings}) != 2:
                    self.half_settled += 1

    def _post(self, receipt: Receipt) -> None:
        for posting in receipt.postings:
            self._move(posting.account, posting.asset, posting.delta)
        for posting in receipt.postings:
            if self.balances[posting.account, posting.asset] < 0:
                self.overdrawn += 1
        for asset, minor in receipt.minted:
            self.issued[asset] = self.issued.get(asset, 0) + minor

    def _move(self, account: str, asset: str, delta: int) -> None:
        self.balances[account, asset] = self.balances.get((account, asset), 0) + delta
        self.total[asset] = self.total.get(asset, 0) + delta


class SeriesStatus(msgspec.Struct, frozen=True):
    """Maturity and next coupon of one bond series."""

    id: str
    maturity: datetime.date
    coupon: int
    """Number of the first unpaid coupon; 0 if all are paid."""
    pays: datetime.date | None
    """Payment date of the first unpaid coupon."""
    unit: str


class LedgerStatus(msgspec.Struct, frozen=True):
    """The ledger's business day and its series at one height."""

    height: int = 0
    day: datetime.date | None = None
    series: tuple[SeriesStatus, ...] = ()
    decimals: tuple[tuple[str, int], ...] = ()
    """(currency, number of decimals of its minor unit)"""

    def _unit(self, asset: str) -> str:
        return next((series.unit for series in self.series if series.id == asset), asset)

    def brief(self, minor: int, asset: str) -> str:
        """A rounded amount with its unit, but without the name of its series."""
        return spoken(minor, self._unit(asset), decimals=dict(self.decimals))

    def signed(self, minor: int, asset: str) -> str:
        """A rounded change with its sign, to stand beside a balance that names the unit."""
        scale = scale_of([minor], self._unit(asset), decimals=dict(self.decimals))
        number = f"{scale.number(minor)} {scale.multiple}".rstrip()
        return f"+{number}" if minor > 0 else number


def ledger_status(
    ledger: Ledger | None, assets: Iterable[str], before: LedgerStatus
) -> LedgerStatus:
    """Reads the ledger's status for the money panel; returns ``before`` if no block is new."""
    if ledger is None or (before != LedgerStatus() and ledger.height == before.height):
        return before
    day = ledger.get(*DAY)
    return LedgerStatus(
        height=ledger.height,
        day=None if day is None else day.date,
        decimals=ledger.genesis.decimals,
        series=tuple(
            _series_status(ledger, series)
            for series in (ledger.get(SERIES, asset) for asset in sorted(assets))
            if series is not None
        ),
    )


def _series_status(ledger: Ledger, series: Series) -> SeriesStatus:
    upcoming = ledger.get(UPCOMING, series.id)
    if upcoming is None:
        return SeriesStatus(series.id, series.maturity_date, 0, None, unit_of(series))
    pays = _payment_date(series, ledger.closed, upcoming.number)
    return SeriesStatus(series.id, series.maturity_date, upcoming.number, pays, unit_of(series))


@lru_cache(maxsize=256)
def _payment_date(series: Series, closed: ClosedDays, number: int) -> datetime.date | None:
    dates = schedule(series, closed)
    return dates[number - 1].payment_date if number <= len(dates) else None
