"""Synthetic claims of an external protocol, and the check's verdict on them."""

from typing import Any

from chainsim.checks.base import CheckResult
from chainsim.trace.records import Claimed, Record
from consensus.effects import Claim
from tests.unit.checks.story import Story, judge


def claimed(second: int, node: str, *claim: Any) -> Claimed:
    return Claimed(second * 1_000_000, node, Claim(*claim))


def verdict(*records: Record, **context: Any) -> CheckResult:
    story = Story()
    return judge("claims", story.context(**context), records, story.end(9_000_000))
