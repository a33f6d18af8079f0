"""A repo: bonds against cash now, and back for a higher amount by a deadline.

During the loan the lender owns the bonds, but the contract keeps them reserved, so that they can
come back. After the deadline, the lender may keep them in place of the repayment.

Two things can go wrong through no fault of the borrower, and neither costs it the bonds. The ledger
may block the repayment, as in a halt: then the borrower's cash waits. Or an authority's order or a
redemption may end the lender's hold: then the lender owes the bonds, or their proceeds.
"""

from dataclasses import dataclass, replace
from datetime import timedelta

from chainsim.contracts import (
    Blocked,
    Contract,
    Debt,
    Hold,
    Money,
    PartyId,
    Table,
    call,
    figure,
    invariant,
)

LONGEST_TERM = timedelta(days=36_500)


@dataclass(frozen=True)
class Deal:
    """An offer to borrow or, once it has a ``debt``, a loan."""

    borrower: str
    lender: str
    bonds: Money
    loan: Money
    repayment: Money
    term: timedelta
    collateral: Hold  # the borrower's bonds until the loan, and then the lender's
    cash: Hold  # the borrower's repayment, which is empty until it repays
    debt: Debt | None = None
    due: timedelta = timedelta()
    claim: Debt | None = None  # the bonds that the lender owes after its hold has ended
    proceeds: Money | None = None  # what the borrower would accept in their place


class Repo(Contract):
    """Keeps the repos of any number of parties, each under a name that its borrower chooses."""

    borrowers = Table(str)  # by the name of each offer that was ever made
    deals = Table(Deal)
    ended = Table(Deal)
    defaulted = Table(Deal)

    @call
    def offer(
        self, name: str, to: PartyId, bonds: Money, loan: Money, repay: Money, term: timedelta
    ) -> None:
        """The borrower offers its bonds to a lender."""
        # The lender accepts by name, so a name must never stand for other terms.
        self.require(name not in self.borrowers, "the name was used before")
        self.require(to != self.sender, "borrow from another party")
        self.require(loan.asset == repay.asset != bonds.asset, "repay the currency of the loan")
        self.require(timedelta() < term <= LONGEST_TERM, "the term is out of range")
        for amount in (bonds, loan, repay):
            is_movable = amount.amount > 0 and self.rounded(amount) == amount
            self.require(is_movable, f"the ledger can't move {amount}")
        collateral = self.reserve(bonds)
        cash = Hold(0, self.sender, collateral.account, repay.asset)  # an empty hold
        self.deals[name] = Deal(self.sender, to, bonds, loan, repay, term, collateral, cash)
        self.borrowers[name] = self.sender

    @call
    def withdraw(self, name: str) -> None:
        """The borrower takes back its offer, or a repayment that waits."""
        deal = self.find(name)
        self.require(deal.borrower == self.sender, "you have no such offer")
        if deal.debt:
            self.require(self.left(deal.cash), "a loan can't be withdrawn")
            self.release(deal.cash)
        else:
            self.close(name, deal)

    @call
    def lend(self, name: str) -> None:
        """The lender accepts an offer, and pays the loan against the bonds."""
        deal = self.find(name)
        self.require(deal.lender == self.sender and not deal.debt, "you have no such offer")
        self.trade(deal.collateral, deal.bonds, self.reserve(deal.loan), deal.loan)
        due = self.now + deal.term
        debt = self.owe(deal.borrower, deal.lender, deal.repayment, due=due)
        self.deals[name] = replace(deal, collateral=self.reserve(deal.bonds), debt=debt, due=due)

    @call
    def repay(self, name: str) -> str:
        """The borrower buys its bonds back. It may do so late, until the lender closes out. If the
        trade is blocked, the cash waits for the next ``repay`` or ``close_out``."""
        deal = self.find(name)
        self.require(deal.borrower == self.sender and deal.debt, "you have no such loan")
        self.release(deal.cash)
        deal = self.deals[name] = replace(deal, cash=self.reserve(deal.repayment))
        try:
            self.buy_back(deal)
        except Blocked:
            return "waiting"
        self.close(name, deal)
        return "repaid"

    @call
    def close_out(self, name: str) -> None:
        """The lender takes a repayment that waits, or else keeps the bonds of an overdue loan."""
        deal = self.find(name)
        self.require(deal.lender == self.sender and deal.debt, "you have no such loan")
        self.require(self.now > deal.due or self.left(deal.cash), "the loan is not overdue")
        if deal.claim:
            deal = replace(deal, collateral=self.reserve(deal.bonds))
        # Try the repayment even without cash, because the ledger names any other obstacle first.
        try:
            self.buy_back(deal)
        except Blocked as blocked:
            if self.left(deal.cash) or (blocked.code, blocked.party) != ("E_FUNDS", deal.borrower):
                raise
            assert deal.debt
            self.write_off(deal.debt)
            self.defaulted[name] = deal
        self.close(name, deal)

    @call
    def ask_proceeds(self, name: str, proceeds: Money) -> None:
        """The borrower says what it would accept for bonds that are gone, as after a redemption."""
        deal = self.find(name)
        self.require(deal.borrower == self.sender and deal.claim, "you have no such claim")
        self.deals[name] = replace(deal, proceeds=proceeds)

    @call
    def pay_proceeds(self, name: str, proceeds: Money) -> None:
        """The lender pays what the borrower has asked for, and takes the repayment that waits."""
        deal = self.find(name)
        self.require(deal.lender == self.sender, "you have no such loan")
        self.require(proceeds == deal.proceeds, "the borrower has not asked for this amount")
        self.pay(deal.cash, deal.repayment, to=deal.lender, settles=deal.debt)
        self.pay(self.reserve(proceeds), proceeds, to=deal.borrower)
        self.close(name, deal)

    def on_hold_ended(self, hold: Hold, amount: Money) -> None:
        for name, deal in self.deals.items():
            if deal.collateral == hold and deal.debt:
                claim = self.owe(deal.lender, deal.borrower, deal.bonds, due=self.now)
                self.deals[name] = replace(deal, claim=claim)
            elif deal.collateral == hold:
                self.close(str(name), deal)

    def find(self, name: str) -> Deal:
        self.require(name in self.deals, f"there is no repo {name}")
        return self.deals[name]

    def buy_back(self, deal: Deal) -> None:
        self.trade(deal.collateral, deal.bonds, deal.cash, deal.repayment, settles=deal.debt)

    def close(self, name: str, deal: Deal) -> None:
        self.release(deal.collateral)
        self.release(deal.cash)
        if deal.claim:
            self.forgive(deal.claim)
        self.ended[name] = deal
        del self.deals[name]

    @invariant
    def is_covered(self) -> bool:
        """The bonds of each deal are reserved, or else owed."""
        return all(self.left(deal.claim or deal.collateral) == deal.bonds for deal in self.deals)

    @invariant
    def has_one_deal_for_each_name(self) -> bool:
        """No deal is forgotten, and no name is used twice."""
        return len(self.deals) + len(self.ended) == len(self.borrowers)

    @figure
    def loans(self) -> int:
        return sum(1 for deal in self.deals if deal.debt)

    @figure
    def defaults(self) -> int:
        return len(self.defaulted)
