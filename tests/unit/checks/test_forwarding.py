"""After round 0, a QBFT validator forwards a request to all members of the epoch that it is in."""

import pytest

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.diagnosis import Failure
from chainsim.checks.liveness.progress_bound import ProgressBound
from chainsim.checks.liveness.round_rules import RoundRules
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Reached, Sent
from consensus.qbft.declaration import QBFT
from consensus.types import Committee, Member
from tests.unit.checks.story import NAMES, Act, Story, executed


@pytest.mark.parametrize(
    ("has_entered", "receivers", "is_blamed"),
    [
        (False, NAMES[1:], False),
        (False, NAMES[2:], True),
        (True, NAMES[1:], True),
        (True, (*NAMES[1:], "joiner"), False),
    ],
)
def test_newcomer_is_owed_requests_only_once_the_sender_has_entered_its_epoch(
    has_entered: bool, receivers: tuple[str, ...], is_blamed: bool
) -> None:
    story = Story()
    cluster = ClusterState(story.context(protocol=QBFT, lossless=True))
    rules, recorder = RoundRules(cluster, ProgressBound(cluster)), Recorder()
    cluster.listen(recorder)
    rules.listen(recorder)
    # Block 1 is the last of epoch 0.
    members = [*story.committee.members, Member("joiner", bytes(32))]
    cluster.epochs._begins.append((2, Committee(1, members)))

    recorder.record(executed(10, "v0", story.block(10, [])))
    if has_entered:
        recorder.record(Reached(20, "v0", "epoch-entered", 0, 1, b""))
    recorder.record(Reached(30, "v0", "view-change-started", 1, 1, b""))
    recorder.leaves(Sent(40, "v0", receivers, story.request(Act("alice", 1))))

    categories = [finding.category for finding in rules.at_end(story.end(50))]
    assert categories == ([Failure.NOT_FORWARDED] if is_blamed else [])
