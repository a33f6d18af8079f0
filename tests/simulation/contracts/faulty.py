"""A contract with a choice of bugs, each of which strikes at the number 3."""
# ruff: noqa: TID251

import secrets
from itertools import cycle

from chainsim.contracts import Contract, Hold, Money, Table, call, figure, invariant
from chainsim.examples.contracts.transfer_fee import TransferFee
from tests.simulation.settlements.loans import called, market

LAST = 0
SEEN = set()
SQUARES = {}
SUMS = []


class Tally(Contract):
    bug: str = ""

    rows = Table(int)
    holds = Table(Hold)
    calls = 0

    @call
    def add(self, n: int) -> object:
        global LAST
        if self.bug == "stale-global":
            LAST, n = (n, n) if n == 1 else (LAST, n + LAST * (n == 3))
        self.rows["sum"] = self.rows.get("sum", 0) + (self.spoilt(n) if n == 3 else n)
        return self.rows if (self.bug, n) == ("result", 3) else None

    @call
    def lock(self, amount: Money) -> None:
        self.holds[0] = self.reserve(amount)

    def spoilt(self, n):
        match self.bug:
            case "exception":
                return n // 0
            case "loop":
                while True:
                    pass
            case "random":
                return secrets.randbits(60)
            case "class":
                Tally.calls += 1
                return Tally.calls
            case "global":
                self.require(n not in SEEN, "it was added before")
                SEEN.add(n)
            case "cache":
                return SQUARES.setdefault(n, n * n)
            case "figure-of-global":
                SUMS.append(n)
        return n

    def on_hold_ended(self, hold, amount):
        raise KeyError(hold.number)

    @invariant
    def is_small(self):
        if self.bug == "generator":
            return (row < 6 for row in self.rows)
        if self.bug == "in-invariant":
            return self.rows["none"]
        return self.bug != "large" or self.rows.get("sum", 0) < 6

    @figure
    def count(self):
        return len(SUMS) if self.bug != "in-figure" else self.rows["none"]


class BrokenFee(TransferFee):
    """Fails in a line of the example."""

    fees = None


class WrongHook(Tally):
    def on_hold_ended(self, hold):
        pass


def numbers(_random):
    return (("ash", f"tally.add(n={n})") for n in cycle((1, 1, 3, 1, 3)))


def tally(bug="", *steps, **more):
    """A scenario in which the numbers 1 to 4 are added; the last two share a block."""
    added = [called(min(n, 2), "ash", f"tally.add(n={n})", wait=False) for n in (1, 2, 3, 4)]
    contracts = {"tally": {"code": f"{__name__}:Tally", "bug": bug}}
    return market(*(steps or added), duration="5s", contracts=contracts) | more
