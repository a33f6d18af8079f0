"""The page on verbs derives each verb's senders from a transaction that the verb really sends."""

from __future__ import annotations

import chainsim
from scenarios.verbs.spec import FIELDS
from tests.docs.verb_reference import TRANSACTIONS

STEPS = (
    {"issue": "1000 USD BOND", "to": "bank-a"},
    {"issue": "5 oz GOLD", "to": "bank-a"},
    {"issue": "10 USD", "to": "bank-a"},
    {"pay": "10 USD", "from": "bank-a", "to": "bank-b"},
    {"sell": "1 oz GOLD", "from": "bank-a", "to": "bank-b", "for": "99 USD"},
    {"redeem": "1 oz GOLD", "from": "bank-b"},
    {"redeem": "10 USD", "from": "bank-b"},
    {"freeze": "mallory"},
    {"unfreeze": "mallory"},
    {"move": "gulf-fund", "to": "bank-a", "by": "regulator"},
    {"onboard": "east", "as": "exchange"},
    {"license": "east"},
    {"admit": "east"},
    {"expel": "east"},
    {"suspend": "east"},
    {"revoke": "east"},
)


def test_every_verb_has_a_row_and_sends_the_transactions_of_its_rows() -> None:
    assert {verb for verb, _, _ in TRANSACTIONS} == set(FIELDS)
    scenario = {"extends": "programme", "schema": 6, "name": "verbs", "steps": list(STEPS)}
    settings = {"replace": ["workload", "expect"], "consensus": {"signatures": "fast"}}
    sent = set()
    for request in chainsim.run(scenario | settings).requests.rows():
        for index, step in enumerate(STEPS):
            if request["code"] == "OK" and f"steps[{index}]" in request["source"]:
                sent.add((next(iter(step)), request["type"]))
    assert {(verb, transaction) for verb, _, transaction in TRANSACTIONS} - sent == set()
