"""A validator that executes a batch differently is reported with the first difference."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.checks.safety.divergence import receipt_difference
from chainsim.runs.build import build
from chainsim.support.text.amounts import amount
from nodes.ledger.execution import Ledger
from nodes.ledger.memo import Execution
from nodes.ledger.values.receipts import SYSTEM_INDEX, Receipt
from nodes.merkle import root
from nodes.validator import Validator
from scenarios.loader import load
from tests.unit.checks.story import Act, Story

pytestmark = pytest.mark.slow

Mutant = Callable[[Ledger, Execution], Execution]


def with_receipt(**changes: Any) -> Mutant:
    def mutant(_ledger: Ledger, execution: Execution) -> Execution:
        first, *rest = execution.outcome.receipts
        receipts = (replace(first, **changes), *rest)
        hashed = root([receipt.digest for receipt in receipts])
        outcome = replace(execution.outcome, receipts=receipts, receipts_root=hashed)
        return replace(execution, outcome=outcome)

    return mutant


def with_unposted_credit(ledger: Ledger, execution: Execution) -> Execution:
    key = next(key for key in execution.changes if key[0] == "balance")
    balance = execution.changes[key]
    changes = {**execution.changes, key: replace(balance, free=balance.free + 1)}
    tree = ledger._state.rehashed(changes)
    outcome = replace(execution.outcome, state_root=tree.root)
    return replace(execution, outcome=outcome, changes=changes, tree=tree)


def details(mutant: Mutant, monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """The detail of each check in a run in which the last validator mutates its first block."""
    settings = ["consensus.signatures=fast", "faults=[]", "consensus.checkpoint_interval=64"]
    simulation = build(load("quick", [*settings, "consensus.window=128"]))
    execute = Ledger._execution

    def mutated(ledger: Ledger, height: int, *rest: Any) -> Execution:
        node = simulation.world.node(simulation.scenario.validators[-1].id)
        execution = execute(ledger, height, *rest)
        is_target = isinstance(node, Validator) and node.ledger is ledger and height == 1
        return mutant(ledger, execution) if is_target else execution

    monkeypatch.setattr(Ledger, "_execution", mutated)
    return {check.name: check.detail for check in simulation.run().checks}


@pytest.mark.parametrize(
    ("mutant", "pattern"),
    [
        (with_receipt(code="E_FUNDS", postings=()), "*receipt 0 (TRANSFER *) has code *E_FUNDS*"),
        (with_receipt(postings=()), "*receipt 0 (TRANSFER *) has postings *free -*.?? PKR*"),
        (
            with_unposted_credit,
            "*the receipts are equal*free balance of */cash is *,*.?? PKR where *",
        ),
    ],
)
def test_divergence_finding_names_the_receipt_or_balance_that_differs(
    mutant: Mutant, pattern: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    found = details(mutant, monkeypatch)
    pytest.LineMatcher([found["agreement"]]).fnmatch_lines([pattern])
    if mutant is with_unposted_credit:
        pytest.LineMatcher([found["equal-state-roots"]]).fnmatch_lines([pattern])


def test_system_receipt_present_on_only_one_side_is_reported_as_extra_or_missing() -> None:
    block = Story().block(1000, [Act("alice", 1)])
    more = replace(block, system_receipts=(Receipt(1, SYSTEM_INDEX, "", 0, "DVP_EXPIRE", "OK"),))
    assert receipt_difference(more, block, amount) == "system receipt 0 (DVP_EXPIRE) is extra"
    assert receipt_difference(block, more, amount) == "system receipt 0 (DVP_EXPIRE) is missing"
    assert receipt_difference(block, block, amount) == ""
