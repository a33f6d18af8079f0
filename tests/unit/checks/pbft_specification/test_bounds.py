"""Rule 32: the peak sizes of a validator's message buffers."""

import msgspec
import pytest

from chainsim.checks.base import CheckResult
from chainsim.checks.conformance.specification import FollowsSpecification
from chainsim.checks.pbft_specification.votes import buffer_size_violation
from tests.unit.checks.pbft_specification.scene import L, Scene
from tests.unit.checks.story import NAMES, Story

WINDOW = 20
"""The default log window."""


@pytest.mark.parametrize(("table", "room"), [("future", 6 * L), ("early", 3 * L), ("slots", L)])
def test_rule_32_a_buffer_passes_at_its_capacity_and_fails_above_it(table: str, room: int) -> None:
    facts = Scene().facts
    assert buffer_size_violation(facts, table, room) == ""
    fault = buffer_size_violation(facts, table, room + 1)
    assert fault.startswith(f"rule 32: kept {room + 1} ")
    assert fault.endswith(f"; {room} are allowed")


def judged(held: dict[str, int], *, byzantine: str = "", up: bool = True) -> CheckResult:
    """The verdict on an empty run in which v1 reports the peak buffer sizes ``held``."""
    story = Story()
    status = msgspec.structs.replace(story.end(5).nodes["v1"], held=held, up=up)
    check = FollowsSpecification(story.context(honest=frozenset(NAMES) - {byzantine}))
    return check.finish(story.end(9, v1=status))


def test_an_honest_validators_overfull_buffer_is_reported_at_the_end_of_the_run() -> None:
    assert judged({"future": 6 * WINDOW, "early": 0, "slots": WINDOW}).ok
    over = judged({"future": 6 * WINDOW + 1, "slots": WINDOW + 1})
    assert not over.ok
    (finding,) = over.findings
    assert (finding.at_us, finding.node) == (9, "v1")
    assert "rule 32" in finding.what
    assert "for later" in finding.what
    assert not judged({"slots": WINDOW + 1}, up=False).ok, "a crash is no excuse"
    assert judged({"slots": WINDOW + 1}, byzantine="v1").ok
