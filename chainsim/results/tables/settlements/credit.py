"""Measures how much intraday credit each bank drew, used and kept overnight on each day.

The central bank lends to banks during the day, and a debt that remains at midnight is *overnight*.
The debts come from ``Books``, the copy of the ledger's state that the money checks keep. A bank
*uses* the part of its debt that its free cash couldn't repay. Its *line* is its largest debt of a
day.

Draws and repayments don't count as settlements, so the report's totals of settlements omit them.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from datetime import date
from itertools import takewhile
from typing import Final, NamedTuple

from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import DebtChange
from chainsim.checks.results import transaction_body_of
from chainsim.results.values.money.credit import CreditDay
from chainsim.results.values.spans import NEVER_US
from chainsim.support.text.moments import Clock
from chainsim.trace.records import Executed
from consensus.messages import Request
from nodes.ledger.transactions import CreditDraw, decode_body
from nodes.ledger.values.receipts import Receipt
from scenarios.workload.base import Submission

_Borrower = tuple[str, str]
"""(bank, currency)."""


class _Period(NamedTuple):
    """A business day until midnight or, if ``is_closed``, the weekend or holidays after it."""

    day: date | None
    is_closed: bool = False


class _Position(NamedTuple):
    """A bank's latest debt and use of it, and the largest of each within a period."""

    debt: int = 0
    use: int = 0
    max_debt: int = 0
    max_use: int = 0


def debt_changes(books: Books, receipt: Receipt) -> Iterator[DebtChange]:
    """Yield the draws and repayments of ``receipt``, which must be the last one booked."""
    return takewhile(lambda change: change.receipt is receipt, reversed(books.debt_changes))


class CreditMeter:
    """Follows the banks' debts, and the free cash in the accounts that received the credit."""

    def __init__(self, books: Books, clock: Clock | None, plan: Sequence[Submission]) -> None:
        """``clock`` is None for real nodes, whose days end when the ledger opens the next."""
        self._books: Final = books
        self._clock: Final = clock
        self.lent: Final = Counter[tuple[str, str]]()
        """The draws less the repayments, by (account, currency)."""
        self._accounts: Final = defaultdict[_Borrower, set[str]](set)
        self._positions: Final = defaultdict[_Period, dict[_Borrower, _Position]](dict)
        self._awaited: Final[set[tuple[_Period, str, str]]] = set()
        """(day, cash account, collateral series) of each planned morning draw that is still due."""
        for step in plan:
            draw = decode_body(step.operation) if step.ordering == "day-start" else None
            if isinstance(draw, CreditDraw):
                self._awaited.add((self._period_at(step.at_us), draw.cash_account, draw.series))
        # A run that continues a stored chain inherits debts, without knowing which accounts got the
        # credit. So all of the bank's accounts count. The unary plus drops debts of zero.
        for borrower in +books.debts:
            self._accounts[borrower].update(books.accounts_of[borrower[0]])
            self._update_position(borrower, self._positions[self._period_at(0)])

    def on_receipt(self, record: Executed, receipt: Receipt, request: Request | None) -> None:
        books = self._books
        draw = transaction_body_of(request) if request and receipt.type == "CREDIT_DRAW" else None
        if isinstance(draw, CreditDraw):
            self._awaited.discard((self._period_at(record.at_us), draw.cash_account, draw.series))
        if not (self._accounts or books.debt_changes):
            return
        touched = set()
        for change in debt_changes(books, receipt):
            self.lent[change.account, change.currency] += change.amount
            self._accounts[change.bank, change.currency].add(change.account)
            touched.add((change.bank, change.currency))
        for posting in receipt.postings:
            if account := books.accounts.get(posting.account):
                touched.add((account.owner, posting.asset))
        positions = self._positions[self._period_at(record.at_us)]
        for borrower in touched & self._accounts.keys():
            self._update_position(borrower, positions)

    def _update_position(self, borrower: _Borrower, positions: dict[_Borrower, _Position]) -> None:
        balances = self._books.balances
        debt = self._books.debts[borrower]
        cash = sum(balances.get((id_, borrower[1], "free"), 0) for id_ in self._accounts[borrower])
        # A bank spends its own cash first, so it uses only the credit that it couldn't repay now.
        use = max(0, debt - cash)
        known = positions.get(borrower, _Position())
        positions[borrower] = _Position(
            debt, use, max(debt, known.max_debt), max(use, known.max_use)
        )

    def _period_at(self, at_us: int) -> _Period:
        if self._clock is None:
            return _Period(self._books.today)
        # Ask the clock: a halted ledger doesn't advance its date, and so would never see a night.
        day = self._clock.business_date(at_us)
        return _Period(day, is_closed=day != self._clock.date(at_us))

    def days(self, now_us: int, *, is_over: bool) -> tuple[CreditDay, ...]:
        """Return a row for each day and borrower so far. If the run ``is_over``, a debt on its last
        day counts as overnight."""
        undrawn = set(self._missed_draws())
        borrowers = self._accounts.keys() | {borrower for _, borrower in undrawn}
        if not borrowers:
            return ()
        dates = {period.day for period in self._positions}
        if self._clock and self._clock.first:
            timetable = self._clock.timetable
            dates.update(map(timetable.date_of, range(timetable.number_at(now_us) + 1)))
        unfinished = None if is_over else self._period_at(now_us)
        carried = dict.fromkeys(sorted(borrowers), _Position())
        rows = []
        for day in sorted(dates, key=lambda day: day or date.min):
            for borrower, before in carried.items():
                midnight = self._after(_Period(day), borrower, before)
                last = self._after(_Period(day, is_closed=True), borrower, midnight)
                carried[borrower] = _Position(last.debt, last.use, last.debt, last.use)
                # The overnight debt is that at midnight, unless it grew over the closed days.
                night = last if last.debt > midnight.debt else midnight
                is_open = _Period(day) == unfinished
                row = CreditDay(
                    date=day,
                    party=borrower[0],
                    currency=borrower[1],
                    line=last.max_debt,
                    peak_use=last.max_use,
                    overnight=None if is_open else night.debt,
                    shortfall=0 if is_open else night.use,
                    missed_draw=not is_open and (day, borrower) in undrawn,
                )
                if row.line or row.missed_draw:
                    rows.append(row)
        return tuple(rows)

    def _missed_draws(self) -> Iterator[tuple[date | None, _Borrower]]:
        """Yield the day and the borrower of each planned draw that didn't happen on its day."""
        books = self._books
        for period, account, series in self._awaited:
            # The series may not exist, if an outage delayed its definition too.
            security = books.securities.get(series)
            currency = security.terms.currency if security else books.genesis.currencies[0]
            yield period.day, (books.accounts[account].owner, currency)

    def _after(self, period: _Period, borrower: _Borrower, before: _Position) -> _Position:
        """The position at the end of a period, with maxima that include those ``before`` it."""
        position = self._positions.get(period, {}).get(borrower, before)
        return position._replace(
            max_debt=max(position.max_debt, before.max_debt),
            max_use=max(position.max_use, before.max_use),
        )


def splice_credit_days(
    own: Sequence[CreditDay], undisturbed: Sequence[CreditDay], clock: Clock, stop_us: int
) -> Sequence[CreditDay]:
    """Complete the days of a run with faults (``own``) from those of the run without faults.

    To save time, a stress test stops a run at ``stop_us``, once it has become equal to the run
    without faults. The whole day of ``stop_us`` is taken from ``undisturbed``, so its overnight
    debts are exact, but its line and peak use ignore the faults.
    """
    if stop_us == NEVER_US:
        return own
    today = clock.date(stop_us) or date.min
    return [
        *(day for day in own if (day.date or date.min) < today),
        *(day for day in undisturbed if (day.date or date.min) >= today),
    ]
