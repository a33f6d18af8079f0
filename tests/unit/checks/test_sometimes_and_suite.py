"""Coverage, and the suite that feeds all checks."""

import pytest

from chainsim.checks.suite import CHECKS, CheckSuite
from chainsim.trace.records import (
    VIEW_CHANGE_REQUESTED,
    Accused,
    Claimed,
    Executed,
    FaultChanged,
    FaultTouched,
    InvariantTested,
    NodeChanged,
    Persisted,
    Reached,
    Record,
    Signed,
    TimerExpired,
    Violation,
)
from consensus.effects import Claim, Milestone
from consensus.messages import MESSAGE_TYPES
from scenarios.tables.expect_spec import SOMETIMES
from tests.unit.checks.story import Act, Story, executed, hear, judge, tampered

D = b"\x01" * 32


def _block() -> Record:
    return executed(5, "v0", Story().block(1, [Act("alice", 1)]))


def _null_block() -> Record:
    return executed(5, "v0", Story().block(1, []))


REQUEST = Signed(5, "alice", "request", 0, 0, 1, D)
HAPPENING: dict[str, Record | list[Record]] = {
    "view-change": Reached(5, "v0", "new-view-entered", 1, 0, b""),
    "checkpoint": Reached(5, "v0", "checkpoint-stable", 0, 10, D),
    "state-transfer": Reached(5, "v0", "state-transferred", 0, 10, D),
    "timeout": TimerExpired(5, "v0", "request"),
    "crash": NodeChanged(5, "v0", "down"),
    "restart": [NodeChanged(4, "v9", "down"), NodeChanged(5, "v9", "up")],
    "block": _block(),
    "null-request": _null_block(),
    "retransmission": [REQUEST, REQUEST],
    "misbehaviour": Accused(5, "v0", "v1", "conflicting-commit"),
    "partition": FaultTouched(5, "", 0, "partition", 1, {"messages lost": 2}),
    "prepared": Reached(5, "v0", "prepared", 0, 1, D),
}
ELSE: list[Record] = [
    Reached(1, "v0", "new-view-entered", 0, 0, b""),
    NodeChanged(0, "v0", "up"),
    NodeChanged(3, "v8", "up"),  # a late start is no restart
    Signed(4, "alice", "request", 0, 0, 9, D),
    TimerExpired(2, "v0", "status"),
    FaultChanged(1, "", 0, "partition", True),
    FaultTouched(3, "", 0, "partition", 1, {}, "no message went over its links"),
]


def happening(name: str) -> list[Record]:
    records = HAPPENING[name]
    return records if isinstance(records, list) else [records]


@pytest.mark.parametrize("name", [*SOMETIMES, "partition", "prepared"])
def test_sometimes_check_passes_only_if_the_named_event_occurred(name: str) -> None:
    story = Story()
    context = story.context(sometimes=(name,))
    seen = judge("sometimes", context, [*ELSE, *happening(name)], story.end(9))
    assert seen.ok
    assert name in seen.detail
    others = [
        record
        for other in HAPPENING
        if other != name and {other, name} != {"crash", "restart"}
        for record in happening(other)
    ]
    unseen = judge("sometimes", context, [*ELSE, *others], story.end(9))
    assert not unseen.ok
    assert unseen.findings[0].at_us == 9
    assert f"never saw {name}" in unseen.detail
    assert unseen.unseen == (name,)


def three_blocks() -> Story:
    story = Story()
    for height in (1, 2, 3):
        act = Act("alice", height)
        story.submit(height * 1000 - 500, act)
        block = story.block(height * 1000, [act])
        story.decide(height * 1000, block)
        story.final(height * 1000 + 100, act, block)
    story.add(Claimed(8000, "v0", Claim("vote/0", "v0")))
    story.add(InvariantTested(8000, "v0", ""))
    return story


def test_the_suite_runs_every_check_over_one_trace() -> None:
    story = three_blocks()
    suite = CheckSuite(story.context())
    hear(suite, [*story.records, Persisted(9, "v0", 1)])
    results = suite.finish(story.end(9000))
    assert [result.name for result in results] == list(CHECKS)
    assert all(result.ok for result in results)
    assert suite.violations() == ()


def test_the_suite_reports_violations_before_the_run_ends() -> None:
    story = three_blocks()
    records = tampered(
        story.records,
        lambda record: type(record) is Executed and record.node == "v2" and record.sequence == 2,
        header_hash=D,
        state_root=D,
    )
    suite = CheckSuite(story.context())
    hear(suite, records)
    found = suite.violations()
    assert {violation.check for violation in found} == {
        "agreement",
        "equal-state-roots",
        "chain-integrity",
    }
    assert all((v.at_us, v.node) == (2002, "v2") for v in found)
    assert all(isinstance(violation, Violation) for violation in found)
    assert not all(result.ok for result in suite.finish(story.end(9000)))


def test_a_suite_contains_only_the_requested_checks() -> None:
    suite = CheckSuite(Story().context(), ["agreement"])
    assert [check.name for check in suite.checks] == ["agreement"]


def test_every_check_result_has_its_registered_name_a_kind_and_a_detail() -> None:
    story = three_blocks()
    for name in CHECKS:
        result = judge(name, story.context(), story.records, story.end(9000))
        assert result.name == name
        assert result.kind in {"safety", "liveness", "money", "coverage"}
        assert result.detail


@pytest.mark.parametrize("name", list(CHECKS))
def test_a_checks_name_filter_covers_each_record_type_it_subscribes_to(name: str) -> None:
    check = CHECKS[name](Story().context())
    events = {word.strip(".,") for word in (Milestone.__doc__ or "").split()}
    events.add(VIEW_CHANGE_REQUESTED)  # The host records this one, not a replica.
    types = {kind.TYPE for kind in MESSAGE_TYPES}
    asked = set(check.names)
    assert asked <= types | events
    if asked:
        assert bool(asked & types) == (Signed in check.subscribes)
        assert bool(asked & events) == (Reached in check.subscribes)
