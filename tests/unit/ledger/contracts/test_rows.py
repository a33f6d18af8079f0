"""No change to a contract's row is lost, and rules version 13 stores rows as it did."""

from dataclasses import dataclass, field, replace
from datetime import date
from decimal import Decimal

import msgspec
import pytest

from chainsim.contracts import Contract, Debt, Hold, Money, Table, call, invariant
from consensus.errors import ReturnedValue
from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.store.kinds import CONTRACT_ROW
from tests.unit.ledger.contracts.market import Market, bonds, market_genesis


@dataclass
class Note:
    text: str = ""


@dataclass(frozen=True)
class Round:
    claimed: list[str] = field(default_factory=list)
    total: Decimal = Decimal(0)
    shares: dict[str, int] = field(default_factory=dict)
    seen: set[int] = field(default_factory=set)


@dataclass(frozen=True)
class LongRound(Round):
    days: int = 0


EMPTY = Round()


class Bonus(Contract):
    """Each call's name says what it does with the row 1."""

    rounds = Table(Round)
    notes = Table(tuple[Note])
    holds = Table(Hold)

    @call
    def start(self) -> None:
        self.rounds[1], self.notes[1] = Round(["a"]), (Note(),)

    @call
    def append(self) -> None:
        self.rounds[1].claimed.append("b")

    @call
    def assign_in_loop(self) -> None:
        for row in self.rounds:
            row.shares["b"] = 1

    @call
    def add_to_first(self) -> None:
        self.rounds.first().seen.add(1)

    @call
    def change_inner_record(self) -> None:
        self.notes[1][0].text = "b"

    @call
    def append_after_storing(self) -> None:
        row = self.rounds[1] = Round()
        row.claimed.append("b")

    @call
    def append_after_two_updates(self) -> None:
        row = self.rounds[1]
        for _ in range(2):
            self.rounds[1] = replace(self.rounds[1], total=Decimal(5))
        row.claimed.append("b")

    @call
    def append_and_store(self) -> None:
        row = self.rounds[1]
        row.claimed.append("b")
        self.rounds[1] = row

    @call
    def append_and_update(self) -> None:
        self.rounds[1].claimed.append("b")
        self.rounds[1] = replace(self.rounds[1], total=5)
        assert type(self.rounds[1].total) is Decimal

    @call
    def store_append_and_update(self) -> None:
        row = self.rounds[1] = Round(["a"])
        row.claimed.append("b")
        self.rounds[1] = replace(self.rounds[1], total=Decimal(5))

    @call
    def begin_with_a_constant(self) -> None:
        self.rounds[1] = self.rounds[2] = EMPTY
        row = self.rounds[1]
        row.claimed.extend("ab")
        self.rounds[1] = row

    @call
    def append_and_move(self) -> None:
        row = self.rounds[1]
        row.claimed.append("b")
        del self.rounds[1]
        self.rounds[0] = row

    @call
    def append_and_refuse(self) -> None:
        self.append()
        self.require(False, "no")

    @call
    def store_oddly(self) -> dict[str, int]:
        row = LongRound(shares={"b": 1, "a": 2}, seen={8, 1})
        self.rounds[Decimal("2.0"),] = row
        self.rounds[2].claimed.append("b")
        return row.shares

    @call
    def schedule(self) -> dict[date, set[str]]:
        self.rounds[1] = Round(shares={"b": 1, "a": 2}, seen={8, 1})
        return {date(2026, 1, 6): set("cab"), date(2026, 1, 5): set()}

    @call
    def lock(self, amount: Money) -> None:
        self.holds[1] = self.reserve(amount)

    def on_hold_ended(self, hold, amount):
        self.append()

    @invariant
    def uses_up_its_copy(self):
        return self.rounds.first().claimed.pop()


def started(genesis=None):
    market = Market(ContractProgram(Bonus, "bonus", {}), genesis=genesis)
    market.result("dealer-1", "bonus.start")
    return market


@pytest.mark.parametrize(
    ("method", "part"),
    [
        ("append", "row.claimed of rounds[1]"),
        ("assign_in_loop", "row.shares of rounds[1]"),
        ("add_to_first", "row.seen of rounds[1]"),
        ("change_inner_record", "row[0].text of notes[1]"),
        ("append_after_storing", "row.claimed of rounds[1]"),
        ("append_after_two_updates", "row.claimed of rounds[1]"),
    ],
)
def test_a_change_that_is_not_stored_is_an_error_that_names_its_field(method, part):
    with pytest.raises(ReturnedValue) as error:
        started().call("dealer-1", f"bonus.{method}")
    assert f"bonus.{method} changed {part} " in str(error.value)


def test_a_change_that_the_hook_does_not_store_is_an_error():
    market = started()
    market.result("dealer-1", "bonus.lock", amount=bonds(1))
    with pytest.raises(ReturnedValue, match="on_hold_ended changed"):
        market.freeze("dealer-1", int(sum(market.parts("dealer-1"))))


@pytest.mark.parametrize(
    "method",
    [
        "append_and_store",
        "append_and_update",
        "store_append_and_update",
        "begin_with_a_constant",
        "append_and_move",
    ],
)
def test_a_change_lasts_if_the_row_is_stored_afterwards(method):
    market = started()
    market.result("dealer-1", f"bonus.{method}")
    assert market.contract("bonus").rounds.first().claimed == ["a", "b"]
    assert EMPTY.claimed == []


def test_a_refused_call_and_an_invariant_may_change_their_copies():
    market = started()
    assert market.call("dealer-1", "bonus.append_and_refuse").code == "E_CONTRACT"
    assert market.alarms() == {}
    assert market.contract("bonus").rounds[1].claimed == ["a"]


def test_a_dict_keeps_its_order_and_a_set_is_sorted_in_a_row_and_a_result():
    market = started()
    result = market.result("dealer-1", "bonus.schedule")
    assert list(result.items()) == [("2026-01-06", ["a", "b", "c"]), ("2026-01-05", [])]
    stored = '{"claimed":[],"total":"0","shares":{"b":1,"a":2},"seen":[1,8]}'
    assert stored in market.ledger.values(CONTRACT_ROW)


def test_a_type_that_no_row_can_have_is_refused_with_its_field():
    @dataclass(frozen=True)
    class Claim:
        basis: Hold | Debt

    with pytest.raises(TypeError, match=r"Claim\.basis"):
        Table(Claim)


def test_rules_version_13_stores_what_it_did():
    # Old version: the expected entry and result are those of release 0.20.0.
    market = started(msgspec.structs.replace(market_genesis(), rules_version=13))
    assert list(market.result("dealer-1", "bonus.store_oddly")) == ["a", "b"]
    key = "n50000000000000000000200000000000000000000"
    entry = '{"claimed":[],"total":"0","shares":{"a":2,"b":1},"seen":[1,8],"days":0}'
    assert market.ledger.get(CONTRACT_ROW, "bonus", "rounds", key) == entry
