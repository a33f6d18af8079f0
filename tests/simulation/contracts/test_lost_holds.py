"""A hold that no row of its contract contains fails the check, which names the request at fault."""

from dataclasses import dataclass
from unittest import mock

import pytest

import chainsim
from chainsim.checks.safety import lost_holds
from chainsim.contracts import Contract, Hold, Money, Table, call
from chainsim.explore.sweep.ledger_run import run_on_ledger
from nodes.ledger.store.kinds import CONTRACT_ROW
from tests.simulation.settlements.loans import called, market

pytestmark = pytest.mark.slow


@dataclass(frozen=True)
class Box:
    label: str
    contents: dict[str, list[Hold | None]]


class Desk(Contract):
    boxes = Table(Box)
    numbers = Table(int)

    @call
    def lock(self, name: str) -> None:
        self.keep(name, self.reserve(Money(5, "USD")))

    @call
    def lock_by_number(self) -> None:
        self.numbers[0] = self.reserve(Money(5, "USD")).number

    @call
    def copy(self, name: str, to: str) -> None:
        self.boxes[to] = self.boxes[name]

    @call
    def drop(self, name: str) -> None:
        del self.boxes[name]

    @call
    def spend(self, name: str, dollars: int) -> None:
        self.pay(self.boxes[name].contents["all"][1], Money(dollars, "USD"), to="elm")
        self.drop(name)

    @call
    def keep(self, name: str, hold: Hold) -> None:
        self.boxes[name] = Box(name, {"all": [None, hold]})

    def on_hold_ended(self, hold, amount):
        for name, _ in self.boxes.items():
            self.drop(name)


def desk(*blocks, more=()):
    """A scenario in which ash makes the calls of each of ``blocks`` in one block."""
    steps = [
        called(0, "ash", text if "." in text else f"desk.{text}", wait=False)
        | {"at": f"{1000 * second + position}ms"}
        for second, block in enumerate(blocks, 1)
        for position, text in enumerate(block.split("; "))
    ]
    contracts = {name: {"code": f"{__name__}:Desk"} for name in ("desk", "other")}
    return market(*steps, *more, duration="6s", contracts=contracts, network={"latency": "5ms"})


def losses(scenario):
    [check] = (each for each in chainsim.run(scenario).summary.checks if each.name == "contracts")
    return [finding.text.split(": ", 1)[1] for finding in check.findings]


LOCK, DROP, COPY = "lock(name='a')", "drop(name='a')", "copy(name='a', to='b')"
FOREIGN = "{'number': 1, 'owner': 'ash', 'account': 'ash/cash', 'asset': 'USD'}"


@pytest.mark.parametrize(
    ("blocks", "culprit"),
    [
        (["lock(name='z'); lock_by_number(); lock(name='y')"], "lock_by_number()"),
        ([LOCK, f"lock(name='z'); {LOCK}; lock(name='y')"], "lock(name=a)"),
        ([f"{LOCK}; lock(name='z'); {DROP}"], "drop(name=a)"),
        ([f"{LOCK}; {COPY}", f"drop(name='b'); {DROP}; lock(name='z')"], "drop(name=a)"),
        ([f"{LOCK}; {COPY}", DROP, "drop(name='b')", LOCK], "drop(name=b)"),
        ([LOCK, f"other.keep(name='a', hold={FOREIGN})", DROP], "drop(name=a)"),
    ],
)
def test_the_call_that_lost_a_hold_is_named_once(blocks, culprit):
    [loss] = losses(desk(*blocks))
    assert loss.startswith(f"desk.{culprit} by ash lost hold")


def test_the_finding_says_what_is_left_and_what_to_do():
    [loss] = losses(desk(LOCK, "spend(name='a', dollars=3)"))
    assert loss == (
        "desk.spend(name=a, dollars=3) by ash lost hold 1, so 2.00 USD stay reserved in ash/cash "
        "for good; release it, or keep the Hold itself in a row"
    )


def test_a_hook_that_drops_another_hold_is_named_with_its_order():
    lock = called(1, "elm", "desk.lock(name='b')")
    freeze = {"at": "2s", "freeze": "ash", "amount": "10,000 USD"}
    [loss] = losses(desk(LOCK, more=[lock, freeze]))
    assert loss.startswith("desk.on_hold_ended after FREEZE")


def test_a_hold_that_moves_between_rows_or_is_used_up_is_not_lost():
    back = "copy(name='b', to='a'); drop(name='b')"
    assert losses(desk(LOCK, f"{COPY}; {DROP}", back, "spend(name='a', dollars=5)")) == []


def test_a_run_of_the_ledger_alone_finds_a_lost_hold():
    [found] = run_on_ledger(chainsim.load(desk(LOCK, DROP))).found
    assert (found.kind, found.category) == ("safety", "desk.lost-hold")


def test_a_block_costs_only_the_rows_that_it_wrote():
    index = lost_holds.HoldIndex()
    index.apply({(CONTRACT_ROW, "desk", "numbers", str(key)): "1" for key in range(100)})
    with mock.patch.object(lost_holds, "_holds_in", side_effect=lost_holds._holds_in) as read:
        index.lost_by({(CONTRACT_ROW, "desk", "numbers", "7"): "2"})
    assert read.call_count == 1
