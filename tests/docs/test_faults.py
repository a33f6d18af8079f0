"""Every fault has an example that loads, and is used by a shipped scenario or a test."""

from __future__ import annotations

import pytest

from scenarios import loader
from scenarios.faults import FAULTS
from scenarios.faults.byzantine import NAMES
from tests.docs import faults

USED = [name for name in (*FAULTS, *NAMES) if name != "byzantine"]


@pytest.mark.parametrize("kind", FAULTS)
def test_each_fault_example_is_short_and_loads(kind: str) -> None:
    text = faults.example(kind)
    head, *lines = text.splitlines()
    assert head == "[[faults]]"
    assert len(lines) <= faults.MAX_LINES + (kind == "flapping")
    scenario = loader.load_text(faults.BASE_SCENARIO + text)
    assert isinstance(scenario.faults[0], FAULTS[kind])


@pytest.mark.parametrize("name", USED)
def test_every_fault_and_behaviour_is_used_by_a_scenario_or_test(name: str) -> None:
    assert faults.shipped_with(name) or faults.tested_in(name), (
        f"no shipped scenario has {name}, and no test in {', '.join(faults.FOLDERS)} either"
    )


def test_usage_search_finds_nothing_for_an_unknown_fault() -> None:
    assert not faults.shipped_with("earthquake")
    assert not faults.tested_in("earthquake")
