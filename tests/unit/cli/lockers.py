"""Small contracts for the search of calls: a right one, and variants with one flaw each."""

from chainsim.contracts import Contract, Hold, Money, Table, call, invariant


class Locker(Contract):
    """Keeps one hold for each party."""

    holds = Table(Hold)

    @call
    def lock(self, amount: Money) -> None:
        self.require(self.sender not in self.holds, "already locked")
        self.require(self.rounded(amount), "nothing to lock")
        self.holds[self.sender] = self.reserve(amount)

    @call
    def unlock(self) -> None:
        self.require(self.sender in self.holds, "nothing is locked")
        self.release(self.holds[self.sender])
        del self.holds[self.sender]


class Forgetful(Locker):
    @call
    def unlock(self) -> None:
        self.require(self.sender in self.holds, "nothing is locked")
        del self.holds[self.sender]


class Unchecked(Locker):
    @call
    def unlock(self) -> None:
        self.release(self.holds[self.sender])
        del self.holds[self.sender]


class Deaf(Locker):
    """Doesn't notice that an authority has ended a hold."""

    @invariant
    def is_covered(self) -> bool:
        return all(self.left(hold) for hold in self.holds)


class Open(Locker):
    """Lets any party take what another has locked."""

    @call
    def take(self) -> None:
        hold = self.holds.first()
        self.require(hold and hold.owner != self.sender, "nothing to take")
        self.pay(hold, self.left(hold), to=self.sender)


class Shut(Contract):
    @call
    def knock(self) -> None:
        self.require(False, "closed")
