"""The kinds and outcomes of settlements, and their totals as a run's summary stores them.

A *row* of the table of settlements is one movement of value between two accounts. An *obligation*
is a row that a party owes, such as a coupon, and not one that it merely requests, such as a
transfer. A row's *business* is the deal that it belongs to, such as one offer with all its orders.
The *baseline* is the same run without faults. Amounts are in minor units, such as cents, and times
in microseconds.
"""

import datetime
from typing import Final, Literal, get_args

import msgspec

from chainsim.results.values.changes import Cause
from chainsim.results.values.money.ending import Ending, stored_failure
from chainsim.results.values.money.orders import AuthorityOrder

Kind = Literal[
    "coupon",
    "redemption",
    "allotment",
    "refund",
    "buy-back",
    "trade",
    "payment",
    "claim",
    "auction",
    "transfer",
    "mint",
    "burn",
    "seizure",
    "debt",
]
"""The kind of a row of the table of settlements, and when the row is due.

- ``transfer``, ``mint``, ``burn``, ``seizure``: Cash, securities or metal that one transaction
  moves. It is due at the end of the day for which it is planned. Cash that is minted or burnt is
  no settled value.
- ``payment``: A queued payment. It is due at the end of its planned day, or at its own deadline if
  that is earlier.
- ``trade``: Cash against securities, metal or a second currency. It is due at the end of its
  settlement date (by default, the day planned for agreeing the trade), or at its own deadline if
  that is earlier. Its value is its cash; an exchange of two currencies counts in the totals of
  both.
- ``allotment``, ``buy-back``: A bid in an auction, or an order in a fixed-price offer. It is due at
  the end of the sale's settlement date. The value of an order that missed an offer is the cash for
  its pro-rata share of what the offer left unsold.
- ``auction``: The unsold face value of an auction: that planned for sale (by default, the auction's
  target), less what was sold. It is due at the end of the settlement date.
- ``coupon``, ``redemption``: The issuer's payment to one holder, valued before tax. It is due at
  the end of the payment day.
- ``refund``: Reserved cash that an order didn't need. It is due at the end of the offer's
  settlement date. It only frees the buyer's own cash, so it is never settled value, and counts as
  due or held up only if it is late or fails, also in ``final by value date``. ``mean_delay`` and
  the obligations count every refund.
- ``claim``: A coupon that a seller passes on in cash. It is due when the trade settles.
- ``debt``: What a contract says that one party owes another, due at the time or by the end of the
  day that it states. Each paid part is a row, and so is the rest. The payment or trade that pays it
  has no other row. A contract's other payments and trades are a ``transfer`` or a ``trade``, due at
  the end of the day for which their call is planned. Their ``reference`` is the contract.
"""

Outcome = Literal["unpaid", "failed", "unsold", "late", "open", "on-time", "unplanned", "void"]
"""The outcome of a row of the table of settlements.

- ``on-time``: The first honest validator executed it by its due time. It is also *delayed* if it
  settled more than ``block_interval`` plus ``request_timeout`` after the start of its wait.
- ``late``: It settled after its due time.
- ``failed``: It was refused, never sent, expired, lapsed, missed its offer, was written off, or was
  cancelled by a third party. ``reason`` says which.
- ``unpaid``: It is unsettled and overdue when the run ends, or it is a coupon or redemption whose
  payment was refused.
- ``unsold``: The auction accepted no bid, was not allotted by its settlement date, or sold less
  than planned because bids that would have won did not reach the ledger in time (they *missed* the
  auction).
- ``open``: It is neither settled nor past due when the run ends.
- ``void``: It was not meant to settle: a losing bid, a trade that its own parties cancel, a debt
  that is forgiven, or a step with the ``expect_code`` of a refusal. A bid that missed its auction
  is void too, because the unsold bonds count instead. So is a draw of ``trades`` that a limit on
  holders refuses, or that then lacks its proceeds.
- ``unplanned``: An attacking client made this payment, so it moved money without being due. Its
  trades through a contract count like any others.
"""

OUTCOMES: Final[tuple[Outcome, ...]] = get_args(Outcome)
"""The outcomes, worst first."""

FAILURES: Final[tuple[Outcome, ...]] = ("unpaid", "failed", "unsold")
BREACHES: Final[tuple[Outcome, ...]] = (*FAILURES, "late")

Effect = Literal["lost", "extra", "changed", "late", "delayed"]
"""The difference between a row and the same row in the run without faults.

- ``lost``: The settlement happens only without the faults. If the faults leave a bond unsold, its
  coupons are never owed; such payments get a row with this effect and the outcome ``void``.
- ``extra``: It happens only with the faults.
- ``changed``: Its amounts differ between the runs.
- ``late``: It is late only with the faults.
- ``delayed``: It has the same outcome, but settles more than ``block_interval`` plus
  ``request_timeout`` later than without the faults.
"""

Limit = Literal["programme", "series", "minter", "queue"]
"""The limits on issuance and on the queue, which share the receipt code E_CAP."""

Deadline = Literal["close", "extension", "day", "stated"]
"""The kind of a settlement's deadline: the market's close, the extended close, the end of the due
day, or a time that the transaction states."""

MINUTES_PER_DAY: Final = 24 * 60


class Comparison(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """How a row fared in the baseline, and the difference that the faults made."""

    effect: Effect | None = None
    cause: Cause | None = None
    """The root cause of the effect, or of a failure that the run without faults doesn't have."""
    outcome: Outcome | None = None
    """None if the run without faults has no such row."""
    value: int | None = None
    settled_us: int | None = None
    harm: int | None = 0
    """The part of the row's value that is late or fails only with faults; None if it is unknown."""
    is_shared: bool = False
    """Whether the row's business loses part of that value in the baseline too."""
    prolonged_by: Cause | msgspec.UnsetType = msgspec.UNSET
    """Set if a row became late for one reason (``cause``), but the length of its delay is due to
    another, namely this absence of a party or node."""
    escaped: AuthorityOrder | msgspec.UnsetType = msgspec.UNSET
    """Set if the row settled, although this order of an authority blocks it in the baseline."""

    def shares(self, outcome: Outcome) -> bool:
        """Whether the baseline has the same problem as the row, whose outcome with faults is
        ``outcome``: both fail, both are late, or the row's business loses value in both."""
        has_failed = self.outcome in FAILURES and outcome in FAILURES
        return self.is_shared or has_failed or self.outcome == outcome == "late"

    def is_offset(self, outcome: Outcome) -> bool:
        """Whether the row failed or was late only with the faults, but part of that loss was made
        up within its business, for example by another order in the same offer."""
        return self.is_shared and self.settled_us is not None and self.outcome != outcome


class Obligation(msgspec.Struct, frozen=True, kw_only=True):
    """One row of the table of settlements; the values are those of its ``Movement``."""

    kind: Kind
    series: str
    reference: str
    debtor: str
    creditor: str
    amount: int | None
    currency: str
    quantity: int
    due_date: datetime.date | None
    due_us: int | None
    outcome: Outcome
    ended_us: int | None
    late_us: int
    late_minutes: int
    """``late_us`` in business time, in which ``calendar.day`` is 24 hours; rounded."""
    reason: str
    planned_us: int | None = None
    delay_us: int | None = None
    tax: int = 0
    """The part of ``amount`` that is withheld."""
    net: int | None = None
    """``amount`` less ``tax``; None if unknown, and in a summary of release 0.3.0."""
    unit: str = ""
    baseline: Comparison | None = None
    limit: Limit | None = None
    """The limit that refused the row, if ``reason`` is E_CAP."""

    @property
    def failure(self) -> Ending | None:
        """Why the row failed, or why an attempt to pay it did."""
        return stored_failure(self.reason) if self.reason else None


class Delayed(msgspec.Struct, frozen=True, kw_only=True):
    """Totals of the obligations that settled on their due day, but later than planned."""

    count: int
    amount: int | None
    planned_us: tuple[int, int]
    """The first and the last planned time."""
    ended_us: tuple[int, int]
    longest_us: int
    quantity: int | msgspec.UnsetType = msgspec.UNSET
    """Set for securities or a commodity that move free of payment; unset up to release 0.18.0."""


DECLARED_PREFIX: Final = "D"
"""Precedes the number of a payment that a contract has declared, in the reference of its rows."""


class Total(msgspec.Struct, frozen=True, kw_only=True):
    """The total of the obligations that share an outcome and a subject: one coupon, redemption,
    auction or offer, the trades in one series, or the queued payments in one currency."""

    kind: Kind
    series: str
    reference: str
    outcome: Outcome
    count: int
    amount: int | None
    currency: str
    due_date: datetime.date | None
    """The earliest due date of these obligations."""
    late_minutes: int
    """The longest delay, in business time."""
    delayed: Delayed | None = None
    tax: int = 0
    net: int | None = None
    quantity: int = 0
    unit: str = ""
    """The unit of the quantity, as in ``Obligation``."""
    last_due_date: datetime.date | None = None
    met_deadlines: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if these rows are ``on-time``, and all had a deadline; unset up to release 0.15.0."""

    @property
    def is_declared(self) -> bool:
        """Whether a contract declared this coupon or redemption, which it may do long before."""
        return self.kind in ("coupon", "redemption") and self.reference.startswith(DECLARED_PREFIX)

    @property
    def due_dates(self) -> list[str]:
        """The due date, or the first and last one; empty if there is none."""
        dates = dict.fromkeys(filter(None, (self.due_date, self.last_due_date)))
        return [str(date) for date in dates]

    @property
    def due(self) -> str:
        return " to ".join(self.due_dates)


class Timing(msgspec.Struct, frozen=True, kw_only=True):
    """The kinds of deadline that the settled rows had. A row without one gets the outcome
    ``on-time``, because it can't be late. Reports use this struct to avoid calling it "on time"."""

    deadlines: tuple[Deadline, ...] = ()
    without_deadline: int = 0
    """The number of settled rows that had no deadline."""
    longest_delay_us: int | None = None
    """The longest time from plan to settlement of a row without a deadline; None if none of them
    was planned."""


class Obligations(msgspec.Struct, frozen=True, kw_only=True):
    """The summary of a run's obligations; its size doesn't grow with their number."""

    counts: dict[Outcome, int] = {}
    """The number of obligations by outcome, worst first; zeros are left out."""
    totals: tuple[Total, ...] = ()
    """Up to 50 totals by subject and outcome, worst first. A total has ``met_deadlines`` if all its
    rows did."""
    totals_left_out: int = 0
    """The number of further totals."""
    worst: tuple[Obligation, ...] = ()
    """The 60 worst unpaid, failed and late obligations. ``late_minutes`` counts each simulated day
    as 24 hours. After an ``E_CAP``, ``limit`` names the limit that was reached: ``programme``,
    ``series``, ``minter`` or ``queue``."""
    day_us: int = 0
    """The length of a business day."""
    delayed: int = 0
    """The number of on-time obligations that were paid later than planned."""
    longest_delays: tuple[Obligation, ...] = ()
    """The 20 longest of those delays."""
    decimals: dict[str, int] = {}
    """The decimal places of the chain's tokens, from ``genesis.decimals``."""
    never_binding: int = 0
    """The number of unpaid and failed obligations that were planned, but never became binding on
    the ledger, such as lost trades."""
    timing: Timing | msgspec.UnsetType = msgspec.UNSET
    """The kinds of ``deadlines`` of what settled, the number ``without_deadline``, and their
    ``longest_delay_us``. Unset if nothing settled. Up to release 0.15.0, it is unset."""

    @property
    def without_deadline(self) -> int:
        """The number of settled rows that are known to have had no deadline."""
        return self.timing.without_deadline if self.timing else 0

    @property
    def had_deadlines(self) -> bool:
        """Whether every row with the outcome ``on-time`` is known to have had a deadline."""
        return not self.without_deadline if self.timing else not self.count("on-time")

    @property
    def listed(self) -> tuple[Obligation, ...]:
        """The obligations that the summary lists individually, worst first."""
        return (*self.worst, *self.longest_delays)

    def count(self, *outcomes: Outcome) -> int:
        return sum(self.counts.get(outcome, 0) for outcome in outcomes)


class Payer(msgspec.Struct, frozen=True, kw_only=True):
    """The totals of one party's payments that missed the close of the business day."""

    party: str
    count: int
    amounts: dict[str, int]
    """The cash by currency. A transfer of securities or metal adds none."""


class MissedClose(msgspec.Struct, frozen=True, kw_only=True):
    """The payments that settled after their cut-off, still wait after it, or expired."""

    count: int
    requested: int
    """The number of all payments, including those that were on time or failed otherwise."""
    unsettled: int
    """The part of ``count`` that was never paid: it expired, or still waits at the end."""
    amounts: dict[str, int]
    unsettled_amounts: dict[str, int] = {}
    payers: tuple[Payer, ...]
    """The parties with the most payments that missed the close."""
    decimals: dict[str, int]
    """The decimal places of the chain's tokens."""


class ValueDate(msgspec.Struct, frozen=True, kw_only=True):
    """The payments and obligations behind ``final_by_value_date_ppm``, by result."""

    on_time: int = 0
    """The number that settled by the value date."""
    late: int = 0
    """The number that settled after the value date."""
    refused: int = 0
    """The number of refused payments and failed obligations."""
    unsettled: int = 0
    """The number that still wait after the value date, or when the run has no work left."""
    day_us: int = 0
    """The length of a business day."""
    waiting: int = 0
    """Payments that are neither settled nor overdue at the end; the figure leaves them out."""
    missed_close: MissedClose | msgspec.UnsetType = msgspec.UNSET
    """Set only with opening hours: ``count`` of the ``requested`` payments missed the close, and
    ``amounts`` has their value by currency. ``unsettled`` and ``unsettled_amounts`` cover those
    that expired or still wait. ``payers`` has up to 20 entries with ``party``, ``count`` and
    ``amounts``."""

    @property
    def total(self) -> int:
        return self.on_time + self.late + self.refused + self.unsettled


def net_of_tax(amount: int | None, tax: int) -> int | None:
    """A gross amount less its tax; None if the amount is unknown."""
    return None if amount is None else amount - tax


def business_minutes(us: int, day_us: int) -> int:
    """A duration in minutes of business time, rounded to the nearest; any delay is at least one."""
    # Adding half the divisor makes the floor division round to the nearest.
    return max(int(us > 0), (2 * us * MINUTES_PER_DAY + day_us) // (2 * day_us))
