"""Reports what became of each row of a *log*: a file of payments or trades that a scenario replays.

``log_lines`` builds the table, with the references that the log itself uses, and ``log_delays``
condenses it for the run's summary.
"""

import heapq
from collections.abc import Iterable, Iterator
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.run_tables import Tables
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.money.market import LogDelay, LogDelays
from chainsim.support.text.receipts import Refusals
from nodes.block import Block
from nodes.ledger.transactions import DvpPropose, PaymentQueue, Transfer, decode_body
from nodes.ledger.values.codes import OK
from scenarios.schema import Scenario
from scenarios.values.money import parse_amount
from scenarios.values.units import CLOCK_DAY_US, MINUTE_US
from scenarios.workload import Submission
from scenarios.workload.log import Log, LogRow

MAX_NAMED: Final = 5
"""The number of delayed rows, and of unsettled rows, that a summary names."""


class LogLine(msgspec.Struct, frozen=True):
    """One row of the ``log`` table. Amounts are minor units, times virtual microseconds."""

    workload: int
    """The index of the workload that replays the log."""
    reference: str
    """The row's reference in the log."""
    date: str
    """The row's date in the log."""
    time: str
    """The row's time in the log."""
    source: str
    """The payer's account, or the seller's securities account."""
    target: str
    """The receiving account."""
    amount: int | None
    """The cash."""
    currency: str
    """The currency of ``amount``."""
    quantity: int | None
    """The quantity of ``series``."""
    series: str
    """The security or commodity, if the row has one."""
    outcome: str = "skipped"
    """``settled``, ``refused``, ``failed`` (expired or cancelled), ``waiting`` or ``skipped``."""
    reason: str = ""
    """The reason for the outcome, such as the code of a refusal."""
    due_us: int | None = None
    """The row's time in the log, at which it was to be sent."""
    settled_us: int | None = None
    """When the row settled."""
    ledger_id: str = ""
    """The id of a queued payment or trade in receipts and ``obligations``. It equals ``reference``,
    if that is unique and valid."""
    height: int | None = None
    """The block of the row's last transaction, or of the one that was refused."""
    position: int | None = None
    """That transaction's position in the tables ``transactions`` and ``receipts``."""
    delay_us: int | None = None
    """From the row's time to its settlement; for a later settlement date, from that day's start.
    Empty unless the row settled."""
    delay_minutes: float | None = None
    """The same delay on the log's clock, where ``calendar.day`` is 24 hours."""


def log_lines(scenario: Scenario, tables: Tables, chain: Iterable[Block]) -> Iterator[LogLine]:
    """Yield a line for each row of the scenario's logs, in the order of the files."""
    logs = {
        n: workload for n, workload in enumerate(scenario.workload) if isinstance(workload, Log)
    }
    if not logs:
        return
    sent: dict[tuple[int | None, int | None], list[RequestRow]] = {}
    for request_row in tables.requests.planned:
        if plan := request_row.plan:
            sent.setdefault((plan.workload, plan.row), []).append(request_row)
    refusals = Refusals(scenario, ())
    # A request's digest -> (height, position in the block, result code, detail).
    receipts: dict[bytes, tuple[int, int, str, str]] = {}
    for block in chain:
        executed = zip(block.batch.requests, block.receipts, strict=False)
        for position, (request, receipt) in enumerate(executed):
            entry = (block.header.height, position, receipt.code, receipt.detail)
            if not tables.requests.is_copy(receipt):
                receipts.setdefault(request.digest, entry)
    movements = {
        movement.plan.origin.step: movement
        for movement in tables.settlements.rows
        if movement.plan.origin
    }
    day_us = scenario.calendar.day
    for number, log in logs.items():
        for index, row in enumerate(log.rows):
            steps = sent.pop((number, index), [])
            line = _line_from_log_row(number, row, row.date or scenario.calendar.start)
            if steps and steps[0].plan:
                line, start_us = _with_sent_details(line, steps[0].plan, day_us)
                line = _with_outcome(line, steps, receipts, movements[steps[0].step], refusals)
                if line.settled_us is not None:
                    delay_us = max(0, line.settled_us - start_us)
                    minutes = round(delay_us * CLOCK_DAY_US / (day_us * MINUTE_US), 3)
                    line = replace(line, delay_us=delay_us, delay_minutes=minutes)
            yield line


def log_delays(lines: Iterable[LogLine], day_us: int) -> LogDelays | None:
    """Summarise the delays of the rows that were replayed; None if there are none."""

    def named(line: LogLine) -> LogDelay:
        return LogDelay(
            reference=line.reference,
            date=line.date,
            time=line.time,
            source=line.source,
            target=line.target,
            outcome=line.outcome,
            clock_delay_us=line.delay_us and line.delay_us * CLOCK_DAY_US // day_us,
        )

    rows = settled = delayed = 0
    longest_delays: list[tuple[int, int, LogLine]] = []  # a heap of (delay, -row number, line)
    unsettled: list[LogDelay] = []
    dates = set[str]()
    waiting = 0
    for rows, line in enumerate((entry for entry in lines if entry.outcome != "skipped"), 1):
        dates.add(line.date)
        if line.outcome == "settled":
            settled += 1
        elif line.outcome == "waiting":
            waiting += 1
        if line.delay_us is not None:
            # A row counts as delayed after more than a minute on the log's clock.
            if line.delay_us * CLOCK_DAY_US > MINUTE_US * day_us:
                delayed += 1
            push = heapq.heappush if len(longest_delays) < MAX_NAMED else heapq.heappushpop
            push(longest_delays, (line.delay_us, -rows, line))
        elif line.outcome != "settled" and len(unsettled) < MAX_NAMED:
            unsettled.append(named(line))
    if not rows:
        return None
    worst = tuple(named(line) for _, _, line in sorted(longest_delays, reverse=True))
    return LogDelays(
        rows=rows,
        settled=settled,
        delayed=delayed,
        longest=worst,
        unsettled=tuple(unsettled),
        days=len(dates),
        waiting=waiting or msgspec.UNSET,
    )


def _line_from_log_row(workload: int, row: LogRow, day: object) -> LogLine:
    """The line for a row as the log states it, with the outcome "skipped"."""
    cash, face = (parse_amount(text) if text else None for text in (row.amount, row.quantity))
    return LogLine(
        workload,
        row.reference,
        str(day),
        row.time,
        row.from_,
        row.to,
        cash.minor if cash else None,
        cash.asset if cash else "",
        face.minor if face else None,
        face.asset if face else "",
    )


def _with_sent_details(line: LogLine, first: Submission, day_us: int) -> tuple[LogLine, int]:
    """Complete a log row with the accounts, id and amount of the first transaction sent for it.

    Also return the earliest time at which the row may settle.
    """
    start_us = first.at_us
    body = decode_body(first.operation)
    if isinstance(body, DvpPropose):
        cash = body.payment.amount
        line = replace(line, amount=cash.amount, currency=cash.asset)
        source, target, id_ = body.delivery.source, body.delivery.target, body.id
        if body.settlement_date:  # the deadline is the end of that day
            start_us = max(start_us, body.deadline_us - day_us)
    else:
        assert isinstance(body, Transfer | PaymentQueue)
        source, target, id_ = body.source, body.target, getattr(body, "id", "")
    return replace(line, source=source, target=target, ledger_id=id_, due_us=first.at_us), start_us


def _with_outcome(
    line: LogLine,
    steps: list[RequestRow],
    receipts: dict[bytes, tuple[int, int, str, str]],
    movement: Movement,
    refusals: Refusals,
) -> LogLine:
    """Complete a log row with its outcome. ``steps`` are the transactions planned for the row, and
    ``movement`` is its entry in the table of settlements."""
    height = position = None
    for step in steps:
        if step.digest not in receipts:
            if step.refused_us is not None:
                return replace(line, outcome="refused", reason="the client gave it up")
            return replace(line, outcome="waiting", reason="not in a block")
        height, position, code, detail = receipts[step.digest]
        if code != OK and step.plan:
            reason = ": ".join(filter(None, (code, refusals.readable(detail, step.plan))))
            return replace(line, outcome="refused", reason=reason, height=height, position=position)
    outcome, reason = "failed" if movement.settled_us is None else "settled", movement.reason
    if movement.ended_us is None:
        outcome, reason = "waiting", "in the ledger's queue"
    return replace(
        line,
        outcome=outcome,
        reason=reason,
        settled_us=movement.settled_us,
        height=height,
        position=position,
    )
