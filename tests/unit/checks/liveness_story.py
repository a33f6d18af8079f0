"""A synthetic run of one request, and the liveness check's verdict on it."""

from typing import Any

from chainsim.checks.base import CheckResult
from chainsim.trace.records import NodeChanged
from tests.unit.checks.story import NAMES, SECOND, Act, Story, judge

ACT = Act("alice", 1)
LATER = Act("alice", 2)


def told(final_us: int | None, submitted_us: int = SECOND) -> Story:
    """One request, executed by everybody and confirmed at ``final_us``."""
    story = Story()
    story.submit(submitted_us, ACT)
    if final_us is not None:
        block = story.block(final_us - 100, [ACT])
        story.decide(final_us - 50, block)
        story.final(final_us, ACT, block)
    return story


def verdict(story: Story, end_us: int, **changes: Any) -> CheckResult:
    """Changes named like a node go to the end's status, others to the context."""
    nodes = {name: status for name, status in changes.items() if name in NAMES}
    context = {name: value for name, value in changes.items() if name not in NAMES}
    up = [NodeChanged(0, name, "up") for name in (*NAMES, "alice", "v1.desk")]
    records = sorted([*up, *story.records], key=lambda record: record.at_us)
    return judge("liveness", story.context(**context), records, story.end(end_us, **nodes))
