"""Unusual input to a contract gives a result or a message, and never an internal error."""

from datetime import timedelta
from decimal import Decimal

import pytest

import chainsim
from chainsim.contracts import Contract, Money, call
from chainsim.support.exit_codes import Refused
from chainsim.testing import cluster
from tests.simulation.settlements.loans import called, market

HALF_A_CHARACTER = "\ud800"


class Odd(Contract):
    note: str = ""

    @call
    def promise(self, dollars: Decimal = Decimal(1), term: timedelta = timedelta()) -> None:
        self.owe(self.sender, "elm", Money(dollars, "USD"), due=term)

    @call
    def refuse(self, reason: str = HALF_A_CHARACTER) -> None:
        self.require(False, reason)

    @call
    def pay_nobody(self) -> None:
        self.pay(self.reserve(Money(1, "USD")), Money(1, "USD"), to=HALF_A_CHARACTER)


CODE = f"{__name__}:Odd"


def with_odd(*steps):
    return market(*steps, duration="5s", contracts={"odd": CODE})


def test_amounts_times_and_texts_out_of_range_are_refused():
    codes = {
        "odd.promise(dollars=1e30)": "E_AMOUNT",
        "odd.promise(dollars=1e999999)": "E_AMOUNT",
        "odd.promise(term='328500000d')": "E_DATE",
        "odd.refuse()": "E_CONTRACT",
        "odd.pay_nobody()": "E_UNVERIFIED",
    }
    steps = [called(1, "ash", text, expect_code=code) for text, code in codes.items()]
    assert chainsim.run(with_odd(*steps)).ok


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (r"odd.refuse(reason='\ud800')", "half of a character"),
        ("odd.promise(term='99999999999d')", "term: expected at most"),
    ],
)
def test_an_argument_that_cannot_be_sent_is_an_error_of_the_file(text, problem):
    with pytest.raises(Refused, match=problem):
        chainsim.run(with_odd(called(1, "ash", text)))


def test_a_scenario_with_a_contract_needs_no_steps():
    scenario = with_odd()
    del scenario["steps"]
    assert cluster(scenario=scenario).party("ash").call("odd.promise").ok


def test_the_short_form_replaces_only_the_code(tmp_path):
    base = 'schema = 6\nparties = ["ash"]\ncontracts.odd = { code = "gone:Gone", note = "kept" }'
    (tmp_path / "base.toml").write_text(base, encoding="utf-8")
    variant = f'extends = "base.toml"\ncontracts.odd = "{CODE}"'
    (tmp_path / "variant.toml").write_text(variant, encoding="utf-8")
    for scenario in (
        chainsim.load(tmp_path / "variant.toml"),
        chainsim.load(tmp_path / "base.toml", settings={"contracts.odd": CODE}),
    ):
        assert scenario.contracts == {"odd": {"code": CODE, "note": "kept"}}
