"""Groups of settlements that went wrong in the same way and for the same reason.

The summary stores each group as a ``Setback``, from which its sentences on failed and late money
are written. A *row* is one settlement, and a *step* is a planned transaction. To *compare* a run is
to repeat it without faults, which shows whether a setback is due to the faults or happens
``anyway``.
"""

from __future__ import annotations

from typing import Literal

import msgspec

from chainsim.results.values.changes import Cause
from chainsim.results.values.money.ending import Failure
from chainsim.results.values.money.obligations import Kind, Limit
from chainsim.results.values.money.orders import AuthorityOrder
from nodes.ledger.values.codes import E_FREE_BAL, E_FUNDS

Result = Literal["failed", "unsold", "unpaid", "late", "later", "delayed"]
"""The outcome of the rows, worst first. ``unpaid`` rows are overdue, but can still settle.
``later`` ones are late without the faults too, but less so. ``delayed`` ones met their deadline."""

Origin = Literal["faults", "anyway", "unknown"]
"""Whether only the run with faults has the setback; ``unknown`` if the runs were not compared."""

Ground = Literal[Failure, "queued", "no-step", "planned-late", "not-received", "unknown"]
"""The reason in the run's own record: how the ledger ended the rows, or one of these.

- queued: the payment waited in the ledger's queue.
- no-step: the scenario has no step that pays it.
- planned-late: the scenario pays it only after it is due.
- not-received: the ledger had not executed the instruction by the deadline.
"""


class Business(msgspec.Struct, frozen=True):
    """A number of deals of one kind. A sale, coupon or redemption counts once for all its rows."""

    kind: Kind
    series: str
    count: int
    value: int


class Parties(msgspec.Struct, frozen=True):
    """The ids of the parties with the largest amounts, and the number of all parties."""

    largest: tuple[str, ...] = ()
    count: int = 0


class Setback(msgspec.Struct, frozen=True, kw_only=True):
    """The rows in one asset that share a result, an origin and a reason."""

    result: Result
    origin: Origin
    ground: Ground
    code: str = ""
    """The code of the ledger's refusal, as in ``Ending``."""
    limit: Limit | None = None
    order: AuthorityOrder | msgspec.UnsetType = msgspec.UNSET
    """The order of an authority that blocked the rows, if any."""
    cause: Cause | None = None
    """The root cause, if a comparison shows it. The run's story also sets it if an outage covers
    ``window_us``."""
    window_us: tuple[int, int] | msgspec.UnsetType = msgspec.UNSET
    """For uncompared rows that came too late: from the first planned time to the last deadline."""
    asset: str
    count: int
    value: int
    unknown: int = 0
    """The number of rows whose value is unknown."""
    business: tuple[Business, ...] = ()
    """The kinds of business of the rows, the largest value first."""
    payers: Parties = Parties()
    payees: Parties = Parties()
    longest_us: int = 0
    """The longest time past the deadline. For ``delayed`` rows, it is the delay that the faults
    added or, for other origins, the delay against the plan."""
    baseline_us: int = 0
    """For ``later`` rows: the longest time past the deadline without the faults."""
    day_value: int = 0
    """The value of all rows in this asset on the day of these; 0 if they span several days."""
    day: int | msgspec.UnsetType = msgspec.UNSET
    """The number of that day, from 0; set if the run has business on several days."""
    is_foreseen: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if the rows are unpaid for good, but fall due only after the scenario's end."""
    is_extra: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if the rows are late, but don't settle at all without the faults."""
    is_offset: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if the rows fail or are late only with the faults, but this value is no net loss to
    their business. Their origin is ``anyway``."""

    @property
    def defaults(self) -> tuple[Business, ...]:
        """The coupons and redemptions that stayed unpaid because their issuer lacked the cash."""
        if self.order or self.result != "unpaid" or self.code not in (E_FUNDS, E_FREE_BAL):
            return ()
        return tuple(deals for deals in self.business if deals.kind in ("coupon", "redemption"))

    @property
    def is_rightly_blocked(self) -> bool:
        """Whether an order stopped these rows, and no fault is known to have exposed them to it."""
        return bool(self.order) and self.origin != "faults"
