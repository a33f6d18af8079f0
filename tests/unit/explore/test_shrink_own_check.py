"""A user's rule that relies on the scenario's business keeps the true cause of its failure."""

import pytest

import chainsim
from chainsim.explore.shrink.shrinker import shrink

pytestmark = pytest.mark.slow


class Floor(chainsim.Check):
    account = "hub/cash"

    def on_block(self, block):
        if block.balance(self.account, "EUR") < 800_00:
            self.fail("the hub is short of cash")


class Misspelt(Floor):
    account = "hubb/cash"


def payment(at, payer, payee):
    body = {"source": f"{payer}/cash", "target": f"{payee}/cash", "amount": "400.00 EUR"}
    return {"at": at, "from": payer, "tx": "TRANSFER", "wait": False, "body": body}


def market(check):
    """The hub pays after it was paid, unless the censor delays the first payment."""
    banks = ("north", "hub")
    accounts = [{"id": f"{id_}/cash", "owner": id_, "balance": ["1000.00 EUR"]} for id_ in banks]
    steps = [payment("1s", "north", "hub"), payment("2s", "hub", "north")]
    document = {
        "schema": 6,
        "name": "floor",
        "duration": "10s",
        "validators": 4,
        "consensus": {"signatures": "fast"},
        "genesis": {
            "include": "none",
            "currencies": ["EUR"],
            "parties": [{"id": id_, "role": "bank"} for id_ in banks],
            "accounts": accounts,
        },
        "workload": [{"kind": "script", "steps": steps}],
        "faults": [
            {"kind": "byzantine", "node": "v0", "behaviour": "censor", "clients": ["north"]}
        ],
        "expect": {"checks": [f"{__name__}:{check.__name__}"]},
    }
    return chainsim.load(document)


def test_shrinking_keeps_the_fault_and_the_payment_that_it_delays():
    small = shrink(market(Floor)).scenario
    assert len(small.faults) == 1
    assert len(small.workload[0].steps) == 2


def test_failure_names_an_account_that_does_not_exist():
    (failed,) = [check for check in chainsim.run(market(Misspelt)).summary.checks if not check.ok]
    assert 'the account "hubb/cash", which does not exist' in failed.detail
