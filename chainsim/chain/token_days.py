"""The rows of the programme's history by day, which ``browse`` derives and ``export`` writes."""

import datetime
from decimal import Decimal
from typing import Final, NamedTuple

HISTORY_TABLE: Final = "programme_history"
"""The name of the history's table in exports and in Python."""


class TokenDay(NamedTuple):
    """One token at the end of one day. A token has a row for each calendar day on which any of it
    was outstanding. Shares are in millionths."""

    date: datetime.date
    """The day. A run without dates has only one."""
    series: str
    """The token."""
    unit: str
    """The currency of its face value, or the unit of a commodity."""
    outstanding: int
    """The face value or quantity issued and not redeemed."""
    cap_used: int | None
    """Its use of the cap at the day's end, in US cents at issue prices; empty without a cap."""
    cap_used_ppm: int | None
    """``cap_used`` as a share of the cap, rounded up."""
    abroad_ppm: int | None
    """The share whose owners have another country than the issuer, rounded down; empty if the
    issuer has none. Owners without a country don't count."""
    backed_ppm: int | None
    """The share of a commodity that its vault's last stated stock covers, rounded down, even if the
    ledger refused that statement as too small."""
    programme_peak_ppm: int | None
    """The highest share of the cap that all tokens together used during the day. The largest value
    of this column is the figure ``cap used``."""
    price: Decimal | None = None
    """The price on the ledger's last business day so far. For debt it is per 100 of face value,
    without accrued interest, and for a commodity per unit, in the home currency."""
    yield_percent: Decimal | None = None
    """The yield to maturity at that price; empty for a commodity, and from maturity on."""
    market_value: int | None = None
    """The value of ``outstanding`` at that price, in US cents; empty without a price or a rate."""
    peak_market_value: int | None = None
    """The highest market value of all tokens together during the day, in US cents; empty if one
    of them has no price or rate yet. The figure ``market value`` is the highest of all days."""
