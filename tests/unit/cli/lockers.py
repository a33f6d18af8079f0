"""Small contracts for the search of calls: a right one, and variants with one flaw each."""

from chainsim.contracts import Contract, Hold, Money, PartyId, Table, call, invariant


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


class Counting(Forgetful):
    """Loses a hold and breaks an invariant in one call."""

    locked = Table(bool)

    @call
    def lock(self, amount: Money) -> None:
        super().lock(amount)
        self.locked[self.sender] = True

    @invariant
    def has_each_hold(self) -> bool:
        return len(self.locked) == len(self.holds)


class Overdrawn(Locker):
    """Pays more than a hold has, which the ledger refuses."""

    @call
    def give(self, to: PartyId) -> None:
        self.require(self.sender in self.holds and to != self.sender, "nothing to give")
        hold = self.holds[self.sender]
        self.pay(hold, self.left(hold) * 2, to=to)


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
