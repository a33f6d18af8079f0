"""The checks of agreement, prepared and signed digests, state roots and accusations."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.trace.records import (
    Accused,
    CertificatesShown,
    Executed,
    Installed,
    NodeChanged,
    Reached,
    Record,
    Signed,
)
from consensus.messages import Commit, Prepare, signed
from consensus.misbehaviour import Misbehaviour
from tests.unit.checks.story import CHAIN, NAMES, Act, Story, executed, judge, tampered, values

OTHER = b"\xee" * 32


def three_blocks() -> Story:
    story = Story()
    for height in (1, 2, 3):
        act = Act("alice", height)
        story.submit(height * 1000 - 500, act)
        block = story.block(height * 1000, [act])
        story.decide(height * 1000, block)
        story.final(height * 1000 + 100, act, block)
    for name in NAMES:
        story.add(Signed(4000, name, "checkpoint", 0, 0, 3, b"c" * 32))
    for name in NAMES:
        story.add(Reached(4001, name, "checkpoint-stable", 0, 3, b"c" * 32))
        story.add(Signed(5000, name, "view-change", 0, 1, 0, name.encode()))
        story.add(CertificatesShown(5000, name, 0, 1, 0, ((1, 0), (2, 0), (3, 0))))
    for name in ("v1", "v2"):  # a restart replays what the disk holds
        story.add(NodeChanged(5500, name, "down"), NodeChanged(5900, name, "up"))
        story.records.extend(executed(6000, name, block, True) for block in story.blocks)
    return story


def first_finding(result: CheckResult) -> tuple[int, str, int]:
    assert not result.ok
    finding = result.findings[0]
    assert str(finding) in result.detail
    return finding.at_us, finding.node, finding.height


@pytest.mark.parametrize(
    "name",
    [
        "agreement",
        "one-prepared-digest",
        "one-signed-digest",
        "equal-state-roots",
        "no-honest-accused",
        "validity",
        "exactly-once",
        "chain-integrity",
        "true-votes",
        "remembered-commits",
        "durability",
        "client-history",
        "conservation",
        "delivery-versus-payment",
        "liveness",
        "sometimes",
    ],
)
def test_an_honest_trace_passes_each_check(name: str) -> None:
    story = three_blocks()
    result = judge(name, story.context(), story.records, story.end(10_000))
    assert result.ok, result.detail
    assert result.detail


def _is(kind: type[Record], node: str, **fields: Any) -> Callable[[Record], bool]:
    return lambda record: (
        type(record) is kind
        and record.node == node
        and all(getattr(record, name) == value for name, value in fields.items())
    )


@pytest.mark.parametrize(
    ("check", "which", "changes"),
    [
        ("agreement", _is(Executed, "v2", sequence=2), {"batch_digest": OTHER}),
        ("agreement", _is(Executed, "v2", sequence=2), {"header_hash": OTHER}),
        ("agreement", _is(Reached, "v2", sequence=2, event="committed"), {"digest": OTHER}),
        ("one-prepared-digest", _is(Reached, "v2", sequence=2, event="prepared"), None),
        ("equal-state-roots", _is(Executed, "v2", sequence=2), {"state_root": OTHER}),
        ("equal-state-roots", _is(Executed, "v2", sequence=2), {"reply_root": OTHER}),
    ],
)
def test_a_conflicting_digest_fails_only_at_an_honest_validator(
    check: str, which: Callable[[Record], bool], changes: dict[str, Any] | None
) -> None:
    story = three_blocks()
    records = tampered(story.records, which, **(changes or {"digest": OTHER}))
    result = judge(check, story.context(), records, story.end(10_000))
    assert first_finding(result) == (2002, "v2", 2)
    byzantine = story.context(honest=frozenset(NAMES) - {"v2"})
    assert judge(check, byzantine, records, story.end(10_000)).ok


@pytest.mark.parametrize(
    ("field", "category"), [("batch_digest", "batch"), ("header_hash", "header")]
)
def test_a_fork_is_categorised_by_whether_batch_or_header_differs(
    field: str, category: str
) -> None:
    story = three_blocks()
    records = tampered(story.records, _is(Executed, "v2", sequence=2), **{field: OTHER})
    result = judge("agreement", story.context(), records, story.end(10_000))
    assert [finding.category for finding in result.findings] == [category]


def fork(view: int, **in_votes: Any) -> CheckResult:
    """The verdict if v2 decides another batch than v0, with COMMITs that differ by ``in_votes``."""
    story, branch = Story(), Story()
    story.decide(1000, story.block(1000, [Act("alice", 1)]), ["v0"])
    block = branch.block(2000, [Act("alice", 2)])
    digest = block.header.batch_digest
    votes = tuple(
        signed(replace(Commit(CHAIN, 0, it, view, 1, digest), **in_votes), story.signers[it])
        for it in NAMES[1:]
    )
    block = replace(block, certificate=replace(block.certificate, view=view, commits=votes))
    story.add(Reached(2000, "v2", "committed", view, 1, digest), executed(2000, "v2", block))
    return judge("agreement", story.context(), story.records, story.end(10_000))


@pytest.mark.parametrize(
    ("view", "rules"),
    [
        (0, "one view had two quorums (PBFT rules 1 to 5, or 23 after a restart)"),
        (3, "view 3 began without what view 0 decided (PBFT rules 12 to 15)"),
    ],
)
def test_a_fork_finding_names_the_violated_rules(view: int, rules: str) -> None:
    first = fork(view).findings[0]
    assert f"in view {view}, but v0 had decided" in first.what
    assert first.what.endswith(f"a fork; {rules}")


@pytest.mark.parametrize("view", [0, 3])
@pytest.mark.parametrize("in_votes", [{"sequence": 2}, {"epoch": 1}, {"sender": "v1"}], ids=str)
def test_a_fork_cites_no_rule_without_two_valid_certificates(view: int, in_votes: Any) -> None:
    findings = fork(view, **in_votes).findings
    assert {it.category for it in findings} == {"batch", "header"}
    assert all(it.what.endswith(": a fork") for it in findings)


def test_a_state_root_finding_names_differing_batches_or_a_state_transfer() -> None:
    story = three_blocks()
    which = _is(Executed, "v2", sequence=2)
    same = tampered(story.records, which, state_root=OTHER)
    other = tampered(story.records, which, state_root=OTHER, batch_digest=OTHER)
    taken = [Installed(1, "v2", 1, OTHER, OTHER, OTHER, False), *same]
    for records, message in (
        (same, "the receipts are equal, but the states are not"),
        (other, "they executed different batches there"),
        (taken, "v2 fetched the state at 1 from others (PBFT rule 22)"),
    ):
        result = judge("equal-state-roots", story.context(), records, story.end(10_000))
        assert any(message in finding.what for finding in result.findings), message


@pytest.mark.parametrize("event", [Signed, Reached])
def test_differing_checkpoint_digest_violates_equal_state_roots(event: type[Record]) -> None:
    story = three_blocks()
    kind = "checkpoint" if event is Signed else "checkpoint-stable"
    field = "type" if event is Signed else "event"
    records = tampered(story.records, _is(event, "v3", **{field: kind}), digest=OTHER)
    result = judge("equal-state-roots", story.context(), records, story.end(10_000))
    assert first_finding(result) == (4000 if event is Signed else 4001, "v3", 3)


def test_a_decision_changed_after_a_restart_violates_agreement() -> None:
    story = three_blocks()
    story.add(executed(7000, "v1", three_blocks().blocks[0], True))
    records = tampered(
        story.records, _is(Executed, "v1", at_us=7000), batch_digest=OTHER, header_hash=OTHER
    )
    records.append(executed(7100, "v1", story.blocks[0], True))  # and then takes it back
    result = judge("agreement", story.context(), records, story.end(10_000))
    assert first_finding(result) == (7000, "v1", 1)


@pytest.mark.parametrize(
    "second",
    [
        Signed(8000, "v1", "prepare", 0, 0, 2, OTHER),
        Signed(8000, "v1", "commit", 0, 0, 2, OTHER),
        Signed(8000, "v1", "checkpoint", 1, 9, 3, OTHER),  # whatever epoch and view: rule 24
        Signed(8000, "v1", "view-change", 0, 1, 0, OTHER),
    ],
)
def test_signing_two_digests_for_one_slot_is_a_violation(second: Signed) -> None:
    story = three_blocks()
    story.add(second)
    result = judge("one-signed-digest", story.context(), story.records, story.end(10_000))
    assert first_finding(result) == (8000, "v1", second.sequence)
    story.records[:0] = [NodeChanged(0, "v1", "up"), NodeChanged(1, "v1", "up")]
    result = judge("one-signed-digest", story.context(), story.records, story.end(10_000))
    assert "restart" not in result.detail


@pytest.mark.parametrize(
    "second",
    [
        Signed(8000, "v1", "prepare", 0, 1, 2, OTHER),  # another view
        Signed(8000, "v1", "prepare", 1, 0, 2, OTHER),  # another epoch
        Signed(8000, "v1", "view-change", 0, 2, 0, OTHER),
        Signed(8000, "v1", "status", 0, 0, 2, OTHER),  # no vote
        Signed(8000, "v1", "new-view", 0, 1, 0, OTHER),  # another type than its view-change
    ],
)
def test_signing_different_digests_for_different_slots_is_allowed(second: Signed) -> None:
    story = three_blocks()
    story.add(second)
    assert judge("one-signed-digest", story.context(), story.records, story.end(10_000)).ok


def test_an_accused_honest_validator_is_a_violation() -> None:
    story = three_blocks()
    story.add(Accused(8000, "v0", "v3", "conflicting-commit"))
    result = judge("no-honest-accused", story.context(), story.records, story.end(10_000))
    assert first_finding(result) == (8000, "v0", 0)
    context = story.context(honest=frozenset(NAMES) - {"v3"})
    rightly = judge("no-honest-accused", context, story.records, story.end(10_000))
    assert rightly.ok
    assert "v3" in rightly.detail
    context = story.context(honest=frozenset(NAMES) - {"v0"})  # a Byzantine accuser
    assert judge("no-honest-accused", context, story.records, story.end(10_000)).ok


def test_an_accusation_finding_states_whether_its_evidence_verifies() -> None:
    story = three_blocks()

    def accused_of(*digests: bytes) -> str:
        first, second = (
            signed(Prepare(CHAIN, 0, "v3", 0, 2, digest), story.signers["v3"]) for digest in digests
        )
        proof = Misbehaviour("conflicting-prepare", "v3", first, second)
        records = [*story.records, Accused(8000, "v0", "v3", "conflicting-prepare", proof)]
        return judge("no-honest-accused", story.context(), records, story.end(10_000)).detail

    assert "v3 signed two different PREPARE messages for view 0, sequence 2" in accused_of(
        OTHER, CHAIN
    )
    assert "and it proves nothing: the two say the same" in accused_of(OTHER, OTHER)


def test_a_certificate_with_a_commit_that_its_signer_never_sent_fails_the_true_votes_check() -> (
    None
):
    story = three_blocks()
    records = [
        record
        for record in story.records
        if not (isinstance(record, Signed) and (record.node, record.sequence) == ("v1", 2))
    ]
    result = judge("true-votes", story.context(), records, story.end(10_000))
    assert first_finding(result) == (2000, "v0", 2)
    assert values(result)[1] == "v1"
    fell = [NodeChanged(1, "v1", "down"), *records]
    assert judge("true-votes", story.context(), fell, story.end(10_000)).ok
    byzantine = story.context(honest=frozenset(NAMES) - {"v1"})
    assert judge("true-votes", byzantine, records, story.end(10_000)).ok
    # Executing first is no vote of a validator that has peers.
    silent = [it for it in story.records if not (isinstance(it, Signed) and it.node == "v0")]
    assert values(judge("true-votes", story.context(), silent, story.end(10_000)))[1] == "v0"


@pytest.mark.parametrize(
    ("where", "held", "finding"),
    [
        ((0, 2, 0), ((1, 0), (2, 1), (3, 0)), None),
        ((0, 2, 3), (), None),  # all of it is below the stable checkpoint
        ((0, 2, 1), ((3, 0),), (8000, "v1", 2)),
        ((0, 2, 0), ((1, 0), (2, 0)), (8000, "v1", 3)),
        ((1, 2, 0), (), None),  # the epoch before is over
        ((0, 1, 0), (), None),  # sent again, byte for byte
    ],
)
def test_a_view_change_must_cover_its_senders_commits_above_the_checkpoint(
    where: tuple[int, int, int], held: tuple[tuple[int, int], ...], finding: object
) -> None:
    story = three_blocks()
    story.add(NodeChanged(7000, "v1", "down"), NodeChanged(7500, "v1", "up"))
    story.add(CertificatesShown(8000, "v1", *where, held))
    result = judge("remembered-commits", story.context(), story.records, story.end(10_000))
    if finding is None:
        assert result.ok, result.detail
        return
    assert first_finding(result) == finding
    assert "says that nothing was prepared there (PBFT rule 13)" in result.detail
    byzantine = story.context(honest=frozenset(NAMES) - {"v1"})
    assert judge("remembered-commits", byzantine, story.records, story.end(10_000)).ok


def test_a_view_change_with_a_certificate_older_than_the_commit_is_a_violation() -> None:
    story = three_blocks()
    story.add(Signed(7000, "v1", "commit", 0, 1, 3, OTHER))
    story.add(CertificatesShown(8000, "v1", 0, 2, 0, ((1, 0), (2, 0), (3, 0))))
    result = judge("remembered-commits", story.context(), story.records, story.end(10_000))
    assert first_finding(result) == (8000, "v1", 3)
    assert values(result) == ["a COMMIT", 1, "VIEW-CHANGE", 2, 0]
    assert "of view 0 only (PBFT rule 13)" in result.detail
