"""The page on verbs derives each verb's senders from a transaction that the verb really sends."""

import pytest

import chainsim
from chainsim.dashboard.actions.command_syntax import read_verb
from nodes.ledger.transactions import TYPES
from scenarios.syntax.toml_writer import to_document
from scenarios.verbs.table import VERBS

pytestmark = pytest.mark.slow

FEE = "chainsim.examples.contracts.transfer_fee:TransferFee"
STEPS = (
    {"issue": "1000 USD BOND", "to": "bank-a"},
    {"issue": "5 oz GOLD", "to": "bank-a"},
    {"issue": "10 USD", "to": "bank-a"},
    {"pay": "10 USD", "from": "bank-a", "to": "bank-b"},
    {"sell": "1 oz GOLD", "from": "bank-a", "to": "bank-b", "for": "99 USD"},
    {"redeem": "1 oz GOLD", "from": "bank-b"},
    {"redeem": "10 USD", "from": "bank-b"},
    {"call": "fee.send(amount='5 USD', to='bank-b')", "by": "bank-a"},
    {"freeze": "mallory"},
    {"unfreeze": "mallory"},
    {"fix": "EUR", "per_usd": 2},
    {"halt": "ledger"},
    {"resume": "ledger"},
    {"pay": "10 USD", "from": "bank-a", "to": "bank-b", "queue": True},
    {"sell": "1 oz GOLD", "from": "bank-a", "to": "bank-b", "for": "99 USD", "queue": True},
    {"move": "gulf-fund", "to": "bank-a", "by": "regulator"},
    {"move": "asia-fund", "to": "bank-b"},
    {"onboard": "east", "as": "exchange"},
    {"license": "east"},
    {"admit": "east"},
    {"expel": "east"},
    {"suspend": "east"},
    {"revoke": "east"},
)


def example_step(name):
    values = {"amount": "10 USD", "goods": "BOND", "payer": "bank-a", "payee": "bank-b"}
    values |= {"stock": "100 oz GOLD", "series": "BOND"}
    verb = read_verb(name, VERBS[name].example.format(**values).split())
    return {key: value for key, value in to_document(verb).items() if value}


def test_every_verb_sends_the_transactions_that_it_declares() -> None:
    steps = [*STEPS, *(example_step(name) for name, verb in VERBS.items() if verb.example)]
    scenario = {"extends": "programme", "schema": 6, "name": "verbs", "steps": steps}
    settings = {"replace": ["workload", "expect"], "consensus": {"signatures": "fast"}}
    settings["genesis"] = {"currencies": ["USD", "EUR"]}
    settings["contracts"] = {"fee": {"code": FEE, "collector": "bank-b", "minimum": "1 USD"}}
    sent = set()
    for request in chainsim.run(scenario | settings).requests.rows():
        for index, step in enumerate(steps):
            if request["code"] == "OK" and f"steps[{index}]" in request["source"]:
                sent.add((next(iter(step)), request["type"]))
    for name, verb in VERBS.items():
        for body, *_ in verb.transactions:
            problem = f"no step of `{name}` sent {TYPES[body]}; give it an example that succeeds"
            assert (name, TYPES[body]) in sent, problem
