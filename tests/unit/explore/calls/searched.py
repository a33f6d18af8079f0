"""Small contracts for the tests of the search of calls. Each flaw needs another kind of move."""

from dataclasses import dataclass
from datetime import timedelta
from enum import Enum
from typing import Literal, NamedTuple

from chainsim.contracts import Contract, Hold, Money, PartyId, Table, call, invariant


class Locker(Contract):
    """Is right: it gives each party its own money back."""

    holds = Table(Hold)

    @call
    def put(self, amount: Money) -> None:
        self.require(self.sender not in self.holds, "in use")
        self.holds[self.sender] = self.reserve(amount)

    @call
    def take(self) -> None:
        self.require(self.sender in self.holds, "empty")
        self.release(self.holds[self.sender])
        del self.holds[self.sender]


class Forgetful(Locker):
    @call
    def put(self, amount: Money) -> None:
        self.holds[self.sender] = self.reserve(amount)


class Unguarded(Locker):
    @call
    def take(self, owner: PartyId) -> None:
        self.require(owner in self.holds, "empty")
        self.pay(self.holds[owner], self.left(self.holds[owner]), to=self.sender)
        del self.holds[owner]


class Trusting(Locker):
    """Doesn't expect an authority to end a hold."""

    @call
    def put(self, amount: Money) -> None:
        self.require(amount, "put something")
        super().put(amount)

    @invariant
    def is_covered(self) -> bool:
        return all(self.left(hold) for hold in self.holds)


class Late(Contract):
    """Fails only within a second after a deadline that is a constant of its code."""

    since = Table(timedelta)

    @call
    def ring(self) -> None:
        waited = self.now - self.since.get("first", self.now)
        assert not timedelta(hours=5) < waited < timedelta(hours=5) + timedelta(seconds=1)
        self.since["first"] = self.since.get("first", self.now)


class Redeemed(Locker):
    @invariant
    def has_bonds(self) -> bool:
        return bool(self.supply("BOND"))


class Repriced(Locker):
    @invariant
    def is_at_par(self) -> bool:
        return self.fixing("BOND") is None


class Hooked(Contract):
    def on_transfer(self, giver, taker, amount) -> None:
        assert self.balance(giver, amount.asset) > amount


class Sealed(Contract):
    @call
    def reveal(self, secret: str) -> None:
        self.require(sum(map(ord, secret)) == 1072, "wrong secret")
        assert self.sender == "ann"


class Endless(Contract):
    @call
    def spin(self) -> None:
        while True:
            pass


class Side(Enum):
    BUY = "buy"


class Leg(NamedTuple):
    amount: Money
    to: PartyId


@dataclass(frozen=True)
class Basket:
    legs: list[Leg]
    weights: dict[PartyId, int]


class Typed(Contract):
    @call
    def take(
        self, basket: Basket, side: Side, kind: Literal[1, 2], tags: set[str], due: timedelta | None
    ) -> None:
        pass
