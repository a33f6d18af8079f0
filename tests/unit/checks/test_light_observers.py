"""The light-observers check compares accepted proofs with the honest chain."""

from typing import Any

import msgspec
import pytest

from chainsim.checks.base import CheckResult
from chainsim.checks.safety.light_observers import LightObservers
from chainsim.results.history.observers import Watchers
from chainsim.trace.records import Executed, Proven, Record
from nodes.ledger.values.receipts import Posting
from tests.unit.checks.story import Act, Story

OPENING = {("alice/cash", "PKR", "free"): 100}


def story() -> Story:
    """Alice pays 10 in block 1 and 20 in block 2; an auditor believes it."""
    trace = Story(opening=OPENING)
    for number, paid in ((1, 10), (2, 20)):
        act = Act("alice", number, postings=(Posting("alice/cash", "PKR", "free", -paid),))
        trace.decide(number * 1000, trace.block(number * 1000, [act]))
    first, second = trace.blocks
    trace.add(
        Proven(3000, "auditor", "blocks", 2, second.header.hash, amounts=(2, 0)),
        Proven(3000, "auditor", "receipt", 1, first.receipts[0].digest, "alice/cash"),
        Proven(3000, "auditor", "receipt", 2, second.receipts[0].digest, "alice"),
        Proven(3000, "auditor", "balance", 1, b"", "alice/cash", "PKR", (90, 0, 0)),
        Proven(3000, "auditor", "balance", 2, b"", "alice/cash", "PKR", (70, 0, 0)),
    )
    return trace


def judge(trace: Story, watchers: tuple[str, ...] = ("auditor",), **more: Any) -> CheckResult:
    check = LightObservers(trace.context(watchers=frozenset(watchers), **more))
    for record in trace.records:
        if type(record) in check.subscribes:
            check.on_record(record)
    return check.finish(trace.end(9000))


def test_rule_29_proofs_that_match_the_chain_pass() -> None:
    result = judge(story())
    assert result.ok, result.detail
    assert result.detail == (
        "2 receipts, 2 balances and 1 headers proven to 1 observer are as executed"
    )


def test_a_repeated_proof_counts_once_in_the_check_and_the_summary() -> None:
    trace = story()
    proofs = [record for record in trace.records if isinstance(record, Proven)]
    for_another_account = msgspec.structs.replace(proofs[1], account="alice")
    trace.add(*proofs, for_another_account)
    watchers = Watchers(frozenset({"auditor"}))
    for record in trace.records:
        watchers.on_record(record)
    (line,) = watchers.lines(())
    assert (line.receipts, line.balances) == (2, 2)
    assert judge(trace).detail.startswith("2 receipts, 2 balances and 1 headers")


def test_the_check_subscribes_to_nothing_without_light_observers() -> None:
    check = LightObservers(story().context())
    assert check.subscribes == ()
    assert check.finish(story().end(1)).ok


WRONG: list[tuple[str, int, dict[str, Any]]] = [
    ("accepted header 65656565", 0, {"digest": b"e" * 32}),
    ("no honest validator executed it", 0, {"sequence": 3}),
    ("which no honest validator made", 1, {"digest": b"e" * 32}),
    ("which no honest validator made", 1, {"sequence": 2}),
    ("is of bob/cash", 1, {"account": "bob/cash"}),
    ("holds 0.91 PKR free, 0.00 PKR reserved, 0.00 PKR frozen;", 3, {"amounts": (91, 0, 0)}),
    ("; it is 0.70 PKR free", 3, {"sequence": 2}),
    ("holds 0.70 USD free", 4, {"asset": "USD"}),
    ("0.70 PKR frozen; it is 0.70 PKR free", 4, {"amounts": (0, 0, 70)}),
]


@pytest.mark.parametrize(("message", "which", "changes"), WRONG)
def test_rule_29_a_proof_that_differs_from_the_chain_is_a_violation(
    message: str, which: int, changes: dict[str, Any]
) -> None:
    trace = story()
    at = [n for n, record in enumerate(trace.records) if type(record) is Proven][which]
    trace.records[at] = msgspec.structs.replace(trace.records[at], **changes)
    result = judge(trace)
    assert not result.ok
    assert message in result.detail
    assert result.findings[0].node == "auditor"


def test_rule_29_a_proof_of_a_block_that_only_a_byzantine_node_executed_is_a_violation() -> None:
    trace = story()
    byzantine: list[Record] = [r for r in trace.records if not isinstance(r, Executed)]
    byzantine[:0] = [r for r in trace.records if isinstance(r, Executed) and r.node == "v3"]
    trace.records = byzantine
    result = judge(trace, honest=frozenset({"v0", "v1", "v2"}))
    assert not result.ok
