"""Chooses the account for the cash of a ``sell`` or an ``issue``.

A party's name means its usual account. There is a choice only if a verb names a securities account
at another custodian. The cash then uses the first of these that applies:

1. That account's ``cash_account``, or an account at its custodian that starts with the currency.
2. The named account, if the plan uses it for cash: an earlier step pays the currency into it, or
   the deal is a sale and a later step spends the currency from it.
3. The named account, if the usual one is frozen, or its custodian has lost its licence.
4. The usual account.

The plan alone decides, so neither a delay nor an expectation changes an account.
"""

from __future__ import annotations

from bisect import insort
from collections import defaultdict
from collections.abc import Iterator
from operator import attrgetter
from typing import Final, Literal

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import Account
from scenarios.verbs.names import Names
from scenarios.verbs.register import PlannedChange, Register
from scenarios.verbs.spec import Verb
from scenarios.verbs.surroundings import Surroundings


class CashAccounts:
    """Follows how a plan uses each account, and chooses the cash accounts of its deals."""

    def __init__(self, surroundings: Surroundings, names: Names) -> None:
        self._surroundings: Final = surroundings
        self._names: Final = names
        self._first_credit_us: Final[dict[tuple[str, str], int]] = {}
        """By account and asset."""
        self._last_debit_us: Final[dict[tuple[str, str], int]] = {}
        self._orders: Final[dict[str, list[PlannedChange]]] = defaultdict(list)
        """By account or firm: the orders on its freeze or its licence, in order of time."""
        self._has_read_plan = False
        self._has_read_unordered = False

    def choose(self, verb: Verb, side: Literal["from", "to"], currency: str, at_us: int) -> Account:
        """The cash account of a deal's seller or buyer. Raises ``VerbError``."""
        names, release = self._names, self._surroundings.as_release
        name = str(verb.from_ if side == "from" else verb.to)
        usual = names.usual_cash_account(name, currency, side)
        if name in names.roles or names.share_custodian(name, usual.id) or release == "0.13.0":
            return usual
        if stated := names.cash_account_beside(name, currency):
            return stated
        named = names.account(name, currency, side)
        if release == "0.14.0":
            return named

        self._read_plan(verb)
        holding = name, currency
        if holding in self._first_credit_us and self._first_credit_us[holding] <= at_us:
            return named
        if side == "from" and self._last_debit_us.get(holding, -1) >= at_us:
            return named
        if self._is_frozen(usual, at_us) or self._has_lost_licence(usual, at_us):
            return named
        return usual

    def note(self, planned: PlannedChange) -> None:
        """Take account of a planned transaction. Noting it again changes nothing."""
        at_us, body = planned.at_us, planned.body
        for source, target, asset in self._movements(body):
            first_us = self._first_credit_us.get((target, asset), at_us)
            self._first_credit_us[target, asset] = min(first_us, at_us)
            last_us = self._last_debit_us.get((source, asset), at_us)
            self._last_debit_us[source, asset] = max(last_us, at_us)
        if isinstance(body, tx.LicenceSet):
            insort(self._orders[body.party], planned, key=attrgetter("at_us"))
        elif isinstance(body, tx.FreezeOrder | tx.UnfreezeOrder) and body.account:
            insort(self._orders[body.account], planned, key=attrgetter("at_us"))

    def _read_plan(self, verb: Verb) -> None:
        """Note the rest of the plan. That plans all verbs once more, so it waits for a need."""
        if not self._has_read_plan:
            self._has_read_plan = True
            for planned in self._surroundings.foreseen_steps():
                self.note(planned)
        # A saved test or live run has its added transactions as unordered steps. The file's own
        # verbs were planned without them, and must be planned alike again. Typed verbs come last.
        if verb.typed and not self._has_read_unordered:
            self._has_read_unordered = True
            for planned in self._surroundings.unordered_steps():
                self.note(planned)

    def _movements(self, body: tx.Body) -> Iterator[tuple[str, str, str]]:
        """Yield the source, target and asset of each payment. An account is empty if the body
        doesn't name it."""
        match body:
            case tx.CommodityMint() | tx.CommodityRedeem() | tx.SecuritiesCancel():
                pass  # These move no cash, even if they name a currency.
            case tx.Subscribe() if body.amount.asset in self._names.series:
                yield body.cash_account, "", self._names.series[body.amount.asset].currency
            case tx.Bid():  # It names only its auction, which may be in any currency.
                for currency in self._names.currencies:
                    yield body.cash_account, "", currency
            case _:
                for leg in body.legs():
                    yield leg.source, leg.target, leg.amount.asset

    def _is_frozen(self, account: Account, at_us: int) -> bool:
        in_force = set()
        for planned in self._orders_until(account.id, at_us):
            if isinstance(planned.body, tx.FreezeOrder) and planned.body.amount is None:
                in_force.add(planned.body.order)
            elif isinstance(planned.body, tx.UnfreezeOrder):
                in_force.discard(planned.body.order)
        return bool(in_force)

    def _has_lost_licence(self, account: Account, at_us: int) -> bool:
        """Whether the licence of an account's custodian is suspended or revoked."""
        custodian = min(self._names.custodians_of(account.id))
        register = Register.of(self._surroundings.genesis)
        for planned in self._orders_until(custodian, at_us):
            # A fault that names no sender acts through the licensor.
            if planned.fault is not None or self._names.roles.get(planned.sender) == "pvara":
                register.enter(planned.body)
        return register.licence(custodian) in ("SUSPENDED", "REVOKED")

    def _orders_until(self, subject: str, at_us: int) -> list[PlannedChange]:
        return [planned for planned in self._orders[subject] if planned.at_us <= at_us]
