"""Obligations and their summary. Amounts are minor units, times microseconds of the run."""

from __future__ import annotations

import datetime
from typing import Final, Literal, TypeAlias

import msgspec

Kind: TypeAlias = Literal[
    "coupon", "redemption", "allotment", "refund", "buy-back", "trade", "payment", "claim"
]

Outcome: TypeAlias = Literal["unpaid", "failed", "late", "open", "on-time"]
"""``unpaid``: past due at the end. ``failed``: ended without settlement. ``late``: settled after it
was due. ``open``: neither settled nor past due."""

OUTCOMES: Final[tuple[Outcome, ...]] = ("unpaid", "failed", "late", "open", "on-time")
"""The outcomes of obligations, worst first."""

BREACHES: Final[tuple[Outcome, ...]] = ("unpaid", "failed", "late")

MINUTES_PER_DAY: Final = 24 * 60


class Batch(msgspec.Struct, kw_only=True):
    """Obligations with a common debtor or creditor, such as one coupon owed to many holders."""

    kind: Kind
    series: str
    reference: str = ""
    """The coupon's number, or the id of the auction, offer, trade or queued payment."""
    debtor: str = ""
    """The account that owes the cash."""
    creditor: str = ""
    """The account that is owed the cash. Either this or ``debtor`` is set."""
    amounts: dict[str, int | None]
    """The cash, keyed by the counterparty's account; None for an amount that is not known yet."""
    currency: str
    quantities: dict[str, int] = {}
    """The amounts of the series that the creditor delivers in return."""
    unit: str = ""
    """The unit of ``quantities``: the currency of their face value, or "fine ounces". In an
    exchange of two currencies it is the delivered one, and so is ``series``."""
    taxes: dict[str, int] = {}
    """The parts of ``amounts`` that are withheld, and go to ``tax_account``."""
    tax_account: str = ""
    is_reserved: bool = False
    """Whether the obligation is paid out of the cash that a subscription reserved."""
    due_date: datetime.date | None = None
    due_us: int | None = None
    """The end or the close of the due date, or an earlier deadline; None if it is not known."""
    queued_us: int | None = None
    """For a payment: when it was queued. It is due by the end of that day."""
    agreed_us: int | None = None
    """For a trade without a settlement date: when it was agreed. It is due on that day."""
    ended_us: int | None = None
    """When the obligation was settled, or failed."""
    ended_on: datetime.date | None = None
    """The ledger's business date at ``ended_us``."""
    reason: str = ""
    """The reason for a failure; empty otherwise."""
    outcome: Outcome = "open"
    late_us: int = 0
    """The time from when it was due until settlement or, if unpaid, until the end of the run."""
    request: bytes = b""
    """The digest of the request that paid the obligation, or that put it into the queue."""
    planned_us: int | None = None
    """When the scenario planned to pay the obligation; None if it has no such plan."""
    delay_us: int | None = None
    """The time from the planned payment to settlement."""
    is_delayed: bool = False
    """Whether the obligation was settled by its deadline, but noticeably later than planned."""

    def sides(self, account: str) -> tuple[str, str]:
        """(debtor, creditor) of one entry of ``amounts``."""
        return self.debtor or account, self.creditor or account


class Obligation(msgspec.Struct, frozen=True, kw_only=True):
    """One amount that one account owes another; the fields are those of ``Batch``."""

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
    """``late_us`` in business time, in which ``calendar.day`` is 24 hours; rounded up."""
    reason: str
    planned_us: int | None = None
    delay_us: int | None = None
    tax: int = 0
    """The part of ``amount`` that is withheld."""
    net: int | None = None
    """``amount`` less ``tax``; None if unknown, and in a summary of release 0.3.0."""
    unit: str = ""


class Delayed(msgspec.Struct, frozen=True, kw_only=True):
    """Totals of the obligations that settled on their due day, but later than planned."""

    count: int
    amount: int | None
    planned_us: tuple[int, int]
    """The first and the last planned time."""
    ended_us: tuple[int, int]
    longest_us: int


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

    @property
    def due(self) -> str:
        """The due date, or the first and last one; empty if there is none."""
        dates = dict.fromkeys(filter(None, (self.due_date, self.last_due_date)))
        return " to ".join(map(str, dates))


class Obligations(msgspec.Struct, frozen=True, kw_only=True):
    """The summary of a run's obligations; its size doesn't grow with their number."""

    counts: dict[Outcome, int] = {}
    """The number of obligations by outcome, worst first; zeros are left out."""
    totals: tuple[Total, ...] = ()
    """The totals by subject and outcome, worst first."""
    totals_left_out: int = 0
    worst: tuple[Obligation, ...] = ()
    """The worst unpaid, failed and late obligations."""
    day_us: int = 0
    """The length of a business day."""
    delayed: int = 0
    """The number of on-time obligations that were paid later than planned."""
    longest_delays: tuple[Obligation, ...] = ()
    decimals: dict[str, int] = {}
    """The decimal places of the chain's tokens, from ``genesis.decimals``."""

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
    late: int = 0
    """The number that settled after the value date."""
    refused: int = 0
    """The number of refused payments and failed obligations."""
    unsettled: int = 0
    """The number that still wait after the value date, or when the run has no work left."""
    day_us: int = 0
    waiting: int = 0
    """Payments that are neither settled nor overdue at the end; ``total`` omits them."""
    missed_close: MissedClose | msgspec.UnsetType = msgspec.UNSET
    """The payments that missed the close; set only with ``calendar.hours``."""

    @property
    def total(self) -> int:
        return self.on_time + self.late + self.refused + self.unsettled


def net_of(amount: int | None, tax: int) -> int | None:
    """A gross amount less its tax; None if the amount is unknown."""
    return None if amount is None else amount - tax


def business_minutes(us: int, day_us: int) -> int:
    """A duration in minutes of business time, rounded to the nearest; any delay is at least one."""
    return max(int(us > 0), (2 * us * MINUTES_PER_DAY + day_us) // (2 * day_us))
