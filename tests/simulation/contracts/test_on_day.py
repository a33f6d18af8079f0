"""The checks of contracts cover ``on_day``, which runs without any call."""
# ruff: noqa: TID251

import secrets

import pytest

import chainsim
from chainsim.contracts import Contract, Hold, Money, Table, call, invariant
from consensus.errors import Nondeterminism
from tests.simulation.contracts.unsteady import NAMES
from tests.simulation.settlements.loans import called, market

pytestmark = pytest.mark.slow


class Daily(Contract):
    """Has a choice of bugs, which strike as the second day opens."""

    bug: str = ""

    texts = Table(str)
    holds = Table(Hold)

    @call
    def lock(self) -> None:
        self.holds[0] = self.reserve(Money(5, "USD"))

    def on_day(self):
        if self.today.day == 1:
            return
        match self.bug:
            case "random":
                self.texts[0] = secrets.token_hex()
            case "set":
                self.texts[0] = "".join(NAMES)
            case "invariant":
                self.texts[0] = "wrong"
            case "hold":
                del self.holds[0]

    @invariant
    def is_right(self):
        return self.texts.get(0) != "wrong"


def two_days(bug):
    """A scenario in which a sound contract comes before the one with the bug."""
    code = f"{__name__}:Daily"
    contracts = {"sound": {"code": code}, "daily": {"code": code, "bug": bug}}
    calendar = market()["calendar"] | {"day": "3s"}
    lock = called(1, "ash", "daily.lock()")
    return market(lock, duration="5s", calendar=calendar, contracts=contracts)


@pytest.mark.parametrize("bug", ["random", "set"])
def test_nondeterminism_in_on_day_is_named(bug):
    with pytest.raises(Nondeterminism, match=r"daily\.on_day \(DAY_OPEN"):
        chainsim.run(two_days(bug))


@pytest.mark.parametrize(
    ("bug", "text"),
    [("invariant", "is_right is false after DAY_OPEN"), ("hold", "daily.on_day in DAY_OPEN")],
)
def test_a_broken_invariant_or_a_lost_hold_in_on_day_fails_the_check(bug, text):
    checks = chainsim.run(two_days(bug)).summary.checks
    [finding] = (each for check in checks if check.name == "contracts" for each in check.findings)
    assert text in finding.text
