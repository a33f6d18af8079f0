"""``log``: replays a log of payments and trades at their clock times.

A workload plans *submissions*: transactions, each with a sender and a virtual time. This one makes
them from a user's records, such as an export from an RTGS system. ``problems`` validates the rows
while the scenario is loaded. ``is_fully_converted(x)`` tells whether ``x`` was read without errors.
"""

import datetime
import re
from collections import Counter
from collections.abc import Iterator
from typing import Annotated, Final, Literal

import msgspec
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.rules import RuleSet
from scenarios.errors import ScenarioError
from scenarios.support.short_lists import join_capped
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.syntax.party_names import matches_note
from scenarios.tables.table import Table
from scenarios.values.units import CLOCK_DAY_US, Duration, Money, Price, show_duration, takes_file
from scenarios.workload.base import Context, Ordering, Submission, Workload
from scenarios.workload.log_lookup import (
    ADD_PARTIES,
    BadRow,
    Clock,
    FixableRow,
    LogDirectory,
    UnknownLogName,
)
from scenarios.workload.urgency import urgency_problems

MAX_PROBLEMS: Final = 20
"""The maximum number of different errors that are reported for one log."""

_FEW_NAMES: Final = 3
"""The maximum number of unknown parties that are reported individually."""

_LEDGER_ID: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._/+-]{0,63}")
"""The pattern of an id that the ledger accepts for a trade or a queued payment."""

ClockTime = Annotated[
    str,
    msgspec.Meta(
        pattern=r"^([01]?[0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9](\.[0-9]{1,6})?)?$",
        description='a time of day, like "09:30:00"',
    ),
]


class LogRow(Table, frozen=True, kw_only=True, rename={"from_": "from"}, gc=False):
    """A payment (``amount``), a free delivery (``quantity``), or a trade (``quantity`` with
    ``amount`` or a price)."""

    date: datetime.date | None = None
    """The business date. Left out: the first day of the run."""
    time: ClockTime
    """The market's local time, like ``"09:30"`` or ``"09:30:15.25"``."""
    reference: str = ""
    """The log's own name for the row, under which the results list it."""
    from_: str
    """The payer or seller: an account, or a party by id, name or LEI."""
    to: str
    """The payee or buyer."""
    amount: Money | None = None
    """The cash that is paid."""
    quantity: Money | None = None
    """The securities that are delivered."""
    clean_price: Price | None = None
    """Instead of ``amount``: the price per 100, to which accrued interest is added."""
    dirty_price: Price | None = None
    """Instead of ``amount``: the price per 100, including accrued interest."""
    settlement_date: datetime.date | None = None
    """The earliest day of settlement, if it is later than ``date``."""
    urgent: bool | None = None
    """With ``queue``: whether a payment goes before its payer's ordinary ones."""
    deadline: ClockTime | None = None
    """With ``queue``: the local time at which a waiting payment expires."""
    deadline_date: datetime.date | None = None
    """The date of ``deadline``. Left out: the day on which the payment is sent."""

    @property
    def is_trade(self) -> bool:
        prices = (self.amount, self.clean_price, self.dirty_price)
        return self.quantity is not None and prices != (None, None, None)

    @property
    def clock_us(self) -> int:
        """The microseconds since midnight."""
        return _since_midnight_us(self.time)


def _since_midnight_us(clock: str) -> int:
    time = datetime.time.fromisoformat(clock)
    return ((time.hour * 60 + time.minute) * 60 + time.second) * 10**6 + time.microsecond


class Log(Workload, frozen=True, kw_only=True, tag="log"):
    """Replays a log that has one row for each payment or trade, with its clock time.

    If ``calendar.day`` is shorter than 24 hours, clock times are scaled to fit. A seller proposes
    its trade, and the buyer confirms it. The trade settles once the cash and the securities are
    available.
    """

    NEEDS_DAYS = False

    rows: Annotated[tuple[LogRow, ...], takes_file("log")]
    """The payments and trades, in any order."""
    queue: bool = False
    """Whether payments wait in the ledger's queue until they are funded, as in an RTGS system."""
    outside: Literal["refuse", "skip"] = "refuse"
    """The treatment of rows before or after the run, or on a day without business."""
    cash: str = "cash"
    """Selects the cash account of a party with several accounts: ``"cash"`` means
    ``PARTY/cash``."""
    securities: str = "bonds"
    """Selects the securities account of a party with several accounts: ``"bonds"`` means
    ``PARTY/bonds``."""
    step: Duration = 100_000
    """The minimum time from the seller's proposal to the buyer's confirmation. The buyer also waits
    until the proposal is final."""

    def rules_needed(self) -> int:
        return RuleSet.urgent_payments.since if self._has_urgent_rows() else super().rules_needed()

    def _has_urgent_rows(self) -> bool:
        # The rules are chosen before validation, so the rows may still be malformed.
        return any(row.urgent for _, row in entries("rows", self.rows, LogRow))

    def submissions(self, context: Context) -> Iterator[Submission]:
        planner = _Planner(self, context)
        planned = [
            submission
            for index in range(len(self.rows))
            for submission in planner.submissions(index)
        ]
        planned.sort(key=lambda submission: submission.at_us)
        yield from planned

    def transactions(self, context: Context) -> Iterator[tuple[LogRow, tx.AnyBody]]:
        """Each row that the run sends, with its first transaction; requires a valid workload."""
        planner = _Planner(self, context)
        for index, row in enumerate(self.rows):
            if planned := planner.transaction(index):
                yield row, planned[2]

    def ordering(self, context: Context) -> Ordering:
        # A row is sent at its own time, even if earlier rows on its accounts are not yet final.
        return "overlapping"

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        if not is_fully_converted(self.rows):
            return
        if self.queue and not context.genesis.rules.queues:
            yield ScenarioError("queue", "queued payments need genesis.rules_version = 2")
        if self._has_urgent_rows():
            yield from urgency_problems("rows", context, has_queue=self.queue)
        planner = _Planner(self, context)
        # One mistake often affects many rows, so the errors are grouped as (row index, error).
        by_cause: dict[str, list[tuple[int, BadRow]]] = {}
        for index in range(len(self.rows)):
            for error in planner.errors(index):
                by_cause.setdefault(error.cause, []).append((index, error.with_traceback(None)))
        # If many names are unknown, one error lists them all.
        causes = [
            cause
            for cause, same_cause in by_cause.items()
            if isinstance(same_cause[0][1], UnknownLogName)
        ]
        unknown = planner.unknown_names() if causes else []
        if len(unknown) > _FEW_NAMES:
            groups = [by_cause.pop(cause) for cause in causes]
            index, first = groups[0][0]
            shown = join_capped(unknown, MAX_PROBLEMS, ", …")
            text = f"{len(unknown):,} names are not known parties or accounts: {shown}; add "
            text += f"them to genesis or a register, or translate them with names; {ADD_PARTIES}"
            yield first.at(index, text)
        # Report each remaining cause once, at the row of the highest ``rank``, whose fix covers the
        # other rows. Of several rows before the start of the run, that is the earliest.
        for same_cause in list(by_cause.values())[:MAX_PROBLEMS]:
            index, problem = max(same_cause, key=lambda item: item[1].rank)
            count = f" ({len(same_cause):,} such rows)" if len(same_cause) > 1 else ""
            yield problem.at(index, f"{problem}{count}")

    def similar_names(self, context: Context) -> dict[str, str]:
        """Map each name in the rows that was matched only approximately to the matched id."""
        names = dict.fromkeys(name for row in self.rows for name in (row.from_, row.to))
        return LogDirectory(context, self.cash, self.securities).similar(names)

    def remarks(self, context: Context) -> Iterator[str]:
        """Describe how the clock times were placed in the run; requires a valid workload."""
        planner = _Planner(self, context)
        times = [planner.time_us(row) for row in self.rows]
        inside = [at_us for at_us in times if at_us is not None]
        if matched := self.similar_names(context):
            yield matches_note(matched)
        if any(row.date is None for row in self.rows):
            yield f"rows without a date are on {context.genesis.first_business_day}"
        if len(inside) < len(times):
            skipped = f"rows skipped as outside the run: {len(times) - len(inside):,}"
            yield f"{skipped}, counting closed days; the total above includes them"
        if inside and context.day_us != CLOCK_DAY_US:
            day = show_duration(context.day_us)
            yield f'24 hours of the log take {day}; calendar.day = "24h" replays it in real time'


class _Planner:
    """Converts the rows of a log to transactions."""

    def __init__(self, log: Log, context: Context) -> None:
        self._log: Final = log
        self._context: Final = context
        self._clock: Final = Clock(context)
        self._directory: Final = LogDirectory(context, log.cash, log.securities)
        logs = (
            load
            for load in context.workloads
            if isinstance(load, Log) and is_fully_converted(load.rows)
        )
        self._uses: Final = Counter(row.reference for load in logs for row in load.rows)
        """The number of rows with each reference, in all logs of the scenario."""

    def errors(self, index: int) -> list[BadRow]:
        """Lists a row's first error, and also its unknown names, which an error in the date or the
        amount would otherwise hide."""
        try:
            self.transaction(index)
        except BadRow as error:
            errors = {error.cause: error}
        else:
            return []
        row = self._log.rows[index]
        for field, name in (("from", row.from_), ("to", row.to)):
            try:
                self._directory.id_of(name, field)
            except BadRow as error:
                errors.setdefault(error.cause, error)
        return list(errors.values())

    def unknown_names(self) -> list[str]:
        """The names in the rows that are no party or account."""
        names = dict.fromkeys(name for row in self._log.rows for name in (row.from_, row.to))
        return [name for name in names if not self._directory.knows(name)]

    def submissions(self, index: int) -> Iterator[Submission]:
        """The submissions of a valid row; none if it is skipped."""
        planned = self.transaction(index)
        if planned is None:
            return
        at_us, sender, body = planned
        steps = [Submission.of(at_us, sender, body)]
        # A trade takes a second transaction, with which the buyer confirms it.
        if isinstance(body, tx.DvpPropose):
            match = tx.DvpMatch(id=body.id)
            steps.append(Submission.of(at_us + self._log.step, body.counterparty, match))
        yield from (replace(step, path=f"rows[{index}]", row=index) for step in steps)

    def transaction(self, index: int) -> tuple[int, str, tx.AnyBody] | None:
        """A row's time, sender and first transaction; None if it is skipped. Raises ``BadRow``."""
        row, directory = self._log.rows[index], self._directory
        at_us = self.time_us(row)
        if at_us is None:
            return None
        if row.urgent and row.quantity is not None:
            raise BadRow("urgent", "only payments can be urgent, but this row delivers securities")
        deadline_us = self._deadline_us(row, at_us)
        if row.is_trade:
            return at_us, *self._trade(index, at_us)
        # The row moves either securities or cash. Only cash can wait in the ledger's queue.
        if row.quantity is not None:
            moved = directory.securities(row.quantity)
        elif row.amount is not None:
            moved = directory.cash(row.amount)
        else:
            raise BadRow("amount", "missing; expected an amount, a quantity or both")
        source = directory.account(row.from_, moved.asset, "from")
        target = directory.account(row.to, moved.asset, "to")
        if not self._log.queue or row.quantity is not None:
            body = tx.Transfer(source=source.id, target=target.id, amount=moved)
            return at_us, source.owner, body
        id_ = self._ledger_id(index)
        queued = tx.PaymentQueue(
            source=source.id,
            target=target.id,
            amount=moved,
            id=id_,
            deadline_us=deadline_us,
            urgent=row.urgent or msgspec.UNSET,
        )
        return at_us, source.owner, queued

    def time_us(self, row: LogRow) -> int | None:
        """When a row is sent; None if it is skipped. Raises ``BadRow``."""
        day, due = row.date or self._clock.first, row.settlement_date
        margin_us = self._log.step if row.is_trade else 0
        try:
            if due is not None and due > day and not row.is_trade:  # held until its value date
                return self._clock.inside_us(due, 0, margin_us)
            return self._clock.inside_us(day, row.clock_us, margin_us)
        except BadRow:
            if self._log.outside == "skip":
                return None
            raise

    def _deadline_us(self, row: LogRow, sent_us: int) -> int | None:
        """When a row's payment expires; None if it never does. Raises ``BadRow``."""
        if row.deadline is None:
            if row.deadline_date is not None:
                raise BadRow("deadline", "missing; deadline_date needs a time of day")
            return None
        if row.quantity is not None:
            raise BadRow("deadline", "only payments have a deadline, but this row has securities")
        if not self._log.queue:
            text = "only queued payments expire; set queue = true in the workload"
            raise FixableRow("deadline", text)
        day = row.date or self._clock.first
        day = row.deadline_date or max(day, row.settlement_date or day)
        deadline_us = self._clock.deadline_us(day, _since_midnight_us(row.deadline))
        if deadline_us <= sent_us:
            text = f"the deadline, {row.deadline} on {day}, is not after the payment is sent; "
            text += "a deadline on a later day needs its date"
            raise BadRow("deadline", text)
        return deadline_us

    def _trade(self, index: int, at_us: int) -> tuple[str, tx.DvpPropose]:
        """The seller, and its proposal of delivery versus payment. Raises ``BadRow``."""
        row, directory = self._log.rows[index], self._directory
        assert row.quantity is not None
        if not self._context.genesis.rules.queues:
            raise BadRow("quantity", "the trades of a log need genesis.rules_version = 2")
        day = row.date or self._clock.first
        due = max(day, row.settlement_date or day)
        if due > day and not self._clock.opens_days:
            remedy = 'add a workload of kind = "days"'
            raise FixableRow(
                "settlement_date",
                f"the row settles on a later day, but no later day is opened; {remedy}",
            )
        face = directory.securities(row.quantity)
        if row.amount is not None:
            cash = directory.cash(row.amount)
        else:
            cash = directory.cost(
                face, row.clean_price, row.dirty_price, at_us, row.settlement_date or day
            )
        seller = directory.account(row.from_, face.asset, "from")
        buyer = directory.account(row.to, face.asset, "to")
        payer = directory.account(row.to, cash.asset, "to", is_other_leg=True)
        payee = directory.account(row.from_, cash.asset, "from", is_other_leg=True)
        return seller.owner, tx.DvpPropose(
            id=self._ledger_id(index),
            counterparty=buyer.owner,
            delivery=tx.Leg(seller.id, buyer.id, face),
            payment=tx.Leg(payer.id, payee.id, cash),
            deadline_us=self._clock.end_us(due),
            settlement_date=due if due > day else msgspec.UNSET,
        )

    def _ledger_id(self, index: int) -> str:
        """The row's reference if it is unique and a valid id on the ledger, else a numbered one."""
        reference = self._log.rows[index].reference
        if self._uses[reference] == 1 and _LEDGER_ID.fullmatch(reference):
            return reference
        return f"log+{self._context.index}+{index + 1}"
