"""The client-history and durability checks."""

from typing import Any

import msgspec
import pytest

from chainsim.checks.context import NodeStatus
from chainsim.trace.records import FaultChanged, Final, NodeChanged, Record
from consensus.encoding import encode
from tests.unit.checks.story import NAMES, Act, Story, executed, judge, tampered, values


def confirmed() -> Story:
    """Alice's two requests and bob's one, one block each, confirmed one after the other."""
    story = Story()
    for height, (act, node) in enumerate(
        [(Act("alice", 1), "alice"), (Act("bob", 1), "v1.desk"), (Act("alice", 2), "alice")],
        start=1,
    ):
        story.submit(height * 1000, act, node)
        block = story.block(height * 1000 + 100, [act])
        story.decide(height * 1000 + 200, block)
        story.final(height * 1000 + 300, act, block, node)
    return story


def is_final(height: int) -> Any:
    return lambda record: type(record) is Final and record.at_us == height * 1000 + 300


@pytest.mark.parametrize(
    ("result", "message"),
    [
        (encode(("E_ROLE", 2, 0, "")), "confirmed as E_ROLE, but the chain says OK"),
        (encode(("OK", 2, 0, "changed")), "confirmed as OK (changed), but the chain says OK"),
        (encode(("OK", 1, 0, "")), "the chain holds nothing of it"),  # another client's receipt
        (encode(("OK", 9, 0, "")), "the chain holds nothing"),
        (b"\xc1", "can't be read"),
        (encode(("OK", 2)), "can't be read"),
        (encode(("OK", 2, 0, "")).replace(b"OK", b"\xf0K"), "can't be read"),
    ],
)
def test_a_confirmed_result_that_differs_from_the_chain_violates_client_history(
    result: bytes, message: str
) -> None:
    story = confirmed()
    records = tampered(story.records, is_final(2), result=result)
    verdict = judge("client-history", story.context(), records, story.end(9000))
    assert message in verdict.detail
    assert (verdict.findings[0].at_us, verdict.findings[0].node) == (2300, "v1.desk")


def test_an_unsubmitted_or_twice_confirmed_request_violates_client_history() -> None:
    story = confirmed()
    again = story.records[-1]
    verdict = judge("client-history", story.context(), [*story.records, again], story.end(9000))
    assert "confirmed twice" in verdict.detail
    records = [r for r in story.records if getattr(r, "number", 0) != 2 or type(r) is Final]
    verdict = judge("client-history", story.context(), records, story.end(9000))
    assert "never submitted" in verdict.detail


def test_a_chain_order_against_real_time_violates_client_history() -> None:
    """Bob's request was submitted after alice's second was confirmed, yet lies before it."""
    story = Story()
    early, late = Act("bob", 1), Act("alice", 1)
    first, second = story.block(100, [early]), story.block(200, [late])
    story.decide(150, first)
    story.submit(160, late)
    story.decide(250, second)
    story.final(300, late, second)
    story.submit(400, early, "v1.desk")
    story.final(500, early, first, "v1.desk")
    verdict = judge("client-history", story.context(), story.records, story.end(900))
    assert "ordered before it" in verdict.detail
    assert (verdict.findings[0].at_us, verdict.findings[0].height) == (500, 1)
    # Submitted before the other was confirmed, the same order is fine.
    records = sorted(story.records, key=lambda r: 165 if r.at_us == 400 else r.at_us)
    assert judge("client-history", story.context(), records, story.end(900)).ok


def test_results_of_a_byzantine_client_are_not_checked() -> None:
    story = confirmed()
    records = tampered(story.records, is_final(2), result=b"")
    context = story.context(clients={"alice": "alice"})
    assert judge("client-history", context, records, story.end(9000)).ok
    assert judge("durability", context, records, story.end(9000)).ok


def test_a_later_chain_without_the_acknowledged_request_is_caught() -> None:
    story = confirmed()
    other = Story()
    other.block(1100, [Act("bob", 7)])
    story.add(NodeChanged(5000, "v3", "up"), executed(5001, "v3", other.blocks[0], True))
    verdict = judge("durability", story.context(), story.records, story.end(9000))
    finding = verdict.findings[0]
    assert (finding.at_us, finding.node, finding.height) == (5001, "v3", 1)
    assert (finding.category, values(verdict)[:2]) == ("replaced", ["alice", 1])


@pytest.mark.parametrize(
    ("height", "index", "words"),
    [
        (1, 1, "request 1: confirmed at index 1, where the chain holds request 2 of alice"),
        (2, 0, "request 1: confirmed at index 0, where the chain holds request 3 of alice"),
        (9, 0, "request 1: confirmed at index 0, where the chain holds nothing of it"),
    ],
)
def test_a_wrong_reply_to_an_executed_request_is_a_false_result_and_no_loss(height, index, words):
    story = Story()
    story.submit(50, Act("alice", 1))
    blocks = [
        story.block(100, [Act("alice", 1), Act("alice", 2)]),
        story.block(200, [Act("alice", 3)]),
    ]
    for block in blocks:
        story.decide(block.header.time_us, block, NAMES[:3])
    story.add(Final(300, "alice", 1, "OK", 1, encode(("OK", height, index, ""))))
    story.add(*(executed(400, "v3", block) for block in blocks))
    context, end = story.context(), story.end(9000)
    assert judge("client-history", context, story.records, end).findings[0].what == words
    assert judge("durability", context, story.records, end).ok


@pytest.mark.parametrize(
    "acts", [[Act("bob", 7), Act("alice", 1)], [Act("alice", 1, code="E_ROLE")]]
)
def test_a_later_block_that_changes_a_receipt_is_not_said_to_lack_the_request(acts):
    story = confirmed()
    story.add(executed(5001, "v3", Story().block(1100, acts), True))
    verdict = judge("durability", story.context(), story.records, story.end(9000))
    assert verdict.findings[0].what == (
        "gave request 1 of alice another position or result than was acknowledged"
    )


def _fallen(height: int) -> NodeStatus:
    return NodeStatus(up=True, view=0, active=True, executed=height)


def test_an_acknowledged_block_on_too_few_disks_violates_durability() -> None:
    story = confirmed()
    fallen = {name: _fallen(2) for name in NAMES}
    verdict = judge("durability", story.context(), story.records, story.end(9000, **fallen))
    assert not verdict.ok
    assert verdict.findings[0].height == 3
    assert (verdict.findings[0].category, values(verdict)[:2]) == ("lost", [2, "alice"])
    # f+1 = 2 honest validators answered: two that kept it are enough, one is not.
    two = {name: _fallen(2) for name in NAMES[:2]}
    assert judge("durability", story.context(), story.records, story.end(9000, **two)).ok
    three = {name: _fallen(2) for name in NAMES[:3]}
    assert not judge("durability", story.context(), story.records, story.end(9000, **three)).ok
    # If one of the replying validators is Byzantine, one honest copy is enough.
    context = story.context(honest=frozenset(NAMES) - {"v0"})
    assert judge("durability", context, story.records, story.end(9000, **three)).ok


def test_durability_of_an_interrupted_run_lets_holders_fetch_the_block_again() -> None:
    story = confirmed()
    end = story.end(9000, **{name: _fallen(2) for name in NAMES[:3]})
    interrupted = msgspec.structs.replace(end, interrupted=True)
    assert judge("durability", story.context(), story.records, interrupted).ok


def test_durability_excuses_a_validator_that_lost_blocks_to_bit_rot() -> None:
    story = confirmed()
    three = {name: _fallen(2) for name in NAMES[:3]}
    rot: list[Record] = [FaultChanged(1, "", 0, "bit-rot", True, NAMES[:1])]
    context, end = story.context(), story.end(9000, **three)
    assert judge("durability", context, [*rot, *story.records], end).ok
    crash: list[Record] = [FaultChanged(1, "", 0, "crash", True, NAMES[:1])]
    assert not judge("durability", context, [*crash, *story.records], end).ok
    # One of them must still have it.
    four = story.end(9000, **{name: _fallen(2) for name in NAMES})
    both: list[Record] = [FaultChanged(1, "", 0, "bit-rot", True, NAMES)]
    assert not judge("durability", context, [*both, *story.records], four).ok


def test_durability_counts_the_blocks_of_crashed_validators() -> None:
    story = confirmed()
    down = {name: NodeStatus(up=False, view=0, active=True, executed=0) for name in NAMES}
    assert judge("durability", story.context(), story.records, story.end(9000, **down)).ok


def test_an_acknowledged_block_that_was_never_executed_violates_durability() -> None:
    story = confirmed()
    record: Record = msgspec.structs.replace(
        story.records[-1], number=3, result=encode(("OK", 4, 0, "")), at_us=4000
    )
    verdict = judge("durability", story.context(), [*story.records, record], story.end(9000))
    assert "no honest validator held its block" in verdict.detail
