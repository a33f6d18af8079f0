"""Rule 32: how much a validator may keep for others, judged by what it says at the end."""

from __future__ import annotations

import msgspec
import pytest

from chainsim.checks import CheckResult
from chainsim.checks.conformance.specification import FollowsSpecification
from chainsim.specification.bounds import may_keep
from tests.unit.checks.story import NAMES, Story
from tests.unit.specification.scene import L, Scene

WINDOW = 20
"""Of the story's validators."""


@pytest.mark.parametrize(("table", "room"), [("future", 6 * L), ("early", 3 * L), ("slots", L)])
def test_rule_32_a_table_may_be_full_and_no_fuller(table: str, room: int) -> None:
    facts = Scene().facts
    assert may_keep(facts, table, room) == ""
    fault = may_keep(facts, table, room + 1)
    assert fault.startswith(f"rule 32: kept {room + 1} ")
    assert fault.endswith(f"; {room} are allowed")


def judged(held: dict[str, int], *, hostile: str = "", up: bool = True) -> CheckResult:
    """A run without steps, whose v1 says at its end how full its tables were."""
    story = Story()
    status = msgspec.structs.replace(story.end(5).nodes["v1"], held=held, up=up)
    check = FollowsSpecification(story.context(honest=frozenset(NAMES) - {hostile}))
    return check.finish(story.end(9, v1=status))


def test_what_validators_say_of_themselves_is_judged_once_the_run_is_over() -> None:
    assert judged({"future": 6 * WINDOW, "early": 0, "slots": WINDOW}).ok
    over = judged({"future": 6 * WINDOW + 1, "slots": WINDOW + 1})
    assert not over.ok
    (finding,) = over.findings
    assert (finding.at_us, finding.node) == (9, "v1")
    assert "rule 32" in finding.what
    assert "for later" in finding.what
    assert not judged({"slots": WINDOW + 1}, up=False).ok, "a crash is no excuse"
    assert judged({"slots": WINDOW + 1}, hostile="v1").ok
