"""Outstanding securities stay within the programme cap, recomputed in exact fractions of a cent.

An issue is valued in US cents at the chain's latest exchange rate and metal price, which must be
recent enough. Transferred securities keep that value, and burned ones stop counting. The check
computes in exact fractions, and the ledger's total must be that sum, rounded up (ledger invariant
4). Rules before version 14 round each holding, so their total may be off by a cent per rounding.
A passing check shows the ledger's total.
"""

from collections import Counter
from collections.abc import Iterator
from fractions import Fraction
from typing import Final

from chainsim.checks.base import Words
from chainsim.checks.context import CheckContext
from chainsim.checks.money.audit_step import (
    PROGRAMME_CAP,
    UNDECIDED,
    AuditStep,
    MoneyProperty,
    Objection,
    Objections,
)
from chainsim.checks.money.books import Books
from chainsim.checks.money.terms import cents_up
from chainsim.support.text.amounts import amount

TOTAL_NOTE: Final = "programme_cents"
"""The name under which a receipt notes the ledger's new total."""


class ProgrammeCap(MoneyProperty):
    """Checks that outstanding securities, valued at their issue rates, stay within the cap.

    The cap is the issuer's debt limit in US dollars. ``self.books`` is the check's own record of
    all balances. The texts of ``empty`` and ``held`` say why nothing was checked, or what passed.
    """

    name = PROGRAMME_CAP
    phrase = "more was issued than the programme allows"
    formal = True

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._highest = 0
        """The highest total that the ledger has reported, in US cents."""

    def empty(self) -> str:
        if not self.books.policies.has_cap:
            return "the market has no cap"
        if self._highest or self.books.opening_cents or self.books.programme_cents:
            return ""
        return f"nothing counts towards a programme{self._uncounted_note()}"

    def held(self) -> str:
        highest = _dollars(max(self._highest, self.books.opening_cents))
        cap = _dollars(self.books.policies.programme_cap_cents or 0)
        return f"at most {highest} at issue prices, the cap is {cap}{self._uncounted_note()}"

    def _uncounted_note(self) -> str:
        """A remark that names the series whose opening holdings don't count towards the cap,
        because the scenario gives them no dollar rate (``per_usd``). Empty if there are none."""
        books = self.books
        unrated = {balance.asset for balance in books.genesis.balances if not balance.fx_rate_e4}
        series = sorted((unrated & books.securities.keys()) - books.genesis.outside_programme)
        named = ", ".join(series) if len(series) <= 3 else f"{len(series)} series"
        return f"; opening holdings of {named} don't count without per_usd" if series else ""

    def on_postings(self, step: AuditStep) -> Iterator[Words]:
        books = self.books
        changes: dict[str, Counter[str]] = {}
        for posting in step.receipt.postings:
            if posting.asset in books.securities:
                changes.setdefault(posting.asset, Counter())[posting.account] += posting.delta
                if not books.rules.cap_rounded_once:
                    books.roundings += 1
        if not changes:
            return
        for asset, moved in changes.items():
            self._move(step, asset, moved)
        ledger_cents = dict(step.receipt.data).get(TOTAL_NOTE)
        if ledger_cents is not None:
            self._highest = max(self._highest, int(ledger_cents))
            yield from miscount_problems(books, int(ledger_cents))

    def _move(self, step: AuditStep, asset: str, moved: Counter[str]) -> None:
        """Update each account's US-cent share of the programme after an issue or transfer."""
        books = self.books
        # Senders give up their cents in proportion to the quantity sent. These cents and the value
        # of any new issue go to the receivers. Without receivers, the quantity was burned.
        value = Fraction(step.unit_cents * max(0, moved.total()))
        for account, delta in moved.items():
            if delta < 0:
                before = max(books.held(account, asset), 0) - delta
                share = books.cents[account, asset] * -delta / before
                books.cents[account, asset] -= share
                books.programme_cents -= share
                value += share
        gains = +moved  # only the accounts that receive
        gained = gains.total()
        for account, delta in gains.items():
            books.cents[account, asset] += value * delta / gained
        if gains:
            books.programme_cents += value


def _dollars(cents: Fraction | int) -> str:
    return amount(int(cents), "USD")


def _as_counted(books: Books, cents: Fraction) -> Fraction:
    """The total that the ledger must report for ``cents``, apart from ``books.roundings``."""
    return Fraction(cents_up(cents)) if books.rules.cap_rounded_once else cents


def miscount_problems(books: Books, cents: int) -> Iterator[str]:
    """Yield a message if the ledger's outstanding total, ``cents``, is wrong beyond rounding."""
    expected = _as_counted(books, books.programme_cents)
    if abs(cents - expected) > books.roundings:
        yield f"counts {_dollars(cents)}, but {_dollars(expected)} are outstanding"


def check_within_cap(step: AuditStep, quantity: int, issues: int) -> Objections:
    """Yield an objection if issuing ``quantity`` more would exceed the programme's dollar cap.

    The quantity is split into ``issues`` allotments, each of which older rules round by a cent.
    """
    books = step.books
    cents = _as_counted(books, books.programme_cents + quantity * step.unit_cents)
    tolerance = books.roundings + (0 if books.rules.cap_rounded_once else issues)
    cap = books.policies.programme_cap_cents
    if cap is None:
        return
    if quantity and cents > cap:
        what = "leaves {} outstanding, the programme's cap is {}"
        yield Objection(PROGRAMME_CAP, what, _dollars(cents), _dollars(cap))
    elif cents + tolerance > cap:
        yield UNDECIDED  # within rounding of the cap, both success and refusal are right
