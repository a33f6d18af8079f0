"""Generates random intraday credit for the ``market`` workload, a fuzzer for the ledger.

A bank (``dealer``) pledges securities to the central bank (``sbp``), draws cash against them, and
repays in parts. Meanwhile the pledge is revalued, sold or frozen. A ``Lot`` is an amount of one
series in a trader's account, and ``_e4`` marks ten-thousandths.

``cycle`` is a cursor in the plan that is being generated. Its ``add`` and ``put`` plan a
transaction, ``wrong`` sometimes plans invalid ones, and ``wait`` moves on to the next round of
transactions. A value that ``pick`` lists twice is twice as likely.
"""

from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.rules import RuleSet
from nodes.ledger.settlement.credit import HUNDRED_E4
from nodes.ledger.values.records import MAX_AMOUNT, Series
from scenarios.workload.market.cycle import TRADERS, Cycle, Feature
from scenarios.workload.market.near_misses import draw_restriction_pair
from scenarios.workload.market.participants import Lot, Trader
from scenarios.workload.market.plan import UNKNOWN, Draft, Plan
from scenarios.workload.market.rulings import freeze, seize, spend


def credit(cycle: Cycle) -> None:
    """Plan a bank's credit against some of its opening holdings."""
    plan = cycle.plan
    portfolios = [_holdings(plan, bank) for bank in plan.participants.trading("dealer")]
    if not any(portfolios):
        return
    lots = plan.stream.pick([lots for lots in portfolios if lots])
    loan = _Loan(cycle, plan.stream.sample(lots, plan.pick(1, 2, 3, 3)))
    loan.draw()
    for _ in range(plan.pick(1, 2, 3)):
        plan.pick(loan.draw, loan.revalue, loan.revalue, loan.contest, loan.restrict)()
        loan.repay_part()
    loan.repay_all()


def pledge_over_payment(cycle: Cycle, series: Series, lots: list[Lot], day: int) -> None:
    """Plan credit against a series that pays a coupon or matures on business day ``day``.

    The collateral is one of ``lots`` or an opening holding. Nothing is planned if no bank holds
    any.
    """
    plan = cycle.plan
    for bank in plan.participants.trading("dealer"):
        lots = lots + _holdings(plan, bank)
    paying = [lot for lot in lots if lot.series.id == series.id and lot.holder.role == "dealer"]
    if not paying:
        return
    pledged = plan.stream.pick(paying)
    others = [lot for lot in lots if lot.holder == pledged.holder and lot not in paying]
    loan = _Loan(cycle, [pledged, *plan.stream.sample(others, plan.pick(0, 1))])
    loan.draw()
    if plan.one_in(2):
        plan.pick(loan.revalue, loan.repay_part)()
    cycle.wait_for_day(day + 2)
    loan.repay_all()


def _holdings(plan: Plan, bank: Trader) -> list[Lot]:
    """A bank's bonds and bills at genesis. Other generated deals may use the same holdings."""
    securities = {series.id: series for series in plan.genesis.series if not series.metal}
    return [
        Lot(bank, securities[balance.asset], balance.amount)
        for balance in plan.genesis.balances
        if balance.account == bank.securities and balance.asset in securities
    ]


class _Loan:
    """Plans the steps of one bank's credit against ``lots``."""

    def __init__(self, cycle: Cycle, lots: list[Lot]) -> None:
        self._cycle: Final = cycle
        self._plan: Final = cycle.plan
        self._lots: Final = lots
        self._bank: Final = lots[0].holder
        # The account that gets the loan. The securities account has no other cash, so spending from
        # it tests a repayment without enough money.
        self._cash: Final = self._plan.pick(self._bank.cash, self._bank.securities)
        self._repayment: Final = tx.CreditRepay(
            cash_account=self._cash, currency=lots[0].series.currency
        )
        self._unit_values: Final[dict[str, int]] = {}
        """The lending value of one denomination of each series."""
        self._accounts: Final = [self._bank.securities]
        if self._plan.one_in(3):  # The bank also pledges from a second account.
            self._accounts.append(self._bank.cash)
            unit = tx.Money(lots[0].series.id, lots[0].series.denomination)
            moving = tx.Transfer(source=self._bank.securities, target=self._bank.cash, amount=unit)
            cycle.add(self._bank.id, moving)
        for lot in lots:
            self._set_terms(lot.series, self._plan.pick(0, 0, 20_000, 123_457, 500_000))
        cycle.wait()

    def _set_terms(self, series: Series, haircut_e4: int) -> None:
        """Plan the central bank's valuation of a series as collateral, with a haircut in
        percent."""
        plan = self._plan
        value_e4 = plan.pick(HUNDRED_E4, plan.stream.between(800_000, 1_200_000))
        terms = tx.CollateralSet(series=series.id, value_e4=value_e4, haircut_e4=haircut_e4)
        wrong = [replace(terms, series=other.id) for other in plan.genesis.series if other.metal]
        wrong += [replace(terms, haircut_e4=HUNDRED_E4 + 1), replace(terms, value_e4=0)]
        self._cycle.wrong(plan.participants.sbp, wrong)
        self._cycle.put(plan.participants.sbp, terms)
        rate = value_e4 * (HUNDRED_E4 - haircut_e4)
        self._unit_values[series.id] = series.denomination * rate // HUNDRED_E4**2

    def _credit_request(self, lot: Lot) -> tx.CreditDraw:
        """A request for credit against all that the bank holds of the lot's series."""
        return tx.CreditDraw(
            cash_account=self._cash, securities_account=self._bank.securities, series=lot.series.id
        )

    def draw(self) -> None:
        """Pledge all or part of each lot."""
        plan = self._plan
        for lot in self._lots:
            unit = lot.series.denomination
            body = self._credit_request(lot)
            # `face` is the amount to pledge (None: all), and `keep` the amount to leave free.
            wrong = [
                replace(body, face=unit + 1),
                replace(body, face=lot.amount + unit),
                replace(body, face=lot.amount, keep=1),
                replace(body, keep=lot.amount + unit),
                replace(body, series=plan.pick(lot.series, *plan.genesis.series).id),
            ]
            self._cycle.wrong(self._bank.id, wrong)
            face = plan.pick(None, None, None, unit, max(unit, lot.amount - unit))
            self._cycle.put(self._bank.id, replace(body, face=face, keep=plan.pick(0, 0, 1, unit)))
            for account in self._accounts[1:]:
                self._cycle.add(self._bank.id, replace(body, securities_account=account))
        self._cycle.wait()

    def revalue(self) -> None:
        """Change the terms of a pledged series, and draw on the new terms."""
        lot = self._plan.stream.pick(self._lots)
        self._set_terms(lot.series, self._plan.pick(0, 333_333, 900_000, HUNDRED_E4))
        self._cycle.wait()
        self._cycle.add(self._bank.id, self._credit_request(lot))

    def contest(self) -> None:
        """Try to sell, freeze or seize securities that may be pledged."""
        plan = self._plan
        lot = plan.stream.pick(self._lots)
        amount = tx.Money(lot.series.id, plan.pick(lot.amount, lot.series.denomination))
        match plan.pick("sale", "freeze", "seizure"):
            case "sale":
                spend(self._cycle, self._bank, self._bank.securities, amount)
            case "freeze":
                freeze(self._cycle, self._bank.securities, amount)
            case _:
                seize(self._cycle, self._bank.securities, amount, plan.name("order"))
        self._cycle.add(self._bank.id, self._credit_request(lot))

    def restrict(self) -> None:
        """Try to draw and repay while the bank is frozen or barred, and during any pause."""
        impose, lift = draw_restriction_pair(self._plan, self._bank)
        self._cycle.add(impose.sender, impose.body)
        self._cycle.wait()
        for body in (self._credit_request(self._lots[0]), self._repayment):
            self._cycle.add(self._bank.id, body)
            if self._plan.paused:
                self._plan.add(min(self._plan.paused) + 1, Draft(self._bank.id, body))
        self._cycle.wait()
        self._cycle.add(lift.sender, lift.body)
        self._cycle.wait()

    def repay_part(self) -> None:
        """Repay about the value of one or two denominations, which tests the ledger's rounding."""
        plan = self._plan
        value = self._unit_values[plan.stream.pick(self._lots).series.id]
        cash = tx.Money(self._repayment.currency, max(1, value + plan.pick(-1, 0, 1, value)))
        # The bank may name the collateral that it wants back first.
        releases = []
        for lot in plan.stream.sample(self._lots, plan.pick(0, 1, 2)):
            unit = lot.series.denomination
            face = tx.Money(lot.series.id, plan.pick(unit, unit + 1, lot.amount + unit))
            releases.append(tx.Release(plan.stream.pick(self._accounts), face))
        body = replace(self._repayment, first=tuple(releases))
        others = plan.trader(self._bank, among=plan.participants.trading("dealer")).securities
        wrong = [
            replace(body, amount=replace(cash, amount=min(MAX_AMOUNT, 20 * cash.amount))),
            replace(body, currency=plan.pick(UNKNOWN, *plan.genesis.currencies)),
            replace(
                body,
                amount=cash,
                first=tuple(tx.Release(others, release.amount) for release in releases),
            ),
        ]
        self._cycle.wrong(self._bank.id, wrong)
        # Either state the amount, or repay what is possible after some cash is frozen or spent.
        if self._cash == self._bank.cash or plan.one_in(3):
            body = replace(body, amount=cash)
        elif plan.one_in(3):
            freeze(self._cycle, self._cash, cash)
        else:
            spend(self._cycle, self._bank, self._cash, cash)
        self._cycle.put(self._bank.id, body)
        # Then try to repay one more minor unit, for which free cash may be lacking.
        self._cycle.wrong(self._bank.id, [replace(body, amount=replace(cash, amount=1))])
        self._cycle.wait()

    def repay_all(self) -> None:
        """Repay from each account, or sometimes leave a debt, so that the final checks see one."""
        if self._plan.one_in(3):
            return
        for account in dict.fromkeys((self._cash, self._bank.cash)):
            self._cycle.put(self._bank.id, replace(self._repayment, cash_account=account))
        excess = replace(self._repayment, amount=tx.Money(self._repayment.currency, 1))
        self._cycle.wrong(self._bank.id, [excess])


FEATURES: Final = {
    "credit": Feature(
        credit,
        kinds="COLLATERAL_SET CREDIT_DRAW CREDIT_REPAY",
        rounds=14,
        needs=(*TRADERS, "a dealer"),
        weight=5,
        since=RuleSet.intraday_credit.since,
    )
}
