"""Settings and arguments are read by the types behind their annotations."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import date, timedelta
from decimal import Decimal
from typing import Annotated, Final, NamedTuple, NewType

import msgspec
import pytest

from chainsim.contracts import Contract, Money, PartyId, call
from nodes.ledger.values.contract_records import DeployedContract
from scenarios.plan.contracts import CallReader, load_program
from scenarios.verbs.call_text import call_text
from scenarios.verbs.names import Names
from scenarios.verbs.spec import VerbError
from tests.unit.ledger.contracts.market import market_genesis

type Cash = Money
type Parties = Sequence[PartyId]
type ByDay[Value] = dict[date, Value]
type Positive = Annotated[int, msgspec.Meta(gt=0)]
Term = NewType("Term", timedelta)
FIVE, LONG = Money(Decimal("5.00"), "PKR"), "0.12345678901234567890123"


class Quote(NamedTuple):
    price: Decimal
    size: Cash


@dataclass(frozen=True)
class Leg:
    to: PartyId
    amount: Money


class Desk(Contract):
    limit: Final[Cash | None] = None
    minimum: Final = FIVE
    members: Parties = ()
    terms: Mapping[int, Term] | None = None
    odd: Money | Leg | None = None

    @call
    def take(
        self,
        *,
        cash: Cash | None = None,
        parties: Parties = (),
        schedule: ByDay[Cash] | None = None,
        rates: list[Decimal] | None = None,
        pair: tuple[Term, Cash] | None = None,
        terms: frozenset[timedelta] = frozenset(),
        quotes: tuple[Quote, ...] = (),
        leg: Leg | None = None,
        count: Positive = 1,
        anything: list | None = None,
    ) -> None:
        pass


def deploy(**settings):
    deployed = DeployedContract("desk", f"{__name__}:Desk", msgspec.json.encode(settings).decode())
    genesis = msgspec.structs.replace(market_genesis(), contracts=(deployed,))
    return load_program(deployed, Names(genesis)), genesis


def arguments(text):
    program, genesis = deploy()
    return program.arguments(CallReader(genesis)(text, Names(genesis)))


@pytest.mark.parametrize(
    ("name", "text", "value"),
    [
        ("cash", "'5 PKR'", FIVE),
        ("parties", "('ann', 'sbp')", ["ann", "sbp"]),
        ("schedule", "{'2026-01-05': '5 PKR'}", {date(2026, 1, 5): FIVE}),
        ("rates", f"[{LONG}, -1.10, 3]", [Decimal(LONG), Decimal("-1.10"), Decimal(3)]),
        ("pair", "['2s', '5 PKR']", (timedelta(seconds=2), FIVE)),
        ("terms", "{'2s'}", frozenset([timedelta(seconds=2)])),
        ("quotes", f"[({LONG}, '5 PKR')]", (Quote(Decimal(LONG), FIVE),)),
        ("leg", "{'to': 'ann', 'amount': '5 PKR'}", Leg("ann", FIVE)),
        ("anything", "[0.5, true]", [0.5, True]),
    ],
)
def test_an_argument_reaches_its_method_as_written(name, text, value):
    assert repr(arguments(f"desk.take({name}={text})")[name]) == repr(value)


def test_the_kit_writes_collections_that_read_back():
    given = {"schedule": {date(2026, 1, 5): FIVE}, "rates": [Decimal(LONG)]}
    given["terms"] = frozenset([timedelta(1), timedelta(2)])
    assert arguments(call_text("desk.take", given)).items() >= given.items()


@pytest.mark.parametrize(
    "text",
    [
        "parties=['anne']",
        "parties='ann'",
        "pair=['2s']",
        "rates=['nan']",
        "leg={'to': 'anne', 'amount': '5 PKR'}",
        "count=0",
    ],
)
def test_a_wrong_part_is_an_error_of_its_argument(text):
    with pytest.raises(VerbError, match=f"desk.take, {text.partition('=')[0]}: "):
        arguments(f"desk.take({text})")


def test_settings_are_read_as_arguments_are():
    program, _ = deploy(limit="5 PKR", minimum="5 PKR", members=["ann"], terms={"1": "2s"})
    terms = {1: timedelta(seconds=2)}
    assert program.settings == {"limit": FIVE, "minimum": FIVE, "members": ["ann"], "terms": terms}


@pytest.mark.parametrize(("name", "value"), [("members", ["anne"]), ("odd", "5 PKR")])
def test_a_setting_that_cannot_be_read_is_an_error_of_that_setting(name, value):
    with pytest.raises(VerbError) as error:
        deploy(**{name: value})
    assert error.value.field == name
