"""Finds the virtual times, accounts and assets that the rows of a log refer to.

The ``log`` workload replays a user's records of payments and trades. They give dates, clock times
and names such as "Bank A", whereas a transaction needs microseconds since the run's start, and the
ids of the genesis (the ledger's initial state). ``Clock`` and ``LogDirectory`` translate them.
"""

import datetime
from collections.abc import Iterable
from decimal import Decimal
from fractions import Fraction
from functools import cached_property
from typing import Final

from nodes.ledger.conventions.calendar import is_business_day
from nodes.ledger.instruments import bonds
from nodes.ledger.instruments.pricing import UNIT_E4
from nodes.ledger.instruments.schedule import ex_coupons
from nodes.ledger.outcomes.current_prices import has_open_terms
from nodes.ledger.transactions import Money
from nodes.ledger.values.records import MAX_AMOUNT, Account
from scenarios.errors import (
    ScenarioError,
    WithRemedy,
    did_you_mean,
    option_advice,
    quoted,
    typo_hint,
)
from scenarios.syntax.party_names import NameIndex
from scenarios.values.derived_ids import account_id
from scenarios.values.money import parse_amount
from scenarios.values.units import CLOCK_DAY_US, show_duration
from scenarios.verbs.planned_rates import Moment
from scenarios.verbs.planned_terms import PlannedTerms
from scenarios.workload.base import Context
from scenarios.workload.days import Days
from scenarios.workload.verbs import planner_after

AS_DEALERS: Final = 'defaults = { role = "dealer" }'
"""The option of a log file that registers each unknown name as a dealer, that is, a bank."""
ADD_PARTIES: Final = f"to add all unknown names as dealers without funds{option_advice(AS_DEALERS)}"
_OR_SKIP: Final = 'outside = "skip" in the workload'


class BadRow(Exception):
    """An error in one field of a row.

    Of the errors with the same ``cause``, only the one with the highest ``rank`` is reported. For
    example, of all rows before the run's start it is the earliest, since fixing that fixes the
    rest.
    """

    def __init__(self, field: str, message: str, cause: str = "", rank: int = 0) -> None:
        super().__init__(message)
        self.field: Final = field
        self.cause: Final = cause or message
        self.rank: Final = rank

    def at(self, index: int, message: str) -> ScenarioError:
        """Makes this a scenario error at the row ``index``; ``message`` may cover further rows."""
        option = AS_DEALERS if isinstance(self, UnknownLogName) else ""
        path, has_remedy = f"rows[{index}].{self.field}", isinstance(self, WithRemedy)
        return ScenarioError(path, message, has_remedy=has_remedy, file_option=option)


class FixableRow(BadRow, WithRemedy):
    """A bad row whose message says what to do."""


class UnknownLogName(FixableRow):
    """A row that names no party or account."""


class Clock:
    """Maps business dates and clock times to virtual time."""

    def __init__(self, context: Context) -> None:
        days = next((load for load in context.workloads if isinstance(load, Days)), None)
        self.first: Final = context.genesis.first_business_day
        self.opens_days: Final = days is not None
        """Whether a ``days`` workload opens further business days after the first."""
        self._context: Final = context
        self._timetable: Final = context.timetable(days.start if days else 0)

    def inside_us(self, day: datetime.date, clock_us: int, margin_us: int) -> int:
        """Converts a time of day, in microseconds since midnight, to virtual time.

        Raises ``BadRow`` unless it is on a business day of the run, and more than ``margin_us``
        before the run's end.
        """
        if not is_business_day(day, self._timetable.closed):
            remedy = f"correct the date or genesis.calendar, or set {_OR_SKIP}; to send the row "
            remedy += 'later, give its file the option weekends = "next-business-day"'
            raise FixableRow("date", f"{day} is not a business day; {remedy}", "closed")
        if day < self.first:
            text = f"{day} is before the run's first day, {self.first}"
            remedy = f"set calendar.start = {day}, or {_OR_SKIP}"
            raise FixableRow("date", f"{text}; {remedy}", "early", -day.toordinal())
        at_us = self._timetable.time_on(day, clock_us)
        if at_us + margin_us >= self._context.duration_us:
            # The duration that would include this day, rounded up to whole seconds.
            needed = show_duration(-(-(self.end_us(day) + margin_us) // 10**6) * 10**6)
            text = f"{day} at this time is after the end of the run, which begins on {self.first}"
            remedy = f'set duration = "{needed}", a later calendar.start, or {_OR_SKIP}'
            raise FixableRow("time", f"{text}; {remedy}", "late", at_us)
        return at_us

    def deadline_us(self, day: datetime.date, clock_us: int) -> int:
        """The virtual time of a deadline, which may be after the run; 0 if it is before the run."""
        if day < self.first:
            return 0
        if not is_business_day(day, self._timetable.closed):
            clock_us = 0  # closed days take no time, so it passes as the next business day begins
        return min(self._timetable.time_on(day, clock_us), 2**62 - 1)

    def end_us(self, day: datetime.date) -> int:
        """The end of ``day`` or, if the market is closed then, of the next business day."""
        return min(self._timetable.time_on(day, CLOCK_DAY_US), 2**62 - 1)


class LogDirectory:
    """The accounts and assets of a genesis, by the names that a log may use for them."""

    def __init__(self, context: Context, cash: str, securities: str) -> None:
        """``cash`` and ``securities`` name a party's usual accounts, as in ``PARTY/cash``."""
        self._context: Final = context
        self._genesis: Final = context.genesis
        self._closed: Final = context.closed()
        self._suffixes: Final = {"cash": cash, "securities": securities}
        self._series: Final = {series.id: series for series in self._genesis.series}
        self._accounts: Final = {account.id: account for account in self._genesis.accounts}
        self._held: Final = {(balance.account, balance.asset) for balance in self._genesis.balances}
        """The (account, asset) pairs that have an opening balance."""
        self._holders: Final = {account for account, _ in self._held}
        parties = self._genesis.parties
        self._owned: Final[dict[str, list[Account]]] = {party.id: [] for party in parties}
        for account in self._genesis.accounts:
            self._owned[account.owner].append(account)
        names = [
            (name, party.id) for party in parties for name in (party.id, party.name, party.lei)
        ]
        names += [(id_, id_) for id_ in self._accounts]
        self._named: Final = NameIndex((name, id_) for name, id_ in names if name)
        self._account_cache: Final[dict[tuple[str, str, bool], Account]] = {}
        """Caches the results of ``account``."""
        self._unknown: Final[dict[str, str]] = {}
        """Caches the error message for each unknown or ambiguous name."""

    def cash(self, text: str) -> Money:
        """An amount in a currency of the ledger. Raises ``BadRow``."""
        money = _money(text, "amount")
        if money.asset not in self._genesis.currencies:
            known = ", ".join(self._genesis.currencies)
            text = f"{money.asset} is not in genesis.currencies ({known}); add it there"
            raise FixableRow("amount", text)
        return money

    def securities(self, text: str) -> Money:
        """A quantity of a series of genesis. Raises ``BadRow``."""
        money = _money(text, "quantity")
        if money.asset not in self._series:
            hint = did_you_mean(money.asset, self._series)
            raise BadRow("quantity", f"genesis has no series {quoted(money.asset)}{hint}")
        return money

    @cached_property
    def _terms(self) -> PlannedTerms:
        return planner_after(self._context, len(self._context.workloads)).terms

    def cost(
        self,
        face: Money,
        clean: Decimal | None,
        dirty: Decimal | None,
        at_us: int,
        day: datetime.date,
    ) -> Money:
        """The cash for securities that are traded at ``at_us`` at a price per 100, and settle on
        ``day``."""
        series = self._series[face.asset]
        field, price = ("clean_price", clean) if dirty is None else ("dirty_price", dirty)
        if price is None or not Decimal("0.0001") <= price <= 10**15 or series.metal:
            raise BadRow(field, "expected a price per 100 of face value, above zero")
        # The suffix _e4 means ten-thousandths. A clean price lacks the accrued interest.
        price_e4 = Fraction(price) * UNIT_E4
        if dirty is None:
            if has_open_terms(series):  # Most logs need no planner.
                series = self._terms.in_force(series, Moment.at(at_us))
            try:
                price_e4 += bonds.accrued_e4(series, day, ex_coupons(series, self._closed, day))
            except ValueError as error:
                raise BadRow(field, str(error)) from None
        amount = bonds.cash_value(series, face.amount, price_e4)
        return _require_valid_amount(Money(series.currency, amount), field)

    def account(self, name: str, asset: str, field: str, *, is_other_leg: bool = False) -> Account:
        """The account that ``name``, a party or an account, uses for an asset. Raises ``BadRow``.

        With ``is_other_leg``, an account's name stands for its owner. Thus a trade that names a
        securities account pays through that owner's cash account.
        """
        key = (name, asset, is_other_leg)
        if key not in self._account_cache:
            id_ = self.id_of(name, field)
            named = None if id_ in self._owned else self._accounts[id_]
            if named is None or is_other_leg:
                named = self._account_of(named.owner if named else id_, asset, field)
            self._account_cache[key] = named
        return self._account_cache[key]

    def knows(self, name: str) -> bool:
        """Whether any party or account has this name."""
        return bool(self._named.nearest(name))

    def similar(self, names: Iterable[str]) -> dict[str, str]:
        """Returns name -> id for the names that match no party or account exactly, but resemble
        one."""
        matches = {name: self._named.nearest(name) for name in names if not self._named.equal(name)}
        return {name: ids[0] for name, ids in matches.items() if len(ids) == 1}

    def id_of(self, name: str, field: str) -> str:
        """The party or account that a row's ``field`` names. Raises ``BadRow``."""
        if name in self._accounts or name in self._owned:
            return name
        # Accept even a loose resemblance, because scenarios of earlier runs rely on that.
        ids = self._named.nearest(name)
        if len(ids) == 1:
            return ids[0]
        if name not in self._unknown:
            remedy = f'name it beside the file: names = {{ {quoted(name)} = "PARTY" }}'
            if ids:
                text = f"{quoted(name)} may be {' or '.join(ids)}; {remedy}"
            else:
                # Only the first 20 unknown names get a "did you mean".
                hint = typo_hint(name, self._owned) if len(self._unknown) < 20 else ""
                text = f"{quoted(name)} is not a known party or account{hint}"
                text += f"{' A' if hint else '; a'}dd it to genesis, or {remedy}; {ADD_PARTIES}"
            self._unknown[name] = text
        error_type = FixableRow if ids else UnknownLogName
        raise error_type(field, self._unknown[name])

    def _account_of(self, party: str, asset: str, field: str) -> Account:
        """Chooses a party's account for an asset, in this order of preference:

        - the usual account, such as ``PARTY/cash``, if the asset is a security or the account is
          empty;
        - the only account that holds the asset;
        - the usual account, or the party's only one.
        """
        option = "securities" if asset in self._series else "cash"
        owned = self._owned[party]
        usual = [
            account for account in owned if account.id == account_id(party, self._suffixes[option])
        ]
        funded = [account for account in owned if (account.id, asset) in self._held]
        if usual and (option == "securities" or usual[0].id not in self._holders):
            return usual[0]
        if len(funded) == 1:
            return funded[0]
        if usual or len(owned) == 1:
            return (usual or owned)[0]
        if not owned:
            raise FixableRow(field, f'"{party}" has no account; add one to genesis')
        example = f'{option} = "{owned[0].id.removeprefix(f"{party}/")}"'
        text = f'"{party}" has several accounts that could hold {asset}'
        raise FixableRow(field, f"{text}; name the account in the row, or all alike: {example}")


def _money(text: str, field: str) -> Money:
    amount = parse_amount(text)
    return _require_valid_amount(Money(amount.asset, amount.minor), field)


def _require_valid_amount(money: Money, field: str) -> Money:
    if not 0 < money.amount <= MAX_AMOUNT:
        raise BadRow(field, "expected an amount above zero, of at most 10^17 minor units")
    return money
