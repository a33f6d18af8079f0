"""A repo: bonds against cash now, and back for a higher amount by a deadline.

During the loan the lender owns the bonds, but the contract keeps them reserved, so that they can
come back. After the deadline, the lender may keep them in place of the repayment.
"""

from dataclasses import dataclass, replace
from datetime import timedelta

from chainsim.contracts import Contract, Debt, Hold, Money, PartyId, Table, call, figure, invariant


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
    debt: Debt | None = None
    due: timedelta = timedelta()


class Repo(Contract):
    """Keeps the repos of any number of parties, each under a name that its borrower chooses."""

    deals = Table(Deal)
    defaulted = Table(Deal)

    @call
    def offer(
        self, name: str, to: PartyId, bonds: Money, loan: Money, repay: Money, term: timedelta
    ) -> None:
        """The borrower offers its bonds to a lender."""
        self.require(name not in self.deals, "the name is in use")
        self.require(to != self.sender, "borrow from another party")
        self.require(loan.asset == repay.asset != bonds.asset, "repay the currency of the loan")
        self.deals[name] = Deal(self.sender, to, bonds, loan, repay, term, self.reserve(bonds))

    @call
    def withdraw(self, name: str) -> None:
        deal = self.find(name)
        self.require(deal.borrower == self.sender and not deal.debt, "you have no such offer")
        self.close(name)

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
    def repay(self, name: str) -> None:
        """The borrower buys its bonds back. It may do so late, until the lender closes out."""
        deal = self.find(name)
        self.require(deal.borrower == self.sender and deal.debt, "you have no such loan")
        cash = self.reserve(deal.repayment)
        self.trade(deal.collateral, deal.bonds, cash, deal.repayment, settles=deal.debt)
        self.close(name)

    @call
    def close_out(self, name: str) -> None:
        """The lender keeps the bonds of an overdue loan."""
        deal = self.find(name)
        is_overdue = deal.debt and self.now > deal.due
        self.require(deal.lender == self.sender and is_overdue, "you have no overdue loan")
        assert deal.debt
        self.write_off(deal.debt)
        self.defaulted[name, deal.debt.number] = deal
        self.close(name)

    def on_hold_ended(self, hold: Hold, amount: Money) -> None:
        """If the bonds are seized or redeemed, they can't come back, so nothing is repaid."""
        for name, deal in self.deals.items():
            if deal.collateral == hold:
                if deal.debt:
                    self.forgive(deal.debt)
                del self.deals[name]

    def find(self, name: str) -> Deal:
        self.require(name in self.deals, f"there is no repo {name}")
        return self.deals[name]

    def close(self, name: str) -> None:
        self.release(self.deals[name].collateral)
        del self.deals[name]

    @invariant
    def is_covered(self) -> bool:
        return all(self.left(deal.collateral) == deal.bonds for deal in self.deals)

    @figure
    def loans(self) -> int:
        return sum(1 for deal in self.deals if deal.debt)

    @figure
    def defaults(self) -> int:
        return len(self.defaulted)
