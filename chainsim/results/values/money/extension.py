"""The extension of the business day that a run used or would have needed.

After an outage, the operator can keep the market open past its close, so that outstanding
settlements (*rows* of the table of settlements) keep their value date. The module ``overtime``
computes an ``Extension`` from that table.

Lengths are microseconds on the market's clock, like ``calendar.extension``, even if the simulation
compresses a day into less than 24 hours.
"""

import datetime
from typing import Literal

import msgspec

Kind = Literal["used", "needed", "impossible", "unknown"]
"""Whether an extension lets all outstanding rows keep their value date.

- ``used``: Everything outstanding at the close settled within the scenario's extension.
- ``needed``: A longer extension would have been enough. With ``expect.beside``, it ignores
  settlements that also fail, or are just as late, without the faults.
- ``impossible``: An outstanding settlement failed, or was unsettled at its own deadline or at
  midnight.
- ``unknown``: The run ended while a settlement could still complete that day. Let ``duration``
  reach midnight.
"""


class Extension(msgspec.Struct, frozen=True, kw_only=True):
    """The rows that were outstanding at a regular close, and the time that they took after it."""

    kind: Kind
    date: datetime.date | None
    """The day on which rows were outstanding for longest; None if the run doesn't open it."""
    days: int
    """The number of days with outstanding rows."""
    outstanding: int
    """The number of those rows, on all days."""
    settled: int
    """The number of outstanding rows that settled later on the same day, and so can be saved."""
    settled_within_us: int
    """The shortest extension that saves the ``settled`` rows."""
    needed_us: int | None
    """The shortest extension that saves all rows; None if that is impossible or unknown."""
    allowed_us: int
    """``calendar.extension``; 0 without it."""
    used_us: int
    """The longest time for which a day was kept open, up to the end of the run."""
