"""Contracts for business from public pilots. The shipped examples have more."""

import hashlib
from collections import defaultdict
from dataclasses import dataclass, replace
from datetime import date, timedelta
from decimal import Decimal
from fractions import Fraction

from chainsim.contracts import Contract, Debt, Hold, Money, PartyId, Table, call, invariant
from chainsim.examples.contracts.callable_bond import CallableBond


class TapBond(CallableBond):
    """A callable bond that its issuer sells on tap, at par."""

    @call
    def subscribe(self, face: Money) -> None:
        cost = Money(face.amount, "USD") + self.accrued(face)
        self.pay(self.reserve(cost), cost, to=self.terms(self.series).issuer)
        self.mint(face, to=self.sender)


class Amortising(Contract):
    """Repays the face value in equal parts. The ledger pays the coupons, and the last part."""

    series: str
    repayments: list[date]  # before the maturity
    declared = Table(bool)

    def on_day(self) -> None:
        for day in self.repayments:
            if day <= self.today and day not in self.declared:
                parts_left = 1 + len(self.repayments) - len(self.declared)
                self.declare_redemption(self.series, Fraction(1, parts_left), due=self.today)
                self.declared[day] = True


class Floater(Contract):
    """A coupon that compounds overnight rates, ACT/360. A day without a rate keeps the last."""

    series: str
    agent: PartyId
    spread: Decimal
    coupon_dates: list[date]
    state = Table(Decimal)

    @call
    def fix(self, rate: Decimal) -> None:
        self.require(self.sender == self.agent, "only the agent")
        self.state["rate"] = rate

    def on_day(self) -> None:
        today = self.today.toordinal()
        nights = today - self.state.get("day", today)
        rate = self.state.get("rate", Decimal(0))
        growth = self.state.get("growth", 1) * (1 + rate * nights / 36000)
        spread = self.state.get("spread", 0) + self.spread * nights / 36000
        if self.today in self.coupon_dates:
            self.declare_income(self.series, growth - 1 + spread, due=self.today)
            growth, spread = 1, 0
        self.state["day"], self.state["growth"], self.state["spread"] = today, growth, spread


def seal(bidder, face, price, salt):
    return hashlib.sha256(f"{bidder}|{face}|{price}|{salt}".encode()).hexdigest()


@dataclass(frozen=True)
class Bid:
    deposit: Hold
    digest: str
    face: int = 0
    price: Decimal = Decimal(0)


class Placement(Contract):
    """A sale by sealed bids at one price. The bonds are minted as they are allotted."""

    size: Money
    commit_until: timedelta
    reveal_until: timedelta
    bids = Table(Bid)

    @call
    def commit(self, digest: str, deposit: Money) -> None:
        self.require(self.now <= self.commit_until and self.sender not in self.bids, "too late")
        self.bids[self.sender] = Bid(self.reserve(deposit), digest)

    @call
    def reveal(self, face: int, price: Decimal, salt: str) -> None:
        self.require(self.commit_until < self.now <= self.reveal_until, "not the time to reveal")
        bid = self.bids.get(self.sender)
        self.require(bid and bid.digest == seal(self.sender, face, price, salt), "no such bid")
        self.bids[self.sender] = replace(bid, face=face, price=price)

    @call
    def allot(self) -> None:
        self.require(self.now > self.reveal_until, "too early")
        left, fills = int(self.size.amount), []
        for cut_off in sorted({bid.price for bid in self.bids if bid.face}, reverse=True):
            level = [bid for bid in self.bids if bid.face and bid.price == cut_off]
            demand = sum(bid.face for bid in level)
            fills += [(bid, bid.face * min(left, demand) // demand) for bid in level]
            left -= demand
            if left <= 0:
                break
        issuer = self.terms(self.size.asset).issuer
        for bid, face in fills:
            self.mint(Money(face, self.size.asset), to=bid.deposit.owner)
            self.pay(bid.deposit, Money(face * cut_off / 100, "USD"), to=issuer)
        for bidder, bid in list(self.bids.items()):
            self.release(bid.deposit)
            del self.bids[bidder]


class CarbonCredits(Contract):
    """Credits that are minted to a green bond's holders, and burnt when they retire them."""

    bond: str
    verifier: PartyId

    @call
    def attest(self, tonnes: Money) -> None:
        self.require(self.sender == self.verifier, "only the verifier")
        for holder, face in self.holders(self.bond).items():
            if share := self.rounded(tonnes * face.amount / self.supply(self.bond).amount):
                self.mint(share, to=holder)

    @call
    def retire(self, tonnes: Money) -> None:
        self.burn(self.reserve(tonnes))


class Meeting(Contract):
    """A consent solicitation. Votes count as held on the record date, and the bonds stay free."""

    bond: str
    payer: PartyId
    record_date: date
    closes: date
    weights = Table(Decimal)
    votes = Table(bool)

    def on_day(self) -> None:
        if self.today > self.record_date and not self.weights:
            for holder, face in self.holders(self.bond).items():
                self.weights[holder] = face.amount

    @call
    def vote(self, *, yes: bool) -> None:
        self.require(self.sender in self.weights and self.today <= self.closes, "no vote")
        self.votes[self.sender] = yes

    @call
    def count(self) -> None:
        self.require(self.sender == self.payer and self.today > self.closes, "not now")
        cast = sum(self.weights[voter] for voter, _ in self.votes.items())
        ayes = {voter: self.weights[voter] for voter, yes in self.votes.items() if yes}
        self.require(2 * cast >= sum(self.weights), "no quorum")
        self.require(4 * sum(ayes.values()) >= 3 * cast, "no majority")
        for voter, face in ayes.items():
            fee = Money(face * 25 / 10_000, "USD")
            self.pay(self.reserve(fee), fee, to=voter)


@dataclass(frozen=True)
class Trade:
    seller: str
    buyer: str
    bonds: Money
    cash: Money
    is_matched: bool = False


def net_positions(trades):
    net = defaultdict(Decimal)
    for trade in trades:
        legs = (trade.seller, trade.buyer, trade.bonds), (trade.buyer, trade.seller, trade.cash)
        for payer, payee, amount in legs:
            net[payer, amount.asset] -= amount.amount
            net[payee, amount.asset] += amount.amount
    return dict(net)


class Netting(Contract):
    """Matched trades settle net in one cycle, without those of a party that is short."""

    trades = Table(Trade)
    cover = Table(Hold)

    @call
    def instruct(self, ref: str, buyer: PartyId, bonds: Money, cash: Money) -> None:
        self.trades[ref] = Trade(self.sender, buyer, bonds, cash)

    @call
    def match(self, ref: str) -> None:
        self.require(self.trades[ref].buyer == self.sender, "not your trade")
        self.trades[ref] = replace(self.trades[ref], is_matched=True)

    @call
    def fund(self, amount: Money) -> None:
        if hold := self.cover.get((self.sender, amount.asset)):
            self.resize(hold, self.left(hold) + amount)
        else:
            self.cover[self.sender, amount.asset] = self.reserve(amount)

    def covered(self, key):
        return self.left(self.cover[key]).amount if key in self.cover else 0

    @call
    def cycle(self) -> None:
        batch = [trade for trade in self.trades if trade.is_matched]
        net = net_positions(batch)
        while short := [key[0] for key, amount in net.items() if -amount > self.covered(key)]:
            batch = [trade for trade in batch if min(short) not in (trade.seller, trade.buyer)]
            net = net_positions(batch)
        for payer, asset in sorted(net):
            for payee in sorted(party for party, other in net if other == asset):
                if (part := min(-net[payer, asset], net[payee, asset])) > 0:
                    self.pay(self.cover[payer, asset], Money(part, asset), to=payee)
                    net[payer, asset] += part
                    net[payee, asset] -= part
        for key, hold in list(self.cover.items()):
            self.release(hold)
            del self.cover[key]


@dataclass(frozen=True)
class Loan:
    lender: str
    borrower: str
    bonds: Money
    offer: Hold
    collateral: Hold | None = None
    income: Debt | None = None


class Lending(Contract):
    """A loan of bonds against cash, with a margin of 2 % and a manufactured coupon."""

    loans = Table(Loan)

    def margin_of(self, loan):
        worth = self.fixing(loan.bonds.asset).price * loan.bonds.amount
        return self.rounded(worth * Decimal("1.02"))

    @call
    def offer(self, ref: str, bonds: Money, to: PartyId) -> None:
        self.loans[ref] = Loan(self.sender, to, bonds, self.reserve(bonds))

    @call
    def borrow(self, ref: str) -> None:
        loan = self.loans[ref]
        self.loans[ref] = replace(loan, collateral=self.reserve(self.margin_of(loan)))
        self.pay(loan.offer, loan.bonds, to=loan.borrower)

    @call
    def top_up(self, ref: str) -> None:
        self.resize(self.loans[ref].collateral, self.margin_of(self.loans[ref]))

    def on_day(self) -> None:
        """Frees excess collateral, and owes the lender a coupon that the ledger pays today."""
        for ref, loan in self.loans.items():
            if not loan.collateral:
                continue
            self.resize(loan.collateral, min(self.margin_of(loan), self.left(loan.collateral)))
            if coupon := self.coupon(loan.bonds):
                owed = self.owe(loan.borrower, loan.lender, coupon, due=self.business_day(2))
                self.loans[ref] = replace(loan, income=owed)

    @call
    def give_back(self, ref: str) -> None:
        loan = self.loans[ref]
        if loan.income:
            self.pay(loan.collateral, self.left(loan.income), to=loan.lender, settles=loan.income)
        self.pay(self.reserve(loan.bonds), loan.bonds, to=loan.lender)
        self.release(loan.collateral)
        del self.loans[ref]

    @invariant
    def is_collateralised(self) -> bool:
        return all(self.left(loan.collateral) for loan in self.loans if loan.collateral)
