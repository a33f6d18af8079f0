"""Executes a scenario's planned transactions on one ledger, without a network."""

from collections import Counter
from itertools import groupby

from consensus.messages import Batch, CoSignature, Request
from nodes.ledger.execution import Ledger
from nodes.ledger.transactions import decode
from nodes.ledger.values.receipts import BlockOutcome, Receipt
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import submissions
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.support.rng import Stream
from scenarios.workload import Submission
from scenarios.workload.market.features import FEATURES

GENERATED = {"DAY_OPEN", "FX_FIX", *(kind for it in FEATURES.values() for kind in it.kinds.split())}
"""The transaction kinds that a ``market`` workload sends: in ``open_days``, and in its features."""


def number(plan):
    """Pair each submission with its request number, as if all were sent in their planned order."""
    counts = Counter()
    for submission in plan:
        counts[submission.party] += 1
        yield submission, counts[submission.party]


def receipts_of(scenario: Scenario) -> list[Receipt]:
    """The receipts if the transactions of each planned time form one block, in random order."""
    return [receipt for block in blocks_of(scenario) for receipt in block.receipts]


def blocks_of(scenario: Scenario, interval_us: int = 1) -> list[BlockOutcome]:
    """The outcomes if the transactions of each interval form one block, in random order."""
    keys = Keys(scenario.seed, "fast")
    genesis = make_genesis(scenario, keys)
    ledger, order = Ledger(genesis, None, keys.scheme.verifier()), Stream(scenario.seed, "order")
    blocks = []
    plan = number(submissions(scenario, genesis, keys))
    for at_us, planned in groupby(
        plan, key=lambda item: item[0].at_us // interval_us * interval_us
    ):
        requests = []
        for item, count in planned:
            signers = {
                p: keys.successor(p) if p == item.party else keys.party(p) for p in item.cosigners
            }
            cosigned = tuple(CoSignature(p, key.public_key, b"") for p, key in signers.items())
            key = keys.party(item.party).public_key
            requests.append(
                Request(genesis.hash, 0, item.party, count, item.operation, key, b"", cosigned)
            )
        order.shuffle(requests)
        blocks.append(ledger.execute_block(ledger.height + 1, 0, Batch(at_us, tuple(requests))))
    assert not ledger.audit()
    return blocks


def plan(scenario: Scenario) -> list[Submission]:
    keys = Keys(scenario.seed, "fast")
    return list(submissions(scenario, make_genesis(scenario, keys), keys))


def bodies(scenario: Scenario, type_name: str) -> list[object]:
    found: list[object] = []
    for submission in plan(scenario):
        transaction = decode(submission.operation)
        assert transaction is not None, submission
        assert transaction.type == submission.type
        if transaction.type == type_name:
            found.append(transaction.body)
    return found
