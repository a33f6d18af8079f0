"""After an outage, timed calls of contracts keep their order and await funds, as payments do."""

import pytest

import chainsim
from chainsim.contracts import Contract, Money, PartyId, Table, call
from tests.simulation.settlements.loans import called, market

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

CALLS = 5


class Turnstile(Contract):
    passed = Table(int)

    @call
    def enter(self, number: int) -> None:
        self.require(number == len(self.passed), "it is not this number's turn")
        self.passed[number] = number

    @call
    def send(self, amount: Money, to: PartyId) -> None:
        self.pay(self.reserve(amount), amount, to=to)


def run_with(steps, *faults, **more):
    contracts = {"gate": {"code": f"{__name__}:Turnstile"}}
    return chainsim.run(market(*steps, contracts=contracts, faults=list(faults), **more))


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
@pytest.mark.parametrize("down", ["all:validators", "ash", "v0,v1"])
def test_calls_that_are_due_during_an_outage_execute_in_their_planned_order(protocol, down):
    steps = [called(3 + 3 * n, "ash", f"gate.enter(number={n})") for n in range(CALLS)]
    fault = f"crash nodes={down} at=2s until=17s"
    run = run_with(steps, fault, consensus={"protocol": protocol})
    assert (run.summary.transactions.failed, run.exit_code) == (0, 0)


def by_verb(at_s, payer, payee, amount):
    return {"at": f"{at_s}s", "pay": amount, "from": payer, "to": payee}


def by_call(at_s, payer, payee, amount):
    return called(at_s, payer, f"gate.send(amount='{amount}', to='{payee}')")


@pytest.mark.parametrize("down", ["all:validators", "ash"])
@pytest.mark.parametrize("funding", [by_verb, by_call])
def test_a_call_that_needs_a_delayed_payment_settles_after_it(funding, down):
    steps = funding(3, "ash", "elm", "5000 USD"), by_call(7, "elm", "fir", "14000 USD")
    run = run_with(steps, f"crash nodes={down} at=2s until=17s")
    rows = run.settlements
    assert list(zip(rows["payee"], rows["outcome"], strict=True)) == [
        ("elm", "on-time"),
        ("fir", "on-time"),
    ]
    assert (run.exit_code, run.summary.money.count("failed")) == (0, 0)
