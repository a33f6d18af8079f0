"""Groups of settlements that went wrong in the same way and for the same reason.

The run's summary stores each group as a ``Setback``, and words its sentences on failed and late
money from them. An example is "3 payments in USD failed because of the faults, for lack of funds".

A *row* is one settlement (a payment or delivery), and a *step* is a planned transaction. A run is
*compared* if it was repeated without faults. That shows whether a setback is due to the faults, or
happens ``anyway``.
"""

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
"""``faults`` if the faults caused the setback, ``anyway`` if it also happens without them, and
``unknown`` if the run was not compared."""

Ground = Literal[Failure, "queued", "no-step", "planned-late", "not-received", "unknown"]
"""The immediate reason: a ``Failure`` on the ledger, such as a refusal, or one of these:

- queued: the payment waited in the ledger's queue.
- no-step: the scenario has no step that pays it.
- planned-late: the scenario pays it only after it is due.
- not-received: the ledger had not executed the instruction by the deadline.
"""


class Business(msgspec.Struct, frozen=True):
    """The count and value of one kind of business, such as trades in one series. A bond sale,
    coupon or redemption counts once, although it has a row for each holder."""

    kind: Kind
    series: str
    count: int
    value: int
    is_income: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if these rows of the kind ``coupon`` are an income that a contract has declared."""
    is_auction: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if these rows of the kind ``allotment`` are bids in auctions."""


class Parties(msgspec.Struct, frozen=True):
    """The ids of the parties with the largest amounts, and the number of all parties."""

    largest: tuple[str, ...] = ()
    count: int = 0


class Lack(msgspec.Struct, frozen=True):
    """The parties whose balances were too low, according to the ledger's refusals."""

    parties: Parties
    asset: str = ""
    """The currency or series that they lacked; empty if there were several."""
    unit: str = ""
    """For a series: the currency of its face value, or a commodity's unit."""
    needed: int | None = None
    """The amount that was needed, if there was only one refusal."""
    free: int | None = None
    """The balance that was free then, unless the refusal's sender may not read it."""


class Setback(msgspec.Struct, frozen=True, kw_only=True):
    """The rows in one asset that share a result, an origin and a reason."""

    result: Result
    origin: Origin
    ground: Ground
    code: str = ""
    """The error code with which the ledger refused the rows, such as E_FUNDS."""
    limit: Limit | None = None
    """The limit that was reached, if ``code`` is E_CAP."""
    lack: Lack | msgspec.UnsetType = msgspec.UNSET
    """The parties whose balances were too low, if ``code`` is E_FUNDS or E_FREE_BAL."""
    order: AuthorityOrder | msgspec.UnsetType = msgspec.UNSET
    """The order of an authority that blocked the rows, if any."""
    cause: Cause | None = None
    """The root cause, if the comparison shows it, or if an outage covers all of ``window_us``."""
    window_us: tuple[int, int] | msgspec.UnsetType = msgspec.UNSET
    """The period from the rows' first planned time to their last deadline. Set only if the rows
    came too late, and the run was not compared."""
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
    """The longest time past the deadline. ``delayed`` rows met their deadline, so for them it is
    the delay that the faults added or, if the origin is not ``faults``, the delay against the
    plan."""
    baseline_us: int = 0
    """For ``later`` rows: the longest time past the deadline without the faults."""
    day_value: int = 0
    """The value of all settlements in this asset on the same day; 0 if the rows span several
    days."""
    day: int | msgspec.UnsetType = msgspec.UNSET
    """The number of that day, from 0; set if the run has business on several days."""
    is_foreseen: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if the rows can never be paid, although they fall due only after the scenario's end."""
    is_extra: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if the rows are late, but don't settle at all without the faults."""
    is_offset: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if only the faults made the rows fail or late, but the loss was made up for, as when
    another order took their place. The origin is then ``anyway``."""
    lacks_retry: bool | msgspec.UnsetType = msgspec.UNSET
    """Set for unpaid coupons or redemptions whose issuer lacked the cash, but has it at the end."""

    @property
    def defaults(self) -> tuple[Business, ...]:
        """The coupons and redemptions that stayed unpaid because their issuer lacked the cash."""
        if self.order or self.result != "unpaid" or self.code not in (E_FUNDS, E_FREE_BAL):
            return ()
        return self.payouts

    @property
    def payouts(self) -> tuple[Business, ...]:
        """The coupons and redemptions among the rows."""
        return tuple(deals for deals in self.business if deals.kind in ("coupon", "redemption"))

    @property
    def is_rightly_blocked(self) -> bool:
        """Whether an authority's order, such as a freeze, stopped the rows, and no fault is to
        blame."""
        return bool(self.order) and self.origin != "faults"
