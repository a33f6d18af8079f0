"""A payment that a contract misses gives the same net gains as one that a verb misses."""

from datetime import date
from fractions import Fraction

import pytest
from msgspec import UNSET

import chainsim
from chainsim.contracts import Contract, Hold, Money, PartyId, Table, call
from chainsim.report.wording.settlements.changes import gains_phrase
from chainsim.results.values.changes import Gain, SmallerPayment
from tests.simulation.settlements.loans import called, market

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]


class Till(Contract):
    holds = Table(Hold)

    @call
    def send(self, amount: Money, to: PartyId) -> None:
        self.pay(self.reserve(amount), amount, to=to)

    @call
    def lock(self, amount: Money) -> None:
        self.holds[len(self.holds)] = self.reserve(amount)

    @call
    def pay_out(self, to: PartyId) -> None:
        """Pays all that is locked, which may be nothing."""
        for hold in self.holds:
            if amount := self.left(hold):
                self.pay(hold, amount, to=to)

    @call
    def swap(self, bonds: Money) -> None:
        """Trades by two payments."""
        self.pay(self.reserve(bonds), bonds, to=self.holds[0].owner)
        self.pay_out(self.sender)


class Dividend(Contract):
    def on_day(self) -> None:
        if self.today == date(2027, 3, 3):
            self.declare_income("BOND", Fraction(3, 100), due=self.today)


def changes_of(fault, *steps):
    contracts = {"till": {"code": f"{__name__}:Till"}, **market()["contracts"]}
    expect = {"beside": "undisturbed", "refusals": "report"}
    scenario = market(*steps, faults=[fault], contracts=contracts, expect=expect, duration="17s")
    return chainsim.run(scenario).summary.changes


def by_verb(at_s, amount, to):
    return {"at": f"{at_s}s", "pay": amount, "from": "ash", "to": to, "wait": False}


def by_call(at_s, amount, to):
    return called(at_s, "ash", f"till.send(amount='{amount}', to='{to}')", wait=False)


def pay_out(at_s, by, to="elm"):
    return called(at_s, by, f"till.pay_out(to='{to}')", wait=False)


LOCK = called(1, "ash", "till.lock(amount='100 USD')")


@pytest.mark.parametrize(
    "steps",
    [
        [by_verb(5, "100 USD", "elm")],
        [by_call(5, "100 USD", "elm")],
        [called(5, "ash", "fee.send(amount='100 USD', to='elm')")],
        [LOCK, pay_out(5, "ash")],
    ],
    ids=["verb", "call", "with a fee", "from a hold"],
)
def test_a_payment_that_its_payer_missed_is_still_owed(steps):
    changes = changes_of("crash node=ash at=3s", *steps)
    assert (changes.gains, changes.counts_unpaid, changes.paid_less) == ((), True, UNSET)


@pytest.mark.parametrize("pay", [by_verb, by_call])
def test_a_payment_that_only_the_faults_made_possible_was_owed_anyway(pay):
    """Without the refund, the first payment fails, and so leaves the cash for the second."""
    refund = {"at": "1500ms", "pay": "5,000 USD", "from": "fir", "to": "ash", "wait": False}
    payments = pay(4, "12,000 USD", "elm"), pay(15, "9,000 USD", "fir")
    changes = changes_of("crash node=fir at=1s for=6s", refund, *payments)
    assert changes.balance_count > 0
    assert (changes.gains, changes.paid_less) == ((), UNSET)


def test_a_missed_payment_that_a_later_call_made_up_for_is_not_owed_again():
    changes = changes_of("crash node=ash at=3s", LOCK, pay_out(5, "ash"), pay_out(7, "elm"))
    assert (changes.balance_count, changes.gains) == (0, UNSET)


def test_a_missed_exchange_by_two_payments_costs_what_a_missed_trade_does():
    sale = {"at": "5s", "sell": "100 USD BOND", "from": "elm", "to": "ash", "for": "110 USD"}
    lock = called(1, "ash", "till.lock(amount='110 USD')")
    swap = called(5, "elm", "till.swap(bonds='100 USD BOND')")
    of_verb, of_call = (
        changes_of("crash node=elm at=3s", *steps) for steps in ([sale], [lock, swap])
    )
    assert [gain.party for gain in of_verb.gains] == ["ash", "elm"]
    assert (of_call.gains, of_call.paid_less) == (of_verb.gains, UNSET)


def test_a_payment_that_goes_to_another_party_is_a_gain():
    changes = changes_of("crash node=elm at=3s", LOCK, pay_out(5, "elm"), pay_out(7, "fir", "fir"))
    assert changes.gains == (Gain("fir", "USD", 100_00), Gain("elm", "USD", -100_00))


@pytest.mark.parametrize(
    ("fault", "contract", "steps"),
    [
        ("elm at=3s", "till", [LOCK, pay_out(5, "elm")]),
        ("ash at=500ms", "till", [LOCK, pay_out(5, "elm")]),
        (
            "ash at=500ms",
            "loans",
            [called(1, "ash", "loans.promise(name='a', to='elm', amount='100 USD', by='1h')")],
        ),
    ],
    ids=["the payee missed its call", "the call paid less", "the debt never arose"],
)
def test_a_smaller_payment_that_may_still_be_owed_is_measured_but_no_gain(fault, contract, steps):
    changes = changes_of(f"crash node={fault}", *steps)
    assert not changes.gains
    assert changes.paid_less == (SmallerPayment(contract, "ash", "USD", 100_00),)
    assert "ash paid or promised 100.00 USD less" in gains_phrase(changes)


def test_a_coupon_that_an_unopened_day_left_undeclared_is_still_owed():
    scenario = market(
        duration="72h",
        contracts={"dividend": {"code": f"{__name__}:Dividend"}},
        faults=["crash node=cb at=2027-03-02T20:00:00"],
        expect={"beside": "undisturbed"},
    )
    scenario["genesis"]["series"][0]["contract"] = "dividend"
    scenario["genesis"]["parties"][0]["balance"] = ["1m USD"]
    changes = chainsim.run(scenario).summary.changes
    assert (changes.balance_count, changes.gains, changes.counts_unpaid) == (4, (), True)
