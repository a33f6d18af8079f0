"""A contract that only judges transfers, in whole runs."""

from itertools import count

import pytest

import chainsim
from chainsim.contracts import Contract
from consensus.errors import Nondeterminism
from scenarios.plan.submissions import plan_of
from tests.simulation.contracts.till import till

TICKETS = count()


class NotElm(Contract):
    def on_transfer(self, _giver, taker, _amount):
        self.require(taker != "elm", "elm may not hold it")


class Moody(Contract):
    def on_transfer(self, _giver, _taker, amount):
        self.require(amount.amount < 0, f"ticket {next(TICKETS)}")


def governed(kind, *steps):
    scenario = till(contracts={"gate": {"code": f"{__name__}:{kind}"}}, steps=list(steps))
    genesis = scenario["genesis"]
    genesis["series"][0]["contract"] = "gate"
    genesis["parties"][-1]["balance"].append("2m USD BILL")
    genesis["parties"] += ({"id": id_, "role": "bank"} for id_ in ("elm", "fir"))
    return scenario


def gift(to):
    return {"at": "1s", "pay": "1m USD BILL", "from": "ash", "to": to}


def test_a_contract_without_calls_refuses_one_of_two_transfers():
    run = chainsim.run(governed("NotElm", gift("elm"), gift("fir")))
    outcomes = zip(run.transactions["type"], run.transactions["code"], strict=True)
    assert sorted(code for type_, code in outcomes if type_ == "TRANSFER") == ["E_CONTRACT", "OK"]
    assert all(check.ok for check in run.summary.checks)


def test_workloads_do_not_pick_the_party_of_a_contract():
    scenario = governed("NotElm")
    for party in scenario["genesis"]["parties"][-3:]:
        party["balance"] = ["1m USD"]
    scenario["genesis"]["parties"][-1]["contract"] = "gate"
    scenario["workload"] = [{"kind": kind, "rate": "5/s"} for kind in ("transfers", "requests")]
    submissions = plan_of(chainsim.load(scenario))
    senders = {submission.party for submission in submissions}
    assert ("elm" in senders, "fir" in senders) == (True, False)


def test_a_hook_that_gives_two_answers_is_blamed():
    with pytest.raises(Nondeterminism, match=r"gate\.on_transfer \(TRANSFER"):
        chainsim.run(governed("Moody", gift("fir")))
