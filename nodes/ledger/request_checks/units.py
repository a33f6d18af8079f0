"""Checks the units in which a sender declared a transaction's amounts (``Transaction.units``).

These amounts are quantities of one series (a bond, bill or commodity). For a bond or bill, the unit
may be its currency, meaning face value, or the id of the series. For a commodity, only the id is
valid.
"""

from nodes.ledger.context import TxContext
from nodes.ledger.store.kinds import AUCTION
from nodes.ledger.transactions import Body, SeriesDefine
from nodes.ledger.values.codes import E_CURRENCY, Refused
from nodes.ledger.values.records import Series


def check(ctx: TxContext, body: Body, units: tuple[str, ...]) -> None:
    """Raise E_CURRENCY if a transaction's amounts are in a unit that its series doesn't use."""
    series = body if isinstance(body, SeriesDefine) else _series_of(ctx, body)
    if series is None:
        return
    allowed = (series.id,) if series.metal else (series.currency, series.id)
    for unit in units:
        if unit not in allowed:
            raise Refused(E_CURRENCY, f"amounts of {series.id} are in {allowed[0]}, not {unit}")


def _series_of(ctx: TxContext, body: Body) -> Series | None:
    """The series that a transaction names: in ``series``, through an auction, or in ``scope``."""
    auction = ctx.get((AUCTION, getattr(body, "auction", "")))
    return ctx.series(getattr(auction or body, "series", "") or getattr(body, "scope", ""))
